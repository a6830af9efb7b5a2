import { isUtf8 } from 'node:buffer';
import type { Transform } from 'node:stream';
import {
  constants,
  createBrotliDecompress,
  createGunzip,
  createInflate,
  createInflateRaw,
  createZstdDecompress,
} from 'node:zlib';
import { createExcerptReader } from './response.ts';

/** The limit for compressed data, including the output of an outer coding. */
const COMPRESSED_BYTES_MAX = 65_536;
const CODINGS_MAX = 2;
/** HTTP limits the window of zstd to 8 MiB (RFC 9659). */
const ZSTD_WINDOW_LOG_MAX = 23;

type DecoderFactory = (input: Buffer) => Transform;

const DECODERS: ReadonlyMap<string, DecoderFactory> = new Map<string, DecoderFactory>([
  ['gzip', () => createGunzip()],
  ['x-gzip', () => createGunzip()],
  // Some servers omit the zlib header (RFC 9110 §8.4.1.2), whose first byte names compression method 8.
  ['deflate', ([first = 0]) => ((first & 0x0f) === 8 ? createInflate() : createInflateRaw())],
  ['br', () => createBrotliDecompress()],
  ['zstd', () => createZstdDecompress({ params: { [constants.ZSTD_d_windowLogMax]: ZSTD_WINDOW_LOG_MAX } })],
]);

/** Collects a response body with a `Content-Encoding`, and decodes only as much of it as the excerpt needs. */
export class CompressedExcerptReader {
  /** In decoding order. */
  readonly #decoders: readonly DecoderFactory[];
  readonly #chunks: Buffer[] = [];
  #bytes = 0;

  /** Returns null if the body is not compressed, or uses an unsupported coding. */
  static forEncoding(header: string | readonly string[] | undefined): CompressedExcerptReader | null {
    if (header === undefined) return null;
    const codings = (
      String(header)
        .toLowerCase()
        .match(/[^\s,]+/g) ?? []
    ).filter((coding) => coding !== 'identity');
    const decoders = codings.flatMap((coding) => DECODERS.get(coding) ?? []).reverse();
    const isSupported = decoders.length === codings.length && codings.length > 0 && codings.length <= CODINGS_MAX;
    return isSupported ? new CompressedExcerptReader(decoders) : null;
  }

  private constructor(decoders: readonly DecoderFactory[]) {
    this.#decoders = decoders;
  }

  append(chunk: Buffer): void {
    if (this.#bytes === COMPRESSED_BYTES_MAX) return;
    // undici reuses the memory of its chunks, so the bytes are copied.
    const kept = Buffer.from(chunk.subarray(0, COMPRESSED_BYTES_MAX - this.#bytes));
    this.#chunks.push(kept);
    this.#bytes += kept.length;
  }

  /** Resolves to the first `textBytesMax` bytes of the decoded body, or to null if there was no body. */
  async text(textBytesMax: number): Promise<string | null> {
    const received = Buffer.concat(this.#chunks);
    if (received.length === 0) return null;
    let decoded: Buffer | null = received;
    for (const [at, createDecoder] of this.#decoders.entries()) {
      const bytesMax = at === this.#decoders.length - 1 ? textBytesMax : COMPRESSED_BYTES_MAX;
      if (decoded !== null) decoded = await decodePrefix(createDecoder(decoded), decoded, bytesMax);
    }
    // A proxy may have decoded the body and kept the header.
    if (decoded === null && !isUtf8(received)) return '(the compressed body cannot be decoded)';
    const reader = createExcerptReader(textBytesMax);
    reader.append(decoded ?? received);
    return reader.text(false);
  }
}

/**
 * Stops the decoder once it has produced more than `bytesMax`, so a decompression bomb costs no more than its window.
 * Truncated input yields what was decoded before the error, or null if that is nothing.
 */
function decodePrefix(decoder: Transform, input: Buffer, bytesMax: number): Promise<Buffer | null> {
  const chunks: Buffer[] = [];
  let bytes = 0;
  return new Promise((resolve) => {
    decoder.on('data', (chunk: Buffer) => {
      chunks.push(chunk);
      bytes += chunk.length;
      if (bytes > bytesMax) decoder.destroy();
    });
    decoder.on('error', () => resolve(bytes === 0 ? null : Buffer.concat(chunks)));
    decoder.on('close', () => resolve(Buffer.concat(chunks)));
    decoder.end(input);
  });
}
