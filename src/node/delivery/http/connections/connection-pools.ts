import { type buildConnector, Client } from 'undici';
import type { Clock } from '../../../../lib/base/clock.ts';
import { ConnectFailure } from '../callback-error.ts';
import type { HttpUrl } from '../callback-url.ts';
import type { SenderLimits } from '../limits.ts';
import type { ResponseHeaders } from '../responses/body-reader.ts';
import { installHeadNormalizer, type ResponseHeadNormalizer } from '../responses/response.ts';
import type { CallbackProxy } from './callback-proxy.ts';
import { createEarlyConnections } from './early-connections.ts';
import type { OriginAddress } from './failed-addresses.ts';
import type { PendingConnection, PreparableConnector } from './guarded-connector.ts';
import { HandshakePacer } from './handshake-pacer.ts';

/**
 * One connection pool per origin. undici's own Pool is not used, because it binds a request to a connection only when
 * one is free, so a deadline or a cancellation could not abort the connect that was started for it. Here each attempt
 * owns one connection throughout, and undici's Client handles one request at a time (no pipelining).
 *
 * The limit on idle connections applies across all origins. After 100,000 different hosts were each called once, at
 * most `idleConnectionsMax` connections remain, and none after `keepAliveMsMax`.
 */
export interface Connection {
  readonly origin: string;
  readonly client: Pick<Client, 'dispatch'>;
  /** Whether the socket has carried an earlier request. */
  readonly reused: boolean;
  /** Whether the target has sent any response headers. */
  hasResponded?: boolean;
  /** How far the latest connect has come. Absent before the first, and if a worker opened the connection. */
  lastConnect?: Pick<PendingConnection, 'progress'>;
  /** Call this when a request is about to be written to the connection. */
  expectResponse(): void;
  /** Set if a worker opened this connection (`receivers.ts`). */
  readonly isReceiver?: true;
  /** Set once TCP has connected to the mail relay, which may delay its greeting beyond the connect timeout. */
  relayStage?: 'connected' | 'greeted' | 'message_sent';
  readonly proxied?: ProxyRouting | null;
  /** Called when the worker signals that it is still running the job. */
  onHeartbeat?: (() => void) | null;
  /** Call this with the headers of each response, which may contain the target's keep-alive timeout. */
  onResponseHeaders(headers: ResponseHeaders): void;
}

/** What a forward proxy needs with each request: the absolute URL (RFC 9112 §3.2.2), and optional credentials. */
interface ProxyRouting {
  readonly origin: string;
  readonly headers: readonly string[];
}

interface EarlyNeed {
  readonly count: number;
  readonly dueInMs: number;
  /** Whether the node has a slot for another connection, and so has the origin, which has `unused` ones. */
  hasFreeSlot(unused: number): boolean;
}

/** The early connections that an origin still has to open. `dueAtMs` is by the monotonic clock. */
interface EarlyPlan extends Pick<EarlyNeed, 'hasFreeSlot'> {
  readonly url: HttpUrl;
  readonly dueAtMs: number;
  missing: number;
}

interface ConnectionPools {
  /**
   * Returns the most recently used idle connection, because it is the most likely to be alive. If there is none, returns
   * a new one, which uses an early connection if it can. If `fresh` is true, the socket is always a new one.
   */
  acquire(origin: string, fresh: boolean): Connection;
  /**
   * Whether an HTTPS request that may reuse a connection can have one now. If so, the caller must call `acquire` at once.
   * Otherwise it asks again after a `release`, or when the listener of `onMayOpen` is called.
   */
  tryReserve(origin: string): boolean;
  onMayOpen(listener: (origin: string) => void): void;
  /** Opens early connections, so that the origin has `count` unused ones in `dueInMs`. */
  openEarly(url: HttpUrl, need: EarlyNeed): void;
  /** Returns a connection to the pool after its response is complete. */
  release(connection: Connection): void;
  /** Closes a connection in any state: connecting, in use or idle. */
  drop(connection: Connection): void;
  /** Closes the idle and early connections to an address. */
  closeUnused(peer: OriginAddress): void;
  readonly idle: number;
  readonly early: number;
  readonly open: number;
  /** Closes all connections. Resolves when their sockets are closed. */
  close(): Promise<void>;
}

interface PooledConnection extends Connection {
  readonly client: Client;
  reused: boolean;
  /** True between undici's events `connect` and `disconnect`. */
  isConnected: boolean;
  connectedAtMs: number;
  idleSinceMs: number;
  /** How long the connection may be idle and still be reused. */
  idleTimeoutMs: number;
  connecting: PendingConnection | null;
  responseReader: ResponseHeadNormalizer | null;
}

/**
 * A connection is closed this long before the time in the target's Keep-Alive header, so that no request is
 * sent while the target closes it.
 */
const KEEP_ALIVE_MARGIN_MS = 500;

/**
 * Returns the timeout in a Keep-Alive header, or null. The header counts only if `Connection` names it (RFC 2068
 * §19.7.1.1). Proxies such as HAProxy forward the backend's header without that, and close the connection on their own
 * schedule.
 */
function parseKeepAliveMs({ connection, 'keep-alive': keepAlive }: ResponseHeaders): number | null {
  if (keepAlive === undefined || !/\bkeep-alive\b/i.test(String(connection))) return null;
  const seconds = /\btimeout=(\d+)/i.exec(String(keepAlive))?.[1];
  return seconds === undefined ? null : Number(seconds) * 1_000;
}

/**
 * Only attempts that have already finished receive this error. It is a shared object, because a stack trace for each
 * closed connection took 6 % of the time when many hosts were called once.
 */
const CONNECTION_ABANDONED_ERROR = new ConnectFailure('connect_failed', 'the connection was abandoned');

/** Returns the proxy routing for plain HTTP requests. Null if the origin uses a tunnel or no proxy. */
function proxyRoutingOf({ authorization, appliesTo }: CallbackProxy, origin: string): ProxyRouting | null {
  const { protocol, hostname } = new URL(origin);
  if (protocol !== 'http:' || !appliesTo(hostname.replace(/^\[(.*)\]$/, '$1'))) return null;
  return { origin, headers: authorization === null ? [] : ['proxy-authorization', authorization] };
}

export function createConnectionPools(
  connector: PreparableConnector,
  limits: SenderLimits,
  clock: Pick<Clock, 'monotonicMs' | 'setTimer' | 'nextTurn'>,
  proxy: CallbackProxy | null = null,
): ConnectionPools {
  const open = new Set<PooledConnection>();
  /** The idle connections, oldest first. */
  const idle = new Set<PooledConnection>();
  const idleByOrigin = new Map<string, PooledConnection[]>();
  const closing = new Set<Promise<void>>();
  let mayOpenListener: ((origin: string) => void) | null = null;
  const pacer = new HandshakePacer(connector, clock, (origin) => {
    mayOpenListener?.(origin);
    continueEarly(origin);
  });
  const early = createEarlyConnections(pacer.connect, clock, limits.earlyConnectionMsMax);
  const earlyPlans = new Map<string, EarlyPlan>();

  const countUnused = (origin: string): number => (idleByOrigin.get(origin)?.length ?? 0) + early.countOf(origin);

  function continueEarly(origin: string): void {
    const plan = earlyPlans.get(origin);
    if (plan === undefined) return;
    const isNeeded = (): boolean =>
      plan.missing > 0 &&
      clock.monotonicMs() <= plan.dueAtMs &&
      idle.size + early.size < limits.idleConnectionsMax &&
      plan.hasFreeSlot(countUnused(origin));
    for (; isNeeded(); plan.missing -= 1) {
      if (!pacer.tryOpen(origin)) return;
      early.open(plan.url);
    }
    earlyPlans.delete(origin);
  }

  function createConnection(origin: string, fresh: boolean): PooledConnection {
    // A fresh connection replaces an early one, so that the target has no more connections than its concurrency.
    if (fresh) early.closeOne(origin);
    const client = new Client(origin, {
      pipelining: 1,
      allowH2: false,
      keepAliveTimeout: limits.keepAliveMs,
      keepAliveMaxTimeout: limits.keepAliveMsMax,
      keepAliveTimeoutThreshold: KEEP_ALIVE_MARGIN_MS,
      maxHeaderSize: limits.responseHeadBytesMax,
      // The attempt enforces all deadlines with the injected clock. undici's timers are off: they are only accurate to
      // 500 ms and do not cover the whole request.
      headersTimeout: 0,
      bodyTimeout: 0,
      connect(target, callback) {
        const onConnected: buildConnector.Callback = (...result) => {
          pooled.connecting = null;
          pooled.responseReader = result[1] && installHeadNormalizer(result[1], limits.responseHeadBytesMax);
          callback(...result);
        };
        pooled.connecting = fresh ? pacer.connect(target, onConnected) : early.connect(origin, target, onConnected);
        pooled.lastConnect = pooled.connecting;
      },
    });
    const pooled: PooledConnection = {
      origin,
      client,
      reused: false,
      hasResponded: false,
      isConnected: false,
      connectedAtMs: 0,
      idleSinceMs: 0,
      idleTimeoutMs: limits.keepAliveMs,
      connecting: null,
      responseReader: null,
      proxied: proxy === null ? null : proxyRoutingOf(proxy, origin),
      expectResponse: () => pooled.responseReader?.expectHead(),
      onResponseHeaders(headers) {
        pooled.hasResponded = true;
        const announcedMs = parseKeepAliveMs(headers);
        pooled.idleTimeoutMs =
          announcedMs === null
            ? limits.keepAliveMs
            : Math.min(announcedMs - KEEP_ALIVE_MARGIN_MS, limits.keepAliveMsMax);
      },
    };
    client.on('connect', () => {
      pooled.isConnected = true;
      pooled.connectedAtMs = clock.monotonicMs();
    });
    client.on('disconnect', () => {
      pooled.isConnected = false;
      pooled.reused = false;
      if (idle.has(pooled)) drop(pooled);
    });
    open.add(pooled);
    return pooled;
  }

  /**
   * Whether a connection is too old to reuse. undici closes most idle connections in time (`onHeadersComplete` in its
   * `client-h1.js`), but after a blocked event loop a new attempt may come before undici's timer. undici also trusts
   * every Keep-Alive header.
   */
  function isExpired(
    { connectedAtMs, idleSinceMs, idleTimeoutMs, lastConnect }: PooledConnection,
    atMs: number,
  ): boolean {
    if (lastConnect?.progress.hasCertificateChanged?.()) return true;
    return atMs - idleSinceMs > idleTimeoutMs || atMs - connectedAtMs > limits.connectionAgeMsMax;
  }

  function removeFromIdle(pooled: PooledConnection): void {
    if (!idle.delete(pooled)) return;
    const originIdle = idleByOrigin.get(pooled.origin) ?? [];
    const at = originIdle.lastIndexOf(pooled);
    if (at >= 0) originIdle.splice(at, 1);
    if (originIdle.length === 0) idleByOrigin.delete(pooled.origin);
  }

  function drop(connection: Connection): void {
    const pooled = connection as PooledConnection;
    removeFromIdle(pooled);
    if (!open.delete(pooled)) return;
    const closed = pooled.client.destroy(CONNECTION_ABANDONED_ERROR).finally(() => closing.delete(closed));
    closing.add(closed);
    // This comes after `destroy`, because otherwise undici would start another connection.
    pooled.connecting?.abort(CONNECTION_ABANDONED_ERROR);
  }

  return {
    acquire(origin, fresh) {
      const warm = fresh ? undefined : idleByOrigin.get(origin)?.at(-1);
      if (warm !== undefined && !isExpired(warm, clock.monotonicMs())) {
        removeFromIdle(warm);
        return warm;
      }
      if (warm !== undefined) drop(warm);
      return createConnection(origin, fresh);
    },
    tryReserve: (origin) => idleByOrigin.has(origin) || early.countOf(origin) > 0 || pacer.tryOpen(origin),
    onMayOpen(listener) {
      mayOpenListener = listener;
    },
    openEarly(url, { count, dueInMs, hasFreeSlot }) {
      const dueAtMs = clock.monotonicMs() + dueInMs;
      for (const pooled of [...(idleByOrigin.get(url.origin) ?? [])]) if (isExpired(pooled, dueAtMs)) drop(pooled);
      const missing = count - countUnused(url.origin);
      earlyPlans.set(url.origin, { url, dueAtMs, missing, hasFreeSlot });
      continueEarly(url.origin);
    },
    release(connection) {
      const pooled = connection as PooledConnection;
      if (!open.has(pooled)) return;
      // The connection closed with its last response. No further `disconnect` event would remove it from the idle set.
      if (!pooled.isConnected) {
        drop(pooled);
        return;
      }
      pacer.onFreed(pooled.origin);
      pooled.reused = true;
      pooled.idleSinceMs = clock.monotonicMs();
      idle.add(pooled);
      const originIdle = idleByOrigin.get(pooled.origin);
      if (originIdle === undefined) idleByOrigin.set(pooled.origin, [pooled]);
      else originIdle.push(pooled);
      const [oldest] = idle;
      if (idle.size + early.size > limits.idleConnectionsMax && oldest !== undefined) drop(oldest);
    },
    drop,
    closeUnused(peer) {
      early.closeTo(peer);
      for (const pooled of [...(idleByOrigin.get(peer.origin) ?? [])])
        if (pooled.lastConnect?.progress.peer?.address === peer.address) drop(pooled);
    },
    get idle() {
      return idle.size;
    },
    get early() {
      return early.size;
    },
    get open() {
      return open.size;
    },
    async close() {
      pacer.stop();
      early.closeAll();
      for (const pooled of [...open]) drop(pooled);
      await Promise.all(closing);
    },
  };
}
