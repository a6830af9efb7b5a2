import { ok, refused } from '../lib/base/result.ts';
import { createOutOfScopeKeyRefusal, isInScope, pickAccessScope } from '../tasks/access/access-scope.ts';
import { splitReceiverName } from '../tasks/callbacks/receiver.ts';
import { type AccessScope, type Command, createRefusal, type Refusal } from '../tasks/decide/command.ts';
import type { TaskId } from '../tasks/task.ts';
import type { SchedulerNode } from './api.ts';
import { createScopedFeed } from './observability/events/scoped-feed.ts';
import type { SubmitOutcome } from './rpc/outcomes.ts';
import { scopeReader } from './service/reads/dispatcher.ts';
import { namespaceField } from './service/reads/scope-rules.ts';
import { toNamespacedIdempotencyKey } from './service/writes/idempotency-keys.ts';
import { refusedOutcome, toBulkItemOutcome } from './service/writes/outcomes.ts';

/**
 * Authorization by tag and namespace: wraps a node so that tasks outside the caller's scope appear not to exist. Every
 * API route gets this wrapper, so no route has to check the scope itself. `pathNamespace` is the namespace in the
 * request path: keys are resolved in it, and new tasks are created in it.
 *
 * Each read brings its own scope rule. Admin operations pass through, because the API authorizes them earlier.
 */
export function createScopedNode(node: SchedulerNode, scope: AccessScope, pathNamespace?: string): SchedulerNode {
  const { within: tags, namespace } = scope;
  const reader = scopeReader(node, { ...scope, pathNamespace });

  async function isVisible(taskId: TaskId): Promise<boolean> {
    const task = await reader.read('taskSummary', taskId, { consistency: 'stale' });
    return task.ok && task.value !== undefined;
  }

  /** Adds the scope to a command. A new task gets the scope's tags unless it already has one of them. */
  function scopeCommand<C extends Command>(command: C): C {
    const scoped = { ...command, ...pickAccessScope(scope), ...scopeIdempotencyKey(namespace, command) };
    if (!('draft' in scoped)) return scoped;
    const draft = { ...scoped.draft, ...namespaceField(pathNamespace) };
    const isTagged = tags === undefined || draft.tags.some((tag) => tags.includes(tag));
    return { ...scoped, draft: isTagged ? draft : { ...draft, tags: [...draft.tags, ...tags] } };
  }

  const checkNamespace = (command: Command): Refusal | null =>
    'draft' in command && namespace !== undefined && namespace !== (pathNamespace ?? command.draft.namespace)
      ? createMissingNamespaceRefusal(namespace)
      : null;

  /** The key may belong to a task outside the scope, whose id the refusal must not reveal. */
  async function redactKeyOwner(command: Command, refusal: Refusal): Promise<Refusal> {
    // A receipt names a deleted task, whose scope is no longer known.
    if (refusal.taskId === undefined || refusal.receipt !== undefined) return refusal;
    if (await isVisible(refusal.taskId)) return refusal;
    return createOutOfScopeKeyRefusal(keyOf(command));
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
    ...reader,
    // The report token itself identifies the run.
    report: (...args) => node.report(...args),
    poll: (...args) => node.poll(...args),
    recordProgress: (...args) => node.recordProgress(...args),
    submit,
    // Submitted individually, because the tags of each task must be checked.
    submitMany: (commands, context) =>
      Promise.all(commands.map(async (command) => toBulkItemOutcome(await submit(command, context)))),
    async dryRun(commands, context, assumed, planned) {
      const results = await node.dryRun(
        commands.map((command) => scopeCommand(command)),
        context,
        assumed,
        planned,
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
    // A notification carries no data, and the read that follows it checks the scope.
    watchTask: (taskId, listener) => node.watchTask(taskId, listener),
    get feed() {
      return createScopedFeed(node.feed, isVisible);
    },
    operate: (...args) => node.operate(...args),
    recordResponse: (...args) => node.recordResponse(...args),
    operateLocally: (...args) => node.operateLocally(...args),
    retryTarget: (url) => node.retryTarget(url),
    compactLog: () => node.compactLog(),
    measureDisk: async () => null,
    stageBackup: async () => ({ ok: false, error: 'a backup covers all tasks, so it needs a token without a scope' }),
    backUp: () => node.backUp(),
    get tracer() {
      return node.tracer;
    },
    get planner() {
      return node.planner;
    },
    get tokens() {
      return node.tokens;
    },
    health: () => node.health(),
    missingPeers: () => node.missingPeers(),
    status() {
      const { quotas = {}, pausedJobs = {}, problems, ...status } = node.status();
      return {
        ...status,
        // Problems name the backup destination and the calendars of all namespaces.
        ...(tags === undefined && namespace === undefined && problems !== undefined ? { problems } : {}),
        quotas: Object.fromEntries(Object.entries(quotas).filter(([name]) => name === namespace)),
        pausedJobs: Object.fromEntries(
          Object.entries(pausedJobs).filter(([receiver]) => splitReceiverName(receiver).namespace === namespace),
        ),
      };
    },
    metrics: () => node.metrics(),
    waitUntilIdle: (untilMs) => node.waitUntilIdle(untilMs),
    stop: () => node.stop(),
  };
}

/**
 * The refusal for a request without the token's namespace, which would put new tasks and keys outside all namespaces.
 */
export const createMissingNamespaceRefusal = (namespace: string): Refusal =>
  createRefusal(
    'namespace_refused',
    `your token is restricted to the namespace ${namespace}: use /v1/namespaces/${namespace}/tasks, or "--namespace ${namespace}"`,
  );

/** Scopes an idempotency key to the namespace. */
function scopeIdempotencyKey(namespace: string | undefined, command: Command) {
  if (namespace === undefined || !('idempotency' in command) || command.idempotency == null) return {};
  if (command.idempotency.isRestore === true) return {};
  return {
    idempotency: { ...command.idempotency, key: toNamespacedIdempotencyKey(namespace, command.idempotency.key) },
  };
}

function keyOf(command: Command): string {
  if ('draft' in command) return command.draft.key ?? '';
  return command.type === 'UpdateTask' ? (command.changes.key ?? '') : '';
}
