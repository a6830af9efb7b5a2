import { isIP, type Socket } from 'node:net';
import { connect, type SecureContext } from 'node:tls';
import type { Clock } from '../../../../lib/base/clock.ts';
import { setNewest } from '../../../../lib/collections/recent-map.ts';

/** A session contains the host's certificate, and takes about 2 KB. */
export const TLS_SESSIONS_MAX = 10_000;
/**
 * A resumed session skips the check of the certificate, and yields a new session. A host that is called every minute
 * would never be checked again, so a full handshake follows after this time (RFC 8446 §4.6.1).
 */
export const TLS_RESUMPTION_MS_MAX = 3_600_000;

/** A paused socket reads little ahead: one TLS record. */
const TLS_OPTIONS = { ALPNProtocols: ['http/1.1'], highWaterMark: 16_384 };

interface Session {
  readonly data: Buffer;
  /** The time of the full handshake that the session descends from, by the monotonic clock. */
  readonly verifiedAtMs: number;
}

export interface TlsPeer {
  readonly hostname: string;
  readonly port: number;
}

/** Adds TLS to a connected socket. `done` is called at most once. */
export type TlsConnector = (transport: Socket, peer: TlsPeer, done: (result: Socket | Error) => void) => void;

/**
 * Creates a connector that resumes the latest session of each host and port. undici's own would not do for a burst that
 * repeats every minute: it keeps 100 sessions, and only until the next garbage collection (`lib/core/connect.js`).
 */
export function createTlsConnector(secureContext: SecureContext, clock: Pick<Clock, 'monotonicMs'>): TlsConnector {
  const sessions = new Map<string, Session>();
  return (transport, { hostname, port }, done) => {
    const key = `${hostname} ${port}`;
    const startedAtMs = clock.monotonicMs();
    const latest = sessions.get(key);
    const offered = latest && startedAtMs - latest.verifiedAtMs < TLS_RESUMPTION_MS_MAX ? latest : undefined;
    const socket = connect({
      socket: transport,
      host: hostname,
      // The server name must not be an address (RFC 6066 §3).
      servername: isIP(hostname) === 0 ? hostname : undefined,
      secureContext,
      session: offered?.data,
      ...TLS_OPTIONS,
    });
    // Node emits a session only after it has verified the certificate (`onConnectSecure` in `lib/internal/tls/wrap.js`).
    socket.on('session', (data) => {
      const verifiedAtMs = offered && socket.isSessionReused() ? offered.verifiedAtMs : startedAtMs;
      setNewest(sessions, key, { data, verifiedAtMs }, TLS_SESSIONS_MAX);
    });
    // A faulty server may fail or hang whenever it is offered a session, so the next handshake offers none.
    const forget = (): void => void sessions.delete(key);
    // An error may come before undici has a listener for it, or while the connection waits for its first request.
    socket.on('error', () => {});
    socket.once('close', forget).once('error', done);
    socket.once('secureConnect', () => done(socket.off('close', forget).off('error', done)));
  };
}
