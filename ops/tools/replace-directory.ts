import { randomUUID } from 'node:crypto';
import { mkdirSync, renameSync } from 'node:fs';
import { basename, dirname, join } from 'node:path';
import { removeOwn } from './remove-own.mjs';

/**
 * Builds a directory next to its destination and then renames it into place, because other processes may build or read
 * it concurrently.
 */
export async function buildAndReplaceDirectory(
  directory: string,
  build: (temporary: string) => Promise<void>,
): Promise<void> {
  // `mkdtemp` would set mode 700, which hides the build from other users.
  const temporary = join(dirname(directory), `${basename(directory)}-${randomUUID()}`);
  mkdirSync(temporary, { recursive: true });
  try {
    await build(temporary);
    const previous = `${temporary}-before`;
    try {
      renameSync(directory, previous);
    } catch {
      // There was no earlier directory.
    }
    try {
      renameSync(temporary, directory);
    } catch {
      // Another process has installed its own build of the same sources in the meantime.
    }
    removeOwn(previous);
  } finally {
    removeOwn(temporary);
  }
}
