import { ok, refused } from '../base/result.ts';
import { createScopedFeed } from '../observability/events/scoped-feed.ts';
import type { ReadOutcome, SubmitOutcome } from '../rpc/outcomes.ts';
import { refusedOutcome, toBulkItemOutcome } from '../service/command-handler.ts';
import type { Consistency } from '../service/queries.ts';
import { redactClusterHistory, scopeAuditLog } from '../service/scoped-audit.ts';
import type { ProjectionPage } from '../store/state/positions.ts';
import type { TaskFilter } from '../store/state/task-filter.ts';
import { createOutOfScopeKeyRefusal, isInScope, pickAccessScope } from '../tasks/access/access-scope.ts';
import { type AccessScope, type Command, createRefusal, type Refusal } from '../tasks/decide/command.ts';
import type { TaskId } from '../tasks/task.ts';
import type { TaskName } from '../tasks/task-name.ts';
import type { SchedulerNode } from './api.ts';

/**
 * Authorization by tag and namespace: wraps a node so that tasks outside the caller's scope appear not to exist. Every
 * API route gets this wrapper, so no route has to check the scope itself. `pathNamespace` is the namespace in the
 * request path: keys are resolved in it, and new tasks are created in it.
 *
 * Cluster-wide queries (statistics, traces, operations) pass through, because the API refuses them earlier.
 */
export function createScopedNode(node: SchedulerNode, scope: AccessScope, pathNamespace?: string): SchedulerNode {
  const { within: tags, namespace } = scope;

  const readTask: SchedulerNode['readTask'] = async (name, consistency) => {
    const read = await node.readTask(isById(name) ? name : { ...name, ...namespaceField(pathNamespace) }, consistency);
    return read.ok && read.value !== undefined && !isInScope(read.value, scope) ? ok(undefined) : read;
  };

  /** Resolves to the result of `read`, or to undefined if the task is out of scope. */
  async function readIfInScope<T>(
    taskId: TaskId,
    read: () => Promise<ReadOutcome<T | undefined>>,
    consistency?: Consistency,
  ): Promise<ReadOutcome<T | undefined>> {
    const task = await readTask(taskId, consistency);
    return task.ok && task.value !== undefined ? read() : task.ok ? ok(undefined) : task;
  }

  const scopeFilter = ({ key, ...others }: TaskFilter): TaskFilter => {
    const filter = {
      ...others,
      ...(key === undefined ? {} : { key: { ...key, ...namespaceField(pathNamespace) } }),
      ...(namespace === undefined ? {} : { namespace }),
    };
    if (tags === undefined) return filter;
    const [only] = tags;
    return tags.length === 1 && filter.tag === undefined && only !== undefined
      ? { ...filter, tag: only }
      : { ...filter, within: tags };
  };

  /** Adds the scope to a command. A new task gets the scope's tags unless it already has one of them. */
  function scopeCommand<C extends Command>(command: C): C {
    const scoped = { ...command, ...pickAccessScope(scope), ...scopeIdempotencyKey(namespace, command) };
    if (!('draft' in scoped)) return scoped;
    const draft = { ...scoped.draft, ...namespaceField(pathNamespace) };
    const isTagged = tags === undefined || draft.tags.some((tag) => tags.includes(tag));
    return { ...scoped, draft: isTagged ? draft : { ...draft, tags: [...draft.tags, ...tags] } };
  }

  const checkNamespace = (command: Command): Refusal | null =>
    'draft' in command && namespace !== undefined && namespace !== pathNamespace
      ? createMissingNamespaceRefusal(namespace)
      : null;

  /** The key may belong to a task outside the scope, whose id the refusal must not reveal. */
  async function redactKeyOwner(command: Command, refusal: Refusal): Promise<Refusal> {
    if (refusal.taskId === undefined) return refusal;
    const task = await readTask(refusal.taskId, 'stale');
    return task.ok && task.value !== undefined ? refusal : createOutOfScopeKeyRefusal(keyOf(command));
  }

  async function redactOutcome(command: Command, outcome: SubmitOutcome): Promise<SubmitOutcome> {
    if (outcome.outcome === 'committed' && !isInScope(outcome.task, scope))
      return refusedOutcome(
        createRefusal('idempotency_key_reused', 'this Idempotency-Key was already used for a different request'),
      );
    return outcome.outcome === 'refused' ? refusedOutcome(await redactKeyOwner(command, outcome.refusal)) : outcome;
  }

  const submit: SchedulerNode['submit'] = async (command, context) => {
    const refusal = checkNamespace(command);
    if (refusal !== null) return refusedOutcome(refusal);
    return redactOutcome(command, await node.submit(scopeCommand(command), context));
  };

  return {
    readTask,
    // The report token itself identifies the run.
    report: (...args) => node.report(...args),
    poll: (...args) => node.poll(...args),
    submit,
    // Submitted individually, because the tags of each task must be checked.
    submitMany: (commands, context) =>
      Promise.all(commands.map(async (command) => toBulkItemOutcome(await submit(command, context)))),
    async dryRun(commands, context, assumed) {
      const results = await node.dryRun(
        commands.map((command) => scopeCommand(command)),
        context,
        assumed,
      );
      if (!results.ok) return results;
      const redacted = results.value.map(async (one, at) => {
        const command = commands[at];
        if (command === undefined) return one;
        const refusal = checkNamespace(command);
        if (refusal !== null) return refused(refusal);
        return one.ok ? one : refused(await redactKeyOwner(command, one.error));
      });
      return ok(await Promise.all(redacted));
    },
    listTasks: (filter, ...args) => node.listTasks(scopeFilter(filter), ...args),
    listExecutions: (taskId, beforeRun, limit, consistency, signal) =>
      readIfInScope(taskId, () => node.listExecutions(taskId, beforeRun, limit, consistency, signal), consistency),
    listVisibleExecutions: (taskId, beforeRun, limit, consistency, signal) =>
      readIfInScope(
        taskId,
        () => node.listVisibleExecutions(taskId, beforeRun, limit, consistency, signal),
        consistency,
      ),
    readExecution: (taskId, run, consistency) =>
      readIfInScope(taskId, () => node.readExecution(taskId, run, consistency), consistency),
    async readOccurrences(...args) {
      const read = await node.readOccurrences(...args);
      return read.ok && read.value !== undefined && !isInScope(read.value.task, scope) ? ok(undefined) : read;
    },
    readTaskViews: (...args) => node.readTaskViews(...args),
    listDeadLetters: (cursor, limit, ...args) =>
      fillPage(
        cursor,
        limit,
        (from) => node.listDeadLetters(from, Math.max(limit, SCAN_BATCH_SIZE), ...args),
        ({ execution: { taskId, run, endedAtMs } }) => ({ taskId, run, endedAtMs: endedAtMs ?? 0 }),
        ({ task }) => isInScope(task, scope),
      ),
    listAllExecutions: (filter, ...args) => node.listAllExecutions({ ...filter, scope }, ...args),
    listMissed: (cursor, limit, ...args) =>
      fillPage(
        cursor,
        limit,
        (from) => node.listMissed(from, Math.max(limit, SCAN_BATCH_SIZE), ...args),
        ({ missed }) => missed,
        ({ task }) => isInScope(task, scope),
      ),
    queueStatus: {
      // The caller has read these tasks and runs through this wrapper.
      statusOf: (subjects) => node.queueStatus.statusOf(subjects),
      // The leader counts runs by namespace, but not by tag.
      async depth(wanted) {
        if (namespace !== undefined && (wanted ?? namespace) !== namespace) return 0;
        return tags === undefined ? node.queueStatus.depth(wanted ?? namespace) : null;
      },
    },
    overview: {
      failing: (filter, ...args) => node.overview.failing(scopeFilter(filter), ...args),
      soonest: (filter, ...args) => node.overview.soonest(scopeFilter(filter), ...args),
      // Failures carry only task ids. The route reads each task through this wrapper and omits those that it cannot
      // find.
      failures: (...args) => node.overview.failures(...args),
      async running(limit, ...args) {
        const read = await node.overview.running(Number.MAX_SAFE_INTEGER, ...args);
        if (!read.ok) return read;
        const visible = read.value.runs.filter(({ task }) => isInScope(task, scope));
        return ok({ runs: visible.slice(0, limit), isTruncated: read.value.isTruncated || visible.length > limit });
      },
      forecast: (...args) => node.overview.forecast(...args),
      inventory: (filter, ...args) => node.overview.inventory(scopeFilter(filter), ...args),
      // The index covers all tasks. A scoped caller finds its namespaces in the inventory.
      namespaces: async () => ok([]),
      quota: (wanted, consistency) => node.overview.quota(namespace ?? wanted, consistency),
    },
    taskHealth: {
      summarize: (wanted, ...args) => node.taskHealth.summarize({ ...wanted, ...pickAccessScope(scope) }, ...args),
      count: () => node.taskHealth.count(),
      list: (state, filter, ...args) => node.taskHealth.list(state, scopeFilter(filter), ...args),
    },
    // These statistics know no tags, so their routes reject a caller that is scoped to tags.
    resources: {
      targets: (usageScope, ...args) =>
        node.resources.targets({ ...usageScope, ...namespaceField(namespace) }, ...args),
      limits: (usageScope, signal) => node.resources.limits({ ...usageScope, ...namespaceField(namespace) }, signal),
    },
    // A notification carries no data, and the read that follows it checks the scope.
    watchTask: (taskId, listener) => node.watchTask(taskId, listener),
    get feed() {
      return createScopedFeed(node.feed, async (taskId) => {
        const task = await readTask(taskId, 'stale');
        return task.ok && task.value !== undefined;
      });
    },
    operate: (...args) => node.operate(...args),
    operateLocally: (...args) => node.operateLocally(...args),
    targets: () => node.targets(),
    healthChecks: () => node.healthChecks(),
    retryTarget: (url) => node.retryTarget(url),
    compactLog: () => node.compactLog(),
    stageBackup: async () => ({ ok: false, error: 'a backup covers all tasks, so it needs a token without a scope' }),
    backUp: () => node.backUp(),
    get tracer() {
      return node.tracer;
    },
    calendars: () => node.calendars(),
    get planner() {
      return node.planner;
    },
    get tokens() {
      return node.tokens;
    },
    statistics: (...args) => node.statistics(...args),
    readTrace: (...args) => node.readTrace(...args),
    operations: () => scopeAuditLog(node.operations(), namespace),
    // The route for an attempt reads its run through this wrapper first.
    readActors: (...args) => node.readActors(...args),
    history: () => redactClusterHistory(node.history()),
    health: () => node.health(),
    status() {
      const { quotas = {}, ...status } = node.status();
      return { ...status, quotas: Object.fromEntries(Object.entries(quotas).filter(([name]) => name === namespace)) };
    },
    metrics: () => node.metrics(),
    workerMetrics: () => node.workerMetrics(),
    calendarMetrics: () => node.calendarMetrics(),
    queueMetrics: () => node.queueMetrics(),
    waitUntilIdle: (untilMs) => node.waitUntilIdle(untilMs),
    stop: () => node.stop(),
  };
}

const isById = (name: TaskName): name is TaskId => typeof name === 'string';
const namespaceField = (namespace: string | undefined) => (namespace === undefined ? {} : { namespace });

/**
 * The refusal for a request without the token's namespace, which would put new tasks and keys outside all namespaces.
 */
export const createMissingNamespaceRefusal = (namespace: string): Refusal =>
  createRefusal(
    'namespace_refused',
    `your token is restricted to the namespace ${namespace}: use /v1/namespaces/${namespace}/tasks, or "--namespace ${namespace}"`,
  );

/** Scopes an idempotency key to the namespace. The prefix contains line breaks, which a client's key cannot contain. */
function scopeIdempotencyKey(namespace: string | undefined, command: Command) {
  if (namespace === undefined || !('idempotency' in command) || command.idempotency == null) return {};
  const { key, fingerprint } = command.idempotency;
  return { idempotency: { key: `namespace\n${namespace}\n${key}`, fingerprint } };
}

function keyOf(command: Command): string {
  if ('draft' in command) return command.draft.key ?? '';
  return command.type === 'UpdateTask' ? (command.changes.key ?? '') : '';
}

/** The minimum size of one read, so that a small page does not cost one read per out-of-scope run. */
const SCAN_BATCH_SIZE = 50;
/**
 * The maximum number of rows scanned for one page, because any number of runs may be out of scope. After that, the page
 * ends early and returns a cursor.
 */
const SCAN_ROWS_MAX = 2_000;

/** Reads until the page is full or SCAN_ROWS_MAX rows have been scanned. */
async function fillPage<T, P>(
  cursor: P | null,
  limit: number,
  read: (cursor: P | null) => Promise<ReadOutcome<ProjectionPage<T, P>>>,
  cursorOf: (item: T) => P,
  isVisible: (item: T) => boolean,
): Promise<ReadOutcome<ProjectionPage<T, P>>> {
  const found: T[] = [];
  let scanned = 0;
  for (let from = cursor; ; ) {
    const page = await read(from);
    if (!page.ok) return page;
    found.push(...page.value.rows.filter(isVisible));
    scanned += page.value.rows.length;
    from = page.value.through;
    const last = found[limit - 1];
    if (last !== undefined) return ok({ rows: found.slice(0, limit), through: cursorOf(last) });
    if (from === null || scanned >= SCAN_ROWS_MAX) return ok({ rows: found, through: from });
  }
}
