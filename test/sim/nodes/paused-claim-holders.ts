import type { Random } from '../../../src/sim/random.ts';
import type { ClientWorkload } from './client-workload.ts';
import type { NodeHost } from './node-process.ts';
import type { NodeWorld } from './node-world.ts';

/**
 * Tests the send lease as a fencing mechanism. A node that holds a preclaim is paused and partitioned. The task is
 * cancelled, and the cancellation is acknowledged once the node's lease has expired. When the node resumes, the claim
 * is due and the node cannot know of the cancellation. Only the expired lease stops it from sending.
 */

const INTERVAL_MS_MIN = 5_000;
const INTERVAL_MS_MAX = 15_000;
/** Longer than a cancellation waits for the lease. The cancellation is requested when the pause starts. */
const PAUSE_MS_MIN = 3_600;
const PAUSE_MS_MAX = 7_000;
const PARTITION_MS = 1_000;

export function scheduleClaimHolderPauses(
  world: NodeWorld,
  clients: ClientWorkload,
  random: Random,
  isStopped: () => boolean,
): void {
  if (world.shape.lookAheadMs === 0) return;
  const poll = (): void => {
    if (isStopped()) return;
    const { leader } = world;
    const claims = leader === null ? [] : clients.preclaims().filter(({ holder }) => mayPause(world, holder));
    if (leader !== null && claims.length > 0) {
      const { taskId, holder } = random.pick(claims);
      pauseAndPartition(world, holder, random.between(PAUSE_MS_MIN, PAUSE_MS_MAX), isStopped);
      clients.cancel(leader, taskId);
    }
    world.queue.after(random.between(INTERVAL_MS_MIN, INTERVAL_MS_MAX), poll);
  };
  world.queue.after(random.between(INTERVAL_MS_MIN, INTERVAL_MS_MAX), poll);
}

const mayPause = (world: NodeWorld, host: NodeHost): boolean =>
  host !== world.leader && host.process !== null && !host.isPaused;

function pauseAndPartition(world: NodeWorld, host: NodeHost, forMs: number, isStopped: () => boolean): void {
  const { network, queue, hosts } = world;
  const others = hosts.map(({ number }) => number).filter((number) => number !== host.number);
  for (const other of others) {
    network.block(host.number, other);
    network.block(other, host.number);
  }
  host.pause();
  world.note(host, 'sleeps', Math.round(forMs), 0);
  // If the faults end earlier, that also resumes and reconnects the node.
  queue.after(forMs, () => {
    if (!isStopped()) host.resume();
  });
  queue.after(forMs + PARTITION_MS, () => {
    if (isStopped()) return;
    for (const other of others) {
      network.open(host.number, other);
      network.open(other, host.number);
    }
  });
}
