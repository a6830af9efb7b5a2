/**
 * Finds the frames of a zstd stream (RFC 8878 §3.1). The decoder of Deno 2.9 reports no error for a frame that is cut off,
 * and reads only the first frame of each write. That of Node 26 overlooks a cut in the first bytes of a later frame.
 */
const FRAME_MAGIC = 0xfd2fb528;
/** The magic number of a skippable frame, without its lowest four bits, which are free. */
const SKIPPABLE_MAGIC = 0x184d2a5;
const FRAME_BYTES_MIN = 8;
const BLOCK_HEADER_BYTES = 3;
const RLE_BLOCK = 1;
/** Each write costs a turn of the thread pool, so the frames beyond this number share one. */
const PARTS_MAX = 256;

/** Returns null unless the input consists of complete frames. */
export function splitZstdFrames(input: Buffer): readonly Buffer[] | null {
  const starts: number[] = [];
  let at = 0;
  for (; at < input.length; at = findFrameEnd(input, at)) if (starts.length < PARTS_MAX) starts.push(at);
  return at === input.length ? starts.map((start, index) => input.subarray(start, starts[index + 1])) : null;
}

/** Returns a position beyond the input if no complete frame begins at `start`. */
function findFrameEnd(input: Buffer, start: number): number {
  if (start + FRAME_BYTES_MIN > input.length) return Infinity;
  const magic = input.readUInt32LE(start);
  if (magic >>> 4 === SKIPPABLE_MAGIC) return start + FRAME_BYTES_MIN + input.readUInt32LE(start + 4);
  if (magic !== FRAME_MAGIC) return Infinity;

  const descriptor = input.readUInt8(start + 4);
  const isSingleSegment = (descriptor & 0x20) !== 0;
  const windowBytes = isSingleSegment ? 0 : 1;
  const dictionaryIdBytes = (1 << (descriptor & 3)) >> 1;
  const contentSizeBytes = descriptor >> 6 > 0 || isSingleSegment ? 1 << (descriptor >> 6) : 0;
  const checksumBytes = (descriptor & 4) !== 0 ? 4 : 0;
  let at = start + 5 + windowBytes + dictionaryIdBytes + contentSizeBytes;
  while (at + BLOCK_HEADER_BYTES <= input.length) {
    const header = input.readUIntLE(at, BLOCK_HEADER_BYTES);
    const isLast = (header & 1) === 1;
    const type = (header >> 1) & 3;
    const size = header >> 3;
    at += BLOCK_HEADER_BYTES + (type === RLE_BLOCK ? 1 : size);
    if (isLast) return at + checksumBytes;
  }
  return Infinity;
}
