import { randomBytes } from 'node:crypto';
import { lstatSync, mkdirSync, readFileSync, writeFileSync } from 'node:fs';
import { dirname } from 'node:path';
import { ok, type Result, refused } from '../../base/result.ts';
import { SETTINGS } from '../../server/config/settings.ts';

export const TOKEN_FILE_NAME = 'api-token';

export const generateToken = (): string => randomBytes(32).toString('hex');

/** Reads the token of an embedded node, and creates it first if it is missing. Whoever has it can run any line. */
export function readOrCreateToken(path: string): Result<string, string> {
  try {
    mkdirSync(dirname(path), { recursive: true, mode: 0o700 });
    if (lstatSync(path, { throwIfNoEntry: false }) === undefined)
      writeFileSync(path, `${generateToken()}\n`, { flag: 'wx', mode: 0o600, flush: true });
    const file = lstatSync(path);
    const isPrivate = file.isFile() && file.uid === process.geteuid?.() && (file.mode & 0o077) === 0;
    if (!isPrivate) return refused(`${path} must be a file that only this user can access: delete it to get a new one`);
    const token = SETTINGS.apiToken.read(readFileSync(path, 'utf8').trim());
    return token === null ? refused(`${path} contains no valid token: delete it to get a new one`) : ok(token);
  } catch (error) {
    return refused(`the API token cannot be stored: ${(error as Error).message}`);
  }
}
