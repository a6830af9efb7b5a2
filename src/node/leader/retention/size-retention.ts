import { computeExcessBytes } from '../../../store/disk-rule.ts';
import type { Projection } from '../../../store/state/projection.ts';
import type { FinishedJob } from '../../../store/state/queries/retention.ts';
import { JOB_RETENTION_MIN_MS } from '../../../tasks/limits.ts';
import { ageCutoffMs } from '../../../tasks/occurrences/clock-jumps.ts';
import { resolveEarlyRetentionMs } from '../../../tasks/retention/job-retention.ts';
import { resolveRetention } from '../../../tasks/retention/retention-policy.ts';
import { getKeptHistoryMs, getLimitBytes } from '../../../tasks/retention/size-limit.ts';
import { proposeAll } from '../../replication/proposal-queue.ts';
import type { Replica } from '../../replication/replica.ts';
import type { ClusterDisks } from '../cluster-disks.ts';
import { RETENTION_BATCH_SIZE } from '../limits.ts';
import { TASK_OVERHEAD_BYTES } from './history-size.ts';
import { removeFinishedJobs } from './task-removal.ts';

/** The most tasks that are deleted between two measurements of the state, each of which needs a flush. */
const TASKS_PER_MEASUREMENT_MAX = 1_000;

/**
 * Deletes the oldest finished one-time work while the state exceeds its target size. Only the leader measures its file,
 * and the log names the tasks, so all members delete the same (I4). Resolves to whether more remains.
 */
export async function enforceSizeLimit(
  projection: Projection,
  replica: Replica,
  disks: ClusterDisks,
  clusterTimeMs: number,
): Promise<boolean> {
  const { logTimeMs, leaps, retention, shortenedHistory } = projection.entities.meta();
  const limitBytes = getLimitBytes(retention?.size);
  if (limitBytes === undefined || (await projection.readUsedBytes()) <= disks.getTargetBytes()) return false;
  const nowMs = Math.max(logTimeMs, clusterTimeMs);
  const jobs = await selectExcess(projection, disks, ageCutoffMs(nowMs, JOB_RETENTION_MIN_MS, leaps));
  if (jobs.length === 0) return false;

  const { finishedTasksMs } = resolveRetention(retention);
  const toExpiryMs = ({ finishedAtMs, retentionMs }: FinishedJob): number =>
    finishedAtMs + (resolveEarlyRetentionMs(retentionMs, retention) ?? finishedTasksMs);
  const earlier = getKeptHistoryMs(shortenedHistory, nowMs) === undefined ? undefined : shortenedHistory;
  const throughMs = Math.max(earlier?.throughMs ?? 0, ...jobs.map(({ finishedAtMs }) => finishedAtMs));
  const untilMs = Math.max(earlier?.untilMs ?? 0, ...jobs.map(toExpiryMs));
  const events = [{ type: 'HistoryShortened', limitBytes, throughMs, untilMs }] as const;
  if (!(await proposeAll(replica, [{ requires: [], events, by: 'retention' }]))) return false;

  let removedCount = 0;
  for (let at = 0; at < jobs.length; at += RETENTION_BATCH_SIZE) {
    const size = projection.entities.meta().retention?.size;
    if (size?.kind !== retention?.size?.kind || getLimitBytes(size) !== limitBytes) return false;
    const removed = await removeFinishedJobs(projection, replica, jobs.slice(at, at + RETENTION_BATCH_SIZE));
    if (removed === null) return false;
    removedCount += removed;
  }
  return removedCount > 0 && jobs.length === TASKS_PER_MEASUREMENT_MAX;
}

/** Returns the oldest deletable tasks whose rows add up to the excess. */
async function selectExcess(
  projection: Projection,
  disks: ClusterDisks,
  beforeMs: number,
): Promise<readonly FinishedJob[]> {
  // The file does not show earlier deletions until they are flushed.
  await projection.flush();
  const usedBytes = await projection.readUsedBytes();
  const history = await disks.estimateHistory(usedBytes);
  let excessBytes = computeExcessBytes(usedBytes, history.bytes, disks.getTargetBytes(history));
  if (excessBytes <= 0) return [];
  const oldest = await listOldest(projection, beforeMs);
  const sizes = await projection.measureTasks(oldest.map(({ taskId }) => taskId));
  let count = 0;
  for (; count < oldest.length && excessBytes > 0; count += 1) excessBytes -= (sizes[count] ?? 0) + TASK_OVERHEAD_BYTES;
  return oldest.slice(0, count);
}

/** The index is ordered by retention before age, so this merges the oldest tasks of each retention. */
async function listOldest(projection: Projection, beforeMs: number): Promise<readonly FinishedJob[]> {
  let oldest: readonly FinishedJob[] = [];
  for (let after: FinishedJob | null = null; ;) {
    const page: readonly FinishedJob[] = await projection.listFinishedJobs(after, TASKS_PER_MEASUREMENT_MAX);
    oldest = [...oldest, ...page.filter(({ finishedAtMs }) => finishedAtMs < beforeMs)]
      .sort((a, b) => a.finishedAtMs - b.finishedAtMs)
      .slice(0, TASKS_PER_MEASUREMENT_MAX);
    const last = page[TASKS_PER_MEASUREMENT_MAX - 1];
    if (last === undefined) return oldest;
    after = oldest.includes(last) ? last : { ...last, finishedAtMs: Number.MAX_SAFE_INTEGER };
  }
}
