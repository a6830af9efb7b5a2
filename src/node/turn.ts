import { isUrgentEntry } from '../cluster/peers.ts';
import type { ClockMonitor } from '../leader/clock-monitor.ts';
import type { Housekeeper } from '../leader/retention.ts';
import type { Input } from '../raft/ports.ts';
import type { AppliedEntry } from '../replication/applier.ts';
import type { ClusterClock } from '../replication/cluster-clock.ts';
import type { Replica } from '../replication/replica.ts';
import type { ReceiverCapacity } from '../scheduler/limits/receiver-capacity.ts';
import type { Delivery } from './create-delivery.ts';
import type { Members } from './create-membership.ts';
import type { Observability } from './create-observers.ts';
import type { SchedulerModule } from './create-scheduler.ts';
import type { RequestServices } from './create-service.ts';

/** The subsystems that take part in a turn. */
export interface TurnDeps {
  readonly clock: ClusterClock;
  readonly replica: Replica;
  readonly clockMonitor: ClockMonitor;
  readonly due: SchedulerModule;
  readonly receiverCapacity: ReceiverCapacity;
  readonly callbacks: Delivery;
  readonly requests: RequestServices;
  readonly members: Members;
  readonly housekeeping: Housekeeper;
  readonly observability: Observability;
  /** Checks whether this node has become ready, and announces it to the leader. */
  readonly pollReadiness: () => void;
}

/**
 * Runs one turn of the node's main loop. All input since the previous turn shares one entry and one fsync (group
 * commit), so decisions get cheaper under load. `replication/replica.ts` starts a turn as soon as there is work.
 */
export function takeTurn(node: TurnDeps, time: Input): void {
  const { clock, replica, due, callbacks, requests, members, observability } = node;
  // The clock is read once per turn. This time stamps the entry and determines which runs are due.
  const nowMs = clock.read();

  // 1. Input: messages from other nodes, and completed disk work.
  const inputs = [time, ...replica.takeInputs()];

  // 2. Decisions: requests have already proposed theirs to the replica. Add the claims of due runs.
  if (replica.acceptsDecisions && node.clockMonitor.poll(nowMs)) due.scheduler.proposeClaims(nowMs);
  // If this turn writes anyway, include the batched results, which then need no flush of their own.
  if (replica.isAboutToWrite) callbacks.dispatcher.flushResults();

  // 3. Entry: the leader batches these decisions into one entry.
  inputs.push(...replica.takeProposalsAndReads(nowMs));

  // 4. Flush: Raft replicates the entry to the other nodes and writes it to disk.
  replica.step(inputs);

  // 5. State: apply the entries that a majority has persisted, in log order.
  replica.apply((entry) => {
    publishEntry(node, entry);
    // 6. Responses: resolve every proposal in this entry.
    replica.resolveProposals(entry);
  });

  // 7. Callbacks: send those claimed for this node, unless the node is behind, because a later entry may withdraw them.
  if (!replica.isBehind) callbacks.dispatcher.afterTurn();

  // 8. Let the other subsystems react to the new state.
  requests.changeBarrier.poll();
  members.afterTurn();
  node.receiverCapacity.afterTurn();
  due.leader.afterTurn();
  node.clockMonitor.afterTurn();
  node.pollReadiness();
  observability.feed.afterTurn();
}

/** Passes an applied entry to every subsystem that tracks the log. */
function publishEntry(
  { due, callbacks, housekeeping, observability, members, replica }: TurnDeps,
  entry: AppliedEntry,
): void {
  const { content, results, index } = entry;
  // Observers come first: they must see whether a run waited for its target before that run ends the outage.
  observability.applied(index, content, results);
  due.scheduler.onApplied(content, results);
  due.successMonitor.onApplied(content, results);
  callbacks.dispatcher.onApplied(content, results);
  housekeeping.applied(content);
  if (replica.core.leading !== null && isUrgentEntry(content)) members.peers.flushCommitNotifications();
}
