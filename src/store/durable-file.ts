import { fsyncSync, mkdirSync, renameSync, statSync, writeSync } from 'node:fs';
import { dirname, resolve } from 'node:path';
import { openFile } from './closing.ts';

/**
 * Fsyncs a directory. New file names survive a power failure only after that (fsync(2), notes). Windows rejects the
 * call with EPERM, and NTFS journals names instead.
 */
export function syncDirectory(path: string): void {
  if (process.platform === 'win32') return;
  using file = openFile(path, 'r');
  fsyncSync(file.fd);
}

export function syncFile(path: string): void {
  using file = openFile(path, 'r+');
  fsyncSync(file.fd);
}

/**
 * Replaces a file atomically. After a crash at any point, the file has either the whole old
 * content or the whole new content.
 */
export function writeFileDurably(path: string, content: string): void {
  const temporary = `${path}.new`;
  {
    using file = openFile(temporary, 'w', 0o600);
    writeSync(file.fd, content);
    fsyncSync(file.fd);
  }
  renameSync(temporary, path);
  syncDirectory(dirname(path));
}

const isDirectory = (path: string): boolean => statSync(path, { throwIfNoEntry: false })?.isDirectory() === true;

/**
 * Creates missing directories one level at a time. Node's recursive mkdir never returns if a parent exists but does not
 * allow new entries, such as /proc.
 */
export function makeDirectoryDurably(path: string): void {
  const directory = resolve(path);
  if (isDirectory(directory)) return;
  const parent = dirname(directory);
  if (parent !== directory) makeDirectoryDurably(parent);
  try {
    mkdirSync(directory, { mode: 0o700 });
  } catch (error) {
    // Another process may have created it in the meantime.
    if (!isDirectory(directory)) throw error;
  }
  // Persists the new entry in the parent directory.
  syncDirectory(parent);
}
