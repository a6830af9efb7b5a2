import dns, { type LookupAddress } from 'node:dns';
import { CONNECT_TIMEOUT_MS, SLOW_LOOKUP_TTL_MS } from './limits.ts';

interface ServerLookup {
  readonly addresses: readonly LookupAddress[];
  /** The duration of a slow lookup, otherwise zero. The NATS client repeats the lookup within its connect timeout. */
  readonly delayMs: number;
}

/**
 * Pending and slow DNS lookups by host name. They use the system resolver, with /etc/hosts and search domains. Such a
 * lookup cannot be cancelled, and blocks a thread until the name servers respond or it times out
 * (docs/decisions/0025-dns-bulkheads.md). So all connections share one lookup per name. A connection that times out
 * stops waiting, and rejoins the same lookup when it retries. A pending lookup can keep the process alive for about
 * ten seconds after an embedded node has stopped.
 */
const serverLookups = new Map<string, Promise<ServerLookup>>();

export function resolveServer(hostname: string): Promise<ServerLookup> {
  const shared = serverLookups.get(hostname);
  if (shared !== undefined) return shared;
  const { promise, resolve, reject } = Promise.withResolvers<ServerLookup>();
  serverLookups.set(hostname, promise);
  const startedAtMs = performance.now();
  dns.lookup(hostname, { all: true }, (error, addresses) => {
    const tookMs = Math.round(performance.now() - startedAtMs);
    const isSlow = error === null && tookMs >= CONNECT_TIMEOUT_MS / 2;
    if (isSlow) setTimeout(() => serverLookups.delete(hostname), SLOW_LOOKUP_TTL_MS).unref();
    else serverLookups.delete(hostname);
    if (error === null) resolve({ addresses, delayMs: isSlow ? tookMs : 0 });
    else reject(error);
  });
  return promise;
}
