import { createLruMap } from '../../../schedule/lru-map.ts';
import type { Projection } from '../../../store/state/projection.ts';
import { PRUNE_SCAN_TASKS_MAX } from '../../../store/state/projection-limits.ts';
import type { FinishedTask, FinishedTaskPosition } from '../../../store/state/queries/retention.ts';
import { getJobType } from '../../../tasks/jobs/job-type.ts';
import type { TaskId } from '../../../tasks/task.ts';
import { DEAD_LETTER_GROUPS_MAX, DEAD_LETTERS_PER_GROUP_MAX, RETENTION_BATCH_SIZE } from '../limits.ts';

/**
 * Cycles through the finished tasks that are past their retention, newest first. A task stays while it has dead letters
 * that are among the newest of its job type or target.
 */
export class FinishedTaskPruner {
  #below: FinishedTaskPosition | null = null;
  #cycleCutoffMs = 0;
  /** The dead letters of each group that this cycle has passed. An evicted count never deletes one early. */
  #counts = createLruMap<string, number>(DEAD_LETTER_GROUPS_MAX);

  /** Returns the next tasks to delete, out of those that finished before `cutoffMs`. */
  async nextBatch(projection: Pick<Projection, 'newestFinishedTasks'>, cutoffMs: number): Promise<readonly TaskId[]> {
    // After the retention is raised, the counts include tasks that are no longer past it.
    if (this.#below === null || cutoffMs < this.#cycleCutoffMs) {
      this.#below = { finishedAtMs: cutoffMs, taskId: '0' as TaskId };
      this.#cycleCutoffMs = cutoffMs;
      this.#counts = createLruMap(DEAD_LETTER_GROUPS_MAX);
    }
    const expired: TaskId[] = [];
    for (let scanned = 0; scanned < PRUNE_SCAN_TASKS_MAX; scanned += RETENTION_BATCH_SIZE) {
      const page: readonly FinishedTask[] = await projection.newestFinishedTasks(this.#below, RETENTION_BATCH_SIZE);
      for (const task of page) if (!this.#retain(task)) expired.push(task.taskId);
      this.#below = page[RETENTION_BATCH_SIZE - 1] ?? null;
      if (this.#below === null || expired.length >= RETENTION_BATCH_SIZE) break;
    }
    return expired;
  }

  /** Counts the task's dead letters, and returns whether it stays for them. Namespaces never share a group. */
  #retain({ deadLetters, target }: FinishedTask): boolean {
    if (deadLetters === 0) return false;
    const url = URL.parse(target.callback.url);
    const group = JSON.stringify([target.namespace, url?.protocol, url?.host, getJobType(target)]);
    const count = (this.#counts.get(group) ?? 0) + deadLetters;
    this.#counts.set(group, count);
    return count <= DEAD_LETTERS_PER_GROUP_MAX;
  }
}
