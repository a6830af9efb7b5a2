import type { Clock, Timer } from '../../../../lib/base/clock.ts';
import { ConnectFailure } from '../callback-error.ts';
import type { HttpUrl } from '../callback-url.ts';
import { type ConnectLimits, computeConnectDeadlineMs } from './connect-deadline.ts';
import type { FailedAddresses } from './failed-addresses.ts';
import { type GuardedConnector, toConnectorTarget } from './guarded-connector.ts';

const ABORTED = new ConnectFailure('connect_failed', 'the probe was aborted');

/**
 * A probe succeeds if a callback would get as far as writing its request. For plain HTTP through a proxy, that takes
 * only a connection to the proxy: the proxy reports a dead origin with a gateway error, after the request was written.
 * A tunnel would test more than a callback needs, and proxies commonly reject CONNECT to any port but 443, so the probe
 * would never succeed. As a consequence, such a probe does not detect that the proxy rejects the login.
 */
export function createConnectionProbes(
  connector: GuardedConnector,
  clock: Pick<Clock, 'setTimer' | 'monotonicMs'>,
  limits: ConnectLimits,
  failedAddresses: FailedAddresses,
) {
  const aborts = new Set<() => void>();
  return {
    /** Opens a connection and closes it again. Calls `done` exactly once, and never synchronously. */
    start(url: HttpUrl, done: (isReachable: boolean) => void): void {
      const abort = (): void => connecting.abort(ABORTED);
      const startedMs = clock.monotonicMs();
      const checkDeadline = (): void => {
        if (!aborts.has(abort)) return;
        const { lookup, peer } = connecting.progress;
        const nowMs = clock.monotonicMs();
        const remainingMs = computeConnectDeadlineMs(lookup, limits, startedMs, nowMs) - nowMs;
        if (remainingMs > 0) {
          timer = checkAfter(remainingMs);
          return;
        }
        if (peer !== null) failedAddresses.record(peer);
        abort();
      };
      // After the event loop was blocked, timers run before sockets. A connection that is already established counts.
      const checkAfter = (delayMs: number): Timer => clock.setTimer(delayMs, () => setImmediate(checkDeadline));
      let timer = checkAfter(limits.connectMsMax);
      aborts.add(abort);
      const connecting = connector(toConnectorTarget(url), (error, socket) => {
        timer.cancel();
        aborts.delete(abort);
        // `destroy` would discard the last message of a TLS 1.3 handshake, and the target would see a failed handshake.
        socket?.destroySoon();
        // The connector calls back synchronously if the SSRF guard rejects an address that needs no lookup.
        queueMicrotask(() => done(error === null));
      });
    },
    /** Aborts the probes in flight, which report `false`. */
    abortAll(): void {
      for (const abort of [...aborts]) abort();
    },
  };
}
