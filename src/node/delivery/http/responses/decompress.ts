import { isUtf8 } from 'node:buffer';
import type { Transform } from 'node:stream';
import {
  constants,
  createBrotliDecompress,
  createGunzip,
  createInflate,
  createInflateRaw,
  createZstdDecompress,
  type Zlib,
} from 'node:zlib';
import { splitZstdFrames } from './zstd-frames.ts';

/** The limit for compressed data, including the output of an outer coding, unless more is to be decoded. */
export const COMPRESSED_BYTES_MAX = 65_536;
const CODINGS_MAX = 2;
/** HTTP limits the window of zstd to 8 MiB (RFC 9659). */
const ZSTD_WINDOW_LOG_MAX = 23;
/** Brotli and zstd fill a window of megabytes even from a tiny body, so a process runs only this many at once. */
const LARGE_DECODERS_MAX = 8;
const decoderTurns = Array.from({ length: LARGE_DECODERS_MAX }, () => Promise.resolve());

async function decodeInTurn(decode: () => Promise<BodyBytes>): Promise<BodyBytes> {
  const { promise, resolve } = Promise.withResolvers<void>();
  decoderTurns.push(promise);
  await decoderTurns.shift();
  try {
    return await decode();
  } finally {
    resolve();
  }
}

type DecoderFactory = (input: Buffer) => Transform & Zlib;

const DECODERS: ReadonlyMap<string, DecoderFactory> = new Map<string, DecoderFactory>([
  ['gzip', () => createGunzip()],
  ['x-gzip', () => createGunzip()],
  // Some servers omit the zlib header (RFC 9110 §8.4.1.2), whose first byte names compression method 8.
  ['deflate', ([first = 0]) => ((first & 0x0f) === 8 ? createInflate() : createInflateRaw())],
  ['br', () => createBrotliDecompress()],
  ['zstd', () => createZstdDecompress({ params: { [constants.ZSTD_d_windowLogMax]: ZSTD_WINDOW_LOG_MAX } })],
]);

/** A body, or its start if it is over a limit or cannot be decompressed to its end. */
export interface BodyBytes {
  readonly bytes: Buffer;
  readonly extent: 'whole' | 'truncated' | 'damaged';
}

/** Returns the codings of a `Content-Encoding` header, in decoding order. */
export const parseCodings = (header: string): readonly string[] =>
  (header.toLowerCase().match(/[^\s,]+/g) ?? []).filter((coding) => coding !== 'identity').reverse();

const isPlainText = (bytes: Buffer): boolean => isUtf8(bytes) && !/[^\t-\r -\xff]/.test(bytes.toString('latin1'));

/** Decompresses a body off the event loop, until it has more than `bytesMax`. */
export async function decompress(
  received: BodyBytes,
  codings: readonly string[],
  bytesMax: number,
): Promise<BodyBytes> {
  if (received.bytes.length === 0) return received;
  const decoders = codings.flatMap((coding) => DECODERS.get(coding) ?? []);
  // Some servers put a charset or `none` into the header.
  if (decoders.length < codings.length || codings.length > CODINGS_MAX)
    return isPlainText(received.bytes) ? received : { ...received, extent: 'damaged' };
  let body = received;
  for (const [at, createDecoder] of decoders.entries()) {
    const outputBytesMax = at === decoders.length - 1 ? bytesMax : Math.max(bytesMax, COMPRESSED_BYTES_MAX);
    const frames = codings[at] === 'zstd' ? splitZstdFrames(body.bytes) : [body.bytes];
    const decode = (): Promise<BodyBytes> =>
      decodePrefix(createDecoder(body.bytes), body.bytes, frames, outputBytesMax);
    const { bytes, extent } = await (codings[at] === 'br' || codings[at] === 'zstd' ? decodeInTurn(decode) : decode());
    // A proxy may have decoded the body and kept the header.
    if (extent === 'damaged' && bytes.length === 0 && isPlainText(received.bytes)) return received;
    body = { bytes, extent: body.extent === 'whole' ? extent : body.extent };
  }
  return body;
}

/**
 * Stops the decoder once it has produced more than `bytesMax`, so a decompression bomb costs no more than its window.
 * `frames` are the parts of the input, or null if it is known to be damaged.
 */
function decodePrefix(
  decoder: Transform & Zlib,
  input: Buffer,
  frames: readonly Buffer[] | null,
  bytesMax: number,
): Promise<BodyBytes> {
  const chunks: Buffer[] = [];
  let bytes = 0;
  return new Promise((resolve) => {
    const finish = (extent: BodyBytes['extent']): void => {
      resolve({ bytes: Buffer.concat(chunks), extent });
      decoder.destroy();
    };
    decoder.on('data', (chunk: Buffer) => {
      chunks.push(chunk);
      bytes += chunk.length;
      if (bytes > bytesMax) finish('truncated');
    });
    decoder.on('error', () => finish('damaged'));
    // A decoder ignores what follows its stream, which may be an error message.
    decoder.on('end', () => finish(frames !== null && decoder.bytesWritten === input.length ? 'whole' : 'damaged'));
    for (const frame of frames ?? [input]) decoder.write(frame);
    decoder.end();
  });
}
