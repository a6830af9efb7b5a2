import type { Rescue } from '../../../src/node/rescue/rescue-store.ts';
import { readSnapshotEntities, readSnapshotMetadata } from '../../../src/store/snapshots/snapshot.ts';
import type { Task } from '../../../src/tasks/task.ts';
import { markOf, type Original, settingsOf, type Version } from './original.ts';

/** The number of tasks for each result of a rescue. `older` tasks lack their last changes, and the rescue says so. */
export interface Verdict {
  readonly whole: number;
  readonly doubtful: number;
  readonly older: number;
  readonly missing: number;
  /** Losses that the rescue did not report. */
  readonly unsaid: readonly string[];
}

/** Compares a rescued file with the original, and with what the rescue says is lost. */
export function judge({ lives, settings }: Original, rescue: Rescue, file: string): Verdict {
  const saved = new Map(
    [...readSnapshotEntities(file)].flatMap(({ tasks }) => tasks).map((task) => [task.taskId, task]),
  );
  const doubtful = new Set(rescue.doubtful.map(({ taskId }) => taskId));
  const named = new Set(rescue.missing.map(({ taskId }) => taskId));
  const isLost = (index: number): boolean =>
    rescue.lostEntries.some(({ from, through }) => index >= from && index <= (through ?? index));
  const counts = { whole: 0, doubtful: 0, older: 0, missing: 0 };
  const unsaid: string[] = [];
  let unnamed = 0;
  for (const [taskId, life] of lives) {
    const task = saved.get(taskId);
    const last = life.at(-1)?.mark ?? null;
    if (task === undefined) {
      if (last === null) continue;
      counts.missing += 1;
      if (!named.has(taskId) && !isLost(life[0]?.index ?? 0)) unnamed += 1;
    } else if (last === null && task.finishedAtMs !== null) {
      // A task that has ended does nothing. It is deleted once more, after its week.
    } else if (doubtful.has(taskId)) {
      counts.doubtful += 1;
      if (task.state === 'scheduled') unsaid.push(`${taskId} is in doubt, and not paused`);
    } else if (markOf(task) === last) counts.whole += 1;
    else if (changesAfter(life, task).some(isLost)) counts.older += 1;
    else unsaid.push(`${taskId} is ${markOf(task).slice(0, 200)} and not ${last?.slice(0, 200)}`);
  }
  for (const { taskId } of saved.values())
    if (!lives.has(taskId) && !doubtful.has(taskId)) unsaid.push(`${taskId} never existed`);
  if (unnamed > 0 && counts.missing > (rescue.missingAtMost ?? counts.missing))
    unsaid.push(`${unnamed} tasks are missing, and nothing says so`);
  const hasSettings = settingsOf(readSnapshotMetadata(file).meta) === settings;
  if (!hasSettings && rescue.hasSettings && rescue.lostEntries.length === 0) unsaid.push('the settings are others');
  return { ...counts, unsaid };
}

/** The entries that have changed the task since it was as it is saved. None if it never was like this. */
function changesAfter(life: readonly Version[], task: Task): readonly number[] {
  const at = life.findLastIndex(({ mark }) => mark === markOf(task));
  return at < 0 ? [] : life.slice(at + 1).map(({ index }) => index);
}
