import { statSync } from 'node:fs';
import type { Logger } from 'pino';
import { ok, type Result, refused } from '../../base/result.ts';
import { readSmallTextFile } from '../read-text-file.ts';
import type { PeeringSettings } from './configuration.ts';

/** Makes every NATS connection of the node read its credential and certificate files before it connects. */
export async function enableCredentialReload(peering: PeeringSettings, log: Logger): Promise<PeeringSettings> {
  // Imported lazily, because a single node does not need the NATS client.
  const { CredentialReloader } = await import('../../cluster/nats-connection.ts');
  const reloader = new CredentialReloader({
    initial: peering.access,
    files: peering.files,
    readFile: readRegularFile,
    onUnusable: (why) => log.warn({ why }, 'a NATS credential or certificate file is unusable: keeping the old value'),
  });
  return { ...peering, access: { ...peering.access, reload: () => reloader.reload() } };
}

function readRegularFile(path: string): Result<string, string> {
  try {
    // Opening a pipe a second time would block the node.
    if (statSync(path, { throwIfNoEntry: false })?.isFile() === false) return refused('is not a regular file');
    const text = readSmallTextFile(path);
    return text === null ? refused('does not exist') : ok(text);
  } catch (error) {
    return refused(`cannot be read: ${error instanceof Error ? error.message : String(error)}`);
  }
}
