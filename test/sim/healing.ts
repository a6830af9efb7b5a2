import type { FaultyWorld } from '../../src/sim/faulty-world.ts';
import { SafetyBroken, type SimulationRule } from './checks/rule.ts';

/** Ends all faults in a simulation, and waits for conditions in simulated time. */

const POLL_INTERVAL_MS = 25;

export function healFaults(
  world: Pick<FaultyWorld, 'hosts' | 'start' | 'fence' | 'chunkCorruption' | 'isHealed'> & {
    readonly network: { heal(): void };
  },
): void {
  world.network.heal();
  world.isHealed = true;
  if (world.chunkCorruption !== undefined) world.chunkCorruption = null;
  for (const host of world.hosts) {
    while (host.isPaused) host.resume();
    host.clock.setRate(1);
    host.disk.stalledUntilMs = 0;
    host.disk.failing = null;
    world.start(host);
    world.fence(host);
  }
}

type Timed = Pick<FaultyWorld, 'queue'>;

/** Waits until `pendingReason` returns null, and throws after `withinMs`. Each `yield` runs one simulation event. */
export function* waitUntil(
  { queue }: Timed,
  withinMs: number,
  pendingReason: () => string | null,
  what: string,
  rule: SimulationRule = 'Liveness',
): Generator<void, void> {
  const endMs = queue.nowMs + withinMs;
  for (let nextPollAtMs = queue.nowMs; ;) {
    if (queue.nowMs >= nextPollAtMs) {
      const reason = pendingReason();
      if (reason === null) return;
      if (queue.nowMs >= endMs) throw new SafetyBroken(rule, `for ${withinMs} ms the cluster ${what}: ${reason}`);
      nextPollAtMs = queue.nowMs + POLL_INTERVAL_MS;
    }
    yield;
  }
}

export function* waitFor({ queue }: Timed, forMs: number): Generator<void, void> {
  const endMs = queue.nowMs + forMs;
  while (queue.nowMs < endMs) yield;
}
