import { ok, refused } from '../result.ts';
import { type AccessScope, type Command, type Refusal, refusal } from '../tasks/command.ts';
import { accessScopeOf, isInScope, keyTakenOutOfScope } from '../tasks/reach.ts';
import type { TaskId } from '../tasks/task.ts';
import type { TaskName } from '../tasks/task-name.ts';
import type { Consistency, ProjectionPage, ReadOutcome, SchedulerNode, SubmitOutcome, TaskFilter } from './api.ts';
import { restrictedFeed } from './events/restricted-feed.ts';
import { asOneOfMany, refusedFor } from './requests/submitting.ts';

/**
 * A node as somebody sees it who may only reach some tasks. Others seem not to exist. Every route of the API gets this
 * view, so none of them has to think of it. `named` is the namespace in the path of the request: keys are meant as keys
 * of that namespace, and new tasks are created there.
 *
 * Questions about all tasks together (statistics, traces, operations) are passed on: the API refuses them before.
 */
export function restrictedNode(node: SchedulerNode, reach: AccessScope, named?: string): SchedulerNode {
  const { within: tags, namespace } = reach;

  const readTask: SchedulerNode['readTask'] = async (name, consistency) => {
    const read = await node.readTask(isById(name) ? name : { ...name, ...namedBy(named) }, consistency);
    return read.ok && read.value !== undefined && !isInScope(read.value, reach) ? ok(undefined) : read;
  };

  /** Resolves to what `read` returns, or to undefined if the task is out of reach. */
  async function ofTask<T>(
    taskId: TaskId,
    read: () => Promise<ReadOutcome<T | undefined>>,
    consistency?: Consistency,
  ): Promise<ReadOutcome<T | undefined>> {
    const task = await readTask(taskId, consistency);
    return task.ok && task.value !== undefined ? read() : task.ok ? ok(undefined) : task;
  }

  const restrictedFilter = ({ key, ...others }: TaskFilter): TaskFilter => {
    const filter = {
      ...others,
      ...(key === undefined ? {} : { key: { ...key, ...namedBy(named) } }),
      ...(namespace === undefined ? {} : { namespace }),
    };
    if (tags === undefined) return filter;
    const [only] = tags;
    return tags.length === 1 && filter.tag === undefined && only !== undefined
      ? { ...filter, tag: only }
      : { ...filter, within: tags };
  };

  /** A new task gets the tags, unless it has one of them. */
  function restricted<C extends Command>(command: C): C {
    const mine = { ...command, ...accessScopeOf(reach), ...idempotencyIn(namespace, command) };
    if (!('draft' in mine)) return mine;
    const draft = { ...mine.draft, ...namedBy(named) };
    const isTagged = tags === undefined || draft.tags.some((tag) => tags.includes(tag));
    return { ...mine, draft: isTagged ? draft : { ...draft, tags: [...draft.tags, ...tags] } };
  }

  const refuseOutside = (command: Command): Refusal | null =>
    'draft' in command && namespace !== undefined && namespace !== named ? outside(namespace) : null;

  /** A key can be taken by a task with other tags, which must not be named. */
  async function withoutHolder(command: Command, refusal: Refusal): Promise<Refusal> {
    if (refusal.taskId === undefined) return refusal;
    const task = await readTask(refusal.taskId, 'stale');
    return task.ok && task.value !== undefined ? refusal : keyTakenOutOfScope(keyOf(command));
  }

  async function withoutOthers(command: Command, outcome: SubmitOutcome): Promise<SubmitOutcome> {
    if (outcome.outcome === 'committed' && !isInScope(outcome.task, reach))
      return refusedFor(refusal('idempotency_key_reused', 'this Idempotency-Key came with another request before'));
    return outcome.outcome === 'refused' ? refusedFor(await withoutHolder(command, outcome.refusal)) : outcome;
  }

  const submit: SchedulerNode['submit'] = async (command, asked) => {
    const refusal = refuseOutside(command);
    if (refusal !== null) return refusedFor(refusal);
    return withoutOthers(command, await node.submit(restricted(command), asked));
  };

  return {
    readTask,
    // The token of a callback says which run it is for.
    report: (...about) => node.report(...about),
    submit,
    // One at a time, because the tags of each task have to be seen.
    submitMany: (commands, asked) =>
      Promise.all(commands.map(async (command) => asOneOfMany(await submit(command, asked)))),
    async rehearse(commands, asked) {
      const told = await node.rehearse(
        commands.map((command) => restricted(command)),
        asked,
      );
      if (!told.ok) return told;
      const rehearsed = told.value.map(async (one, at) => {
        const command = commands[at];
        if (command === undefined) return one;
        const refusal = refuseOutside(command);
        if (refusal !== null) return refused(refusal);
        return one.ok ? one : refused(await withoutHolder(command, one.error));
      });
      return ok(await Promise.all(rehearsed));
    },
    listTasks: (filter, after, limit, consistency) =>
      node.listTasks(restrictedFilter(filter), after, limit, consistency),
    listExecutions: (taskId, beforeRun, limit, consistency) =>
      ofTask(taskId, () => node.listExecutions(taskId, beforeRun, limit, consistency), consistency),
    seenExecutions: (taskId, beforeRun, limit, consistency) =>
      ofTask(taskId, () => node.seenExecutions(taskId, beforeRun, limit, consistency), consistency),
    readExecution: (taskId, run, consistency) =>
      ofTask(taskId, () => node.readExecution(taskId, run, consistency), consistency),
    seenTasks: (...about) => node.seenTasks(...about),
    listDeadLetters: (below, limit, consistency) =>
      fill(
        below,
        limit,
        (from) => node.listDeadLetters(from, Math.max(limit, LOOKED_AT_ONCE), consistency),
        ({ execution: { taskId, run, endedAtMs } }) => ({ taskId, run, endedAtMs: endedAtMs ?? 0 }),
        ({ task }) => isInScope(task, reach),
      ),
    listMissed: (below, limit, consistency) =>
      fill(
        below,
        limit,
        (from) => node.listMissed(from, Math.max(limit, LOOKED_AT_ONCE), consistency),
        ({ missed }) => missed,
        ({ task }) => isInScope(task, reach),
      ),
    overview: {
      failing: (filter, ...about) => node.overview.failing(restrictedFilter(filter), ...about),
      soonest: (filter, ...about) => node.overview.soonest(restrictedFilter(filter), ...about),
      // These have only the ids of tasks. The route reads the tasks here, and leaves out those that it does not find.
      failures: (...about) => node.overview.failures(...about),
      async running(limit, consistency) {
        const read = await node.overview.running(Number.MAX_SAFE_INTEGER, consistency);
        if (!read.ok) return read;
        const seen = read.value.runs.filter(({ task }) => isInScope(task, reach));
        return ok({ runs: seen.slice(0, limit), isCut: read.value.isCut || seen.length > limit });
      },
      forecast: (consistency) => node.overview.forecast(consistency),
    },
    get feed() {
      return restrictedFeed(node.feed, async (taskId) => {
        const task = await readTask(taskId, 'stale');
        return task.ok && task.value !== undefined;
      });
    },
    operate: (...about) => node.operate(...about),
    operateHere: (...about) => node.operateHere(...about),
    targets: () => node.targets(),
    healthChecks: () => node.healthChecks(),
    retryTarget: (url) => node.retryTarget(url),
    compactLog: () => node.compactLog(),
    backUp: () => node.backUp(),
    get tracing() {
      return node.tracing;
    },
    calendars: () => node.calendars(),
    get planner() {
      return node.planner;
    },
    get tokens() {
      return node.tokens;
    },
    statistics: (window) => node.statistics(window),
    traceOf: (...about) => node.traceOf(...about),
    // These name the tags, namespaces and targets of others.
    operations: () =>
      node.operations().filter(({ operation: { type } }) => !type.endsWith('-token') && type !== 'set-target'),
    history: () => node.history(),
    health: () => node.health(),
    status: () => node.status(),
    metrics: () => node.metrics(),
    queueMetrics: () => node.queueMetrics(),
    settle: (untilMs) => node.settle(untilMs),
    stop: () => node.stop(),
  };
}

const isById = (name: TaskName): name is TaskId => typeof name === 'string';
const namedBy = (namespace: string | undefined) => (namespace === undefined ? {} : { namespace });

/** Without a namespace in the request, new tasks and keys would be outside of all namespaces. */
export const outside = (namespace: string): Refusal =>
  refusal(
    'namespace_refused',
    `your token only reaches the namespace ${namespace}: use /v1/namespaces/${namespace}/tasks, or "--namespace ${namespace}"`,
  );

/** Each namespace has its own. A line break is in front of them, which none that a client sends can contain. */
function idempotencyIn(namespace: string | undefined, command: Command) {
  if (namespace === undefined || !('idempotency' in command) || command.idempotency == null) return {};
  const { key, fingerprint } = command.idempotency;
  return { idempotency: { key: `namespace\n${namespace}\n${key}`, fingerprint } };
}

function keyOf(command: Command): string {
  if ('draft' in command) return command.draft.key ?? '';
  return command.type === 'UpdateTask' ? (command.changes.key ?? '') : '';
}

/** A short page must not need a read for each run of others. */
const LOOKED_AT_ONCE = 50;
/** There may be any number of runs of others. After so many, the list ends early and says where it goes on. */
const LOOKED_AT_MAX = 2_000;

/** Reads on until a page is full, or too much was looked at. */
async function fill<T, P>(
  below: P | null,
  limit: number,
  read: (below: P | null) => Promise<ReadOutcome<ProjectionPage<T, P>>>,
  placeOf: (item: T) => P,
  isSeen: (item: T) => boolean,
): Promise<ReadOutcome<ProjectionPage<T, P>>> {
  const found: T[] = [];
  let looked = 0;
  for (let from = below; ; ) {
    const part = await read(from);
    if (!part.ok) return part;
    found.push(...part.value.rows.filter(isSeen));
    looked += part.value.rows.length;
    from = part.value.through;
    const last = found[limit - 1];
    if (last !== undefined) return ok({ rows: found.slice(0, limit), through: placeOf(last) });
    if (from === null || looked >= LOOKED_AT_MAX) return ok({ rows: found, through: from });
  }
}
