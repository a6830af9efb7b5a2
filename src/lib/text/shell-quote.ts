/** Quotes a path if necessary, so that a command containing it can be pasted into a shell. */
export const shellQuote = (path: string): string =>
  /^[\w./:@%+=-]+$/.test(path) ? path : `'${path.replaceAll("'", "'\\''")}'`;
