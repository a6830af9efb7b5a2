import { BacklogMonitor } from '../leader/backlog-monitor.ts';
import { HistoryRecorder } from '../leader/history-recorder.ts';
import { Leader } from '../leader/leader.ts';
import { OutageNotifier } from '../leader/outage-notifier.ts';
import { PreclaimMarker } from '../leader/preclaim-marker.ts';
import { SuccessMonitor } from '../leader/success-monitor.ts';
import { WatchdogPing } from '../leader/watchdog-ping.ts';
import type { Member, MemberId } from '../raft/types.ts';
import type { ReceiverCapacity } from '../scheduler/limits/receiver-capacity.ts';
import { Scheduler } from '../scheduler/scheduler.ts';
import { SenderPool } from '../scheduler/sender-pool.ts';
import type { SharedDeps } from './context.ts';

interface SchedulerModuleDeps extends SharedDeps {
  /** Whether the member is shutting down, and must get no more claims. */
  readonly isDraining: (member: Member) => boolean;
  /** Returns the last incarnation that a peer has reported, or undefined if unknown. */
  readonly reportedIncarnationOf: (peer: MemberId) => number | undefined;
  /** Returns the in-flight request limit of one incarnation of a member. */
  readonly maxInFlightOf: (member: MemberId, incarnation: number) => number;
  /** The capacity of the workers that are connected to each node. */
  readonly receiverCapacity: ReceiverCapacity;
  /** Called for each attempt that was lost together with its node. */
  readonly onAttemptLost: () => void;
  /** Called when this node has become the leader and starts claiming due runs. */
  readonly onStarted: () => void;
}

export type SchedulerModule = ReturnType<typeof createScheduler>;

/** Creates the scheduler, which claims due runs while this node is the leader, and the leader's background services. */
export function createScheduler(options: SchedulerModuleDeps) {
  const { identity, core, meta, events, lookAheadMs = 0, isDraining, reportedIncarnationOf, maxInFlightOf } = options;
  const scheduler = new Scheduler({
    ...options,
    self: identity,
    lookAheadMs,
    senders: (openClaimsOf) =>
      new SenderPool({ core, meta, openClaimsOf, isDraining, reportedIncarnationOf, maxInFlightOf }),
  });
  const notifier = new OutageNotifier({ ...options, retries: scheduler.retries });
  const watchdogPing = new WatchdogPing({ ...options, senders: scheduler.senders });
  const successMonitor = new SuccessMonitor(options);
  const services = [
    new HistoryRecorder(options),
    notifier,
    watchdogPing,
    successMonitor,
    new PreclaimMarker({ ...options, scheduler }),
    new BacklogMonitor({ ...options, scheduler, onQueueBehind: (queue, ageMs) => events.queueBehind(queue, ageMs) }),
  ];
  const onReclaimed = (count: number): void => events.claimsReclaimed(count);
  const leader = new Leader({ ...options, scheduler, successMonitor, services, onReclaimed });
  return { scheduler, leader, notifier, successMonitor };
}
