import { computeRaftTimings } from '../../../src/node/replication/raft-start.ts';
import type { Random } from '../../../src/sim/random.ts';
import type { ClientWorkload } from './client-workload.ts';
import type { NodeHost } from './node-process.ts';
import type { NodeWorld } from './node-world.ts';

/**
 * Pauses and partitions the holders of claims, usually the leader.
 *
 * A long pause tests the send lease as a fencing mechanism. A preclaimed task is cancelled through another node, and the
 * cancellation is acknowledged once the holder's lease has expired. When the holder resumes, the claim is due and it
 * cannot know of the cancellation. Only the expired lease stops it from sending.
 *
 * A short pause tests the claim lease: it causes an election, but must cost the former leader no request (D5).
 */

const INTERVAL_MS_MIN = 5_000;
const INTERVAL_MS_MAX = 15_000;
/** Longer than a cancellation waits for the lease. The cancellation is requested after the election. */
const PAUSE_MS_MIN = 4_600;
const PAUSE_MS_MAX = 7_000;
const SHORT_PAUSE_MS_MAX = 2_500;
const PARTITION_MS = 1_000;

export function scheduleClaimHolderPauses(
  world: NodeWorld,
  clients: ClientWorkload,
  random: Random,
  isStopped: () => boolean,
): void {
  const poll = (): void => {
    if (isStopped()) return;
    const { leader } = world;
    const claims = leader === null ? [] : clients.preclaims().filter(({ holder }) => mayPause(holder));
    if (claims.length > 0 && random.chance(0.5)) {
      const { taskId, holder } = random.pick(claims);
      pauseAndPartition(world, holder, random.between(PAUSE_MS_MIN, PAUSE_MS_MAX), isStopped);
      world.queue.after(holder === leader ? computeRaftTimings().electionTimeoutMaxMs : 0, () => {
        if (!isStopped() && world.leader !== null && world.leader !== holder) clients.cancel(world.leader, taskId);
      });
    } else if (leader !== null && mayPause(leader) && random.chance(0.5))
      pauseAndPartition(world, leader, random.between(0, SHORT_PAUSE_MS_MAX), isStopped);
    world.queue.after(random.between(INTERVAL_MS_MIN, INTERVAL_MS_MAX), poll);
  };
  world.queue.after(random.between(INTERVAL_MS_MIN, INTERVAL_MS_MAX), poll);
}

const mayPause = (host: NodeHost): boolean => host.process !== null && !host.isPaused;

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
