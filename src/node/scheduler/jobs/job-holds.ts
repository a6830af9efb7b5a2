import { isJobPaused } from '../../../tasks/cluster/settings.ts';
import type { StateMeta } from '../../../tasks/entities.ts';
import type { JobType } from '../../../tasks/jobs/job-type.ts';
import type { JobHoldReason } from '../../../tasks/runs/queue-kinds.ts';
import { JOB_QUEUES_MAX, JOB_QUEUES_PER_NAME_MAX } from '../limits.ts';
import { createQueueGate, type QueueGate } from '../queues/queue-key.ts';
import type { RunQueues } from '../queues/run-queues.ts';
import type { WorkerDirectory } from './worker-directory.ts';

export interface JobHold {
  readonly reason: JobHoldReason;
  readonly sinceMs: number;
  readonly gate: QueueGate;
}

interface JobHoldsOptions {
  readonly meta: () => Pick<StateMeta, 'pausedJobs'>;
  readonly workers: Pick<WorkerDirectory, 'isConnected' | 'hasInProcessWorker'>;
  readonly queues: Pick<RunQueues, 'wake'>;
}

/** The holds of one app. Tasks without a type, and types past the limits, share one hold for each reason. */
interface AppHolds {
  readonly byJobType: Map<string, JobHold>;
  readonly shared: Map<JobHoldReason, JobHold>;
}

/**
 * Owns the gates behind which due jobs wait while they are paused, or while no connected worker declares their type.
 * There they use no attempts and do not compete for slots. A gate opens once, and its runs are evaluated again.
 */
export class JobHolds {
  readonly #options: JobHoldsOptions;
  readonly #byApp = new Map<string, AppHolds>();
  readonly #active = new Set<JobHold>();

  constructor(options: JobHoldsOptions) {
    this.#options = options;
  }

  /** Returns why these jobs must be on hold, or null. An app without any worker has a circuit breaker instead. */
  reasonOf(app: string, jobType: string | null): JobHoldReason | null {
    const { meta, workers } = this.#options;
    if (isJobPaused(meta(), app, jobType)) return 'paused';
    if (jobType === null || workers.isConnected(app, jobType)) return null;
    // A hold outlasts a restart of the other workers, which would otherwise restart its time limit.
    const isHeld = this.#byApp.get(app)?.byJobType.get(jobType)?.reason === 'undeclared';
    return isHeld || workers.isConnected(app) ? 'undeclared' : null;
  }

  /** Returns the hold that applies to these jobs, creating it if necessary. */
  holdOf(app: string, jobType: string | null, nowMs: number): JobHold | null {
    const reason = this.reasonOf(app, jobType);
    if (reason === null) return null;
    const holds = this.#byApp.getOrInsertComputed(app, () => ({ byJobType: new Map(), shared: new Map() }));
    const hasRoom = holds.byJobType.size < JOB_QUEUES_PER_NAME_MAX && this.#active.size < JOB_QUEUES_MAX;
    return jobType !== null && (hasRoom || holds.byJobType.has(jobType))
      ? this.#getOrCreate(holds.byJobType, jobType, reason, nowMs)
      : this.#getOrCreate(holds.shared, reason, reason, nowMs);
  }

  /** A job with an endpoint needs no worker, so only a pause holds it. */
  holdOfEndpointJob({ app, name: jobType }: JobType, nowMs: number): JobHold | null {
    return isJobPaused(this.#options.meta(), app, jobType) ? this.holdOf(app, jobType, nowMs) : null;
  }

  /** Lifts the holds that no longer apply, after the pauses or the workers of this app have changed. */
  review(app: string): void {
    const holds = this.#byApp.get(app);
    if (holds === undefined) return;
    for (const hold of holds.shared.values()) this.#lift(hold);
    holds.shared.clear();
    for (const [jobType, hold] of holds.byJobType) {
      if (hold.gate.waiting > 0 && hold.reason === this.reasonOf(app, jobType)) continue;
      holds.byJobType.delete(jobType);
      this.#lift(hold);
    }
    if (holds.byJobType.size === 0) this.#byApp.delete(app);
  }

  /** Lifts the holds on undeclared types of apps that have an in-process worker now, and drops the holds of unused apps. */
  onWorkersChanged(): void {
    const { workers } = this.#options;
    for (const [app, { byJobType, shared }] of this.#byApp) {
      const holds = [...shared.values(), ...byJobType.values()];
      const isUnused = !workers.isConnected(app) && holds.every(({ gate }) => gate.waiting === 0);
      const isServed = workers.hasInProcessWorker(app) && holds.some(({ reason }) => reason === 'undeclared');
      if (isUnused || isServed) this.review(app);
    }
  }

  clear(): void {
    this.#byApp.clear();
    this.#active.clear();
  }

  #getOrCreate<Key>(holds: Map<Key, JobHold>, key: Key, reason: JobHoldReason, nowMs: number): JobHold {
    const known = holds.get(key);
    if (known?.reason === reason) return known;
    if (known !== undefined) this.#lift(known);
    const opensAtMs = (atMs: number): number => (this.#active.has(hold) ? Number.POSITIVE_INFINITY : atMs);
    const gate = createQueueGate(reason === 'paused' ? 'no_sender' : 'target_down', opensAtMs);
    const hold: JobHold = { reason, sinceMs: nowMs, gate: { ...gate, hold: reason } };
    holds.set(key, hold);
    this.#active.add(hold);
    return hold;
  }

  #lift(hold: JobHold): void {
    this.#active.delete(hold);
    this.#options.queues.wake(hold.gate.id);
  }
}
