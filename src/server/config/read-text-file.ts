import { closeSync, createReadStream, openSync, readSync, statSync } from 'node:fs';
import { ok, type Result, refused } from '../../lib/base/result.ts';
import { decodeText, findUndecodable, normalizeLineEndings } from '../../lib/text/text-encoding.ts';
import { escapeControlCharacters } from '../../lib/text/untrusted-text.ts';

/** Reads the files that users give to the command line. A file may be a pipe, so the limit applies while reading. */

/** Blanks the comments of a text, and keeps its lines. The encoding of a comment does not matter. */
export type CommentStripper = (text: string) => string;

const NOT_UTF8 = 'is not UTF-8: save the file as UTF-8';

function findUndecodableLine(bytes: Buffer, text: string, stripComments?: CommentStripper): number | null {
  const lines = normalizeLineEndings(text);
  const content = stripComments?.(lines) ?? lines;
  const at = findUndecodable(content, bytes);
  return at === null ? null : content.slice(0, at).split('\n').length;
}

const describeFile = (file: string): string => (file === '-' ? 'standard input' : escapeControlCharacters(file));

export async function readTextFileWithLimit(
  file: string,
  bytesMax: number,
  stripComments?: CommentStripper,
): Promise<Result<string, string>> {
  const bytes = await readFileWithLimit(file, bytesMax);
  return bytes.ok ? decodeFile(file, bytes.value, stripComments) : bytes;
}

/** Refuses a file that cannot be decoded outside its comments. */
export function decodeFile(file: string, bytes: Buffer, stripComments?: CommentStripper): Result<string, string> {
  const text = decodeText(bytes);
  const line = findUndecodableLine(bytes, text, stripComments);
  return line === null ? ok(text) : refused(`${describeFile(file)}:${line}: this ${NOT_UTF8}`);
}

/** Reads a file of at most `bytesMax` bytes, or standard input for `-`. */
export async function readFileWithLimit(file: string, bytesMax: number): Promise<Result<Buffer, string>> {
  const name = describeFile(file);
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
  return ok(Buffer.concat(chunks));
}

export const SMALL_FILE_BYTES_MAX = 1_024 * 1_024;

/**
 * The synchronous variant for configuration, token and secret files. It normalizes line endings, returns null if the
 * file does not exist, and throws if the file is unreadable, too large, or cannot be decoded outside its comments.
 */
export function readSmallTextFile(path: string, stripComments?: CommentStripper): string | null {
  const bytes = readSmallFile(path);
  if (bytes === null) return null;
  const text = decodeText(bytes);
  const line = findUndecodableLine(bytes, text, stripComments);
  if (line !== null) throw new Error(`line ${line} ${NOT_UTF8}`);
  return normalizeLineEndings(text);
}

/** For a file such as a PEM bundle, from which the caller picks ASCII parts. Any other text in it is a comment. */
export const readAsciiParts = (path: string): string | null => readSmallTextFile(path, () => '');

function readSmallFile(path: string): Buffer | null {
  if (statSync(path, { throwIfNoEntry: false }) === undefined) return null;
  const buffer = Buffer.allocUnsafe(SMALL_FILE_BYTES_MAX + 1);
  const descriptor = openSync(path, 'r');
  try {
    for (let bytes = 0; bytes < buffer.length;) {
      const count = readSync(descriptor, buffer, bytes, buffer.length - bytes, null);
      if (count === 0) return buffer.subarray(0, bytes);
      bytes += count;
    }
  } finally {
    closeSync(descriptor);
  }
  throw new Error(`larger than ${SMALL_FILE_BYTES_MAX} bytes`);
}
