import type { Clock } from '../../../../lib/base/clock.ts';
import { setNewest } from '../../../../lib/collections/recent-map.ts';
import { isTargetFailure } from '../../../../tasks/retries/outage.ts';
import type { CallbackOutcome } from '../callback.ts';

/** One of several addresses of a target or of the proxy. */
export interface OriginAddress {
  readonly origin: string;
  readonly address: string;
}

export interface FailedAddresses {
  record(failed: OriginAddress): void;
  recordSuccess(peer: OriginAddress): void;
  /** Restores the earlier order, with this address last, if it stands in for a failed one, and has never succeeded. */
  recordRefusal(peer: OriginAddress): void;
  /** Orders the addresses for a new connection: those without a failure as given, then the least recently failed. */
  order(origin: string, addresses: readonly string[]): readonly string[];
}

interface OriginFailures {
  /** The least recently failed address comes first. */
  addresses: readonly string[];
  /** What `addresses` was at the last success. Null right after a refusal has restored it. */
  earlier: readonly string[] | null;
  succeeded: readonly string[];
  readonly lastFailed: string;
  readonly lastAtMs: number;
  connectionsSince: number;
}

/** Over these limits, the oldest failure is forgotten. */
const ORIGINS_MAX = 10_000;
const ADDRESSES_PER_ORIGIN_MAX = 32;
/**
 * An origin's failures are forgotten once both have passed without another. Otherwise one rolling restart would end
 * round-robin DNS for good. Time alone would send every rare run or late retry back to a broken address.
 */
const FORGET_AFTER_MS = 600_000;
const FORGET_AFTER_CONNECTIONS = 100;

/** Whether another address might have done better. An address that has begun its response is working. */
export const isAddressFailure = (outcome: CallbackOutcome): boolean =>
  isTargetFailure(outcome) && !(outcome.kind === 'error' && outcome.error === 'total_timeout');

const REFUSALS: ReadonlySet<number | null> = new Set([401, 403, 404, 421]);
/** Whether the address may not serve this client or host, as when an allowlist covers only one address family. */
export const isRefusal = (status: number | null): boolean => REFUSALS.has(status);

const moveToEnd = (addresses: readonly string[], address: string): readonly string[] =>
  [...addresses.filter((other) => other !== address), address].slice(-ADDRESSES_PER_ORIGIN_MAX);

export function createFailedAddresses(
  clock: Pick<Clock, 'monotonicMs'>,
  onFailed: (failed: OriginAddress) => void,
): FailedAddresses {
  const byOrigin = new Map<string, OriginFailures>();
  return {
    record(failed) {
      const { origin, address } = failed;
      const before = byOrigin.get(origin);
      const failures: OriginFailures = {
        addresses: moveToEnd(before?.addresses ?? [], address),
        // If the restored order has failed too, the next refusal returns to the resolver's.
        earlier: before?.earlier ?? [],
        succeeded: before?.succeeded ?? [],
        lastFailed: address,
        lastAtMs: clock.monotonicMs(),
        connectionsSince: 0,
      };
      setNewest(byOrigin, origin, failures, ORIGINS_MAX);
      onFailed(failed);
    },
    recordSuccess({ origin, address }) {
      const failures = byOrigin.get(origin);
      if (failures === undefined) return;
      failures.succeeded = moveToEnd(failures.succeeded, address);
      failures.earlier = failures.addresses.filter((other) => other !== address);
    },
    recordRefusal(peer) {
      const failures = byOrigin.get(peer.origin);
      if (failures === undefined || failures.lastFailed === peer.address || failures.succeeded.includes(peer.address))
        return;
      failures.addresses = moveToEnd(failures.earlier ?? failures.addresses, peer.address);
      failures.earlier = null;
      onFailed(peer);
    },
    order(origin, addresses) {
      const failures = byOrigin.get(origin);
      if (failures === undefined) return addresses;
      failures.connectionsSince += 1;
      const isOld = clock.monotonicMs() - failures.lastAtMs >= FORGET_AFTER_MS;
      if (isOld && failures.connectionsSince >= FORGET_AFTER_CONNECTIONS) byOrigin.delete(origin);
      return addresses.toSorted((a, b) => failures.addresses.indexOf(a) - failures.addresses.indexOf(b));
    },
  };
}
