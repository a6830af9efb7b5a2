import type { Clock } from '../base/clock.ts';
import type { LeadershipTracker } from '../replication/leadership.ts';
import { READ_DEADLINE_MS } from '../replication/limits.ts';
import type { Replica } from '../replication/replica.ts';
import { findKeyOwner } from '../replication/task-by-key.ts';
import type { ReadOutcome, UnavailableReason } from '../rpc/outcomes.ts';
import type { ProjectionPage } from '../store/state/positions.ts';
import type { Projection } from '../store/state/projection.ts';
import type { MissedDueTimes } from '../store/state/projection-protocol.ts';
import { type ExecutionPosition, toExecutionPosition } from '../store/state/queries/executions.ts';
import type { DeadLetter, MissedRunsCursor } from '../store/state/queries/failures.ts';
import type { TaskFilter } from '../store/state/task-filter.ts';
import type { Execution } from '../tasks/execution.ts';
import type { TaskHealth } from '../tasks/health/health.ts';
import type { EntityRef } from '../tasks/log/entry.ts';
import { toNamespacedKey } from '../tasks/namespaced-key.ts';
import { excludeNotifications } from '../tasks/notifications/notification.ts';
import type { SchedulePlanner } from '../tasks/occurrences/due-times.ts';
import type { ExecutionFilter } from '../tasks/runs/execution-filter.ts';
import { isVisibleToClients } from '../tasks/runs/preclaim.ts';
import type { QueuedStatus } from '../tasks/runs/waits.ts';
import type { Task, TaskId } from '../tasks/task.ts';
import type { TaskName } from '../tasks/task-name.ts';
import { EXECUTION_SCAN_STEPS_MAX, UNAVAILABLE_RETRY_AFTER_MS } from './limits.ts';
import { readOccurrences, type TaskOccurrences } from './occurrence-reads.ts';

/**
 * A `linearizable` read reflects every previously acknowledged write and requires a leader. A `stale` read reflects
 * what this node has applied, even if the node is partitioned and behind.
 */
export type Consistency = 'linearizable' | 'stale';

export interface ExecutionWithTask {
  readonly task: Task;
  readonly execution: Execution;
}

export interface MissedTimesWithTask {
  readonly task: Task;
  readonly missed: MissedDueTimes;
}

/** A task as clients see it: runs that were claimed ahead of their due time are hidden until they are due. */
export interface TaskView {
  readonly task: Task;
  /** The retained runs, newest first. */
  readonly runs: readonly Execution[];
  readonly health: TaskHealth;
  /** Why the next occurrence is queued, if it is due. */
  readonly queued?: QueuedStatus | null;
}

type StoredTaskView = Pick<TaskView, 'task' | 'runs'>;

/**
 * Serves client reads on any node. Unless the client accepts a stale read, a read reflects every previously
 * acknowledged write.
 */
interface QueryServiceOptions {
  readonly projection: Projection;
  readonly replica: Replica;
  readonly clock: Clock;
  readonly leadership: Pick<LeadershipTracker, 'timeoutReason'>;
  readonly isSingleNode: () => boolean;
  /** Returns why reads are unavailable, or null if they are served. */
  readonly onClosed: (consistency: Consistency) => UnavailableReason | null;
}

export class QueryService {
  readonly #options: QueryServiceOptions;
  readonly #readQueue: ReadQueue;

  constructor(options: QueryServiceOptions) {
    this.#options = options;
    this.#readQueue = new ReadQueue(options.clock);
  }

  readTask(name: TaskName, consistency?: Consistency): Promise<ReadOutcome<Task | undefined>> {
    return this.#read(
      async (projection) =>
        typeof name === 'string'
          ? projection.readTask(name)
          : (await findKeyOwner(projection, toNamespacedKey(name.namespace, name.key)))?.task,
      consistency,
    );
  }

  listTasks(
    filter: TaskFilter,
    after: TaskId | null,
    limit: number,
    consistency?: Consistency,
    signal?: AbortSignal,
  ): Promise<ReadOutcome<readonly Task[]>> {
    return this.list(
      (projection) => projection.listTasks(excludeNotifications(filter), after, limit, signal),
      consistency,
      signal,
    );
  }

  listExecutions(
    taskId: TaskId,
    beforeRun: number | null,
    limit: number,
    consistency?: Consistency,
    signal?: AbortSignal,
  ): Promise<ReadOutcome<readonly Execution[] | undefined>> {
    return this.list(
      async (projection) => {
        if ((await projection.readTask(taskId)) === undefined) return undefined;
        return projection.listExecutions(taskId, beforeRun, limit);
      },
      consistency,
      signal,
    );
  }

  listVisibleExecutions(
    taskId: TaskId,
    beforeRun: number | null,
    limit: number,
    consistency?: Consistency,
    signal?: AbortSignal,
  ): Promise<ReadOutcome<readonly Execution[] | undefined>> {
    const nowMs = this.#options.clock.nowMs();
    return this.list(
      (projection) => listVisibleExecutions(projection, taskId, beforeRun, limit, nowMs),
      consistency,
      signal,
    );
  }

  readExecution(taskId: TaskId, run: number, consistency?: Consistency): Promise<ReadOutcome<Execution | undefined>> {
    return this.#read(async (projection) => {
      const execution = await projection.readExecution(taskId, run);
      return execution !== undefined && isVisibleToClients(execution, this.#options.clock.nowMs())
        ? execution
        : undefined;
    }, consistency);
  }

  readOccurrences(
    taskId: TaskId,
    planner: SchedulePlanner,
    consistency?: Consistency,
    signal?: AbortSignal,
  ): Promise<ReadOutcome<TaskOccurrences | undefined>> {
    return this.list(
      (projection) => readOccurrences(projection, taskId, this.#options.clock, planner),
      consistency,
      signal,
    );
  }

  readTaskViews(
    tasks: readonly Task[],
    runs: number,
    consistency?: Consistency,
  ): Promise<ReadOutcome<readonly StoredTaskView[]>> {
    return this.#read((projection) => readTaskViews(projection, tasks, runs, this.#options.clock.nowMs()), consistency);
  }

  deadLetters(
    cursor: DeadLetter | null,
    limit: number,
    consistency?: Consistency,
    signal?: AbortSignal,
  ): Promise<ReadOutcome<ProjectionPage<ExecutionWithTask, DeadLetter>>> {
    return this.list(
      async (projection) => {
        const found = await projection.newestDeadLetters(cursor, limit);
        const read = await Promise.all(
          found.map(async ({ taskId, run }) => ({
            task: await projection.readTask(taskId),
            execution: await projection.readExecution(taskId, run),
          })),
        );
        // Omit tasks that were removed in the meantime.
        const rows = read.filter(
          (one): one is ExecutionWithTask => one.task !== undefined && one.execution !== undefined,
        );
        return { rows, through: found.length < limit ? null : (found.at(-1) ?? null) };
      },
      consistency,
      signal,
    );
  }

  async listAllExecutions(
    filter: ExecutionFilter,
    cursor: ExecutionPosition | null,
    limit: number,
    consistency?: Consistency,
    signal?: AbortSignal,
  ): Promise<ReadOutcome<ProjectionPage<ExecutionWithTask, ExecutionPosition>>> {
    const read = await this.#read(async (projection) => {
      const nowMs = this.#options.clock.nowMs();
      const rows: ExecutionWithTask[] = [];
      let below = cursor;
      for (let step = 0; step < EXECUTION_SCAN_STEPS_MAX; step += 1) {
        // One extra row shows whether another page follows.
        const query = { filter, below, limit: limit + 1, nowMs };
        const page = await this.#readQueue.read(() => projection.scanExecutions(query), signal);
        if (page === null) return null;
        rows.push(...page.rows);
        const last = rows.length > limit ? rows[limit - 1] : undefined;
        if (last !== undefined) return { rows: rows.slice(0, limit), through: toExecutionPosition(last.execution) };
        below = page.through;
        if (below === null) break;
      }
      return { rows, through: below };
    }, consistency);
    if (!read.ok) return read;
    return read.value === null
      ? { ok: false, reason: 'starting', retryAfterMs: UNAVAILABLE_RETRY_AFTER_MS }
      : { ok: true, value: read.value };
  }

  listMissed(
    cursor: MissedRunsCursor | null,
    limit: number,
    consistency?: Consistency,
    signal?: AbortSignal,
  ): Promise<ReadOutcome<ProjectionPage<MissedTimesWithTask, MissedRunsCursor>>> {
    return this.list(
      async (projection) => {
        const found = await projection.newestMissed(cursor, limit);
        const read = await Promise.all(
          found.map(async (missed) => ({ task: await projection.readTask(missed.taskId), missed })),
        );
        const rows = read.filter((one): one is MissedTimesWithTask => one.task !== undefined);
        return { rows, through: found.length < limit ? null : (found.at(-1) ?? null) };
      },
      consistency,
      signal,
    );
  }

  /** Runs a read of several entities through the read queue. */
  list<T>(
    read: (projection: Projection) => Promise<T>,
    consistency?: Consistency,
    signal?: AbortSignal,
  ): Promise<ReadOutcome<T>> {
    return this.#read((projection) => this.#readQueue.read(() => read(projection), signal), consistency);
  }

  async #read<T>(
    read: (projection: Projection) => Promise<T>,
    consistency: Consistency = 'linearizable',
  ): Promise<ReadOutcome<T>> {
    const { onClosed, leadership } = this.#options;
    const isReady = onClosed(consistency) === null && (consistency === 'stale' || (await this.#waitForReadBarrier()));
    if (!isReady)
      return {
        ok: false,
        reason: onClosed(consistency) ?? leadership.timeoutReason,
        retryAfterMs: UNAVAILABLE_RETRY_AFTER_MS,
      };
    return { ok: true, value: await read(this.#options.projection) };
  }

  /** Waits until this node has applied the index that the leader confirmed, for at most READ_DEADLINE_MS. */
  #waitForReadBarrier(): Promise<boolean> {
    const { replica, clock, isSingleNode } = this.#options;
    const ready = replica.readBarrier();
    if (isSingleNode()) return ready;
    return new Promise((resolve, reject) => {
      const timer = clock.setTimer(READ_DEADLINE_MS, () => resolve(false));
      ready.finally(() => timer.cancel()).then(resolve, reject);
    });
  }
}

/**
 * The concurrency limit of list reads. Each chunk of a list blocks the event loop for some milliseconds: 60 concurrent
 * lists delayed heartbeats enough to trigger an election. With few chunks at a time, other work runs in between.
 */
const CONCURRENT_READS_MAX = 2;

export class ReadQueue {
  readonly #clock: Pick<Clock, 'nextTurn'>;
  readonly #waiting: (() => void)[] = [];
  #active = 0;

  constructor(clock: Pick<Clock, 'nextTurn'>) {
    this.#clock = clock;
  }

  /** Rejects without running the chunk if `signal` has aborted by the time a slot is free. */
  async read<T>(readChunk: () => Promise<T>, signal?: AbortSignal): Promise<T> {
    if (this.#active >= CONCURRENT_READS_MAX) await new Promise<void>((resolve) => this.#waiting.push(resolve));
    else this.#active += 1;
    try {
      signal?.throwIfAborted();
      return await readChunk();
    } finally {
      // Release in the next turn, because the caller processes the rows in this one.
      this.#clock.nextTurn(() => this.#release());
    }
  }

  #release(): void {
    const next = this.#waiting.shift();
    if (next === undefined) this.#active -= 1;
    else next();
  }
}

/**
 * How many of a task's newest open runs are scanned for preclaimed runs. Only manual runs can be newer than a
 * preclaimed run.
 */
const OPEN_RUNS_SCAN_MAX = 10;

/**
 * Returns each task with up to `count` of its newest runs. A run is in the state as soon as it is claimed, which may be
 * seconds before its due time. Clients see it only from its due time on.
 */
async function readTaskViews(
  projection: Projection,
  tasks: readonly Task[],
  count: number,
  nowMs: number,
): Promise<readonly StoredTaskView[]> {
  // Load all rows by key in one request. This needs no extra write when a task fires, and a list reads only what it
  // shows.
  const refs = tasks.flatMap((task): readonly EntityRef[] =>
    [...new Set([...newestRunsOf(task, count), ...newestOpenRunsOf(task)])].map((run) => ({
      kind: 'execution',
      taskId: task.taskId,
      run,
    })),
  );
  if (refs.length > 0) await projection.load(refs, false);
  return Promise.all(tasks.map((task) => readTaskView(projection, task, count, nowMs)));
}

const newestRunsOf = ({ runCount }: Task, count: number): readonly number[] =>
  Array.from({ length: Math.min(count, runCount) }, (_, at) => runCount - at);
const newestOpenRunsOf = ({ openRuns }: Task): readonly number[] => openRuns.slice(-OPEN_RUNS_SCAN_MAX);

async function readTaskView(projection: Projection, task: Task, count: number, nowMs: number): Promise<StoredTaskView> {
  const { taskId, runCount } = task;
  const runs: Execution[] = [];
  let hidden = 0;
  let newest = 0;
  for (let run = runCount; run > 0 && run > runCount - count - hidden; run -= 1) {
    const execution = await projection.readExecution(taskId, run);
    if (execution !== undefined && !isVisibleToClients(execution, nowMs)) hidden += 1;
    else {
      newest = Math.max(newest, run);
      if (execution !== undefined) runs.push(execution);
    }
  }
  const open = await Promise.all(newestOpenRunsOf(task).map((run) => projection.readExecution(taskId, run)));
  const preclaimed = open
    .filter((execution) => execution !== undefined)
    .filter((one) => !isVisibleToClients(one, nowMs));
  if (hidden === 0 && preclaimed.length === 0) return { task, runs };
  const last = await projection.listExecutions(taskId, newest + 1, OPEN_RUNS_SCAN_MAX);
  const isLast = (execution: Execution): boolean =>
    execution.trigger === 'schedule' && isVisibleToClients(execution, nowMs);
  const nextAtMs = Math.min(task.nextAtMs ?? Number.POSITIVE_INFINITY, ...preclaimed.map((one) => one.scheduledAtMs));
  const visible: Task = {
    ...task,
    runCount: newest,
    openRuns: task.openRuns.filter((run) => !preclaimed.some((one) => one.run === run)),
    nextAtMs: Number.isFinite(nextAtMs) ? nextAtMs : null,
    lastScheduledAtMs: last.find(isLast)?.scheduledAtMs ?? null,
  };
  return { task: visible, runs };
}

/** Lists the executions visible to clients, newest first. Returns undefined if the task does not exist. */
async function listVisibleExecutions(
  projection: Projection,
  taskId: TaskId,
  beforeRun: number | null,
  limit: number,
  nowMs: number,
): Promise<readonly Execution[] | undefined> {
  if ((await projection.readTask(taskId)) === undefined) return undefined;
  const visible: Execution[] = [];
  for (let cursor = beforeRun; ; ) {
    const page = await projection.listExecutions(taskId, cursor, limit);
    visible.push(...page.filter((execution) => isVisibleToClients(execution, nowMs)));
    if (page.length < limit || visible.length >= limit) return visible.slice(0, limit);
    cursor = page.at(-1)?.run ?? 0;
  }
}
