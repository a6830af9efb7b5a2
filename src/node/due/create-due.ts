import type { Member, MemberId } from '../../raft/types.ts';
import type { SharedParts } from '../shared-parts.ts';
import { BacklogMonitor } from './backlog-monitor.ts';
import { ExpectingSuccess } from './expecting-success.ts';
import { Heartbeat } from './heartbeat.ts';
import { KeepingHistory } from './keeping-history.ts';
import { LeaderDuties } from './leader-duties.ts';
import { NotingDueRuns } from './noting-due-runs.ts';
import { OutageNotifier } from './outage-notifier.ts';
import type { ReceivingPlaces } from './receiving-places.ts';
import { Scheduler } from './scheduler.ts';
import { Senders } from './senders.ts';

interface DueOptions extends SharedParts {
  /** Whether this member is about to end, and must not be given any more claims. */
  readonly isRetired: (member: Member) => boolean;
  /** Which start of another member was heard last. Undefined if nobody knows. */
  readonly startOf: (peer: MemberId) => number | undefined;
  /** Returns the limit of requests in flight of one incarnation of a member. */
  readonly maxInFlightOf: (member: MemberId, incarnation: number) => number;
  /** How many callbacks programs take that are connected to each node. */
  readonly places: ReceivingPlaces;
  /** Called for each attempt that was lost together with its node. */
  readonly lost: () => void;
  /** Called when this node leads and begins to claim what is due. */
  readonly begun: () => void;
}

export type Due = ReturnType<typeof createDue>;

/**
 * Creates what makes tasks fire: `scheduler` claims what is due while this node leads, and `duties` is what a leader does
 * besides.
 */
export function createDue(options: DueOptions) {
  const { identity, core, meta, events, lookAheadMs = 0, isRetired, startOf, maxInFlightOf } = options;
  const scheduler = new Scheduler({
    ...options,
    self: identity,
    lookAheadMs,
    senders: (openOf) => new Senders({ core, meta, openOf, isRetired, startOf, maxInFlightOf }),
  });
  const notifier = new OutageNotifier({ ...options, retries: scheduler.retries });
  const heartbeat = new Heartbeat({ ...options, senders: scheduler.senders });
  const expecting = new ExpectingSuccess(options);
  const others = [
    new KeepingHistory(options),
    notifier,
    heartbeat,
    expecting,
    new NotingDueRuns({ ...options, scheduler }),
    new BacklogMonitor({ ...options, scheduler, onQueueBehind: (queue, ageMs) => events.queueBehind(queue, ageMs) }),
  ];
  const settled = (count: number): void => events.settled(count);
  const duties = new LeaderDuties({ ...options, scheduler, expecting, others, settled });
  return { scheduler, duties, notifier, expecting };
}
