import type { Socket } from 'node:net';
import type { buildConnector } from 'undici';
import type { Clock, Timer } from '../../../../lib/base/clock.ts';
import { ConnectFailure } from '../callback-error.ts';
import type { HttpUrl } from '../callback-url.ts';
import type { OriginAddress } from './failed-addresses.ts';
import { type GuardedConnector, type PendingConnection, toConnectorTarget } from './guarded-connector.ts';

interface EarlyConnection {
  readonly origin: string;
  readonly connecting: PendingConnection;
  readonly expiry: Timer;
  /** Null until the handshake is complete. */
  socket: Socket | null;
  /** Set if a request has taken the connection during its handshake. */
  onHandshakeEnded: (() => void) | null;
}

const UNUSED = new ConnectFailure('connect_failed', 'the early connection was not used');

/** A server that has sent anything before a request, such as a 408, is closing the connection. */
const isUsable = (socket: Socket | null): socket is Socket =>
  socket?.readyState === 'open' && socket.readableLength === 0;

/**
 * Connections that are opened before their requests are due. undici's Client cannot connect without a request, so they
 * are bare sockets, which its `connect` option receives in place of new ones.
 */
export function createEarlyConnections(
  connector: GuardedConnector,
  clock: Pick<Clock, 'setTimer' | 'nextTurn'>,
  lifetimeMs: number,
) {
  /** The connections that no request has taken, oldest first. */
  const unusedByOrigin = new Map<string, Set<EarlyConnection>>();
  let size = 0;

  function remove(early: EarlyConnection): void {
    early.expiry.cancel();
    const unused = unusedByOrigin.get(early.origin);
    if (unused?.delete(early) !== true) return;
    size -= 1;
    if (unused.size === 0) unusedByOrigin.delete(early.origin);
  }

  function close(early: EarlyConnection): void {
    remove(early);
    // `destroy` could discard the last message of a TLS 1.3 handshake, and the target would log a failed handshake.
    if (early.socket === null) early.connecting.abort(UNUSED);
    else early.socket.destroySoon();
  }

  return {
    open(url: HttpUrl): void {
      const connecting = connector(toConnectorTarget(url), (_error, socket) =>
        // The connector calls back synchronously if the SSRF guard rejects an address that needs no lookup.
        queueMicrotask(() => {
          early.socket = socket;
          if (early.onHandshakeEnded !== null) early.onHandshakeEnded();
          else if (socket === null || unusedByOrigin.get(url.origin)?.has(early) !== true) close(early);
        }),
      );
      const expiry = clock.setTimer(lifetimeMs, () => close(early));
      const early: EarlyConnection = { origin: url.origin, connecting, expiry, socket: null, onHandshakeEnded: null };
      unusedByOrigin.set(url.origin, (unusedByOrigin.get(url.origin) ?? new Set()).add(early));
      size += 1;
    },
    /**
     * Connects like the guarded connector, but with an early connection if the origin has one. It prefers one that is
     * ready, and then the oldest: a server that handles one connection at a time waits on that one. If the early
     * connection fails, a new one is opened.
     *
     * From this call on, only the caller's connect timeout applies. A stalled handshake looks like a slow one, and a
     * second connection would double the handshakes of a target that is already overloaded.
     */
    connect(origin: string, target: buildConnector.Options, callback: buildConnector.Callback): PendingConnection {
      const unused = [...(unusedByOrigin.get(origin) ?? [])];
      const early = unused.find(({ socket }) => isUsable(socket)) ?? unused[0];
      if (early === undefined) return connector(target, callback);
      remove(early);
      let abortedWith: ConnectFailure | null = null;
      let replacement: PendingConnection | null = null;
      const handOver = (): void => {
        if (abortedWith === null && isUsable(early.socket) && !early.connecting.progress.hasCertificateChanged?.()) {
          callback(null, early.socket);
          return;
        }
        close(early);
        if (abortedWith === null) replacement = connector(target, callback);
        else callback(abortedWith, null);
      };
      // A close that has already arrived is read in the next turn, before the socket is handed over.
      if (early.socket === null) early.onHandshakeEnded = handOver;
      else clock.nextTurn(handOver);
      return {
        get progress() {
          return (replacement ?? early.connecting).progress;
        },
        abort(failure) {
          abortedWith = failure;
          (replacement ?? early.connecting).abort(failure);
        },
      };
    },
    /** Closes the origin's oldest early connection, if it has one. */
    closeOne(origin: string): void {
      const [early] = unusedByOrigin.get(origin) ?? [];
      if (early !== undefined) close(early);
    },
    closeTo({ origin, address }: OriginAddress): void {
      for (const early of unusedByOrigin.get(origin) ?? [])
        if (early.connecting.progress.peer?.address === address) close(early);
    },
    closeAll(): void {
      for (const unused of unusedByOrigin.values()) for (const early of unused) close(early);
    },
    countOf: (origin: string): number => unusedByOrigin.get(origin)?.size ?? 0,
    get size() {
      return size;
    },
  };
}
