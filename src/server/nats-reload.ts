import { statSync } from 'node:fs';
import type { Logger } from 'pino';
import type { Clock } from '../lib/base/clock.ts';
import { ok, type Result, refused } from '../lib/base/result.ts';
import type { PeeringSettings } from './config/configuration.ts';
import { readAsciiParts } from './config/read-text-file.ts';
import { SETTINGS } from './config/settings.ts';

const SECRET_RELOAD_INTERVAL_MS = 1_000;

/** Makes the node reload its cluster secret file, and its NATS credential and certificate files at each connect. */
export async function enableCredentialReload(
  peering: PeeringSettings,
  clock: Clock,
  log: Logger,
  findTextInUse?: (path: string) => string | null,
): Promise<PeeringSettings> {
  // Imported lazily, because a single node does not need the NATS client.
  const { CredentialReloader } = await import('../node/cluster/nats-connection.ts');
  const reloader = new CredentialReloader({
    initial: peering.access,
    files: peering.files,
    readFile(path) {
      const text = findTextInUse?.(path) ?? null;
      return text === null ? readRegularFile(path) : ok(text);
    },
    onUnusable: (why) => log.warn({ why }, 'a NATS credential or certificate file is unusable: keeping the old value'),
  });
  const secret = createSecretReloader(peering, clock, log);
  return { ...peering, secret, access: { ...peering.access, reload: () => reloader.reload() } };
}

/** A rolling restart cannot change the cluster secret, because the first node to restart would never become ready. */
function createSecretReloader(
  { secret, secretFile }: PeeringSettings,
  clock: Clock,
  log: Logger,
): PeeringSettings['secret'] {
  if (typeof secret !== 'string' || secretFile === null) return secret;
  let current = secret;
  let wasUsable = true;
  let readAtMs = clock.monotonicMs();
  return () => {
    if (clock.monotonicMs() - readAtMs < SECRET_RELOAD_INTERVAL_MS) return current;
    const text = readRegularFile(secretFile);
    readAtMs = clock.monotonicMs();
    const next = text.ok ? SETTINGS.clusterSecret.read(text.value.trim()) : null;
    if (next === null && wasUsable) {
      const why = `${secretFile} ${text.ok ? `must contain ${SETTINGS.clusterSecret.allowed}` : text.error}`;
      log.warn({ why }, 'the cluster secret file is unusable: keeping the old value');
    } else if (next !== null && next !== current) log.info('the cluster secret has changed');
    wasUsable = next !== null;
    current = next ?? current;
    return current;
  };
}

export function readRegularFile(path: string): Result<string, string> {
  try {
    // Opening a pipe a second time would block the node.
    if (statSync(path, { throwIfNoEntry: false })?.isFile() === false) return refused('is not a regular file');
    const text = readAsciiParts(path);
    return text === null ? refused('does not exist') : ok(text);
  } catch (error) {
    return refused(`cannot be read: ${error instanceof Error ? error.message : String(error)}`);
  }
}
