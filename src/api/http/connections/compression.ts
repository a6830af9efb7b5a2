import type { IncomingHttpHeaders, ServerResponse } from 'node:http';
import type { Writable } from 'node:stream';
import { constants, createGzip, gzip } from 'node:zlib';
import { COMPRESSION_THRESHOLD_CHARS } from '../limits.ts';

/**
 * Whether the client is a browser that accepts gzip. Only responses to browsers are compressed: the dashboard polls the
 * same few lists, often over a long distance. HTTP libraries accept gzip too, but they usually run close to the node,
 * where compression would only cost both sides time. Every browser's User-Agent starts with `Mozilla/`.
 */
const isGzipBrowser = ({ 'user-agent': agent = '', 'accept-encoding': accepted = '' }: IncomingHttpHeaders): boolean =>
  agent.startsWith('Mozilla/') && /\bgzip\b(?!\s*;\s*q=0(?:\.0*)?\s*(?:,|$))/.test(accepted);

interface Body {
  readonly body: string;
  readonly headers?: Readonly<Record<string, string>> | undefined;
}

/** Responses with an ETag are never compressed, because the ETag identifies their exact bytes. */
export const shouldCompress = ({ body, headers }: Body, requestHeaders: IncomingHttpHeaders): boolean =>
  body.length >= COMPRESSION_THRESHOLD_CHARS && headers?.etag === undefined && isGzipBrowser(requestHeaders);

/** The fastest gzip level shrinks the dashboard's responses 10 to 30 times. Higher levels gain little more. */
const GZIP_LEVEL = 1;

/** Compresses on the thread pool. `then` receives null on failure, whose only known cause is lack of memory. */
export function compress(body: string, then: (compressed: Buffer | null) => void): void {
  gzip(body, { level: GZIP_LEVEL }, (error, compressed) => then(error === null ? compressed : null));
}

/** A stream stays open for hours, so its compressor is limited to 64 KB of memory. */
const STREAM_OPTIONS = { level: GZIP_LEVEL, windowBits: 13, memLevel: 6, flush: constants.Z_SYNC_FLUSH } as const;

/**
 * Returns a gzip stream that feeds the response and flushes every write, or null if the client is not a browser that
 * accepts gzip.
 */
export function createCompressedStream(raw: ServerResponse, requestHeaders: IncomingHttpHeaders): Writable | null {
  if (!isGzipBrowser(requestHeaders)) return null;
  const compressor = createGzip(STREAM_OPTIONS);
  compressor.pipe(raw);
  raw.once('close', () => compressor.destroy());
  return compressor;
}
