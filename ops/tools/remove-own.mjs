// All tests and scripts delete directories through this module. Otherwise a wrong path could wipe the machine of a user
// who runs them as root.
import { existsSync, lstatSync, realpathSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { basename, dirname, join, relative, resolve, sep } from 'node:path';
import { fileURLToPath } from 'node:url';

const ROOT = fileURLToPath(new URL('../..', import.meta.url));
/** The generated directories of a clone. Their content may be deleted, but not the directories themselves. */
const GENERATED_DIRS = ['dist', 'node_modules', 'data'];
/** The prefix of all temporary directories of xcron. */
const TEMP_DIR_PREFIX = /^xcron-./;

/** Deletes a path recursively, or throws if `isOwn` rejects it. Does nothing if the path does not exist. */
export function removeOwn(path) {
  if (lstatSync(path, { throwIfNoEntry: false }) === undefined) return;
  if (!isOwn(path))
    throw new Error(
      `${resolve(path)} is not removed: it is neither a folder of xcron's own in ${tmpdir()} nor one that it makes in ${ROOT}`,
    );
  rmSync(path, { recursive: true, force: true });
}

/**
 * Whether xcron created this path, based on its real location. A symlink counts as itself, and its target is not
 * deleted.
 */
export function isOwn(path) {
  const parent = dirname(resolve(path));
  if (!existsSync(parent)) return false;
  const at = join(realpathSync(parent), basename(resolve(path)));
  const [made = '', ...below] = segmentsBelow(ROOT, at);
  if (made !== '') return GENERATED_DIRS.includes(made) && below.length > 0;
  const [temporary = ''] = segmentsBelow(tmpdir(), at);
  // The clone may itself be in a temporary directory, which must not be deleted.
  return TEMP_DIR_PREFIX.test(temporary) && !`${realpathSync(ROOT)}${sep}`.startsWith(`${at}${sep}`);
}

/** Returns the path segments from a directory down to a path, or none if the path is outside it. */
function segmentsBelow(folder, at) {
  const [first, ...more] = relative(realpathSync(folder), at).split(sep);
  return first === '..' || first === '' ? [] : [first, ...more];
}
