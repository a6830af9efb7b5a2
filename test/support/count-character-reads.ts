/** Returns how many characters `run` reads from strings. */
export function countCharacterReads(run: () => void): number {
  const { charCodeAt, charAt } = String.prototype;
  let read = 0;
  Object.assign(String.prototype, {
    charCodeAt(this: string, at: number) {
      read += 1;
      return charCodeAt.call(this, at);
    },
    charAt(this: string, at: number) {
      read += 1;
      return charAt.call(this, at);
    },
  });
  try {
    run();
  } finally {
    Object.assign(String.prototype, { charCodeAt, charAt });
  }
  return read;
}
