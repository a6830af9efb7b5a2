/** Finds mentions of project files that do not exist, in docs, comments, scripts and configuration. */
import { posix } from 'node:path';

/** A path from the project's root. One that ends in a wildcard or a placeholder is checked up to that point. */
const ROOTED_PATH = /(?<![\w./@:-])(?:\.\.?\/)*((?:src|machines|ops|docs|test|clients)\/[\w./-]*)([*{$])?/g;
/** A source file in backticks, named by the end of its path. */
const SHORT_PATH = /`(?:\.\.?\/)*(\w[\w./-]*\.(?:tsx?|mjs))`/g;
/** Elsewhere, such as in the manual, a short path can be one of the reader's files. */
const USES_SHORT_PATHS = /^(?:src|machines|test|ops\/tools|docs\/(?:contributing|decisions))\//;

/** Returns a function that lists the paths in a file's text that are neither among `files` nor folders of them. */
export function createDeadPathFinder(files: readonly string[]): (path: string, text: string) => string[] {
  const rooted = new Set<string>();
  const short = new Set<string>();
  for (const file of files) {
    const names = file.split('/');
    for (const at of names.keys()) {
      rooted.add(names.slice(0, at + 1).join('/'));
      short.add(names.slice(at).join('/'));
    }
  }
  return (path, text) => {
    const dead = new Set<string>();
    // Regular expressions escape their slashes.
    for (const [mention, written = '', wildcard] of text.replaceAll('\\/', '/').matchAll(ROOTED_PATH)) {
      const named = written.replace(/[./]+$/, '');
      const exists = wildcard === undefined ? rooted.has(named) : files.some((file) => file.startsWith(written));
      const isRelative = rooted.has(posix.join(path, '..', mention));
      if (!exists && !isRelative) dead.add(named);
    }
    if (USES_SHORT_PATHS.test(path))
      for (const [, named = ''] of text.matchAll(SHORT_PATH)) if (!short.has(named)) dead.add(named);
    return [...dead];
  };
}
