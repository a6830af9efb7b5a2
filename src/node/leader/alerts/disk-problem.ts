import { HOUR_MS } from '../../../lib/base/time-units.ts';
import { assessDisk, type DiskStatus, type HistorySize, hasRoom, RECOVERED_SHARE } from '../../../store/disk-rule.ts';
import { getReserveBytes } from '../../../store/disk-space.ts';
import type { Projection } from '../../../store/state/projection.ts';
import { countUnfinished } from '../../../store/state/rows/rows.ts';
import type { CheckOutcome } from '../../../tasks/cluster/problems.ts';
import { FINISHED_TASK_RETENTION_MS } from '../../../tasks/limits.ts';
import { resolveRetention, serializeRetentionAge } from '../../../tasks/retention/retention-policy.ts';
import {
  computeAutoLimitBytes,
  getKeptHistoryMs,
  getLimitBytes,
  roundSize,
  serializeSize,
} from '../../../tasks/retention/size-limit.ts';
import type { NodeContext } from '../../replication/node-context.ts';
import type { ClusterDisks } from '../cluster-disks.ts';

/** The problems `disk_nearly_full` and `history_short`. Each text names only the remedies that would free space. */

export interface DiskProblemSource extends Pick<NodeContext, 'meta'> {
  readonly projection: Pick<Projection, 'counts' | 'readUsedBytes' | 'deadLettersBefore'>;
  readonly disks: Pick<ClusterDisks, 'getTargetBytes' | 'estimateHistory'>;
}

/** A smaller part of the state or of its tasks is not named as a cause. */
const NOTABLE_SHARE = 0.2;
const COUNTED_DEAD_LETTERS_MAX = 100;

/** Two digits, because each change of the text is a log entry. */
const formatRounded = (value: number): string => String(Math.round(Number(value.toPrecision(2))));
const formatBytes = (bytes: number): string =>
  bytes < 1e10 ? `${formatRounded(bytes / 1e6)} MB` : `${formatRounded(bytes / 1e9)} GB`;
const report = (...sentences: readonly string[]): CheckOutcome => ({ state: 'failed', text: sentences.join('. ') });

export async function checkDisk(
  nodeId: string,
  disk: DiskStatus | null,
  wasShort: boolean,
  source: DiskProblemSource,
): Promise<CheckOutcome> {
  if (disk === null) return { state: 'unknown' };
  const { projection, meta, disks } = source;
  const size = meta().retention?.size;
  const work = { unfinishedTasks: countUnfinished(projection.counts), isAuto: size?.kind === 'auto', wasShort };
  const { grade, capacityBytes, fittingBytes } = assessDisk(disk, work);
  if (grade === 'ok') return { state: 'ok' };

  const { freeBytes, totalBytes, stateBytes, usage } = disk;
  const takenBytes = totalBytes - freeBytes - (usage?.temporaryBytes ?? 0);
  const effect = hasRoom(grade) ? '' : ', with no room for new one-time work';
  const headline = `The disk of node ${nodeId} is ${Math.floor((100 * takenBytes) / totalBytes)}% full${effect}`;
  if (usage === undefined) return report(headline);
  const { usedBytes, snapshotBytes, logBytes } = usage;
  const otherBytes = Math.max(0, takenBytes - stateBytes - snapshotBytes - logBytes);
  const shares = `state ${formatBytes(stateBytes)}, snapshot and log ${formatBytes(snapshotBytes + logBytes)}, other files ${formatBytes(otherBytes)}`;
  const summary = `${headline} (${shares}). Snapshots limit the state to ${formatBytes(capacityBytes)}`;
  const makeRoom =
    otherBytes > takenBytes * NOTABLE_SHARE
      ? 'Delete old backups or other files, or enlarge the disk'
      : 'Enlarge the disk';

  const freePageBytes = Math.max(0, stateBytes - usedBytes);
  const defragmented = { ...disk, stateBytes: stateBytes - freePageBytes, freeBytes: freeBytes + freePageBytes };
  if (freePageBytes > stateBytes * NOTABLE_SHARE && assessDisk(defragmented, work).grade === 'ok')
    return report(summary, 'The state has many free pages: if this lasts, stop the node and run "xcron store defrag"');
  if (usedBytes < getReserveBytes(disk) / 10) return report(summary, makeRoom);

  const history = await disks.estimateHistory(usedBytes);
  if (history.bytes < usedBytes * NOTABLE_SHARE)
    return report(summary, makeRoom, ...(await describeRest(source, history)));
  if (disks.getTargetBytes(history) < Math.min(usedBytes, capacityBytes * RECOVERED_SHARE))
    return report(
      summary,
      'History is being deleted, but every result stays for a minute',
      `${makeRoom} if this lasts`,
    );
  const limitBytes = getLimitBytes(size);
  const cause =
    limitBytes === undefined ? 'History has no size limit' : `The size limit is ${serializeSize(limitBytes)}`;
  const fitting = computeAutoLimitBytes([totalBytes]) <= fittingBytes ? 'auto' : serializeSize(roundSize(fittingBytes));
  // Deletions are logged, so they need room themselves.
  const canDelete = Number.isFinite(assessDisk({ ...disk, lentBytes: 0 }, { ...work, history }).targetBytes);
  const how = canDelete
    ? `run "xcron cluster set-retention --size ${fitting}"`
    : `follow "History has filled the disk" in the runbook, with --size ${fitting}`;
  return report(summary, cause, makeRoom, `To delete history on all members instead, ${how}`);
}

export async function checkHistory(source: DiskProblemSource, nowMs: number): Promise<CheckOutcome> {
  const { projection, meta, disks } = source;
  const { shortenedHistory, retention } = meta();
  if ((getKeptHistoryMs(shortenedHistory, nowMs) ?? HOUR_MS) >= HOUR_MS) return { state: 'ok' };
  const kept = 'keeps less than an hour of finished one-time work';
  const raise =
    retention?.size?.kind === 'auto'
      ? 'enlarge the disks and run "xcron cluster set-retention --size auto"'
      : 'raise it with "xcron cluster set-retention --size"';
  const headline =
    disks.getTargetBytes() < (getLimitBytes(retention?.size) ?? 0)
      ? `The disks cannot hold the size limit, so xcron ${kept}: make more room`
      : `The size limit ${kept}: ${raise}`;
  const usedBytes = await projection.readUsedBytes();
  const history = await disks.estimateHistory(usedBytes);
  return history.bytes < usedBytes * NOTABLE_SHARE
    ? report(headline, ...(await describeRest(source, history)))
    : report(`${headline}, or lower --finished-jobs and --finished-http-tasks with "xcron cluster set-retention"`);
}

/** Describes what the size limit cannot delete. It names every numerous kind, because counts do not show sizes. */
async function describeRest({ projection, meta }: DiskProblemSource, history: HistorySize): Promise<readonly string[]> {
  const { tasks, executions } = projection.counts;
  const { finishedTasksMs } = resolveRetention(meta().retention);
  const unfinished = countUnfinished(projection.counts);
  const finished = tasks.completed + tasks.cancelled;
  const protectedTasks = Math.max(0, finished - history.tasks);
  const notable = (unfinished + protectedTasks) * NOTABLE_SHARE;
  const deadLetters = await projection.deadLettersBefore(Number.MAX_SAFE_INTEGER, COUNTED_DEAD_LETTERS_MAX);
  const settings = [
    deadLetters.length > Math.min(notable, COUNTED_DEAD_LETTERS_MAX - 1) && '--dead-letters',
    protectedTasks > notable && finishedTasksMs > FINISHED_TASK_RETENTION_MS && '--finished-tasks',
    executions - finished > unfinished + notable && '--runs',
  ].filter((setting) => setting !== false);
  return [
    unfinished > notable && `About ${formatRounded(unfinished)} tasks are unfinished: run or cancel them`,
    protectedTasks > notable &&
      `About ${formatRounded(protectedTasks)} finished tasks, such as keyed reminders and failed tasks, are protected for ${serializeRetentionAge(finishedTasksMs)}`,
    settings.length > 0 && `To keep less, lower ${settings.join(', ')} with "xcron cluster set-retention"`,
  ].filter((sentence) => sentence !== false);
}
