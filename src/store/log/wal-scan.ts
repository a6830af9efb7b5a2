import { existsSync, fstatSync, ftruncateSync, readSync } from 'node:fs';
import { endianness } from 'node:os';
import { openFile } from '../closing.ts';

/**
 * Scans an SQLite WAL for corruption before SQLite opens it (https://www.sqlite.org/fileformat2.html#walformat). WAL
 * recovery treats the first corrupt frame as the end of the file, so one flipped bit silently drops all later commits.
 * This scan also examines the later frames. Each commit is fsynced before the next one begins, so *later* commits of
 * the same generation after a bad frame prove corruption rather than a torn write.
 */
export type WalScan =
  /** The WAL is missing or has no frames. */
  | { readonly kind: 'empty' }
  /** All frames up to the last commit are intact, and no frame of this generation follows. */
  | { readonly kind: 'whole'; readonly frames: number; readonly commits: number }
  /**
   * The last transaction is incomplete. Either a crash interrupted it before it was acknowledged, or it was
   * acknowledged and later corrupted. Only the guard file can distinguish the two cases.
   */
  | { readonly kind: 'torn'; readonly frames: number; readonly commits: number }
  | {
      readonly kind: 'damaged';
      readonly frames: number;
      readonly commits: number;
      readonly offsetBytes: number;
      readonly reason: string;
    };

const HEADER_BYTES = 32;
const FRAME_HEADER_BYTES = 24;
/** The last bit of the magic number indicates the byte order of the checksums. */
const MAGIC_LITTLE_ENDIAN = 0x377f0682;
const MAGIC_BIG_ENDIAN = 0x377f0683;
const WAL_VERSION = 3007000;
/** The number of frames per read call, which is 1 MiB with the usual page size. */
const FRAMES_PER_READ = 256;

interface Checksum {
  first: number;
  second: number;
}

export function scanWal(path: string): WalScan {
  if (!existsSync(path)) return { kind: 'empty' };
  using file = openFile(path, 'r');
  return scanFrames(file.fd, fstatSync(file.fd).size);
}

/** Frees the preallocated space after the last commit. A torn or corrupt WAL is kept for its salvage. */
export function trimWal(path: string): void {
  if (!existsSync(path)) return;
  using file = openFile(path, 'r+');
  const scan = scanFrames(file.fd, fstatSync(file.fd).size);
  if (scan.kind === 'empty') ftruncateSync(file.fd);
  if (scan.kind !== 'whole') return;
  const header = Buffer.alloc(HEADER_BYTES);
  readSync(file.fd, header, 0, HEADER_BYTES, 0);
  ftruncateSync(file.fd, HEADER_BYTES + scan.frames * (FRAME_HEADER_BYTES + header.readUInt32BE(8)));
}

function scanFrames(handle: number, sizeBytes: number): WalScan {
  if (sizeBytes === 0) return { kind: 'empty' };
  const corruptScan = (offsetBytes: number, reason: string, frames = 0, commits = 0): WalScan => ({
    kind: 'damaged',
    frames,
    commits,
    offsetBytes,
    reason,
  });

  const header = Buffer.alloc(HEADER_BYTES);
  readSync(handle, header, 0, HEADER_BYTES, 0);
  if (header.every((byte) => byte === 0)) {
    // The file was preallocated and has not been used yet. SQLite always writes the header before the first frame.
    const used = findFirstNonZeroByte(handle, sizeBytes);
    return used === undefined ? { kind: 'empty' } : corruptScan(used, 'frames follow an empty header');
  }
  const magic = header.readUInt32BE(0);
  const bigEndian = magic === MAGIC_BIG_ENDIAN;
  const running: Checksum = { first: 0, second: 0 };
  addToChecksum(running, header, 0, 24, bigEndian);
  const pageBytes = header.readUInt32BE(8);
  if (
    (!bigEndian && magic !== MAGIC_LITTLE_ENDIAN) ||
    header.readUInt32BE(4) !== WAL_VERSION ||
    !isPageSize(pageBytes) ||
    running.first !== header.readInt32BE(24) ||
    running.second !== header.readInt32BE(28)
  )
    return corruptScan(0, 'the header fails its checksum');
  const salt1 = header.readUInt32BE(16);
  const salt2 = header.readUInt32BE(20);

  const frameBytes = FRAME_HEADER_BYTES + pageBytes;
  const frameCount = Math.floor((sizeBytes - HEADER_BYTES) / frameBytes);
  const buffer = Buffer.alloc(FRAMES_PER_READ * frameBytes);
  let committedFrames = 0;
  let commits = 0;
  /** The first frame that breaks the checksum chain. After it, the scan only counts evidence of corruption. */
  let badFrame: number | undefined;
  let framesAfterBad = 0;
  let commitsAfterBad = 0;

  for (let frame = 0; frame < frameCount;) {
    const batch = Math.min(FRAMES_PER_READ, frameCount - frame);
    readSync(handle, buffer, 0, batch * frameBytes, HEADER_BYTES + frame * frameBytes);
    for (let i = 0; i < batch; i += 1, frame += 1) {
      const at = i * frameBytes;
      const isCurrentGeneration = buffer.readUInt32BE(at + 8) === salt1 && buffer.readUInt32BE(at + 12) === salt2;
      const isCommit = buffer.readUInt32BE(at + 4) !== 0;
      if (badFrame === undefined) {
        if (isCurrentGeneration && consumeFrame(running, buffer, at, pageBytes, bigEndian)) {
          if (!isCommit) continue;
          committedFrames = frame + 1;
          commits += 1;
          continue;
        }
        badFrame = frame;
      }
      if (!isCurrentGeneration) continue;
      framesAfterBad += 1;
      if (isCommit) commitsAfterBad += 1;
    }
  }

  if (badFrame === undefined) badFrame = frameCount;
  // One later commit may belong to the interrupted transaction itself, because its frames can reach the disk in any
  // order. A second commit cannot.
  if (commitsAfterBad > 1)
    return corruptScan(
      HEADER_BYTES + badFrame * frameBytes,
      `frame ${badFrame} fails its checksum, and ${commitsAfterBad} commits follow it`,
      committedFrames,
      commits,
    );
  const kind = badFrame > committedFrames || framesAfterBad > 0 ? 'torn' : 'whole';
  return { kind, frames: committedFrames, commits };
}

/**
 * Adds the frame to the `running` checksum. Returns whether the frame's stored checksum matches and its page number is
 * nonzero.
 */
function consumeFrame(running: Checksum, buffer: Buffer, at: number, pageBytes: number, bigEndian: boolean): boolean {
  addToChecksum(running, buffer, at, 8, bigEndian);
  addToChecksum(running, buffer, at + FRAME_HEADER_BYTES, pageBytes, bigEndian);
  return (
    buffer.readUInt32BE(at) !== 0 &&
    running.first === buffer.readInt32BE(at + 16) &&
    running.second === buffer.readInt32BE(at + 20)
  );
}

/** The checksum of the WAL format: two 32-bit sums that depend on each other, over pairs of 32-bit words. */
function addToChecksum(running: Checksum, buffer: Buffer, start: number, bytes: number, bigEndian: boolean): void {
  // Frames and their headers are multiples of 8 bytes, so the words are aligned. Signed words keep V8 from using
  // floating point, which makes 64 MiB take 60 ms instead of 150.
  const words = new Int32Array(buffer.buffer, buffer.byteOffset + start, bytes / 4);
  const needsByteSwap = bigEndian === MACHINE_IS_LITTLE_ENDIAN;
  let { first, second } = running;
  for (let at = 0; at < words.length; at += 2) {
    const odd = words[at] ?? 0;
    const even = words[at + 1] ?? 0;
    first = (first + (needsByteSwap ? swapBytes(odd) : odd) + second) | 0;
    second = (second + (needsByteSwap ? swapBytes(even) : even) + first) | 0;
  }
  running.first = first;
  running.second = second;
}
const MACHINE_IS_LITTLE_ENDIAN = endianness() === 'LE';

const swapBytes = (word: number): number =>
  ((word & 0xff) << 24) | ((word & 0xff00) << 8) | ((word >>> 8) & 0xff00) | (word >>> 24);

/** A valid SQLite page size is a power of two from 512 to 65,536. */
const isPageSize = (bytes: number): boolean => bytes >= 512 && bytes <= 65_536 && (bytes & (bytes - 1)) === 0;

function findFirstNonZeroByte(handle: number, sizeBytes: number): number | undefined {
  const buffer = Buffer.alloc(1 << 20);
  const zeros = Buffer.alloc(1 << 20);
  for (let at = 0; at < sizeBytes; at += buffer.length) {
    const length = readSync(handle, buffer, 0, buffer.length, at);
    if (buffer.compare(zeros, 0, length, 0, length) === 0) continue;
    return at + buffer.subarray(0, length).findIndex((byte) => byte !== 0);
  }
  return undefined;
}
