import { closeSync, createReadStream, openSync, readSync, statSync } from 'node:fs';
import { ok, type Result, refused } from '../../lib/base/result.ts';
import { decodeText, normalizeLineEndings } from '../../lib/text/text-encoding.ts';
import { escapeControlCharacters } from '../../lib/text/untrusted-text.ts';

/** Reads the files that users give to the command line. A file may be a pipe, so the limit applies while reading. */

/**
 * Reads a text file of at most `bytesMax` bytes, or standard input for `-`. Invalid byte sequences become
 * `UNDECODABLE_MARKER`, which the caller must reject.
 */
export async function readTextFileWithLimit(
  file: string,
  bytesMax: number,
  encoding?: string,
): Promise<Result<string, string>> {
  const name = file === '-' ? 'standard input' : escapeControlCharacters(file);
  const chunks: Buffer[] = [];
  let bytes = 0;
  try {
    for await (const chunk of file === '-' ? process.stdin : createReadStream(file)) {
      bytes += chunk.length;
      if (bytes > bytesMax) return refused(`${name} is larger than ${bytesMax} bytes`);
      chunks.push(chunk);
    }
  } catch (error) {
    return refused(
      `${name} cannot be read: ${escapeControlCharacters(error instanceof Error ? error.message : String(error))}`,
    );
  }
  return ok(decodeText(Buffer.concat(chunks), encoding));
}

export const SMALL_FILE_BYTES_MAX = 1_024 * 1_024;

/**
 * The synchronous variant for configuration, token and secret files. It normalizes line endings, returns null if the
 * file does not exist, and throws if the file is unreadable or too large.
 */
export function readSmallTextFile(path: string): string | null {
  if (statSync(path, { throwIfNoEntry: false }) === undefined) return null;
  const buffer = Buffer.allocUnsafe(SMALL_FILE_BYTES_MAX + 1);
  const descriptor = openSync(path, 'r');
  try {
    for (let bytes = 0; bytes < buffer.length; ) {
      const count = readSync(descriptor, buffer, bytes, buffer.length - bytes, null);
      if (count === 0) return normalizeLineEndings(decodeText(buffer.subarray(0, bytes)));
      bytes += count;
    }
  } finally {
    closeSync(descriptor);
  }
  throw new Error(`larger than ${SMALL_FILE_BYTES_MAX} bytes`);
}
