import { readdirSync, rmSync, symlinkSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { basename, dirname, join } from 'node:path';
import { createTempDir } from '../node/recovery/offline-commands.ts';
import type { NatsFileTexts } from './init-files.ts';

export interface NatsServerCopy {
  readonly config: string;
  /** Replaces the copies with links to the node's folder, which the server then reloads. No key stays behind. */
  linkToOriginals(): void;
  remove(): void;
}

/** Writes the files in use to a private directory, from which nats-server can restart while others are on disk. */
export function copyNatsServerFiles(config: string, texts: NatsFileTexts): NatsServerCopy {
  const { path, remove } = createTempDir(join(tmpdir(), 'xcron-nats-'));
  const link = (name: string): void => {
    rmSync(join(path, name), { force: true });
    symlinkSync(join(dirname(config), name), join(path, name));
  };
  try {
    // The operator may have added relative paths to the configuration.
    for (const name of readdirSync(dirname(config))) if (!Object.hasOwn(texts, name)) link(name);
    for (const [name, text] of Object.entries(texts)) writeFileSync(join(path, name), text, { mode: 0o600 });
  } catch (error) {
    remove();
    throw error;
  }
  return { config: join(path, basename(config)), linkToOriginals: () => Object.keys(texts).forEach(link), remove };
}
