import type { EventEmitter } from 'node:events';
import type { ApiRequest, ApiRoute } from '../route.ts';

type Connection = EventEmitter & { readonly destroyed: boolean };

/** The requests of a connection share one signal, which is created at its first read. */
const signals = new WeakMap<Connection, AbortSignal>();

/**
 * Returns the signal that cancels a read when its connection closes. A write gets no signal, because it must not stop
 * half-way, unless it starts with a search.
 */
export function getReadSignal(
  route: ApiRoute,
  query: ApiRequest['query'],
  json: ApiRequest['json'],
  connection: Connection,
): AbortSignal | undefined {
  if (route.method !== 'GET' && route.startsWithSearch !== true && !isDryRun(route, query, json)) return undefined;
  if (connection.destroyed) return AbortSignal.abort();
  const existing = signals.get(connection);
  if (existing !== undefined) return existing;
  const controller = new AbortController();
  connection.once('close', () => controller.abort());
  signals.set(connection, controller.signal);
  return controller.signal;
}

export function isDryRun({ dryRunIn }: ApiRoute, query: ApiRequest['query'], json: ApiRequest['json']): boolean {
  if (dryRunIn === 'query') return query.dry_run === 'true';
  return dryRunIn === 'body' && (json?.value as { readonly dry_run?: boolean } | undefined)?.dry_run === true;
}
