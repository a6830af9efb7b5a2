import { getReserveBytes } from '../../store/disk-space.ts';
import type { Projection } from '../../store/state/projection.ts';
import type { CheckOutcome } from '../../tasks/cluster/problems.ts';
import type { DiskStatus } from '../rpc/messages.ts';

const FREE_BYTES_MIN = 2e8;
/** A snapshot needs room for the state, and for a WAL of up to half its size. Five times the state leaves over two. */
const FREE_BYTES_PER_USED_BYTE = 1.5;
/** Hysteresis: snapshots and log compaction make the free space oscillate. */
const RECOVERY_FACTOR = 1.25;
/** Bounds the count, which is repeated for as long as the problem lasts. */
const COUNTED_TASKS_MAX = 250_000;

type StateContent = Pick<Projection, 'counts' | 'countDeletableTasks'>;

/** Judges the space that is left once temporary copies are gone, and the snapshot has caught up with the state. */
export function isDiskShort(disk: DiskStatus, wasShort: boolean): boolean {
  const { usedBytes = disk.stateBytes, snapshotBytes = usedBytes, temporaryBytes = 0 } = disk.usage ?? {};
  const lastingBytes = disk.freeBytes + temporaryBytes - Math.max(0, usedBytes - snapshotBytes);
  const minBytes = Math.max(FREE_BYTES_MIN, usedBytes * FREE_BYTES_PER_USED_BYTE);
  return lastingBytes < minBytes * (wasShort ? RECOVERY_FACTOR : 1) || disk.freeBytes < getReserveBytes(disk);
}

/** Two digits, because each change of the text is a log entry. */
const formatRounded = (value: number): string => String(Math.round(Number(value.toPrecision(2))));
const formatBytes = (bytes: number): string =>
  bytes < 1e10 ? `${formatRounded(bytes / 1e6)} MB` : `${formatRounded(bytes / 1e9)} GB`;

export async function checkDisk(
  nodeId: string,
  disk: DiskStatus | null,
  wasShort: boolean,
  content: StateContent,
): Promise<CheckOutcome> {
  if (disk === null) return { state: 'unknown' };
  if (!isDiskShort(disk, wasShort)) return { state: 'ok' };
  const { freeBytes, totalBytes, stateBytes, usage } = disk;
  const takenBytes = totalBytes - freeBytes - (usage?.temporaryBytes ?? 0);
  const reserve = freeBytes < getReserveBytes(disk) ? ', with no room for new one-time work' : '';
  const summary = `The disk of node ${nodeId} is ${Math.floor((100 * takenBytes) / totalBytes)}% full${reserve}`;
  if (usage === undefined) return { state: 'failed', text: summary };
  const { usedBytes, snapshotBytes, logBytes } = usage;
  const otherBytes = Math.max(0, takenBytes - stateBytes - snapshotBytes - logBytes);
  const shares = `state ${formatBytes(stateBytes)}, snapshot and log ${formatBytes(snapshotBytes + logBytes)}, other files ${formatBytes(otherBytes)}`;
  const report = (remedy: string): CheckOutcome => ({ state: 'failed', text: `${summary} (${shares}). ${remedy}` });
  if (otherBytes > takenBytes / 2) return report('Delete other files, such as old backups, or enlarge the disk');
  if (usedBytes < stateBytes / 2)
    return report('Most of the state is free pages: if this lasts, stop the node and run "xcron store defrag"');
  return report(await describeContent(content));
}

/** Names every remedy that applies, because the counts do not show which tasks are large. */
async function describeContent(content: StateContent): Promise<string> {
  const deletable = await content.countDeletableTasks(COUNTED_TASKS_MAX);
  const { tasks, executions } = content.counts;
  const finished = tasks.completed + tasks.cancelled;
  const protectedTasks = deletable < COUNTED_TASKS_MAX ? Math.max(0, finished - deletable) : 0;
  const counts = `${formatRounded(tasks.scheduled + tasks.paused)} unfinished tasks, ${formatRounded(finished)} finished tasks and ${formatRounded(executions)} runs`;
  const remedies = [
    deletable > 0 && '"--size auto" or a lower size',
    // Tasks that have finished since the last flush are not yet counted as deletable.
    protectedTasks > finished / 10 &&
      `"--dead-letters" and "--finished-tasks" for ${formatRounded(protectedTasks)} protected tasks, such as failed ones`,
    '"--runs" for schedules',
  ].filter(Boolean);
  return `The state has about ${counts}. Enlarge the disk, cancel tasks, or keep less history with "xcron cluster set-retention": ${remedies.join('; ')}`;
}
