import { randomBytes } from 'node:crypto';
import { lstatSync, mkdirSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { dirname } from 'node:path';
import { ok, type Result, refused } from '../../lib/base/result.ts';
import { readSmallTextFile } from '../../server/config/read-text-file.ts';
import { SETTINGS } from '../../server/config/settings.ts';

export const TOKEN_FILE_NAME = 'api-token';

export const generateToken = (): string => randomBytes(32).toString('hex');

function isPrivateFile(path: string): boolean {
  const file = lstatSync(path, { throwIfNoEntry: false });
  return file?.isFile() === true && file.uid === process.geteuid?.() && (file.mode & 0o077) === 0;
}

/**
 * Reads the token of an embedded node. Whoever has it can run any line, so it is replaced if others could have read or
 * written it, as after Kubernetes has applied `fsGroup`.
 */
export function readOrCreateToken(path: string): Result<string, string> {
  try {
    mkdirSync(dirname(path), { recursive: true, mode: 0o700 });
    // A full disk leaves an empty file.
    if (!isPrivateFile(path) || lstatSync(path).size === 0) {
      rmSync(path, { force: true });
      writeFileSync(path, `${generateToken()}\n`, { flag: 'wx', mode: 0o600, flush: true });
    }
    if (!isPrivateFile(path)) return refused(`${path} cannot be made private on this file system: set XCRON_API_TOKEN`);
    const token = SETTINGS.apiToken.read(readFileSync(path, 'utf8').trim());
    return token === null ? refused(`${path} contains no valid token: delete it to get a new one`) : ok(token);
  } catch (error) {
    return refused(`the API token cannot be stored: ${(error as Error).message}`);
  }
}

/** Returns the token that an embedded node has stored, or null if there is none that this user can read. */
export function readStoredToken(path: string): string | null {
  try {
    return SETTINGS.apiToken.read(readSmallTextFile(path)?.trim() ?? '');
  } catch {
    return null;
  }
}
