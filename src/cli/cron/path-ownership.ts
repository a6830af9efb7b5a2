import { accessSync, constants, lstatSync, readlinkSync, realpathSync } from 'node:fs';
import { dirname, resolve } from 'node:path';

const WRITABLE_BY_GROUP_OR_OTHERS = 0o022;
/** In such a directory, as in /tmp, only the owner of an entry can replace it. */
const STICKY = 0o1000;

/**
 * For root: returns a part of an existing path through which another user could replace the file, following symbolic
 * links. Returns null if there is none, and for other users.
 */
export function findPathThatOthersCanWrite(path: string): string | null {
  if (process.geteuid?.() !== 0) return null;
  const at = resolve(path);
  const stats = lstatSync(at);
  const ignoresMode = stats.isSymbolicLink() || (stats.isDirectory() && (stats.mode & STICKY) !== 0);
  const isOpen = stats.uid !== 0 || (!ignoresMode && (stats.mode & WRITABLE_BY_GROUP_OR_OTHERS) !== 0);
  if (isOpen && !isMountedReadOnly(at)) return at;
  if (dirname(at) === at) return null;
  const target = stats.isSymbolicLink() ? resolve(realpathSync(dirname(at)), readlinkSync(at)) : null;
  return findPathThatOthersCanWrite(dirname(at)) ?? (target && findPathThatOthersCanWrite(target));
}

/** The directory of a Kubernetes ConfigMap has the mode 777, on such a mount. */
function isMountedReadOnly(path: string): boolean {
  try {
    // A link can be replaced wherever its directory is writable.
    accessSync(lstatSync(path).isSymbolicLink() ? dirname(path) : path, constants.W_OK);
    return false;
  } catch (error) {
    return (error as NodeJS.ErrnoException).code === 'EROFS';
  }
}
