import { isIP, type Socket } from 'node:net';
import { checkServerIdentity, connect, type SecureContext } from 'node:tls';
import type { Clock } from '../../../../lib/base/clock.ts';
import { setNewest } from '../../../../lib/collections/recent-map.ts';

const SESSIONS_MAX = 10_000;
/** A session contains the host's certificate and ticket, and usually takes 2 KB. A larger one is not kept. */
const SESSION_BYTES_MAX = 8_192;
/**
 * A resumed session skips the check of the certificate, and yields a new session. A host that is called every minute
 * would never be checked again (RFC 8446 §4.6.1). So a full handshake follows after this time, or when the certificate
 * expires.
 */
export const TLS_RESUMPTION_MS_MAX = 3_600_000;

/** A paused socket reads little ahead: one TLS record. */
const TLS_OPTIONS = { ALPNProtocols: ['http/1.1'], highWaterMark: 16_384 };

interface Session {
  /** Null if the host has failed a handshake that offered a session. It then gets none until this entry expires. */
  readonly data: Buffer | null;
  /** By the monotonic clock. */
  readonly expiresAtMs: number;
}

export interface TlsPeer {
  readonly hostname: string;
  readonly port: number;
}

type TlsResult =
  | { readonly kind: 'secured'; readonly socket: Socket }
  | { readonly kind: 'failed'; readonly error: Error }
  /** Some servers fail whenever they are offered a session. The caller connects again, and then none is offered. */
  | { readonly kind: 'session_refused' };

/** Adds TLS to a connected socket. `done` is called at most once. */
export type TlsConnector = (transport: Socket, peer: TlsPeer, done: (result: TlsResult) => void) => void;

/**
 * Creates a connector that resumes the latest session of each host and port. undici's own would not do for a burst that
 * repeats every minute: it keeps 100 sessions, and only until the next garbage collection (`lib/core/connect.js`).
 */
export function createTlsConnector(
  secureContext: SecureContext,
  clock: Pick<Clock, 'monotonicMs' | 'nowMs'>,
): TlsConnector {
  const sessions = new Map<string, Session>();
  const find = (key: string): Session | undefined => {
    const session = sessions.get(key);
    return session && clock.monotonicMs() < session.expiresAtMs ? session : undefined;
  };
  return (transport, { hostname, port }, done) => {
    const key = `${hostname} ${port}`;
    const latest = find(key);
    const offered = latest?.data ?? null;
    let expiresAtMs = latest?.expiresAtMs ?? clock.monotonicMs();
    const socket = connect({
      socket: transport,
      host: hostname,
      // The server name must not be an address (RFC 6066 §3).
      servername: isIP(hostname) === 0 ? hostname : undefined,
      secureContext,
      session: offered ?? undefined,
      // Node calls this only in a full handshake, so a resumed session passes its expiry on to those that it yields.
      checkServerIdentity(name, certificate) {
        const validMs = Date.parse(certificate.valid_to) - clock.nowMs();
        expiresAtMs = clock.monotonicMs() + Math.min(validMs, TLS_RESUMPTION_MS_MAX);
        return checkServerIdentity(name, certificate);
      },
      ...TLS_OPTIONS,
    });
    const fail = (error: Error): void => {
      const refusal = { data: null, expiresAtMs: clock.monotonicMs() + TLS_RESUMPTION_MS_MAX };
      if (offered !== null) setNewest(sessions, key, refusal, SESSIONS_MAX);
      done(offered === null ? { kind: 'failed', error } : { kind: 'session_refused' });
    };
    // The caller has given up. The session may have made the handshake hang, so the next one does not offer it.
    const forget = (): void => {
      if (offered !== null && sessions.get(key)?.data === offered) sessions.delete(key);
    };
    // An error may come before undici has a listener for it, or while the connection waits for its first request.
    socket.on('error', () => {});
    socket.once('close', forget).once('error', fail);
    socket.once('secureConnect', () =>
      done({ kind: 'secured', socket: socket.off('close', forget).off('error', fail) }),
    );
    // Node emits a session only after `secureConnect` (`onConnectSecure` in `lib/internal/tls/wrap.js`).
    socket.on('session', (data) => {
      if (data.length <= SESSION_BYTES_MAX && find(key)?.data !== null)
        setNewest(sessions, key, { data, expiresAtMs }, SESSIONS_MAX);
    });
  };
}
