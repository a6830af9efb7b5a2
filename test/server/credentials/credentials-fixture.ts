import assert from 'node:assert/strict';
import { mkdirSync, mkdtempSync, renameSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { dirname, join } from 'node:path';
import type { TestContext } from 'node:test';
import { pino } from 'pino';
import { removeOwn } from '../../../ops/tools/remove-own.mjs';
import { CredentialsWatcher } from '../../../src/server/credentials/credentials-watcher.ts';
import { createAuthority } from '../../node/delivery/http/self-signed.ts';

export const AUTHORITY = createAuthority('Example CA');

export const formatCertificateEntry = (origin: string): string =>
  `[certificate.bank]\norigins = ["${origin}"]\ncert_file = "cert"\nkey_file = "key"\n`;

/** Creates a folder with the credentials file `toml`, and the files `cert` and `key` of the client `first`. */
export function createCredentialFiles(t: TestContext, toml: string) {
  const folder = mkdtempSync(join(tmpdir(), 'xcron-credentials-'));
  t.after(() => removeOwn(folder));
  const pathOf = (name: string): string => join(folder, name);
  const write = (files: Readonly<Record<string, string>>): void => {
    for (const [name, text] of Object.entries(files)) {
      mkdirSync(dirname(pathOf(name)), { recursive: true });
      writeFileSync(pathOf('next'), text);
      renameSync(pathOf('next'), pathOf(name));
    }
  };
  write({ toml, ca: AUTHORITY.cert, secret: 'hunter2\r\n', ...AUTHORITY.issue('first') });
  const environment = { SSL_CERT_FILE: pathOf('ca'), XCRON_SECRET_TAKEN: 'value' };
  const open = (name = 'toml') =>
    CredentialsWatcher.open(
      { callbackCredentials: pathOf(name), secretsDir: pathOf('secrets'), smtpOauth: null },
      environment,
    );
  const watch = async (name?: string) => {
    const opened = await open(name);
    const credentials = (opened.ok ? opened.value : assert.fail(opened.error)) ?? assert.fail();
    const logged: string[] = [];
    const log = pino({ level: 'warn' }, { write: (line: string) => void logged.push(line) });
    const reload = async (files: Readonly<Record<string, string>>, polls = 2): Promise<void> => {
      write(files);
      for (let count = 0; count < polls; count += 1) await credentials.poll(log);
    };
    return { credentials, logged, reload };
  };
  return { pathOf, write, environment, open, watch };
}
