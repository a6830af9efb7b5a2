import type { DuePosition } from '../../src/store/state/positions.ts';
import type { FailingTask } from '../../src/store/state/queries/failures.ts';
import type { TaskFilter } from '../../src/store/state/task-filter.ts';
import type { AccessScope } from '../../src/tasks/decide/command.ts';
import type { InMemoryEntities } from '../tasks/in-memory-entities.ts';
import { START_MS } from '../tasks/scenario.ts';
import { FAR_FUTURE_MS, type ProjectionReadMethods, readAllPages } from './projection-queries.ts';

const ALL = 1_000;
const MIDDLE_MS = START_MS + 45_000;
const SCOPES: readonly AccessScope[] = [
  {},
  { namespace: 'mail' },
  { within: ['ops'] },
  { namespace: 'mail', within: ['db'] },
];
const KIND_FILTERS: readonly TaskFilter[] = [
  { isRecurring: true },
  { isRecurring: false },
  { excludesOneTimeJobs: true },
  { requiresOneTimeJob: true },
  { excludesFinished: true },
  { excludesOtherNamespaces: true },
  { group: 'customer' },
  { upstream: 'dump' },
  { calendar: 'holidays' },
  { calendar: 'mail/holidays' },
  { calendar: 'holidays', tag: 'ops' },
  { target: 'http://127.0.0.1:9000' },
  { target: 'xcron://shop' },
  { limit: 'smtp' },
  { limit: 'database', state: 'scheduled' },
  { app: 'shop' },
  { search: '127.0.0.1', maskLevel: 'alerts' },
  { search: '127.0.0.1', maskLevel: 'credentials' },
  { createdFromMs: MIDDLE_MS },
  { createdToMs: MIDDLE_MS },
];

/** Lists the key of each group once for each member, because implementations may group their rows differently. */
const ungroup = (groups: readonly (readonly [key: unknown, size: number])[]): readonly string[] =>
  groups.flatMap(([key, size]) => Array.from({ length: size }, () => JSON.stringify(key))).sort();

/** Runs the queries that count or classify tasks, which `queryEverything` leaves out. The projection must be flushed. */
export async function querySummaries(
  reads: ProjectionReadMethods,
  known: InMemoryEntities,
): Promise<Record<string, unknown>> {
  const results: Record<string, unknown> = {};
  const taskIds = [...known.tasks.values()].map(({ taskId }) => taskId);
  for (const scope of SCOPES) {
    const name = JSON.stringify(scope);
    results[`counts ${name}`] = await reads.countTasks(scope);
    results[`schedules ${name}`] = await readAllPages<DuePosition, DuePosition>(
      (after) => reads.nextSchedules(scope, after, 7),
      (due) => due,
    );
    const progress = await reads.readTaskProgress(taskIds, scope);
    results[`progress ${name}`] = progress.map((task) => task && [task.runCount, task.openRuns, task.finishedAtMs]);
  }
  for (const filter of KIND_FILTERS) {
    const listed = await reads.listTaskSummaries(filter, null, ALL);
    const scanned = await reads.scanTaskSummaries(filter, null, ALL);
    results[`summaries ${JSON.stringify(filter)}`] = [...listed, ...scanned.rows].map(({ taskId }) => taskId);
  }
  for (const untilMs of [MIDDLE_MS, FAR_FUTURE_MS]) {
    const minutes = await reads.dueMinutes(START_MS + 1_000, untilMs);
    results[`minutes until ${untilMs}`] = ungroup(minutes.rows.map(({ atMs, tasks }) => [atMs, tasks]));
    const schedules = await reads.dueSchedules(null, untilMs, ALL);
    results[`schedules until ${untilMs}`] = ungroup(schedules.rows.map(({ dueAtMs, tasks }) => [dueAtMs, tasks]));
  }
  for (const after of await reads.nextSchedules({}, null, 2)) {
    const { rows } = await reads.dueSchedules(after, FAR_FUTURE_MS, ALL);
    results[`schedules after ${after.taskId}`] = ungroup(rows.map(({ dueAtMs, tasks }) => [dueAtMs, tasks]));
  }
  for (const only of [undefined, 'runs'] as const) {
    const due = await reads.scanDue(null, FAR_FUTURE_MS, ALL, only, START_MS + 35_000);
    results[`due ${only}`] = due.map(({ routing: _, ...position }) => position);
  }
  results.failing = await readAllPages<FailingTask, FailingTask>(
    (below) => reads.newestFailing(below, 7),
    (task) => task,
  );
  results['failing runs'] = new Set(await reads.failingOf(taskIds));
  results['failing sample'] = new Set(await reads.sampleFailing(ALL));
  results.overdue = await reads.missedDeadlines(ALL);
  results.blocked = await reads.blockedTasks(ALL);
  results.namespaces = await reads.listNamespaces(ALL);
  const targets = await reads.countRunsByTarget([...known.executions.values()]);
  results.targets = ungroup(targets.map(({ target, runs }) => [[target.namespace, target.callback.url], runs]));
  const jobs = await reads.countJobs();
  await jobs.scan;
  results.jobs = jobs.namespaces;
  return results;
}
