import { CLOCK_SAMPLE_TTL_MS, CLOCK_SAMPLE_WINDOW_MS } from '../../../src/replication/limits.ts';
import type { Random } from '../../../src/sim/random.ts';
import type { NodeWorld } from './node-world.ts';

/** Simulates wall clocks that jump and are later corrected, on one node or on all nodes together. */

const INTERVAL_MS_MIN = 4_000;
const INTERVAL_MS_MAX = 40_000;
const JUMP_MS_MAX = 3_600_000;
const YEARS_MS = 10 * 365 * 24 * 3_600_000;

/**
 * Makes all clocks jump together, as when all machines use the same faulty time server, or when there is only one
 * machine. Every due run must still be sent.
 */
export function scheduleClusterClockJumps(world: NodeWorld, random: Random, isStopped: () => boolean): void {
  const set = (byMs: number, then: () => void): void => {
    if (isStopped()) return;
    world.wallOffsetMs.fill(byMs);
    world.aheadMs = Math.max(world.aheadMs, byMs);
    world.note(null, 'all clocks jump', byMs, 0);
    world.queue.after(random.between(INTERVAL_MS_MIN, INTERVAL_MS_MAX), then);
  };
  const jump = (): void => {
    if (isStopped()) return;
    // The log cannot record a clock correction until every member supports that entry.
    const isUpgrading = world.hosts.some(({ isReleased }) => isReleased);
    if (world.exemptions.excuse('noClockStepDuringUpgrade', isUpgrading)) {
      world.queue.after(random.between(INTERVAL_MS_MIN, INTERVAL_MS_MAX), jump);
      return;
    }
    const farMs = random.chance(0.3) ? YEARS_MS : random.chance(0.7) ? JUMP_MS_MAX : 60_000;
    set(Math.round((random.chance(0.5) ? 1 : -1) * random.next() * farMs), () => set(0, jump));
  };
  world.queue.after(random.between(INTERVAL_MS_MIN, INTERVAL_MS_MAX), jump);
}

export function scheduleNodeClockJumps(world: NodeWorld, random: Random, isStopped: () => boolean): void {
  // With fewer than three clocks, a faulty one cannot be outvoted.
  if (world.shape.voters < 3 || !random.chance(0.5)) return;
  const jump = (): void => {
    if (isStopped()) return;
    const number = random.below(world.shape.nodes);
    const byMs = (random.chance(0.5) ? 1 : -1) * random.next() * (random.chance(0.5) ? JUMP_MS_MAX : 5_000);
    world.wallOffsetMs[number] = Math.round(byMs);
    world.note(world.hosts[number] ?? null, 'clock jumps', Math.round(byMs), 0);
    world.queue.after(random.between(INTERVAL_MS_MIN, INTERVAL_MS_MAX), correct);
  };
  const correct = (): void => {
    if (isStopped()) return;
    world.wallOffsetMs.fill(0);
    // A leader keeps its samples of the faulty clock for this long. If another clock jumped sooner, two faulty clocks
    // would count.
    world.queue.after(CLOCK_SAMPLE_TTL_MS + 3 * CLOCK_SAMPLE_WINDOW_MS, jump);
  };
  world.queue.after(random.between(INTERVAL_MS_MIN, INTERVAL_MS_MAX), jump);
}
