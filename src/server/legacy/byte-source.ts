/** Reads a file or buffer sequentially, so that a large file does not have to fit in memory. */
export interface ByteSource {
  /** The number of bytes consumed so far. */
  readonly at: number;
  /** The next byte. Throws `LegacyFormatError` if there is none. */
  byte(): number;
  /** Consumes the given number of bytes. Throws `LegacyFormatError` if fewer remain. */
  take(bytes: number): Buffer;
}

/** Reads bytes at a position in a file. The result is only shorter than requested at the end of the file. */
export type RandomAccessReader = (position: number, bytes: number) => Buffer;

/** Thrown when data is not in the original xcron's format, because it is corrupt or was only partially written. */
export class LegacyFormatError extends Error {}

const CHUNK_BYTES = 65_536;

export function createByteSource(read: RandomAccessReader): ByteSource {
  let chunk = read(0, CHUNK_BYTES);
  let chunkAt = 0;
  let next = 0;
  /** Ensures that the chunk holds at least this many bytes from `next` on. */
  const ensureBuffered = (bytes: number): void => {
    if (next + bytes <= chunk.length) return;
    chunkAt += next;
    next = 0;
    chunk = read(chunkAt, Math.max(bytes, CHUNK_BYTES));
    if (chunk.length < bytes)
      throw new LegacyFormatError(`the data ends at byte ${chunkAt + chunk.length}, in the middle of a value`);
  };
  return {
    get at() {
      return chunkAt + next;
    },
    byte() {
      ensureBuffered(1);
      next += 1;
      return chunk[next - 1] ?? 0;
    },
    take(bytes) {
      ensureBuffered(bytes);
      next += bytes;
      return chunk.subarray(next - bytes, next);
    },
  };
}

export const createBufferSource = (bytes: Buffer): ByteSource =>
  createByteSource((position, length) => bytes.subarray(position, position + length));
