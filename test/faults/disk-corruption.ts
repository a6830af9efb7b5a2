import {
  closeSync,
  existsSync,
  fstatSync,
  ftruncateSync,
  openSync,
  readFileSync,
  readSync,
  writeFileSync,
  writeSync,
} from 'node:fs';
import type { Random } from '../../src/sim/random.ts';
import { groupPaths } from '../../src/store/store-layout.ts';
import type { LogCorruption } from './fault-plan.ts';

/**
 * Corrupts the log of a stopped node, like a disk that loses power or falsely acknowledges writes. Returns a
 * description of the corruption.
 */
export function corruptLog(dataDirectory: string, how: LogCorruption, at: number): string {
  const { log, wal } = groupPaths(dataDirectory);
  const file = existsSync(wal) ? wal : log;
  const fd = openSync(file, 'r+');
  try {
    const { size } = fstatSync(fd);
    if (size === 0) return 'found nothing to corrupt';
    switch (how) {
      case 'flip-a-bit':
        return flipBit(fd, Math.floor(at * size));
      case 'cut-the-tail': {
        const kept = Math.floor(size * (0.5 + at / 2));
        ftruncateSync(fd, kept);
        return `cut a file of ${size} bytes to ${kept}`;
      }
      case 'lose-the-wal':
        ftruncateSync(fd, file === wal ? 0 : size);
        return `emptied a WAL of ${size} bytes`;
    }
  } finally {
    closeSync(fd);
  }
}

function flipBit(fd: number, position: number): string {
  const byte = Buffer.alloc(1);
  readSync(fd, byte, 0, 1, position);
  byte[0] = (byte[0] ?? 0) ^ 0x10;
  writeSync(fd, byte, 0, 1, position);
  return `flipped a bit of byte ${position}`;
}

export const FILE_CORRUPTIONS = ['emptied', 'cut', 'zeroed page', 'flipped bit'] as const;
/** The ways in which disk faults and interrupted copies corrupt a file. */
export type FileCorruption = (typeof FILE_CORRUPTIONS)[number];

const PAGE_BYTES = 4096;

/** Corrupts any file at a random offset, and returns a description of the corruption. */
export function corruptFile(path: string, how: FileCorruption, random: Random): string {
  const bytes = readFileSync(path);
  if (how === 'emptied' || bytes.length === 0) {
    writeFileSync(path, '');
    return 'emptied';
  }
  if (how === 'cut') {
    const kept = random.below(bytes.length);
    writeFileSync(path, bytes.subarray(0, kept));
    return `cut from ${bytes.length} to ${kept} bytes`;
  }
  const at = pickUsedOffset(bytes, random);
  if (how === 'zeroed page') {
    const start = at - (at % PAGE_BYTES);
    writeFileSync(path, bytes.fill(0, start, Math.min(bytes.length, start + PAGE_BYTES)));
    return `page ${start / PAGE_BYTES + 1} zeroed`;
  }
  const was = bytes[at] ?? 0;
  bytes[at] = was ^ (1 << random.below(8));
  writeFileSync(path, bytes);
  return `byte ${at} changed from ${was} to ${bytes[at]}`;
}

const AROUND_BYTES = 4;

/** Picks a random offset that holds data. Most of a WAL and of the guard file was never written and is never read. */
export function pickUsedOffset(bytes: Buffer, random: Random): number {
  const isUsed = (at: number): boolean =>
    bytes.subarray(Math.max(0, at - AROUND_BYTES), at + AROUND_BYTES + 1).some((byte) => byte !== 0 && byte !== 0x20);
  for (let tries = 0; tries < ATTEMPTS_MAX; tries += 1) {
    const at = random.below(bytes.length);
    if (isUsed(at)) return at;
  }
  return random.below(bytes.length);
}
const ATTEMPTS_MAX = 100_000;
