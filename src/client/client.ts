import { type Call, createCalling } from './calling.ts';
import { XcronError } from './errors.ts';
import { createGathering, partsOf } from './gathering.ts';
import { createNodes, urlsIn } from './nodes.ts';
import type {
  AcceptedRun,
  Acted,
  Backfilled,
  BackfillRange,
  Calendar,
  CallOptions,
  Changed,
  Execution,
  FailureCause,
  FailureFilter,
  FailureGroup,
  Limit,
  ListedTask,
  MissedRuns,
  NewTask,
  Preview,
  ReadOptions,
  RehearsalOptions,
  Report,
  Reported,
  RunOfTask,
  Skipped,
  Some,
  Target,
  TargetList,
  Task,
  TaskChanges,
  TaskFilter,
  TaskRecord,
  TaskSelection,
  Timing,
  Written,
} from './types.ts';

export type { FieldError } from './errors.ts';
export { XcronError } from './errors.ts';
export type { Handler, ReceivedRun, ReceiveOptions, Receiving } from './receive.ts';
export { receive } from './receive.ts';
export type * from './types.ts';

/** The client for programs: `import { connect } from 'xcron/client'`. It only needs `fetch`. */
export interface ConnectOptions {
  /** The URLs of the nodes. If one does not answer, the next one is tried. */
  readonly url?: string | readonly string[] | undefined;
  readonly token?: string | undefined;
  /** Tasks are created, found and listed in this namespace. Without one, keys are those outside of namespaces. */
  readonly namespace?: string | undefined;
  /** The time limit for a call, including all retries. The default is 30,000. */
  readonly timeoutMs?: number;
  /**
   * For the end of a program. After it, no call begins or is tried again: it fails with the reason of the signal. What a
   * node has got by then is still answered.
   */
  readonly closing?: AbortSignal | undefined;
}

/** The id of a task, or its key. */
export type TaskName = string | { readonly key: string };

export interface PutResult {
  readonly task: Task;
  readonly result: 'created' | 'changed' | 'unchanged';
}

export interface Xcron {
  /**
   * Creates a task. If the call has to be retried, there is still only one task. Tasks without a key that are created at
   * the same moment share a request.
   */
  create(task: NewTask, options?: CallOptions): Promise<Task>;
  /** Creates the task with this key, or changes it to match `task` exactly. Call it at each start of your program. */
  put(key: string, task: Omit<NewTask, 'key'>, options?: CallOptions): Promise<PutResult>;
  /**
   * Puts all tasks that have a key, and creates the others. If one is refused, the others are still written. The results
   * have the order of the tasks.
   */
  putAll(tasks: readonly NewTask[], options?: RehearsalOptions): Promise<readonly Written[]>;
  /** Returns null if there is no such task. */
  get(task: TaskName, options?: ReadOptions): Promise<Task | null>;
  /** All matching tasks. Pages are loaded as they are needed. */
  list(filter?: TaskFilter, options?: ReadOptions): AsyncGenerator<ListedTask, void, undefined>;
  /**
   * Changes only the given fields. With `seen`, the task as it was read, the change is refused if somebody else has
   * changed it since then. Its version is enough if the task is named by its id.
   */
  update(
    task: TaskName,
    changes: TaskChanges,
    seen?: number | Pick<Task, 'id' | 'version'>,
    options?: CallOptions,
  ): Promise<Task>;
  pause(task: TaskName, options?: CallOptions): Promise<Task>;
  resume(task: TaskName, options?: CallOptions): Promise<Task>;
  /**
   * Runs the task once now, in addition to its schedule. If the call has to be retried, there is still only one run.
   * With `body`, this run gets another body than the task has.
   */
  run(task: TaskName, options?: CallOptions & { readonly body?: unknown }): Promise<Task>;
  /**
   * Skips the next run. With `at`, which is `next_at` of the task, the call may be repeated without skipping another
   * run.
   */
  skip(task: TaskName, at?: string | Date, options?: CallOptions): Promise<Skipped>;
  /** Runs the due times of a range in the past that have not run yet. The call may be repeated. */
  backfill(task: TaskName, range: BackfillRange, options?: CallOptions): Promise<Backfilled>;
  /** Stops the backfills of a task. Runs that have begun go on. */
  stopBackfill(task: TaskName, options?: CallOptions): Promise<Task>;
  /**
   * Ends the task for good. No more callbacks are sent. The call may be repeated: a task that is over already is
   * returned as it is.
   */
  cancel(task: TaskName, options?: CallOptions): Promise<Task>;

  /** These do the same to all tasks that fit. */
  pauseAll(tasks: TaskSelection, options?: RehearsalOptions): Promise<Acted>;
  resumeAll(tasks: TaskSelection, options?: RehearsalOptions): Promise<Acted>;
  runAll(tasks: TaskSelection, options?: RehearsalOptions): Promise<Acted>;
  cancelAll(tasks: TaskSelection, options?: RehearsalOptions): Promise<Acted>;
  /** Tries the runs of all tasks that fit now, if they wait for their next attempt or for their target. */
  retryAll(tasks: TaskSelection, options?: RehearsalOptions): Promise<Acted>;

  /** The executions of the task, newest first. */
  executions(task: TaskName, options?: ReadOptions): AsyncGenerator<Execution, void, undefined>;
  /** One of them, by the number of the run. Null if there is none, or none any more. */
  execution(task: TaskName, run: number, options?: ReadOptions): Promise<Execution | null>;
  /** What has happened to the task itself, oldest first. The newest 50 events are kept. */
  history(task: TaskName, options?: ReadOptions): Promise<readonly TaskRecord[]>;
  /** The runs of all tasks that are under way, those that have run for longest first. */
  running(options?: ReadOptions): Promise<Some<RunOfTask>>;
  /**
   * Reports how a run goes on or ends that this program has accepted. If the error has the code `report_late`, the run
   * is over, and the work can be stopped.
   */
  report(run: AcceptedRun, report: Report, options?: CallOptions): Promise<Reported>;

  /** The runs of all tasks that have failed for good, most recent first. */
  failures(options?: ReadOptions): AsyncGenerator<RunOfTask, void, undefined>;
  /** Why runs have failed for good, of all tasks together. Of very many runs, earlier ones can follow as further items. */
  failureCauses(filter?: FailureFilter, options?: ReadOptions): AsyncGenerator<FailureCause, void, undefined>;
  /** The same for each task. */
  failureGroups(filter?: FailureFilter, options?: ReadOptions): AsyncGenerator<FailureGroup, void, undefined>;
  /** Tries a run again that has failed for good, or that waits. It keeps its id. */
  retry(run: Pick<Execution, 'task_id' | 'run'>, options?: CallOptions): Promise<Task>;
  /** The same for all runs that have failed for good and fit. */
  retryFailures(filter: FailureFilter | { readonly all: true }, options?: RehearsalOptions): Promise<Acted>;
  /** Due times of all tasks that were missed during an outage and skipped, most recent first. */
  missed(options?: ReadOptions): AsyncGenerator<MissedRuns, void, undefined>;

  /** When a new task would run. With `from`, as if it were created at that time. */
  preview(
    task: Timing,
    options?: CallOptions & { readonly from?: string | Date; readonly count?: number },
  ): Promise<Preview>;
  /** When a task runs next. */
  upcoming(task: TaskName, options?: CallOptions & { readonly count?: number }): Promise<Preview>;

  /** The limits that tasks share, by their names. */
  limits(options?: CallOptions): Promise<Readonly<Record<string, Limit>>>;
  setLimit(name: string, limit: Limit, options?: CallOptions): Promise<Changed>;
  /** Tasks that name it run without it then. */
  removeLimit(name: string, options?: CallOptions): Promise<Changed>;

  /** The calendars of days off that tasks can name. */
  calendars(options?: CallOptions): Promise<readonly Calendar[]>;
  /** Returns null if there is no such calendar. */
  calendar(name: string, options?: CallOptions): Promise<Calendar | null>;
  /** Creates or replaces it. `days` can also be the text of an .ics file. */
  setCalendar(name: string, days: readonly string[] | string, options?: CallOptions): Promise<Calendar & Changed>;
  /** Refused while a task names it. Returns false if there was none. */
  removeCalendar(name: string, options?: CallOptions): Promise<boolean>;

  /** The targets that are down, have a backlog, or have their own concurrency, and the health checks. */
  targets(options?: CallOptions): Promise<TargetList>;
  /** How many requests a target gets at a time. Null for the usual number. */
  setTarget(url: string, concurrency: number | null, options?: CallOptions): Promise<Changed>;
  /** Sets the health check for all URLs below a prefix. Null removes it. */
  setHealthCheck(prefix: string, url: string | null, options?: CallOptions): Promise<Changed>;
  /** Tries a target now that does not answer. Returns the targets that are tried. */
  retryTarget(url: string, options?: CallOptions): Promise<Some<Target>>;
}

const DEFAULT_URL = 'http://127.0.0.1:8000';
const TIMEOUT_MS = 30_000;
const NAMESPACE = /^[a-z0-9][\w.-]{0,63}$/i;

export function connect(options: ConnectOptions = {}): Xcron {
  const { url = DEFAULT_URL, token, namespace, timeoutMs = TIMEOUT_MS, closing } = options;
  const urls = urlsIn(url);
  const unusable = urls.find((one) => !/^https?:\/\/[^/]/i.test(one));
  if (unusable !== undefined)
    throw new TypeError(`${unusable} is not the URL of a node: write ${DEFAULT_URL}, for example`);
  if (namespace !== undefined && !NAMESPACE.test(namespace))
    throw new TypeError(
      `${JSON.stringify(namespace)} is not a namespace: write up to 64 letters, digits, dots, hyphens and underscores`,
    );
  const nodes = createNodes(urls.length === 0 ? [DEFAULT_URL] : urls);
  const call = createCalling({ nodes, token, namespace, timeoutMs, closing });
  const base = namespace === undefined ? '/v1' : `/v1/namespaces/${namespace}`;
  const tasks = `${base}/tasks`;
  const pathOf = (task: TaskName): string =>
    `${tasks}/${encodeURIComponent(typeof task === 'string' ? task : `key:${task.key}`)}`;
  const calendarPath = (name: string): string => `${base}/calendars/${encodeURIComponent(name)}`;
  const gather = createGathering(`${tasks}/bulk`, call);

  const ask = async <Answer>(
    method: Call['method'],
    path: string,
    { signal, timeoutMs }: CallOptions = {},
    { body, headers, isRepeatable = true }: Asked = {},
  ): Promise<Answer> => {
    const text = body === undefined ? undefined : jsonOf(body);
    return (await call({ method, path, text, headers, isRepeatable }, { signal, timeoutMs })).json as Answer;
  };

  const read = <Answer>(path: string, options: ReadOptions = {}, query: object = {}): Promise<Answer> =>
    ask('GET', `${path}${queryOf({ ...query, consistency: options.consistency })}`, options);

  async function* pages<Item>(
    path: string,
    options?: ReadOptions,
    query?: object,
  ): AsyncGenerator<Item, void, undefined> {
    for (let cursor: string | null | undefined; cursor !== null; ) {
      const page: Page<Item> = await read(path, options, { ...query, cursor });
      yield* page.items;
      cursor = page.next_cursor;
    }
  }

  /** Null if there is none. */
  async function orNull<Answer>(asked: Promise<Answer>, code: string): Promise<Answer | null> {
    try {
      return await asked;
    } catch (error) {
      if (error instanceof XcronError && error.code === code) return null;
      throw error;
    }
  }

  /** A node handles a limited number with each request, and says where to go on. */
  async function actOnAll(path: string, filter: object, options: RehearsalOptions = {}): Promise<Acted> {
    refuseInvalidDates(filter);
    let [matched, done] = [0, 0];
    const failed: Acted['failed'][number][] = [];
    const headers = path.endsWith('/run') ? onlyOnce() : {};
    for (let cursor: string | null | undefined; cursor !== null; ) {
      const body = { filter, cursor, dry_run: options.dryRun };
      const told: Partial<Acted> & Pick<Page<never>, 'next_cursor'> = await ask('POST', path, options, {
        body,
        headers,
      });
      matched += told.matched ?? 0;
      done += told.done ?? 0;
      failed.push(...(told.failed ?? []));
      cursor = told.next_cursor;
    }
    return { matched, done, failed };
  }
  const acting =
    (verb: string): Xcron['pauseAll'] =>
    (selection, options) =>
      actOnAll(`${tasks}/bulk/${verb}`, selection, options);

  return {
    async create(task, options) {
      const beganAtMs = performance.now();
      const creation = { text: jsonOf(task), idempotencyKey: crypto.randomUUID() };
      // With a key, a bulk request would change the task that has it. With options, this call may have to end before others.
      const isAlone = (task.key ?? null) !== null || options !== undefined;
      const gathered = isAlone ? null : await gather(creation);
      if (gathered !== null) return gathered;
      const headers = { 'idempotency-key': creation.idempotencyKey };
      const asked = { method: 'POST', path: tasks, text: creation.text, headers, isRepeatable: true } as const;
      const leftMs = Math.max(1, timeoutMs - (performance.now() - beganAtMs));
      return (await call(asked, options ?? { timeoutMs: leftMs })).json as Task;
    },
    async put(key, task, options) {
      const asked = { method: 'PUT', path: pathOf({ key }), text: jsonOf(task), isRepeatable: true } as const;
      const { json, headers } = await call(asked, options);
      return { task: json as Task, result: headers.get('xcron-result') as PutResult['result'] };
    },
    async putAll(all, options) {
      const written: Written[] = [];
      // One after the other, because a task that comes twice gets what was said last.
      for (const part of partsOf(all.map((task) => ({ text: jsonOf(task) })))) {
        const text = `{"tasks":[${part.map((task) => task.text).join()}],"dry_run":${options?.dryRun === true}}`;
        const asked = { method: 'POST', path: `${tasks}/bulk`, text, headers: onlyOnce(), isRepeatable: true } as const;
        written.push(...((await call(asked, options)).json as { readonly items: readonly Written[] }).items);
      }
      return written;
    },
    get: (task, options) => orNull(read(pathOf(task), options), 'task_not_found'),
    list: (filter, options) => pages(tasks, options, filter),
    update(task, changes, seen, options) {
      const headers: Readonly<Record<string, string>> = seen === undefined ? {} : { 'if-match': etagOf(task, seen) };
      // Repeated, it would be refused because of the version that it has made itself.
      return ask('PATCH', pathOf(task), options, { body: changes, headers, isRepeatable: seen === undefined });
    },
    pause: (task, options) => ask('POST', `${pathOf(task)}/pause`, options),
    resume: (task, options) => ask('POST', `${pathOf(task)}/resume`, options),
    run: (task, options) =>
      ask('POST', `${pathOf(task)}/run`, options, { body: { body: options?.body }, headers: onlyOnce() }),
    skip: (task, at, options) =>
      ask('POST', `${pathOf(task)}/skip`, options, { body: { at }, isRepeatable: at !== undefined }),
    async backfill(task, { again = false, ...range }, options) {
      let [runs, ranAlready] = [0, 0];
      for (let from: string | Date | null = range.from; from !== null; ) {
        const asked = { body: { ...range, from, again }, isRepeatable: !again };
        const told: { readonly done: number; readonly ran_already: number; readonly next_from: string | null } =
          await ask('POST', `${pathOf(task)}/backfill`, options, asked);
        runs += told.done;
        ranAlready += told.ran_already;
        from = told.next_from;
      }
      return { runs, ran_already: ranAlready };
    },
    stopBackfill: (task, options) => ask('DELETE', `${pathOf(task)}/backfill`, options),
    async cancel(task, options) {
      // A task that is over is also what a second try meets if the answer to the first one was lost.
      const cancelled = await orNull(ask<Task>('DELETE', pathOf(task), options), 'task_finished');
      return cancelled ?? read(pathOf(task), options);
    },
    pauseAll: acting('pause'),
    resumeAll: acting('resume'),
    runAll: acting('run'),
    cancelAll: acting('cancel'),
    retryAll: acting('retry'),
    executions: (task, options) => pages(`${pathOf(task)}/executions`, options),
    execution: (task, run, options) =>
      orNull(read(`${pathOf(task)}/executions/${run}`, options), 'execution_not_found'),
    history: async (task, options) => (await read<Page<TaskRecord>>(`${pathOf(task)}/events`, options)).items,
    running: (options) => read(`${base}/running`, options),
    report: ({ id, token: own }, report, options) =>
      // The token of the run takes the place of that of the API.
      ask('POST', `/v1/executions/${encodeURIComponent(id)}/report`, options, {
        body: report,
        headers: { authorization: `Bearer ${own}` },
      }),
    failures: (options) => pages(`${base}/dead-letters`, options),
    failureCauses: (filter, options) => pages(`${base}/dead-letters/causes`, options, filter),
    failureGroups: (filter, options) => pages(`${base}/dead-letters/groups`, options, filter),
    // Repeated, it would be refused because the run is under way.
    retry: ({ task_id, run }, options) =>
      ask('POST', `${pathOf(task_id)}/executions/${run}/retry`, options, { isRepeatable: false }),
    retryFailures: (filter, options) => actOnAll(`${base}/dead-letters/retry`, filter, options),
    missed: (options) => pages(`${base}/missed`, options),
    preview: (task, { from, count, ...options } = {}) =>
      ask('POST', `/v1/schedule/preview${queryOf({ from, count })}`, options, { body: task }),
    upcoming: (task, { count, ...options } = {}) => read(`${pathOf(task)}/preview`, options, { count }),
    limits: async (options) => (await read<{ readonly limits: Limits }>('/v1/cluster', options)).limits,
    setLimit: (name, { concurrency, rate }, options) =>
      ask('POST', '/v1/cluster/set-limit', options, {
        body: { name, concurrency: concurrency ?? undefined, rate: rate ?? undefined },
        headers: onlyOnce(),
      }),
    removeLimit: (name, options) =>
      ask('POST', '/v1/cluster/remove-limit', options, { body: { name }, headers: onlyOnce() }),
    calendars: async (options) => (await read<Page<Calendar>>(`${base}/calendars`, options)).items,
    calendar: (name, options) => orNull(read(calendarPath(name), options), 'calendar_not_found'),
    async setCalendar(name, days, options) {
      const isFile = typeof days === 'string';
      const headers = isFile ? { 'content-type': 'text/calendar' } : {};
      const text = isFile ? days : jsonOf(days);
      const asked = { method: 'PUT', path: calendarPath(name), text, headers, isRepeatable: true } as const;
      return (await call(asked, options)).json as Calendar & Changed;
    },
    removeCalendar: async (name, options) =>
      (await orNull(ask('DELETE', calendarPath(name), options), 'calendar_not_found')) !== null,
    targets: (options) => read('/v1/targets', options),
    setTarget: (url, concurrency, options) =>
      ask('PUT', '/v1/targets', options, { body: { url, concurrency }, headers: onlyOnce() }),
    setHealthCheck: (prefix, url, options) =>
      ask('PUT', '/v1/targets', options, { body: { url: prefix, health_check: url }, headers: onlyOnce() }),
    retryTarget: (url, options) => ask('POST', '/v1/targets/retry', options, { body: { url }, headers: onlyOnce() }),
  };
}

interface Asked {
  readonly body?: object;
  readonly headers?: Readonly<Record<string, string>>;
  /** True if it is left out. */
  readonly isRepeatable?: boolean;
}

interface Page<Item> {
  readonly items: readonly Item[];
  readonly next_cursor: string | null;
}

type Limits = Readonly<Record<string, Limit>>;

/** Makes a request repeatable. */
const onlyOnce = (): Readonly<Record<string, string>> => ({ 'idempotency-key': crypto.randomUUID() });

function queryOf(query: object): string {
  refuseInvalidDates(query);
  const given = Object.entries(query).flatMap(([name, value]: [string, unknown]): [string, string][] =>
    value === undefined || value === null || value === false
      ? []
      : [[name, value instanceof Date ? value.toISOString() : String(value)]],
  );
  return given.length === 0 ? '' : `?${new URLSearchParams(given)}`;
}

function jsonOf(body: unknown): string {
  refuseInvalidDates(body);
  return JSON.stringify(body) ?? 'null';
}

/** A version alone fits any task, also the next one with the same key. */
function etagOf(task: TaskName, seen: number | Pick<Task, 'id' | 'version'>): string {
  if (typeof seen !== 'number') return `"${seen.id}-${seen.version}"`;
  return typeof task === 'string' && /^\d+$/.test(task) ? `"${task}-${seen}"` : `"${seen}"`;
}

/** JSON has no invalid dates: null would be sent, and the node could only say that the field must be a string. */
function refuseInvalidDates(body: unknown): void {
  for (const [field, value] of Object.entries(body ?? {})) {
    if (!(value instanceof Date && Number.isNaN(value.getTime()))) continue;
    const error = { path: `/${field}`, message: 'is an invalid Date' };
    const detail = `${error.path} ${error.message}, so nothing was sent`;
    // With the status that a node would answer, because programs hand it on.
    throw new XcronError(detail, { code: 'validation_failed', status: 400, errors: [error] });
  }
}
