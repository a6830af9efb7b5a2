import type Database from 'better-sqlite3';
import type { ProjectionClient } from '../projection-client.ts';
import type { WorkerRequest } from '../projection-protocol.ts';
import { DUE_QUERIES } from './due.ts';
import { EXECUTION_QUERIES } from './executions.ts';
import { FAILURE_QUERIES } from './failures.ts';
import { JOB_COUNT_QUERIES } from './job-counts.ts';
import type { Query, QueryContext, QueryHost } from './query.ts';
import { scanReportTasks } from './report-tasks.ts';
import { listFirstRuns, RETENTION_QUERIES } from './retention.ts';
import { scanRunsByTask } from './runs-by-task.ts';
import { SCHEDULE_QUERIES } from './schedules.ts';
import { COUNT_QUERIES, countUnfinishedTasks } from './task-counts.ts';
import { readTaskProgress } from './task-progress.ts';
import { findTasksInScope } from './task-scope.ts';
import { TASK_QUERIES } from './tasks.ts';

/** Each of these queries is a method of `Projection`. */
export const QUERIES = {
  ...TASK_QUERIES,
  ...COUNT_QUERIES,
  ...JOB_COUNT_QUERIES,
  ...EXECUTION_QUERIES,
  ...DUE_QUERIES,
  ...SCHEDULE_QUERIES,
  ...FAILURE_QUERIES,
  ...RETENTION_QUERIES,
  findTasksInScope,
  listFirstRuns,
  readTaskProgress,
  scanReportTasks,
  scanRunsByTask,
};

/** Includes the queries that only the store runs. */
const CATALOG = { ...QUERIES, countUnfinishedTasks };

type Methods<Table> = {
  readonly [Name in keyof Table]: Table[Name] extends { read(context: never, ...args: infer Args): infer Result }
    ? (...args: Args) => Result
    : never;
};

export type ProjectionQueries = Methods<typeof QUERIES>;

/** Messages between threads are untyped. The types still agree, because both ends come from one definition. */
const ENTRIES = Object.entries<object>(CATALOG) as [string, Query<unknown[], unknown, unknown[], unknown>][];

/** Prepares all queries in the worker, and returns the handler of the `query` operation. */
export function prepareQueries(database: Database.Database): (request: WorkerRequest<'query'>) => unknown {
  const handlers = new Map(ENTRIES.map(([name, query]) => [name, query.prepare(database)]));
  return ({ name, args }) => handlers.get(name)?.(...args);
}

/** Creates a method for each query on the main thread. */
export function bindQueries(host: QueryHost, client: ProjectionClient): Methods<typeof CATALOG> {
  const methods = ENTRIES.map(([name, query]) => {
    const context: QueryContext<unknown[], unknown> = {
      ...host,
      request: (args, onResponse) => client.request('query', { name, args }, onResponse),
    };
    return [name, (...args: unknown[]) => query.read(context, ...args)];
  });
  return Object.fromEntries(methods) as Methods<typeof CATALOG>;
}
