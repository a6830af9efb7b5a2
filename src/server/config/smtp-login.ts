import { statSync } from 'node:fs';
import { readSmallTextFile } from './read-text-file.ts';
import { getSetting, type SettingValues } from './settings.ts';

/** Returns a function that reads the login file again. While the file is unusable, the last valid login applies. */
export function createLoginReader({ smtpLogin, smtpLoginFile: path }: SettingValues, warn: (message: string) => void) {
  let login = smtpLogin;
  const { read, allowed } = getSetting('smtpLogin');
  return (): string | null => {
    try {
      // A pipe can be read only once.
      if (path === null || !statSync(path).isFile()) return login;
      const text = readSmallTextFile(path)?.trim() ?? '';
      if (read(text) === null) warn(`--smtp-login-file was not reloaded: it must hold ${allowed}`);
      else login = text;
    } catch (error) {
      warn(`--smtp-login-file was not reloaded: ${String(error)}`);
    }
    return login;
  };
}
