import type { Projection } from '../../../store/state/projection.ts';
import { PRUNE_SCAN_TASKS_MAX } from '../../../store/state/projection-limits.ts';
import type { FinishedJob } from '../../../store/state/queries/retention.ts';
import { ageCutoffMs } from '../../../tasks/occurrences/clock-jumps.ts';
import { resolveEarlyRetentionMs } from '../../../tasks/retention/job-retention.ts';
import { RETENTION_BATCH_SIZE } from '../limits.ts';

/** Cycles through the index of finished jobs. Of each retention, it reads only the expired jobs and one more page. */
export class FinishedJobPruner {
  #after: FinishedJob | null = null;

  /**
   * Returns the next jobs to delete. `isFull` means that the next batch should follow without a delay. It is false at the
   * end of a cycle, because the index lists the deleted jobs until the next flush.
   */
  async nextBatch(projection: Projection, clusterTimeMs: number) {
    const { logTimeMs, leaps, retention } = projection.entities.meta();
    const nowMs = Math.max(logTimeMs, clusterTimeMs);
    const isExpired = ({ retentionMs, finishedAtMs }: FinishedJob): boolean => {
      const ageMs = resolveEarlyRetentionMs(retentionMs, retention);
      return ageMs !== undefined && finishedAtMs < ageCutoffMs(nowMs, ageMs, leaps);
    };
    const expired: FinishedJob[] = [];
    for (let scanned = 0; scanned < PRUNE_SCAN_TASKS_MAX; scanned += RETENTION_BATCH_SIZE) {
      const page: readonly FinishedJob[] = await projection.listFinishedJobs(this.#after, RETENTION_BATCH_SIZE);
      expired.push(...page.filter(isExpired));
      const last = page[RETENTION_BATCH_SIZE - 1] ?? null;
      this.#after = last === null || isExpired(last) ? last : { ...last, finishedAtMs: Number.MAX_SAFE_INTEGER };
      if (this.#after === null || expired.length >= RETENTION_BATCH_SIZE) break;
    }
    return { expired, isFull: this.#after !== null && expired.length >= RETENTION_BATCH_SIZE };
  }
}
