/**
 * Stands in for the sockets under the production sender, so that a callback takes virtual time. The task with the key
 * `a` calls `http://a.test/a`: each task has its own host, and therefore its own circuit breaker.
 */
import assert from 'node:assert/strict';
import type { Client, Dispatcher } from 'undici';
import type { Connection } from '../../../../src/node/delivery/http/connections/connection-pools.ts';
import type { SenderOptions } from '../../../../src/node/delivery/http/sender.ts';
import { ALERTS_URL, type Headers, nominalAtOf, type TargetHost, type Targets } from './targets.ts';

export const originOf = (key: string): string => `http://${key}.test`;
const VARIABLE = `\${run.time}`;
const PREVIOUS = `\${run.previous.time}`;
export const callbackOf = (key: string) => ({ url: `${originOf(key)}/${key}?from=${PREVIOUS}&at=${VARIABLE}` });
const keyOf = (url: string | URL): string => new URL(url).hostname.replace('.test', '');

const CONNECT_MS = 1;
const CONTROLLER = { abort() {} } as unknown as Dispatcher.DispatchController;

export class HttpTargets {
  readonly #host: TargetHost;
  readonly #targets: Targets;
  /** Each open connection, with what to call when it is closed. */
  readonly #open = new Map<Connection, () => void>();

  constructor(host: TargetHost, targets: Targets) {
    this.#host = host;
    this.#targets = targets;
  }

  disconnect(): void {
    for (const connection of this.#open.keys()) this.#close(connection);
  }

  #close(connection: Connection): void {
    this.#open.get(connection)?.();
    this.#open.delete(connection);
  }

  /** Answers the probe of a circuit breaker. */
  readonly probe = (url: string | URL, done: (isUp: boolean) => void): void =>
    this.#host.after(CONNECT_MS, () => done(!this.#targets.isUnreachable(keyOf(url))));

  createPools(): NonNullable<SenderOptions['pools']> {
    const close = (connection: Connection): void => this.#close(connection);
    const unused = {
      tryReserve: () => true,
      onMayOpen() {},
      openEarly() {},
      closeUnused() {},
      idle: 0,
      early: 0,
      open: 0,
      async close() {},
    };
    return { acquire: (origin) => this.#connect(origin), release: close, drop: close, ...unused };
  }

  #connect(origin: string): Connection {
    const dispatch: Client['dispatch'] = (request, handler) => {
      this.#open.set(connection, () => {});
      connection.expectResponse = () => this.#serve(connection, request, handler);
      this.#host.after(CONNECT_MS, () => {
        if (!this.#open.has(connection)) return;
        if (!this.#targets.isUnreachable(keyOf(origin))) return handler.onRequestStart?.(CONTROLLER, undefined);
        this.#targets.refusals.push({ key: keyOf(origin), atMs: this.#host.clock.nowMs() });
        handler.onResponseError?.(CONTROLLER, createRefusal());
      });
      return true;
    };
    const client = { dispatch } as Client;
    const connection = { origin, client, reused: false, expectResponse() {}, onResponseHeaders() {} };
    return connection;
  }

  #serve(connection: Connection, request: Dispatcher.DispatchOptions, handler: Dispatcher.DispatchHandler): void {
    const headers = parseHeaders(request.headers as readonly string[]);
    assertVariable(request.path, headers);
    const url = connection.origin + request.path;
    const response = url.startsWith(ALERTS_URL)
      ? this.#targets.receiveAlert(url, JSON.parse(String(request.body)))
      : this.#targets.receiveRun(keyOf(connection.origin), headers);
    this.#open.set(connection, response.onEnded);
    this.#host.after(response.afterMs, () => {
      if (!this.#open.has(connection)) return;
      handler.onResponseStart?.(CONTROLLER, response.status, {});
      handler.onResponseEnd?.(CONTROLLER, {});
      response.onDelivered();
    });
  }
}

/** Whatever has happened to a run, its variables are either literal, or give a window that ends at its nominal time. */
function assertVariable(path: string, headers: Headers): void {
  const [, from = PREVIOUS, at = VARIABLE] = path.split(/\?from=|&at=/);
  if (at === VARIABLE) return;
  assert.equal(Date.parse(at), Date.parse(nominalAtOf(headers)), path);
  assert.ok(Date.parse(from) < Date.parse(at), path);
}

const createRefusal = (): Error =>
  Object.assign(new Error('connect ECONNREFUSED'), { code: 'ECONNREFUSED', syscall: 'connect' });

/** undici takes the headers as one list, in which each name is followed by its value. */
function parseHeaders(list: readonly string[]): Headers {
  const headers: Record<string, string> = {};
  for (let at = 0; at < list.length; at += 2) headers[list[at] ?? ''] = list[at + 1] ?? '';
  return headers;
}
