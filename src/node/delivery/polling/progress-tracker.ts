import { SetMap } from '../../../lib/collections/set-map.ts';
import type { AttemptRef } from '../../../tasks/evolve/event.ts';
import type { JobProgress } from '../../../tasks/execution.ts';
import { findLeasedAttempt } from '../../../tasks/runs/lease.ts';
import type { TaskId } from '../../../tasks/task.ts';
import type { NodeContext } from '../../replication/node-context.ts';
import { formatAttemptKey } from '../in-flight-attempts.ts';
import { LEASED_JOBS_MAX } from '../limits.ts';

interface Entry {
  readonly subject: AttemptRef;
  readonly progress: JobProgress;
  /** When a node received the value, on the monotonic clock. */
  readonly receivedAtMs: number;
}

/**
 * The newest progress of each open attempt, on the leader. If it is full, it drops the value that is oldest. It is in
 * memory, so a failover can show an older value until the worker's next heartbeat.
 */
export class ProgressTracker {
  readonly #options: Pick<NodeContext, 'projection' | 'clock' | 'failed'>;
  readonly #entries = new Map<string, Entry>();
  readonly #byTask = new SetMap<TaskId, Entry>();

  constructor(options: Pick<NodeContext, 'projection' | 'clock' | 'failed'>) {
    this.#options = options;
  }

  get size(): number {
    return this.#entries.size;
  }

  get(subject: AttemptRef): JobProgress | undefined {
    return this.#entries.get(formatAttemptKey(subject))?.progress;
  }

  /** `ageMs` keeps a poll that its relay has repeated from replacing a newer value. */
  record(subject: AttemptRef, percent: number, message: string | null, ageMs = 0): void {
    const { clock } = this.#options;
    const key = formatAttemptKey(subject);
    const known = this.#entries.get(key);
    const receivedAtMs = clock.monotonicMs() - ageMs;
    if (known !== undefined && known.receivedAtMs > receivedAtMs) return;
    const entry = { subject, receivedAtMs, progress: { atMs: clock.nowMs(), progress: percent, message } };
    if (known !== undefined) this.#delete(known);
    this.#entries.set(key, entry);
    this.#byTask.add(subject.taskId, entry);
    this.#deleteIfEnded(entry);
    if (this.size > LEASED_JOBS_MAX) this.#delete(this.#entries.values().next().value as Entry);
  }

  /** For a worker without a lease. The id of a run starts with that of its task. */
  async recordByRunId(executionId: string, percent: number, message: string | null): Promise<void> {
    const { projection } = this.#options;
    const taskId = executionId.split('-', 1)[0] as TaskId;
    for (const run of (await projection.readTaskSummary(taskId))?.openRuns ?? []) {
      const execution = await projection.readExecution(taskId, run);
      const attempt = execution?.attempts.at(-1)?.number ?? 0;
      if (execution?.executionId === executionId) this.record({ taskId, run, attempt }, percent, message);
    }
  }

  onTaskChanged(taskId: TaskId): void {
    for (const entry of this.#byTask.get(taskId)) this.#deleteIfEnded(entry);
  }

  clear(): void {
    for (const entry of this.#entries.values()) this.#delete(entry);
  }

  #deleteIfEnded(entry: Entry): void {
    const { taskId, run, attempt } = entry.subject;
    this.#options.projection.readExecution(taskId, run).then((execution) => {
      if (findLeasedAttempt(execution, attempt) === undefined) this.#delete(entry);
    }, this.#options.failed);
  }

  #delete(entry: Entry): void {
    const key = formatAttemptKey(entry.subject);
    if (this.#entries.get(key) === entry) this.#entries.delete(key);
    this.#byTask.delete(entry.subject.taskId, entry);
  }
}
