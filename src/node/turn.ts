import type { Input } from '../raft/ports.ts';
import type { Due } from './due/create-due.ts';
import type { ReceivingPlaces } from './due/receiving-places.ts';
import type { AppliedEntry } from './log/applying.ts';
import type { Replica } from './log/replica.ts';
import type { Members } from './members/create-members.ts';
import { isAwaited } from './members/peers.ts';
import type { Requests } from './requests/requests.ts';
import type { Callbacks } from './sending/sending.ts';
import type { Housekeeping } from './state/housekeeping.ts';
import type { ClusterTime } from './time/cluster-time.ts';
import type { KeepingTime } from './time/keeping-time.ts';
import type { Observing } from './watching/observing.ts';

/** The parts of a node that have something to do in a turn. */
export interface TurnParts {
  readonly clock: ClusterTime;
  readonly replica: Replica;
  readonly time: KeepingTime;
  readonly due: Due;
  readonly places: ReceivingPlaces;
  readonly callbacks: Callbacks;
  readonly requests: Requests;
  readonly members: Members;
  readonly housekeeping: Housekeeping;
  readonly observing: Observing;
  /** Checks whether this node is ready by now, and lets the leader know. */
  readonly lookIfReady: () => void;
}

/**
 * One turn of a node, from top to bottom. Whatever came in since the turn before shares one entry and one fsync, so
 * each decision costs less when there are many. `log/replica.ts` begins a turn as soon as there is something to do.
 */
export function takeTurn(node: TurnParts, time: Input): void {
  const { clock, replica, due, callbacks, requests, members, observing } = node;
  // The clock is read once. This is the time of the entry, and what is due by then is claimed.
  const nowMs = clock.read();

  // 1. Input: messages of other nodes, and news of work that the disk has finished.
  const inputs = [time, ...replica.arrived()];

  // 2. Decisions: requests have left theirs at the replica. Claims of runs that are due join them.
  if (replica.takesDecisions && node.time.look(nowMs)) due.scheduler.gather(nowMs);
  // Results that wait for others need no flush of their own if there is one anyway.
  if (replica.isAboutToWrite) callbacks.sending.tellNow();

  // 3. Entry: the leader puts all of these decisions into it.
  inputs.push(...replica.gather(nowMs));

  // 4. Flush: consensus sends the entry to the other nodes, and writes it to the disk.
  replica.step(inputs);

  // 5. State: entries that a majority has on disk are applied, in the order of the log.
  replica.apply((entry) => {
    follow(node, entry);
    // 6. Answers: to everybody whose decision is in this entry.
    replica.answer(entry);
  });

  // 7. Callbacks: those that are claimed for this node are sent. If it is behind, the next entry may withdraw them.
  if (!replica.isBehind) callbacks.sending.turned();

  // 8. Everything else that follows from the new state.
  requests.acknowledging.look();
  members.turned();
  node.places.turned();
  due.duties.turned();
  node.time.turned();
  node.lookIfReady();
  observing.feed.turned();
}

/** Everything that follows the log learns of the entry. */
function follow({ due, callbacks, housekeeping, observing, members, replica }: TurnParts, entry: AppliedEntry): void {
  const { content, results, index } = entry;
  // Whether a run waited for its target is known before the outage ends with it.
  observing.applied(index, content, results);
  due.scheduler.applied(content, results);
  due.expecting.applied(content, results);
  callbacks.sending.applied(content, results);
  housekeeping.applied(content);
  if (replica.core.leading !== null && isAwaited(content)) members.peers.tellNews();
}
