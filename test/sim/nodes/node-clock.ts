import type { Clock } from '../../../src/lib/base/clock.ts';
import {
  CLOCK_SAMPLE_TTL_MS,
  CLOCK_SAMPLE_WINDOW_MS,
  MESSAGE_DELAY_MS_MAX,
} from '../../../src/node/replication/limits.ts';
import type { FailingDisk } from '../../../src/sim/disk.ts';
import type { Host } from '../../../src/sim/host.ts';
import type { HostedProcess } from '../../../src/sim/process.ts';
import type { Random } from '../../../src/sim/random.ts';

/** 2027-01-01T00:00:00Z, the start time of every run. */
export const SIMULATION_START_MS = Date.UTC(2027, 0, 1);

/**
 * How far cluster time may run ahead of true time. Nodes extrapolate other nodes' clocks for a while, at a slightly
 * wrong rate: first the leader extrapolates its peers' clocks, then the followers extrapolate the leader's. A slightly
 * wrong clock may also still count briefly after its correction.
 */
export const CLOCK_DRIFT_MS_MAX = 2 * (CLOCK_SAMPLE_TTL_MS + 2 * CLOCK_SAMPLE_WINDOW_MS) * 0.04 + MESSAGE_DELAY_MS_MAX;

const TURN_MS_MAX = 0.3;

/**
 * A `Clock` for a production node, driven by simulated time. Timers die with their process, and are delayed while it is
 * paused.
 */
export function createNodeClock(
  host: Host<FailingDisk, HostedProcess>,
  wallOffsetMs: () => number,
  random: Random,
  onTimerSet: () => void,
): Clock {
  const { clock } = host;
  return {
    nowMs: () => Math.floor(SIMULATION_START_MS + wallOffsetMs() + clock.monotonicMs()),
    monotonicMs: () => clock.monotonicMs(),
    setTimer(delayMs, run) {
      onTimerSet();
      let cancelled = false;
      if (delayMs !== Number.POSITIVE_INFINITY) {
        host.timer(clock.worldMs(delayMs), () => {
          if (!cancelled) run();
        });
      }
      return {
        cancel() {
          cancelled = true;
        },
      };
    },
    nextTurn(run) {
      host.schedule(random.next() * TURN_MS_MAX, run);
    },
  };
}
