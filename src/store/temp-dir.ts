import { existsSync, lstatSync, mkdtempSync, readdirSync, rmSync } from 'node:fs';
import { basename, dirname, join } from 'node:path';

/**
 * Creates a temporary directory whose path starts with `prefix`. `remove` deletes it recursively, unless another file
 * has replaced it in the meantime. This file contains the only recursive directory removal in xcron.
 */
export function createTempDir(prefix: string): { readonly path: string; readonly remove: () => void } {
  const path = mkdtempSync(prefix);
  const created = lstatSync(path);
  return {
    path,
    remove() {
      const current = lstatSync(path, { throwIfNoEntry: false });
      if (current?.isDirectory() === true && current.ino === created.ino && current.dev === created.dev)
        rmSync(path, { recursive: true, force: true });
    },
  };
}

export async function withTempDir<T>(prefix: string, work: (tempDir: string) => Promise<T>): Promise<T> {
  const tempDir = createTempDir(prefix);
  try {
    return await work(tempDir.path);
  } finally {
    tempDir.remove();
  }
}

/** The suffix that mkdtemp appends to the prefix. */
const RANDOM_SUFFIX = /^[A-Za-z0-9]{6}$/;

/**
 * Removes temporary directories that `withTempDir` left behind because its process was killed. Call this only when no
 * other process can be using them.
 */
export function removeStaleTempDirs(prefix: string): void {
  const parent = dirname(prefix);
  if (!existsSync(parent)) return;
  const name = basename(prefix);
  for (const entry of readdirSync(parent, { withFileTypes: true }))
    if (entry.isDirectory() && entry.name.startsWith(name) && RANDOM_SUFFIX.test(entry.name.slice(name.length)))
      rmSync(join(parent, entry.name), { recursive: true, force: true });
}
