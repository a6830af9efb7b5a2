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
  /** Orders the addresses for a new connection: those without a failure as given, then the least recently failed. */
  order(origin: string, addresses: readonly string[]): readonly string[];
}

interface OriginFailures {
  /** The least recently failed address comes first. */
  readonly addresses: readonly string[];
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

export function createFailedAddresses(
  clock: Pick<Clock, 'monotonicMs'>,
  onFailed: (failed: OriginAddress) => void,
): FailedAddresses {
  const byOrigin = new Map<string, OriginFailures>();
  return {
    record(failed) {
      const { origin, address } = failed;
      const others = byOrigin.get(origin)?.addresses.filter((other) => other !== address) ?? [];
      const addresses = [...others, address].slice(-ADDRESSES_PER_ORIGIN_MAX);
      setNewest(byOrigin, origin, { addresses, lastAtMs: clock.monotonicMs(), connectionsSince: 0 }, ORIGINS_MAX);
      onFailed(failed);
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
