import type { Clock } from '../../clock.ts';
import type { DeadLetter, MissedCursor, Projection, TaskFilter } from '../../store/state/projection.ts';
import { isVisibleToClients } from '../../tasks/ahead.ts';
import type { EntityRef } from '../../tasks/entry.ts';
import type { Execution } from '../../tasks/execution.ts';
import { excludeNotifications } from '../../tasks/notice.ts';
import type { Task, TaskId } from '../../tasks/task.ts';
import type { TaskName } from '../../tasks/task-name.ts';
import { toNamespacedKey } from '../../tasks/whole-key.ts';
import type {
  Consistency,
  MissedOfTask,
  ProjectionPage,
  ReadOutcome,
  RunOfTask,
  SeenTask,
  UnavailableReason,
} from '../api.ts';
import { holderOf } from '../key-holder.ts';
import { READ_DEADLINE_MS, RETRY_AFTER_MS } from '../limits.ts';
import type { Leadership } from '../log/leadership.ts';
import type { Replica } from '../log/replica.ts';

/**
 * Reads of clients, on any node. Unless the client accepts less, a read sees every write that was acknowledged before
 * it.
 */
interface ReadsOptions {
  readonly projection: Projection;
  readonly replica: Replica;
  readonly clock: Clock;
  readonly leadership: Pick<Leadership, 'whyLate'>;
  readonly isAlone: () => boolean;
  /** Returns why nothing can be read now, or null if it can. */
  readonly closed: (consistency: Consistency) => UnavailableReason | null;
}

export class Reads {
  readonly #options: ReadsOptions;
  readonly #turns: ReadingTurns;

  constructor(options: ReadsOptions) {
    this.#options = options;
    this.#turns = new ReadingTurns(options.clock);
  }

  task(name: TaskName, consistency?: Consistency): Promise<ReadOutcome<Task | undefined>> {
    return this.#read(
      async (projection) =>
        typeof name === 'string'
          ? projection.readTask(name)
          : (await holderOf(projection, toNamespacedKey(name.namespace, name.key)))?.task,
      consistency,
    );
  }

  tasks(
    filter: TaskFilter,
    after: TaskId | null,
    limit: number,
    consistency?: Consistency,
  ): Promise<ReadOutcome<readonly Task[]>> {
    return this.list((projection) => projection.listTasks(excludeNotifications(filter), after, limit), consistency);
  }

  executions(
    taskId: TaskId,
    beforeRun: number | null,
    limit: number,
    consistency?: Consistency,
  ): Promise<ReadOutcome<readonly Execution[] | undefined>> {
    return this.list(async (projection) => {
      if ((await projection.readTask(taskId)) === undefined) return undefined;
      return projection.listExecutions(taskId, beforeRun, limit);
    }, consistency);
  }

  seenExecutions(
    taskId: TaskId,
    beforeRun: number | null,
    limit: number,
    consistency?: Consistency,
  ): Promise<ReadOutcome<readonly Execution[] | undefined>> {
    const nowMs = this.#options.clock.nowMs();
    return this.list((projection) => seenExecutions(projection, taskId, beforeRun, limit, nowMs), consistency);
  }

  execution(taskId: TaskId, run: number, consistency?: Consistency): Promise<ReadOutcome<Execution | undefined>> {
    return this.#read(async (projection) => {
      const execution = await projection.readExecution(taskId, run);
      return execution !== undefined && isVisibleToClients(execution, this.#options.clock.nowMs())
        ? execution
        : undefined;
    }, consistency);
  }

  seenTasks(
    tasks: readonly Task[],
    runs: number,
    consistency?: Consistency,
  ): Promise<ReadOutcome<readonly SeenTask[]>> {
    return this.#read((projection) => seenTasks(projection, tasks, runs, this.#options.clock.nowMs()), consistency);
  }

  deadLetters(
    below: DeadLetter | null,
    limit: number,
    consistency?: Consistency,
  ): Promise<ReadOutcome<ProjectionPage<RunOfTask, DeadLetter>>> {
    return this.list(async (projection) => {
      const found = await projection.newestDeadLetters(below, limit);
      const read = await Promise.all(
        found.map(async ({ taskId, run }) => ({
          task: await projection.readTask(taskId),
          execution: await projection.readExecution(taskId, run),
        })),
      );
      // Tasks that were removed in the meantime are left out.
      const rows = read.filter((one): one is RunOfTask => one.task !== undefined && one.execution !== undefined);
      return { rows, through: found.length < limit ? null : (found.at(-1) ?? null) };
    }, consistency);
  }

  missed(
    below: MissedCursor | null,
    limit: number,
    consistency?: Consistency,
  ): Promise<ReadOutcome<ProjectionPage<MissedOfTask, MissedCursor>>> {
    return this.list(async (projection) => {
      const found = await projection.newestMissed(below, limit);
      const read = await Promise.all(
        found.map(async (missed) => ({ task: await projection.readTask(missed.taskId), missed })),
      );
      const rows = read.filter((one): one is MissedOfTask => one.task !== undefined);
      return { rows, through: found.length < limit ? null : (found.at(-1) ?? null) };
    }, consistency);
  }

  /** Reads more than a single entity. */
  list<T>(read: (projection: Projection) => Promise<T>, consistency?: Consistency): Promise<ReadOutcome<T>> {
    return this.#read((projection) => this.#turns.read(() => read(projection)), consistency);
  }

  async #read<T>(
    read: (projection: Projection) => Promise<T>,
    consistency: Consistency = 'linearizable',
  ): Promise<ReadOutcome<T>> {
    const { closed, leadership } = this.#options;
    const isReady = closed(consistency) === null && (consistency === 'stale' || (await this.#barrier()));
    if (!isReady) return { ok: false, reason: closed(consistency) ?? leadership.whyLate, retryAfterMs: RETRY_AFTER_MS };
    return { ok: true, value: await read(this.#options.projection) };
  }

  /** Waits until this node has applied what the leader has confirmed, but not for ever. */
  #barrier(): Promise<boolean> {
    const { replica, clock, isAlone } = this.#options;
    const ready = replica.readBarrier();
    if (isAlone()) return ready;
    return new Promise((resolve, reject) => {
      const timer = clock.setTimer(READ_DEADLINE_MS, () => resolve(false));
      ready.finally(() => timer.cancel()).then(resolve, reject);
    });
  }
}

/**
 * Lists take turns. Each piece of a list keeps the event loop busy for some milliseconds. Sixty lists at once delayed
 * the heartbeats until another leader was elected. So only a few pieces are read at a time, and the event loop can do
 * everything else in between.
 */
const PIECES_AT_ONCE = 2;

export class ReadingTurns {
  readonly #clock: Pick<Clock, 'nextTurn'>;
  readonly #waiting: (() => void)[] = [];
  #reading = 0;

  constructor(clock: Pick<Clock, 'nextTurn'>) {
    this.#clock = clock;
  }

  async read<T>(piece: () => Promise<T>): Promise<T> {
    if (this.#reading >= PIECES_AT_ONCE) await new Promise<void>((go) => this.#waiting.push(go));
    else this.#reading += 1;
    try {
      return await piece();
    } finally {
      // The caller works on the rows in this turn.
      this.#clock.nextTurn(() => this.#handOn());
    }
  }

  #handOn(): void {
    const next = this.#waiting.shift();
    if (next === undefined) this.#reading -= 1;
    else next();
  }
}

/** Runs that were claimed ahead are among the newest open ones. Only runs by hand can be newer. */
const OPEN_LOOKED_AT = 10;

/**
 * Returns the tasks with up to `count` of their newest runs each. The state has a run as soon as it is claimed, which
 * may be some seconds before its due time. Clients see it from its due time on.
 */
async function seenTasks(
  projection: Projection,
  tasks: readonly Task[],
  count: number,
  nowMs: number,
): Promise<readonly SeenTask[]> {
  // All rows are read by their keys and at once. So nothing has to be stored for this when a task fires, and a list
  // reads only what it shows.
  const refs = tasks.flatMap((task): readonly EntityRef[] =>
    [...new Set([...newestOf(task, count), ...openOf(task)])].map((run) => ({
      kind: 'execution',
      taskId: task.taskId,
      run,
    })),
  );
  if (refs.length > 0) await projection.load(refs, false);
  return Promise.all(tasks.map((task) => seenTask(projection, task, count, nowMs)));
}

const newestOf = ({ runCount }: Task, count: number): readonly number[] =>
  Array.from({ length: Math.min(count, runCount) }, (_, at) => runCount - at);
const openOf = ({ openRuns }: Task): readonly number[] => openRuns.slice(-OPEN_LOOKED_AT);

async function seenTask(projection: Projection, task: Task, count: number, nowMs: number): Promise<SeenTask> {
  const { taskId, runCount } = task;
  const runs: Execution[] = [];
  let unseen = 0;
  let newest = 0;
  for (let run = runCount; run > 0 && run > runCount - count - unseen; run -= 1) {
    const execution = await projection.readExecution(taskId, run);
    if (execution !== undefined && !isVisibleToClients(execution, nowMs)) unseen += 1;
    else {
      newest = Math.max(newest, run);
      if (execution !== undefined) runs.push(execution);
    }
  }
  const open = await Promise.all(openOf(task).map((run) => projection.readExecution(taskId, run)));
  const coming = open.filter((execution) => execution !== undefined).filter((one) => !isVisibleToClients(one, nowMs));
  if (unseen === 0 && coming.length === 0) return { task, runs };
  const last = await projection.listExecutions(taskId, newest + 1, OPEN_LOOKED_AT);
  const isLast = (execution: Execution): boolean =>
    execution.trigger === 'schedule' && isVisibleToClients(execution, nowMs);
  const nextAtMs = Math.min(task.nextAtMs ?? Number.POSITIVE_INFINITY, ...coming.map((one) => one.scheduledAtMs));
  const seen: Task = {
    ...task,
    runCount: newest,
    openRuns: task.openRuns.filter((run) => !coming.some((one) => one.run === run)),
    nextAtMs: Number.isFinite(nextAtMs) ? nextAtMs : null,
    lastScheduledAtMs: last.find(isLast)?.scheduledAtMs ?? null,
  };
  return { task: seen, runs };
}

/** Returns undefined if there is no such task. The newest execution comes first. */
async function seenExecutions(
  projection: Projection,
  taskId: TaskId,
  beforeRun: number | null,
  limit: number,
  nowMs: number,
): Promise<readonly Execution[] | undefined> {
  if ((await projection.readTask(taskId)) === undefined) return undefined;
  const seen: Execution[] = [];
  for (let below = beforeRun; ; ) {
    const page = await projection.listExecutions(taskId, below, limit);
    seen.push(...page.filter((execution) => isVisibleToClients(execution, nowMs)));
    if (page.length < limit || seen.length >= limit) return seen.slice(0, limit);
    below = page.at(-1)?.run ?? 0;
  }
}
