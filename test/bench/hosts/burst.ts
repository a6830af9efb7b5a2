/** The callbacks of one cell of `hosts`. All are due at one instant, and go to the hosts in turn. */
export interface Burst {
  readonly hosts: number;
  readonly due: number;
  /** How long each host takes to respond. */
  readonly responseMs: number;
  /** How many further hosts accept a connection and never complete the handshake. Their callbacks are not measured. */
  readonly hanging: number;
  /** Whether each callback has its own path. Otherwise each host has one endpoint, and only the query differs. */
  readonly hasOwnPaths: boolean;
  readonly delivery: 'at_least_once' | 'at_most_once';
}

/** A burst with its due time, and the ports of the process that plays all hosts. */
export interface PlannedBurst extends Burst {
  readonly dueAtMs: number;
  readonly port: number;
  readonly hangingPort: number;
}

/** One certificate covers all hosts. Names under `localhost` are loopback addresses without a lookup (RFC 6761 §6.3). */
export const DOMAIN = 'hosts.localhost';
export const ADDRESS = '::1';
export const SECRET = 'dGhlIHNlY3JldCBvZiBhIGJlbmNobWFyayB0YXJnZXQ=';

/** Lists the URLs in the order of creation. A hanging host gets as many callbacks as any other. */
export function listUrls(burst: PlannedBurst): string[] {
  const { hosts, due, responseMs, hanging, hasOwnPaths, dueAtMs, port, hangingPort } = burst;
  return Array.from({ length: due + Math.ceil(due / hosts) * hanging }, (_, id) => {
    const host = id % (hosts + hanging);
    const path = `/after-${responseMs}-ms${hasOwnPaths ? `/${dueAtMs}/${id}` : ''}`;
    return `https://h${host}.${DOMAIN}:${host < hosts ? port : hangingPort}${path}?id=${id}&due=${dueAtMs}`;
  });
}
