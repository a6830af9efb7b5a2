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
  const isWritable = !stats.isSymbolicLink() && (stats.mode & WRITABLE_BY_GROUP_OR_OTHERS) !== 0;
  const isProtectedDirectory = stats.isDirectory() && ((stats.mode & STICKY) !== 0 || isMountedReadOnly(at));
  if (stats.uid !== 0 || (isWritable && !isProtectedDirectory)) return at;
  if (dirname(at) === at) return null;
  const target = stats.isSymbolicLink() ? resolve(realpathSync(dirname(at)), readlinkSync(at)) : null;
  return findPathThatOthersCanWrite(dirname(at)) ?? (target && findPathThatOthersCanWrite(target));
}

/** The directory of a Kubernetes ConfigMap has the mode 777, on such a mount. */
function isMountedReadOnly(path: string): boolean {
  try {
    accessSync(path, constants.W_OK);
    return false;
  } catch (error) {
    return (error as NodeJS.ErrnoException).code === 'EROFS';
  }
}
