import { cpSync, readFileSync, truncateSync, writeFileSync } from 'node:fs';
import { basename } from 'node:path';
import { removeOwn } from '../../ops/tools/remove-own.mjs';
import { groupPaths } from '../../src/store/store-layout.ts';
import { temporaryDirectory } from './log-directory.ts';

/** Helpers that copy a data directory and corrupt the copy. */

/** The sizes in a WAL whose pages have 4096 bytes (https://www.sqlite.org/fileformat2.html#walformat). */
const WAL_HEADER_BYTES = 32;
const FRAME_BYTES = 24 + 4_096;

/** Copies an open data directory as a SIGKILL would leave it, without the lock file. */
export function createCrashImage(directory: string): string {
  const image = temporaryDirectory();
  cpSync(directory, image, { recursive: true, filter: (source) => basename(source) !== 'lock.db' });
  const { wal } = groupPaths(image);
  // Keeps only the used part of the WAL. The trailing zeros would slow down copies, and corrupting them has no effect.
  const content = readFileSync(wal);
  let used = content.length;
  while (used > 0 && content[used - 1] === 0) used -= 1;
  // A frame may end with zeros, too.
  truncateSync(wal, WAL_HEADER_BYTES + Math.ceil((used - WAL_HEADER_BYTES) / FRAME_BYTES) * FRAME_BYTES);
  return image;
}

export function copyImage(image: string): string {
  const copy = temporaryDirectory();
  removeOwn(copy);
  cpSync(image, copy, { recursive: true });
  return copy;
}

export function flipBit(file: string, bit: number): void {
  const content = readFileSync(file);
  const at = Math.floor(bit / 8);
  content[at] = (content[at] ?? 0) ^ (1 << (bit % 8));
  writeFileSync(file, content);
}

/** Creates a seeded pseudorandom number generator (mulberry32). */
export function createSeededRandom(seed: number): (below: number) => number {
  let state = seed >>> 0;
  return (below) => {
    state = (state + 0x6d2b79f5) >>> 0;
    let mixed = Math.imul(state ^ (state >>> 15), state | 1);
    mixed ^= mixed + Math.imul(mixed ^ (mixed >>> 7), mixed | 61);
    return Math.floor((((mixed ^ (mixed >>> 14)) >>> 0) / 2 ** 32) * below);
  };
}
