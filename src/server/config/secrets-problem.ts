import { existsSync } from 'node:fs';
import { resolve } from 'node:path';
import { systemClock } from '../../lib/base/clock.ts';
import { escapeControlCharacters } from '../../lib/text/untrusted-text.ts';
import { createSecretStore, parseSigningKeys } from '../../node/delivery/validate-callback.ts';
import type { SettingValues } from './settings.ts';

/** Returns why the secrets that the settings name cannot be used. A new node refuses to start, and others report it. */
export function findSecretsProblem(
  { secretsDir, signature }: SettingValues,
  environment: Readonly<Record<string, string | undefined>>,
  onWarning = (_name: string, _warning: string): unknown => undefined,
): string | undefined {
  const directory = secretsDir === null ? null : resolve(secretsDir);
  if (directory !== null && !existsSync(directory))
    return `secrets_dir ${escapeControlCharacters(directory)} does not exist: create it, or correct the setting`;
  if (signature === null) return undefined;
  const found = createSecretStore({ clock: systemClock, directory, environment, onWarning }).read(signature);
  const keys = found.ok ? parseSigningKeys(signature, found.value) : found;
  return keys.ok ? undefined : `callbacks cannot be signed, so all of them fail: ${keys.error}`;
}
