import type Database from 'better-sqlite3';
import type { Task, TaskId } from '../../../tasks/task.ts';
import { type CountPass, getCountPass, type JobCounter } from '../job-counter.ts';
import type { RunRef } from '../positions.ts';
import { parseTaskTarget, selectSummary, selectTaskTarget } from '../rows/task-target.ts';
import { isCovered } from '../task-usage.ts';
import { IS_STOPPED_SQL } from './failures.ts';
import { defineFileQuery, defineQuery, type QueryContext } from './query.ts';
import { selectIds, type TaskIndex } from './task-indexes.ts';

const TASK_PAGE_SIZE = 1_000;

export const JOB_COUNT_QUERIES = {
  /** Returns the counter at once, and starts its scan if needed. */
  countJobs: defineQuery({
    prepare: prepareTaskPage,
    async read(context): Promise<JobCounter> {
      const counter = context.overlay.jobs;
      if (counter.scan === null) {
        counter.scan = scanTasks(counter, context);
        // The readers that wait get the error, and the next one continues the scan.
        counter.scan.catch(() => {
          counter.scan = null;
        });
      }
      return counter;
    },
  }),

  /** Groups runs by the target and job type of their tasks, without loading the tasks. */
  countRunsByTarget: defineFileQuery('last-flush', (database) => {
    const count = database.prepare<[string], { readonly target: string | null; readonly runs: number }>(
      `SELECT ${selectTaskTarget('ids.value')} AS target, count(*) AS runs FROM json_each(?) AS ids GROUP BY target`,
    );
    return (refs: readonly RunRef[]) =>
      count
        .all(`[${refs.map(({ taskId }) => taskId).join()}]`)
        .map(({ target, runs }) => ({ target: parseTaskTarget(target), runs }));
  }),
};

/** A page has the ids of each target and state, so that the main thread does little work per task. */
function prepareTaskPage(database: Database.Database) {
  type Row = Pick<Task, 'taskId' | 'state'> & Record<'target' | 'kind', string | null> & { stoppedRun: number | null };
  const stoppedRun = `(SELECT run FROM executions
    WHERE task_id = tasks.id AND run = iif(json_valid(status), status ->> 'runCount', 0) AND ${IS_STOPPED_SQL})`;
  const kind = `(SELECT definition ->> '$.definition.schedule.kind'
    FROM (SELECT ${selectSummary('tasks.id')} AS definition) WHERE json_valid(definition))`;
  const stateOf = (row: Row): Task['state'] =>
    row.state === 'completed' && row.stoppedRun !== null ? 'cancelled' : row.state;
  const prepareScan = (index: TaskIndex) =>
    database.prepare<[object], Row>(
      `SELECT CAST(id AS TEXT) AS taskId, state, ${stoppedRun} AS stoppedRun, ${selectTaskTarget('tasks.id')} AS target,
         ${kind} AS kind
       FROM (${selectIds(index)} LIMIT ${TASK_PAGE_SIZE}) CROSS JOIN tasks USING (id) ORDER BY id`,
    );
  const scans = { unfinished: prepareScan('unfinished'), finished: prepareScan('all') };
  return (pass: CountPass, after: TaskId | null) => {
    const rows = scans[pass].all({ after: BigInt(after ?? 0) });
    const counted = rows.filter(({ state }) => getCountPass(state) === pass);
    const groups = [...Map.groupBy(counted, ({ kind, target }) => `${kind} ${target}`).values()].flatMap((ofTarget) =>
      [...Map.groupBy(ofTarget, stateOf)].map(([state, tasks]) => ({
        target: { ...parseTaskTarget(tasks[0]?.target ?? null), schedule: { kind: tasks[0]?.kind ?? null } },
        state,
        taskIds: tasks.map(({ taskId }) => taskId),
      })),
    );
    const stopped = rows.flatMap(({ taskId, stoppedRun: run }) => (run === null ? [] : { taskId, run }));
    return { groups, stopped, through: rows[TASK_PAGE_SIZE - 1]?.taskId ?? ('all' as const) };
  };
}

type TaskPage = ReturnType<ReturnType<typeof prepareTaskPage>>;

/** Each page merges the file with the unflushed changes. A snapshot replaces the counter, which ends the scan. */
async function scanTasks(
  counter: JobCounter,
  { overlay, request }: QueryContext<[CountPass, TaskId | null], TaskPage>,
) {
  const { tasks } = overlay;
  while (overlay.jobs === counter) {
    const pass = counter.through.unfinished === 'all' ? 'finished' : 'unfinished';
    const after = counter.through[pass];
    if (after === 'all') return;
    await request([pass, after], ({ groups, stopped, through }) => {
      for (const { taskId, run } of stopped) counter.onRunStopped(taskId, run);
      for (const { target, state, taskIds } of groups)
        counter.add(target, state, taskIds.filter((taskId) => tasks.unflushedChange(taskId) === undefined).length);
      tasks.forEachUnflushed((key, change) => {
        const task = isCovered(through, key as TaskId) && !isCovered(after, key as TaskId) ? change.value : undefined;
        if (task !== undefined && getCountPass(task.state) === pass)
          counter.add(task.definition, counter.stateOf(task), 1);
      });
      counter.through[pass] = through;
    });
  }
}
