import type { Clock } from '../base/clock.ts';
import type { ConnectedWorkers } from '../rpc/messages.ts';
import type { QueueStats } from '../rpc/target-status.ts';
import type { RunRef } from '../store/state/positions.ts';
import type { QueuedStatus } from '../tasks/runs/waits.ts';
import type { TaskId } from '../tasks/task.ts';
import type { SchedulerParts } from './parts.ts';
import { toQueuedRef } from './queues/queue-key.ts';
import { collectQueueStats, type QueueView, type RunLocation } from './queues/queue-stats.ts';
import { earlier } from './turn-planner.ts';

type StatusParts = Pick<
  SchedulerParts,
  'term' | 'queues' | 'limiter' | 'usage' | 'senders' | 'workers' | 'waits' | 'policy'
>;

/** What the API, the metrics and the log show of the leader's queues. */
export class QueueStatus {
  readonly #parts: StatusParts;
  readonly #clock: Clock;

  constructor(parts: StatusParts, clock: Clock) {
    this.#parts = parts;
    this.#clock = clock;
  }

  /** Returns where a run waits, and why. Null if it is in flight, finished, or past the horizon. */
  locate(taskId: TaskId, run: number | null): RunLocation | null {
    const { queues, senders } = this.#parts;
    const queued = queues.find(taskId, run);
    if (queued === null) return null;
    if (queued.position.dueAtMs > this.#clock.nowMs()) return { state: 'not_due', queue: queued.key };
    const blockedBy = senders.eligible.length > 0 ? queues.blockerOf(taskId, run) : 'no_sender';
    return { state: 'queued', queue: queued.key, blockedBy };
  }

  /** Returns what each run of a peer's query waits for now, or null if it is not queued. */
  waitCausesOf(runs: readonly RunRef[]): readonly (Omit<QueuedStatus, 'sinceMs'> | null)[] {
    const { term, limiter, waits, policy } = this.#parts;
    if (term.phase !== 'active' || runs.length === 0) return runs.map(() => null);
    limiter.advance(this.#clock.nowMs(), this.#clock.monotonicMs());
    const findAtSender = limiter.findQueuedAtSenders();
    return runs.map(toQueuedRef).map(({ taskId, run }) => {
      const location = this.locate(taskId, run);
      if (location?.state === 'queued') {
        const { queue, blockedBy } = location;
        if (waits.stall === 'paused' || blockedBy === null) return { reason: waits.stall, name: null };
        return policy.causeOf(queue, blockedBy);
      }
      if (waits.isOverlapping({ taskId, run })) return { reason: 'overlap', name: null };
      const target = run === null ? null : findAtSender(taskId, run);
      return target === null ? null : { reason: 'target_concurrency', name: target };
    });
  }

  /** Counts the due runs in the leader's queues, of one namespace or, if it is null, of all. */
  queueDepth(namespace: string | null): number | null {
    if (this.#parts.term.phase !== 'active') return null;
    return this.#countDue(({ key }) => namespace === null || key.namespace === namespace);
  }

  /** The number of due runs that wait for a slot or a rate token. */
  get parked(): number {
    return this.#countDue(({ key }) => key.kind === 'first_attempt' || key.kind === 'retry');
  }

  #countDue(matches: (queue: QueueView) => boolean): number {
    let count = 0;
    for (const queue of this.#parts.queues.list(this.#clock.nowMs())) if (matches(queue)) count += queue.depth;
    return count;
  }

  sampleQueues(limit: number): readonly TaskId[] {
    return this.#parts.queues.sample(limit);
  }

  queueStats(): readonly QueueStats[] {
    const { term, queues, limiter, senders } = this.#parts;
    if (term.phase !== 'active') return [];
    const all = [...queues.list(this.#clock.nowMs()), ...limiter.listQueuedAtSenders()];
    return collectQueueStats(all, senders.eligible.length > 0);
  }

  /** Lists the claimed runs that wait in the local queue of a sender, one entry per run. */
  queuedAtSenders(): readonly QueueView[] {
    return this.#parts.term.phase === 'active' ? this.#parts.limiter.listQueuedAtSenders() : [];
  }

  /** The earliest due time of a queued run. It may be in the future. */
  get oldestQueuedAtMs(): number | null {
    const atSenders = this.#parts.limiter.listQueuedAtSenders().map(({ oldestDueAtMs }) => oldestDueAtMs);
    return atSenders.reduce(earlier, this.#parts.queues.oldestAtMs);
  }
  get dueInMemory(): number {
    return this.#parts.queues.size;
  }
  get groupOverflows(): number {
    return this.#parts.queues.groupOverflows;
  }
  get openClaims(): number {
    return this.#parts.usage.holders.open;
  }
  /** The workers that are connected to eligible nodes. */
  get connectedWorkers(): ConnectedWorkers {
    return this.#parts.workers.connected;
  }
}
