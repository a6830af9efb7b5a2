import { randomUUID } from 'node:crypto';
import { rmSync } from 'node:fs';
import { join } from 'node:path';
import { pathToFileURL } from 'node:url';
import type Database from 'better-sqlite3';
import { removeOwn } from '../../../ops/tools/remove-own.mjs';
import { groupPaths } from '../../../src/store/store-layout.ts';
import type { Execution, ExecutionId } from '../../../src/tasks/execution.ts';
import { nextTaskId, type Task, type TaskId } from '../../../src/tasks/task.ts';
import { startTarget } from '../calls.ts';
import { startNodeIn } from '../own-servers.ts';

/**
 * Creates a data directory of release 428038b2 with daily tasks and their run history. The released node runs one
 * sample task. The release's own store code then replaces the sample with copies of it, so the node's start check
 * passes, but the state is no longer the fold of the log.
 *
 * The runs are appended in key order, which models a freshly loaded file. A real file gains one run per task and day
 * in the middle of its B-tree, so its pages are filled differently. Both versions start from the same file.
 */

export const RELEASE = '428038b2';
export const RUNS_PER_TASK = 50;
/** Starts a node on the directory. The id is as long as that of a Kubernetes pod, because every run stores it. */
export const NODE_FLAGS = ['--node-id', 'xcron-0'];

const MINUTE_MS = 60_000;
const DAY_MINUTES = 1_440;
const DAY_MS = DAY_MINUTES * MINUTE_MS;
/** No task is due in this period, so that a node on the directory is idle. */
const IDLE_MINUTES = 125;
const TASKS_PER_SLICE = 20;
/** The sample's first run must lie ahead when the node handles the request. The first delay suits an idle machine. */
const SAMPLE_DELAYS_MS = [2_000, 15_000, 120_000];

interface FileState {
  readonly meta: string;
}
interface KeyRow {
  readonly key: string;
  readonly expiresAtMs: number;
  readonly document: string;
}

/** The functions of the release's `src/store/state` that the fixture calls. */
interface ReleasedStore {
  openStateFile(path: string): Database.Database;
  readFileState(database: Database.Database, path: string): FileState;
  createWrites(
    database: Database.Database,
    state: FileState,
  ): { apply(slice: typeof EMPTY_SLICE): void; commit(state: FileState): void };
  decodeTask(taskId: TaskId, status: string, definition: string): Task;
  decodeExecution(taskId: TaskId, run: number, document: string): Execution;
  encodeKey(record: object): string;
  encodeMeta(meta: object): string;
  taskRow(task: Task, withDefinition: boolean): object;
  executionRow(execution: Execution, isNew: boolean): object;
}

const NO_ROWS: readonly unknown[] = [];
const EMPTY_SLICE = {
  executions: NO_ROWS,
  removedExecutions: NO_ROWS,
  createdTasks: NO_ROWS,
  tasks: NO_ROWS,
  removedTasks: NO_ROWS,
  keys: NO_ROWS,
  removedKeys: NO_ROWS,
};

/**
 * `releaseRoot` is a checkout of the release (see `checkOutRelease`). With `runsPerTask` 0, the tasks are new. The
 * directory has no snapshot.db; a node writes one at the end of its start check.
 */
export async function createAgedDirectory(
  releaseRoot: string,
  dataDirectory: string,
  taskCount: number,
  runsPerTask = RUNS_PER_TASK,
): Promise<void> {
  await createSample(releaseRoot, dataDirectory);
  const load = (name: string): Promise<object> =>
    import(pathToFileURL(join(releaseRoot, 'src/store/state', `${name}.ts`)).href);
  const modules = await Promise.all(['projection-file', 'projection-writes', 'rows', 'row-columns'].map(load));
  const store: ReleasedStore = Object.assign({}, ...modules);
  const paths = groupPaths(dataDirectory);
  const database = store.openStateFile(paths.state);
  try {
    // A rollback journal holds only the few pages that exist already, whereas a WAL would hold all new pages.
    database.pragma('journal_mode = MEMORY');
    database.pragma('cache_size = -262144');
    replaceSample(store, database, taskCount, runsPerTask);
    database.pragma('journal_mode = WAL');
  } finally {
    database.close();
  }
  rmSync(paths.snapshot, { force: true });
}

async function createSample(releaseRoot: string, dataDirectory: string): Promise<void> {
  for (const delayMs of SAMPLE_DELAYS_MS) {
    if (await runSampleTask(releaseRoot, dataDirectory, delayMs)) return;
    removeOwn(dataDirectory);
  }
  throw new Error('the sample task was created too late');
}

/**
 * Lets the released node create the directory and complete the first run of a daily task. Returns false if that run is
 * only due tomorrow.
 */
async function runSampleTask(releaseRoot: string, dataDirectory: string, delayMs: number): Promise<boolean> {
  await using cleanup = new AsyncDisposableStack();
  const target = await startTarget(cleanup);
  const node = await startNodeIn(cleanup, dataDirectory, NODE_FLAGS, join(releaseRoot, 'src/cli/main.ts'));
  const called = target.waitForCalls(1);
  const due = new Date(Date.now() + delayMs);
  const response = await fetch(`http://127.0.0.1:${node.port}/v1/tasks`, {
    method: 'POST',
    headers: { 'content-type': 'application/json' },
    body: JSON.stringify({
      key: randomUUID(),
      schedule: `${due.getUTCSeconds()} ${due.getUTCMinutes()} ${due.getUTCHours()} * * *`,
      timezone: 'UTC',
      callback: { url: `${target.origin}/reports/daily`, body: { report: 'daily', n: 1 } },
    }),
  });
  const text = await response.text();
  if (!response.ok) throw new Error(`the sample task was not created: ${text}`);
  const isInTime = Date.parse(JSON.parse(text).next_at) <= due.getTime();
  if (isInTime) await called;
  // A graceful shutdown records the result of the callback and flushes the state.
  await node.kill('SIGTERM');
  return isInTime;
}

function replaceSample(store: ReleasedStore, database: Database.Database, taskCount: number, runs: number): void {
  const row = database
    .prepare<[], readonly [TaskId, string, string, string, string, number, string]>(
      `SELECT CAST(id AS TEXT), status, definition, executions.document, key, expires_at, keys.document
       FROM tasks JOIN definitions USING (id), executions, keys WHERE executions.state = 'succeeded'`,
    )
    .raw()
    .get();
  if (row === undefined) throw new Error('the run of the sample task did not succeed');
  const [sampleId, status, definition, runDocument, sampleKey, expiresAtMs, keyDocument] = row;
  const sampleTask = store.decodeTask(sampleId, status, definition);
  const sampleRun = store.decodeExecution(sampleId, 1, runDocument);
  const state = store.readFileState(database, database.name);
  const meta: { readonly logTimeMs: number } = JSON.parse(state.meta);
  const writes = store.createWrites(database, state);
  const removedExecutions = [{ taskId: sampleId, run: 1 }];
  writes.apply({ ...EMPTY_SLICE, removedExecutions, removedTasks: [sampleId], removedKeys: [sampleKey] });

  const firstDueMs = (Math.floor(meta.logTimeMs / MINUTE_MS) + IDLE_MINUTES) * MINUTE_MS;
  let taskId = sampleId;
  for (let from = 0; from < taskCount; from += TASKS_PER_SLICE) {
    const slice = { ...EMPTY_SLICE, executions: [] as object[], tasks: [] as object[], keys: [] as KeyRow[] };
    for (let index = from; index < Math.min(from + TASKS_PER_SLICE, taskCount); index += 1) {
      taskId = nextTaskId(taskId, meta.logTimeMs, 0);
      const key = randomUUID();
      // The prime scatters consecutive tasks over the day.
      const nextAtMs = firstDueMs + ((index * 7_919) % (DAY_MINUTES - IDLE_MINUTES)) * MINUTE_MS;
      const history = Array.from({ length: runs }, (_, at) =>
        copyRun(sampleRun, taskId, at + 1, nextAtMs - (runs - at) * DAY_MS),
      );
      for (const execution of history) slice.executions.push(store.executionRow(execution, true));
      slice.tasks.push(store.taskRow(copyTask(sampleTask, taskId, key, nextAtMs, history), true));
      const document = store.encodeKey({ ...JSON.parse(keyDocument), taskId });
      slice.keys.push({ key: sampleKey.replace(sampleTask.definition.key ?? '', key), expiresAtMs, document });
    }
    writes.apply(slice);
  }
  writes.commit({ ...state, meta: store.encodeMeta({ ...meta, lastTaskId: taskId }) });
}

function copyTask(sample: Task, taskId: TaskId, key: string, nextAtMs: number, history: readonly Execution[]): Task {
  const { lastSuccessMs: _, ...rest } = sample;
  const { schedule } = sample.definition;
  if (schedule.kind !== 'cron') throw new Error('the sample task has no cron schedule');
  const due = new Date(nextAtMs);
  const format = `${due.getUTCMinutes()} ${due.getUTCHours()} * * *`;
  const createdAtMs = history[0] === undefined ? sample.createdAtMs : history[0].scheduledAtMs - DAY_MS / 2;
  const lastSuccessMs = history.at(-1)?.attempts[0]?.startedAtMs ?? null;
  return {
    ...rest,
    taskId,
    definition: { ...sample.definition, key, schedule: { ...schedule, format, fields: `0 ${format}` } },
    records: sample.records.map((record) => ({ ...record, atMs: createdAtMs })),
    createdAtMs,
    updatedAtMs: createdAtMs,
    nextAtMs,
    lastScheduledAtMs: history.at(-1)?.scheduledAtMs ?? null,
    runCount: history.length,
    ...(lastSuccessMs === null ? {} : { lastSuccessMs }),
  };
}

const randomMs = (min: number, max: number): number => min + Math.floor(Math.random() * (max - min));

/** As on a real node, the run is claimed within the look-ahead, and its result is recorded shortly after the response. */
function copyRun(sample: Execution, taskId: TaskId, run: number, scheduledAtMs: number): Execution {
  const claimedAtMs = scheduledAtMs - randomMs(300, 500);
  const startedAtMs = scheduledAtMs + randomMs(1, 30);
  const endedAtMs = startedAtMs + randomMs(5, 400);
  return {
    ...sample,
    executionId: `${taskId}-${scheduledAtMs}` as ExecutionId,
    taskId,
    run,
    scheduledAtMs,
    attempts: sample.attempts.map((attempt) => ({ ...attempt, claimedAtMs, startedAtMs, endedAtMs })),
    createdAtMs: claimedAtMs,
    endedAtMs: endedAtMs + randomMs(0, 10),
  };
}
