import { createReadStream } from 'node:fs';
import { ok, type Result, refused } from '../result.ts';
import { decodeText } from '../text-encoding.ts';
import { escapeControlCharacters } from './terminal.ts';

/**
 * Reads a text file of at most `bytesMax` bytes, or standard input for `-`. Invalid byte sequences become
 * `UNDECODABLE_MARKER`, which the caller must reject.
 */
export async function readTextFileWithLimit(file: string, bytesMax: number): Promise<Result<string, string>> {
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
  return ok(decodeText(Buffer.concat(chunks)));
}
