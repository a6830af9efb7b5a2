import type Database from 'better-sqlite3';
import { MINUTE_MS } from '../../../lib/base/time-units.ts';
import type { Schedule } from '../../../schedule/types.ts';
import type { EntityRef } from '../../../tasks/log/entry.ts';
import { nextPollAtMs } from '../../../tasks/occurrences/due-times.ts';
import type { TaskDefinition, TaskId } from '../../../tasks/task.ts';
import { compareDuePositions, type DuePosition, lastDuePositionAt, type ProjectionPage } from '../positions.ts';
import { SEARCH_ROWS_MAX } from '../projection-limits.ts';
import { getExecutionDueAtMs } from '../rows/row-columns.ts';
import { formatRunKey } from '../rows/rows.ts';
import { selectSummary } from '../rows/task-target.ts';
import { prepareKeyset, RUN_KEYS } from './keyset.ts';
import { defineFileQuery, defineQuery, type PageRequest, type QueryContext, readMerged } from './query.ts';

/** The fields of a task that determine its queue. */
export interface TaskRouting
  extends Pick<
    TaskDefinition,
    'namespace' | 'limit' | 'overlap' | 'delivery' | 'completion' | 'priority' | 'group' | 'after'
  > {
  readonly name?: string | null | undefined;
  readonly jobType?: string | undefined;
  readonly callback: { readonly url: string };
}

export interface RoutedPosition extends DuePosition {
  /** A routing hint that is not verified against the row's hash. Null if it is unavailable. */
  readonly routing: TaskRouting | null;
}

/** A group of tasks that have the same schedule and due time. */
export interface DueScheduleGroup {
  readonly schedule: Schedule;
  readonly dueAtMs: number;
  readonly tasks: number;
}

export interface DueCountByMinute {
  readonly atMs: number;
  readonly tasks: number;
}

/** `routing` is a JSON array of the fields that `prepareDueScan` selects. Null if the row is corrupt. */
type DueRow = readonly [dueAtMs: number, taskId: TaskId, run: number, routing: string | null];

interface DueFilter {
  readonly untilMs: number;
  readonly only?: 'runs' | undefined;
  readonly runsAfterMs: number;
}

type DueLimit = Pick<DueFilter, 'untilMs'>;
type TaskPosition = Omit<DuePosition, 'run'>;

const DUE_TASKS = { from: 'tasks', where: 'due_at <= @untilMs', keys: { dueAtMs: 'due_at', taskId: 'id' } };
const DUE_RUNS = { ...DUE_TASKS, from: 'executions', keys: { dueAtMs: 'due_at', ...RUN_KEYS } };

export const DUE_QUERIES = {
  /**
   * Lists the work that is due after a position and until `untilMs`, in order. Only runnable work is included:
   * scheduled tasks with a due time, and waiting executions of scheduled tasks.
   */
  dueAfter: defineQuery({
    prepare: prepareDueScan,
    async read(context, after: DuePosition | null, untilMs: number, limit: number): Promise<readonly DuePosition[]> {
      const due = await scanDue(context, after, untilMs, limit);
      return due.map(({ dueAtMs, taskId, run }) => ({ dueAtMs, taskId, run }));
    },
  }),

  /**
   * Like `dueAfter`, but includes the routing that the scheduler needs to choose a queue. With
   * `only`, it omits the due times of tasks and reads no routing. It omits the runs that are due by `runsAfterMs`.
   */
  scanDue: defineQuery({ prepare: prepareDueScan, read: scanDue }),

  /** The schedules of the tasks that are due next. */
  dueSchedules: defineFileQuery('new-flush', (database) => {
    const scan = prepareKeyset<TaskPosition & { readonly definition: string }, TaskPosition, DueLimit>(database, {
      ...DUE_TASKS,
      columns: { definition: selectSummary('tasks.id') },
    });
    return (
      after: DuePosition | null,
      untilMs: number,
      limit: number,
    ): ProjectionPage<DueScheduleGroup, DuePosition> => {
      const { rows, through: last } = scan(after, limit, { untilMs });
      const groups = new Map<string, { schedule: Schedule; dueAtMs: number; tasks: number }>();
      for (const { dueAtMs, definition } of rows) {
        const text = extractScheduleJson(definition);
        const key = `${dueAtMs} ${text}`;
        const existing = groups.get(key);
        if (existing === undefined) groups.set(key, { schedule: JSON.parse(text) as Schedule, dueAtMs, tasks: 1 });
        else existing.tasks += 1;
      }
      return { rows: [...groups.values()], through: last && { dueAtMs: last.dueAtMs, taskId: last.taskId, run: 0 } };
    };
  }),

  /** Counts the tasks that are due in each minute after `afterMs`. A page always ends at a minute boundary. */
  dueMinutes: defineFileQuery('new-flush', (database) => {
    const pageEnd = database
      .prepare<[number, number, number], number>(
        'SELECT due_at FROM tasks WHERE due_at > ? AND due_at <= ? ORDER BY due_at LIMIT 1 OFFSET ?',
      )
      .pluck();
    // Groups in index order. Grouping by minute would sort all rows first, which takes three times as long.
    const instants = database
      .prepare<[number, number], readonly [number, number]>(
        'SELECT due_at, count(*) FROM tasks WHERE due_at > ? AND due_at <= ? GROUP BY due_at',
      )
      .raw();
    return (afterMs: number, untilMs: number): ProjectionPage<DueCountByMinute, number> => {
      const last = pageEnd.get(afterMs, untilMs, SEARCH_ROWS_MAX);
      // Extends the page to the end of the minute, so that callers never have to add up partial minutes.
      const endMs = last === undefined ? untilMs : Math.min(untilMs, Math.ceil((last + 1) / MINUTE_MS) * MINUTE_MS - 1);
      const minutes = new Map<number, number>();
      for (const [dueAtMs, tasks] of instants.iterate(afterMs, endMs)) {
        const atMs = Math.floor(dueAtMs / MINUTE_MS) * MINUTE_MS;
        minutes.set(atMs, (minutes.get(atMs) ?? 0) + tasks);
      }
      const rows = [...minutes].map(([atMs, tasks]): DueCountByMinute => ({ atMs, tasks }));
      return { rows, through: endMs === untilMs ? null : endMs };
    };
  }),
};

function prepareDueScan(database: Database.Database) {
  const scanTasks = prepareKeyset<DuePosition, TaskPosition, DueFilter>(database, {
    ...DUE_TASKS,
    columns: { run: '0' },
  });
  const scanRuns = prepareKeyset<DuePosition, DuePosition, DueFilter>(database, DUE_RUNS);
  const routingOf = database
    .prepare<[string], string | null>(
      `SELECT (SELECT json_extract(definition, '$.definition.namespace', '$.definition.limit',
           '$.definition.callback.url', '$.definition.overlap', '$.definition.delivery', '$.definition.completion',
           '$.definition.name', '$.definition.jobType', '$.definition.priority', '$.definition.group',
           '$.definition.after')
           FROM (SELECT ${selectSummary('ids.value')} AS definition) WHERE json_valid(definition))
         FROM json_each(?) AS ids ORDER BY ids.key`,
    )
    .pluck();
  return (after: DuePosition | null, limit: number, filter: DueFilter): ProjectionPage<DueRow, DuePosition> => {
    const tasks = filter.only === 'runs' ? [] : scanTasks(after, limit, filter).rows;
    const runsAfter =
      after !== null && after.dueAtMs > filter.runsAfterMs ? after : lastDuePositionAt(filter.runsAfterMs);
    const page = [...tasks, ...scanRuns(runsAfter, limit, filter).rows].sort(compareDuePositions).slice(0, limit);
    const routing =
      page.length === 0 || filter.only === 'runs' ? [] : routingOf.all(`[${page.map((due) => due.taskId).join()}]`);
    const rows = page.map((due, at): DueRow => [due.dueAtMs, due.taskId, due.run, routing[at] ?? null]);
    return { rows, through: page[limit - 1] ?? null };
  };
}

/**
 * Lists the due tasks and runs from memory and the file. The file's index of waiting executions excludes those of
 * paused tasks, so this function must account for tasks that were paused or resumed in memory.
 */
async function scanDue(
  context: QueryContext<PageRequest<DuePosition, DueFilter>, ProjectionPage<DueRow, DuePosition>>,
  after: DuePosition | null,
  untilMs: number,
  limit: number,
  only?: 'runs',
  runsAfterMs = Number.NEGATIVE_INFINITY,
): Promise<readonly RoutedPosition[]> {
  const { tasks, executions } = context.overlay;
  const resumed: EntityRef[] = [];
  tasks.forEachUnflushed((_, change) => {
    if (!change.note.resumed) return;
    const { value } = change;
    if (value?.state === 'scheduled' && value.openRuns.length > 0)
      resumed.push({ kind: 'open-executions', taskId: value.taskId });
  });
  if (resumed.length > 0) await context.load(resumed);

  /**
   * Whether the task of an execution is not scheduled. If the task has no unflushed change, the state recorded with the
   * execution applies (see `ExecutionChangeInfo`).
   */
  const isParked = (key: string, taskId: DuePosition['taskId']): boolean => {
    const task = tasks.unflushedChange(taskId);
    if (task !== undefined) return task.value?.state !== 'scheduled';
    return (executions.unflushedChange(key)?.note.taskState ?? 'scheduled') !== 'scheduled';
  };

  const routingInMemory = (taskId: TaskId): TaskRouting | null =>
    (tasks.has(taskId) ? tasks.get(taskId)?.definition : undefined) ?? null;

  function inMemory(): RoutedPosition[] {
    const due = new Map<string, RoutedPosition>();
    const addRun = (key: string): void => {
      const execution = executions.has(key) ? executions.get(key) : undefined;
      const dueAtMs = execution === undefined ? null : getExecutionDueAtMs(execution);
      if (execution === undefined || dueAtMs === null) return;
      const { taskId, run } = execution;
      if (dueAtMs > runsAfterMs && dueAtMs <= untilMs && !isParked(key, taskId))
        due.set(key, { dueAtMs, taskId, run, routing: routingInMemory(taskId) });
    };
    tasks.forEachUnflushed((taskId, change) => {
      const { note } = change;
      if (note.createdBy !== null && (only === 'runs' || note.createdBy.dueFromMs > untilMs)) return;
      const { value } = change;
      if (value?.state !== 'scheduled') return;
      const dueAtMs = only === 'runs' ? null : nextPollAtMs(value);
      if (dueAtMs !== null && dueAtMs <= untilMs)
        due.set(taskId, { dueAtMs, taskId: value.taskId, run: 0, routing: value.definition });
      if (note.resumed) for (const run of value.openRuns) addRun(formatRunKey(value.taskId, run));
    });
    executions.forEachUnflushed(addRun);
    return [...due.values()];
  }

  function fromFile([dueAtMs, taskId, run, routing]: DueRow): RoutedPosition | undefined {
    const task = tasks.unflushedChange(taskId);
    const position = {
      dueAtMs,
      taskId,
      run,
      routing: task === undefined ? decodeRouting(routing) : routingInMemory(taskId),
    };
    if (run === 0) return task === undefined ? position : undefined;
    if (executions.unflushedChange(formatRunKey(taskId, run)) !== undefined) return undefined;
    if (task === undefined) return position;
    // The runs of a task that was paused in memory are not due. The runs of a task that was resumed in memory are
    // already listed by `inMemory`.
    return task.value?.state === 'scheduled' && !task.note.resumed ? position : undefined;
  }

  return readMerged(context, [after, limit, { untilMs, only, runsAfterMs }], {
    fromFile,
    inMemory,
    position: (position) => position,
    compare: compareDuePositions,
  });
}

function decodeRouting(text: string | null): TaskRouting | null {
  const [namespace, limit, url, overlap, delivery, completion, name, jobType, priority, group, after] = JSON.parse(
    text ?? '[]',
  ) as readonly unknown[];
  if (typeof url !== 'string') return null;
  const optional = {
    namespace: namespace ?? undefined,
    limit: limit ?? undefined,
    completion: completion ?? undefined,
    priority: priority ?? undefined,
    group: group ?? undefined,
    ...(jobType == null ? {} : { jobType }),
    ...(after == null ? {} : { after }),
  };
  return { name, callback: { url }, overlap, delivery, ...optional } as TaskRouting;
}

/**
 * Extracts the schedule from a serialized definition (rows.ts). Parsing the whole JSON, including the callback body,
 * would take much longer. Quotation marks inside strings are escaped, so the markers cannot match anything else.
 */
export function extractScheduleJson(definition: string): string {
  const from = definition.indexOf('"schedule":{') + '"schedule":'.length;
  return definition.slice(from, definition.indexOf(',"callback":{', from));
}
