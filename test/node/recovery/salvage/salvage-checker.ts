import type { RescueReport } from '../../../../src/node/recovery/salvage/rescue-command.ts';
import { readSnapshotMetadata } from '../../../../src/store/snapshots/snapshot-reader.ts';
import type { Task } from '../../../../src/tasks/task.ts';
import { readSnapshotEntities } from '../../../store/snapshot-entities.ts';
import { type ExpectedState, settingsFingerprintOf, type TaskVersion, taskFingerprintOf } from './salvage-fixture.ts';

/**
 * The number of tasks with each salvage outcome. `older` tasks lack their latest changes, and the salvage reports that.
 */
export interface SalvageVerdict {
  readonly whole: number;
  readonly doubtful: number;
  readonly older: number;
  readonly missing: number;
  /** Losses that the salvage did not report. */
  readonly unreported: readonly string[];
}

/** Compares a salvaged file with the original data and with the losses that the salvage reported. */
export function checkSalvage(
  { taskVersions, settings }: ExpectedState,
  rescue: RescueReport,
  file: string,
): SalvageVerdict {
  const saved = new Map(
    [...readSnapshotEntities(file)].flatMap(({ tasks }) => tasks).map((task) => [task.taskId, task]),
  );
  const doubtful = new Set([...rescue.doubtful, ...rescue.blocked].map(({ taskId }) => taskId));
  const named = new Set(rescue.missing.map(({ taskId }) => taskId));
  const isLost = (index: number): boolean =>
    rescue.lostEntries.some(({ from, through }) => index >= from && index <= (through ?? index));
  const counts = { whole: 0, doubtful: 0, older: 0, missing: 0 };
  const unreported: string[] = [];
  let unnamed = 0;
  for (const [taskId, versions] of taskVersions) {
    const task = saved.get(taskId);
    const last = versions.at(-1)?.fingerprint ?? null;
    if (task === undefined) {
      if (last === null) continue;
      counts.missing += 1;
      if (!named.has(taskId) && !isLost(versions[0]?.index ?? 0)) unnamed += 1;
    } else if (last === null && task.finishedAtMs !== null) {
      // A finished task has no effect. It is purged again after its one-week retention.
    } else if (doubtful.has(taskId)) {
      counts.doubtful += 1;
      if (task.state === 'scheduled') unreported.push(`${taskId} is in doubt, and not paused`);
    } else if (taskFingerprintOf(task) === last) counts.whole += 1;
    else if (changesAfter(versions, task).some(isLost)) counts.older += 1;
    else unreported.push(`${taskId} is ${taskFingerprintOf(task).slice(0, 200)} and not ${last?.slice(0, 200)}`);
  }
  for (const { taskId } of saved.values())
    if (!taskVersions.has(taskId) && !doubtful.has(taskId)) unreported.push(`${taskId} never existed`);
  if (unnamed > 0 && counts.missing > (rescue.missingAtMost ?? counts.missing))
    unreported.push(`${unnamed} tasks are missing, and were not reported`);
  const hasSettings = settingsFingerprintOf(readSnapshotMetadata(file).meta) === settings;
  if (!hasSettings && rescue.hasSettings && rescue.lostEntries.length === 0) unreported.push('the settings differ');
  return { ...counts, unreported };
}

/**
 * Returns the indexes of the entries that changed the task after its salvaged version, or none if the task never had
 * that version.
 */
function changesAfter(versions: readonly TaskVersion[], task: Task): readonly number[] {
  const at = versions.findLastIndex(({ fingerprint }) => fingerprint === taskFingerprintOf(task));
  return at < 0 ? [] : versions.slice(at + 1).map(({ index }) => index);
}
