import type { NatsConnectionConfig } from '../../node/cluster/nats-connection.ts';
import { extractUrlHost } from './configuration-rules.ts';

/** Two lines that `xcron cluster init` writes: the client port on all addresses, and the host of the machine. */
const WILDCARD_LISTEN = /^listen: "(?:0\.0\.0\.0|\[::\]):(\d{1,5})"$/m;
const ADVERTISE = /^ {2}advertise: "(\S+):\d{1,5}"$/m;

/**
 * Replaces the URL of this machine's NATS server with loopback, because a machine behind NAT may be unable to reach its
 * own public address. The URLs stay unchanged unless `config`, the server's configuration, shows that the first one
 * names this server, and that it listens on all addresses.
 */
export function useLoopbackForOwnServer(
  urls: readonly string[],
  config: string,
): Pick<NatsConnectionConfig, 'servers' | 'ownHost'> {
  const [first, ...others] = urls;
  const port = WILDCARD_LISTEN.exec(config)?.[1];
  const host = ADVERTISE.exec(config)?.[1];
  if (port === undefined || host === undefined || first !== `tls://${host}:${port}`) return { servers: urls };
  return { servers: [`tls://127.0.0.1:${port}`, ...others], ownHost: extractUrlHost(first) };
}
