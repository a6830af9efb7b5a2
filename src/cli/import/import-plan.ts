import { LINE_REMOVED_TAG } from '../../tasks/line-removed-tag.ts';
import type { ApiClient, ApiFailure } from '../client/api-client.ts';
import { formatSetTag, getTaskSetNames } from '../client/sets.ts';
import { ACTIVE_TASK_STATES, forEachTask, forEachTaskByKey } from '../client/task-requests.ts';
import type { ReceivedTask } from '../client/task-responses.ts';
import { getJsonField } from '../file-fields.ts';
import { extractImportedCommand, type ImportedJob } from './import-entry.ts';
import { deriveTaskName, type ImportLine, serializeJob } from './import-requests.ts';

/** An existing task that an import has created, or may have created. */
export interface ImportedTask {
  readonly id: string;
  /** Empty if the task has no key. */
  readonly key: string;
  readonly state: string;
  readonly url: string;
  readonly job: ImportedJob;
  readonly tags: readonly string[];
  /** The raw task, as the node returned it. */
  readonly item: ReceivedTask;
}

export interface ImportPlan {
  readonly ok: true;
  /** The existing task of each line, including tasks that a user has cancelled. */
  readonly found: ReadonlyMap<ImportLine, ImportedTask>;
  readonly missing: readonly ImportLine[];
  /** Tasks from earlier imports of this crontab that no longer have a line. */
  readonly removed: readonly ImportedTask[];
  /** Tasks that run the command of a missing line on a different schedule, and were not imported from this crontab. */
  readonly similar: ReadonlyMap<ImportLine, ImportedTask>;
}

/**
 * Matches lines to existing tasks in three steps: among the tasks of this crontab's set, then by key, and finally among
 * all imported tasks, because those of xcron 0.1.0 have neither a set nor a key.
 */
export async function planImport(
  client: ApiClient,
  lines: readonly ImportLine[],
  { url, set }: { readonly url: string; readonly set: string },
): Promise<ImportPlan | ApiFailure> {
  const setTasks: ImportedTask[] = [];
  for (const state of ACTIVE_TASK_STATES) {
    const failure = await forEachTask(
      client,
      { tag: formatSetTag(set), state },
      (item) => void setTasks.push(toImportedTask(item)),
    );
    if (failure !== null) return failure;
  }
  const found = new Map<ImportLine, ImportedTask>();
  let missing = lines;
  const match = (find: (line: ImportLine) => ImportedTask | undefined): void => {
    missing = missing.filter((line) => {
      const task = find(line);
      if (task !== undefined) found.set(line, task);
      return task === undefined;
    });
  };
  const unmatched = (tasks: readonly ImportedTask[]): readonly ImportedTask[] => {
    const ids = new Set([...found.values()].map(({ id }) => id));
    return tasks.filter((task) => !ids.has(task.id));
  };

  const byKey = new Map(setTasks.map((task) => [task.key, task]));
  match(({ key }) => byKey.get(key));
  match(createJobMatcher(unmatched(setTasks).filter((task) => task.url === url)));
  const foundByKey = new Map<string, ImportedTask>();
  const keys = missing.map(({ key }) => key);
  const lookupFailure = await forEachTaskByKey(client, keys, (key, task) => {
    const imported = task === null ? null : toImportedTask(task.json);
    if (imported !== null && !wasPruned(imported)) foundByKey.set(key, imported);
  });
  if (lookupFailure !== null) return lookupFailure;
  match(({ key }) => foundByKey.get(key));
  const imported = await fetchImportedTasks(client, url, missing);
  if ('ok' in imported) return imported;
  match(createJobMatcher(unmatched(imported)));
  const removed = unmatched(setTasks);
  const removedIds = new Set(removed.map(({ id }) => id));
  const otherImports = unmatched(imported).filter(
    ({ id, state }) => !removedIds.has(id) && (ACTIVE_TASK_STATES as readonly string[]).includes(state),
  );
  const byCommand = Map.groupBy(otherImports, ({ job }) => commandKey(job));
  const similar = missing.flatMap((line) => {
    const task = byCommand.get(commandKey(line.job))?.shift();
    return task === undefined ? [] : [[line, task] as const];
  });
  return { ok: true, found, missing, removed, similar: new Map(similar) };
}

/** A task from an earlier import whose line has been removed. */
export interface RemovedTask {
  readonly task: ImportedTask;
  readonly isPruned: boolean;
  /** The line that now runs the same command, or null. */
  readonly line: ImportLine | null;
  /** Another crontab that also contains the line, or null. */
  readonly sharedWith: string | null;
}

export function toRemovedTasks(
  { removed, missing, found }: ImportPlan,
  set: string,
  shouldPrune: (command: string) => boolean,
): readonly RemovedTask[] {
  const byCommand = new Map([...found.keys(), ...missing].map((line) => [commandKey(line.job), line]));
  return removed.map((task) => ({
    task,
    isPruned: shouldPrune(task.job.command),
    line: byCommand.get(commandKey(task.job)) ?? null,
    sharedWith: getTaskSetNames(task).find((other) => other !== set) ?? null,
  }));
}

/**
 * Finds the new lines that have the command of a removed line, with its task. `setLines` are the lines of all files of
 * the set.
 */
export function findEditedLines(
  { missing, removed }: ImportPlan,
  setLines: readonly ImportLine[],
  url: string,
): ReadonlyMap<ImportLine, ImportedTask> {
  const keys = new Set(setLines.map(({ key }) => key));
  const jobs = new Set(setLines.map(({ job }) => normalizedJobKey(job)));
  const unlisted = removed.filter(
    (task) => !keys.has(task.key) && !(task.url === url && jobs.has(normalizedJobKey(task.job))),
  );
  const byCommand = new Map(unlisted.map((task) => [commandKey(task.job), task]));
  return new Map(
    missing.flatMap((line) => {
      const task = byCommand.get(commandKey(line.job));
      return task === undefined ? [] : [[line, task] as const];
    }),
  );
}

const commandKey = ({ command, stdin }: ImportedJob): string => JSON.stringify([command, stdin ?? null]);

const wasPruned = ({ state, tags }: ImportedTask): boolean => state === 'cancelled' && tags.includes(LINE_REMOVED_TAG);

/**
 * Returns a function that matches a line to a task with the same job. Each task is matched only once, so duplicate
 * lines get different tasks. Cancelled tasks are matched last.
 */
function createJobMatcher(tasks: readonly ImportedTask[]): (line: ImportLine) => ImportedTask | undefined {
  const sorted = tasks.toSorted(
    (one, other) => Number(one.state === 'cancelled') - Number(other.state === 'cancelled'),
  );
  const byJob = Map.groupBy(sorted, ({ job }) => normalizedJobKey(job));
  return ({ job, earlierJob }) =>
    byJob.get(normalizedJobKey(job))?.shift() ?? byJob.get(normalizedJobKey(earlierJob))?.shift();
}

const normalizedJobKey = ({ schedule, ...rest }: ImportedJob): string =>
  serializeJob({ ...rest, schedule: normalizeSchedule(schedule) });

/** Normalizes a schedule for comparison: `30 01` equals `30 1`, and `MON` equals `Mon`. */
export const normalizeSchedule = (schedule: string): string =>
  schedule.toLowerCase().replace(/(?<![\d.])0+(?=\d)/g, '');

/** Up to this many lines, tasks are searched by name. For more lines, listing all schedules is faster. */
const NAME_SEARCH_LINES_MAX = 20;
const IMPORT_KEY_PATTERN = /^(?:(?:crontab|cronjob|timer)-[0-9a-f]{32})?$/;

async function fetchImportedTasks(
  client: ApiClient,
  url: string,
  lines: readonly ImportLine[],
): Promise<readonly ImportedTask[] | ApiFailure> {
  const imported = new Map<string, ImportedTask>();
  const commands = lines.flatMap(({ job, earlierJob }) => [job.command, earlierJob.command]);
  const names = lines.length > NAME_SEARCH_LINES_MAX ? [undefined] : new Set(commands.map(deriveTaskName));
  for (const name of names) {
    const failure = await forEachTask(client, { name, recurring: 'true' }, (item) => {
      const task = toImportedTask(item);
      if (task.url === url && IMPORT_KEY_PATTERN.test(task.key) && !wasPruned(task)) imported.set(task.id, task);
    });
    if (failure !== null) return failure;
  }
  return [...imported.values()];
}

function toImportedTask(item: ReceivedTask): ImportedTask {
  const { id = '', key, state = '', schedule = '', tags = [], callback: { url = '', body } = {} } = item;
  const stdin = getJsonField(body, 'stdin');
  const job = { schedule, command: extractImportedCommand(body), ...(typeof stdin === 'string' && { stdin }) };
  return { id, key: key ?? '', state, url, job, tags, item };
}
