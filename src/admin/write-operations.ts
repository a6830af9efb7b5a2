import { type TObject, type TProperties, Type } from 'typebox';
import { ok, type Result, refused } from '../base/result.ts';
import type { OperationOutcome } from '../rpc/outcomes.ts';
import { parseRate, TARGET_CONCURRENCY_MAX } from '../tasks/cluster/named-limits.ts';
import type { ClusterOperation, HealthCheckChange, NamedLimit } from '../tasks/cluster/operation.ts';
import { LIMIT_NAME_PATTERN } from '../tasks/limits.ts';
import {
  HEALTH_CHECK_URL_CHARS_MAX,
  parseHealthCheckPrefix,
  parseHealthCheckUrl,
} from '../tasks/retries/health-checks.ts';
import { describeTaskName, parseTaskName } from '../tasks/task-name.ts';
import {
  type AdminContext,
  type AdminError,
  type AdminErrorCode,
  type AdminInput,
  type AdminOperation,
  type AdminOutcome,
  adminFailure,
  adminSuccess,
  adminUnavailable,
} from './operation.ts';

/**
 * Admin operations that change the cluster. Any node accepts them, the leader validates and executes them, and the log
 * records them.
 */

const noAdditionalProperties = { additionalProperties: false } as const;
const strictObject = <P extends TProperties>(properties: P): TObject => Type.Object(properties, noAdditionalProperties);

const NODE_ID_PATTERN = '^[a-z0-9-]{1,32}$';
const nodeId = Type.String({ pattern: NODE_ID_PATTERN, description: 'a node id: 1 to 32 of a-z, 0-9 and -' });
const limitName = Type.String({
  pattern: LIMIT_NAME_PATTERN,
  description: 'a name of 1 to 64 letters, digits, dots, hyphens and underscores',
});
const confirmationFlag = (danger: string) => Type.Optional(Type.Boolean({ description: danger }));

const changedSchema = Type.Object(
  {
    changed: Type.Boolean({ description: 'False if nothing had to be changed.' }),
    warning: Type.Optional(
      Type.String({
        description: 'The change was made, but there is a problem, for example that an added member does not respond.',
      }),
    ),
  },
  noAdditionalProperties,
);

interface WriteOperationSpec {
  readonly name: string;
  readonly summary: string;
  readonly input?: TObject;
  readonly errors?: readonly AdminErrorCode[];
  readonly operation: (input: AdminInput) => ClusterOperation;
}

/** The errors that any write operation can return. */
const OPERATION_ERRORS: readonly AdminErrorCode[] = ['operation_refused', 'feature_level_too_low', 'outcome_unknown'];

export const defineWriteOperation = ({
  name,
  summary,
  input = strictObject({}),
  errors = [],
  operation,
}: WriteOperationSpec): AdminOperation => ({
  name,
  access: 'admin',
  scope: 'cluster',
  summary,
  input,
  output: changedSchema,
  errors: [...OPERATION_ERRORS, ...errors],
  run: async (params, context) => toAdminOutcome(await submitOperation(operation(params), context)),
});

const submitOperation = (
  operation: ClusterOperation,
  { node, requestContext, requestId }: AdminContext,
): Promise<OperationOutcome> => node.operate(operation, requestContext, requestId);

function toAdminOutcome(outcome: OperationOutcome): AdminOutcome {
  switch (outcome.outcome) {
    case 'done': {
      const { changed, warning } = outcome;
      return adminSuccess(warning === undefined ? { changed } : { changed, warning });
    }
    case 'refused':
      return adminFailure(outcome.code, outcome.message);
    case 'unavailable':
      return adminUnavailable(outcome);
    case 'unknown':
      return adminFailure('outcome_unknown', 'the operation may have succeeded: check the status before you try again');
  }
}

const toText = (value: unknown): string => String(value);

const runTaskOperation: AdminOperation = {
  name: 'run-task',
  access: 'admin',
  role: 'editor',
  scope: 'cluster',
  summary: 'Run a task now, in addition to its schedule',
  input: strictObject({
    task_id: Type.String({
      pattern: '^([0-9]{1,19}|key:.+)$',
      description: 'a task id, or key: and the key of a task',
    }),
  }),
  output: Type.Object(
    {
      task_id: Type.String({ description: 'The id of the task.' }),
      run_count: Type.Integer({ description: 'Number of runs that were started, including this one.' }),
    },
    noAdditionalProperties,
  ),
  errors: [
    'task_not_found',
    'task_finished',
    'key_taken',
    'task_paused',
    'task_busy',
    'quota_exceeded',
    'outcome_unknown',
  ],
  async run(input, { node, requestContext, requestId }) {
    const name = parseTaskName(toText(input.task_id));
    const read = name === null || typeof name === 'string' ? null : await node.read('task', name);
    if (read?.ok === false) return adminUnavailable(read);
    const taskId = typeof name === 'string' ? name : read?.value?.taskId;
    if (taskId === undefined) return adminFailure('task_not_found', `no task has ${describeTaskName(name)}`);
    const outcome = await node.submit({ type: 'RunTask', taskId, version: null }, { ...requestContext, requestId });
    switch (outcome.outcome) {
      case 'committed':
        return adminSuccess({ task_id: outcome.task.taskId, run_count: outcome.task.runCount });
      case 'refused':
        return adminFailure(outcome.refusal.code, outcome.refusal.message);
      case 'unavailable':
        return adminUnavailable(outcome);
      case 'unknown':
        return {
          ok: false,
          error: {
            code: 'outcome_unknown',
            detail: 'the run may or may not have been started',
            taskId: outcome.taskId,
          },
        };
    }
  },
};

export const setTargetOperation: AdminOperation = {
  name: 'set-target',
  access: 'admin',
  scope: 'cluster',
  summary: 'Set the concurrency of a target (scheme, host and port), the health check of a URL prefix, or both',
  input: strictObject({
    url: Type.String({
      pattern: '^[Hh][Tt][Tt][Pp][Ss]?://',
      maxLength: 2_048,
      examples: ['https://api.example'],
      description:
        'the URL of the target, such as https://api.example. For a health check it is a prefix without query, wildcards or credentials, and covers all URLs below it',
    }),
    concurrency: Type.Optional(
      Type.Unsafe<number | null>({
        type: ['integer', 'null'],
        minimum: 1,
        maximum: TARGET_CONCURRENCY_MAX,
        description:
          'The maximum number of concurrent requests to the origin, across all nodes. Null restores the default of 64. Unchanged if absent. Required without `health_check`.',
      }),
    ),
    health_check: Type.Optional(
      Type.Unsafe<string | null>({
        type: ['string', 'null'],
        maxLength: HEALTH_CHECK_URL_CHARS_MAX,
        examples: ['https://api.example/healthz'],
        description:
          'The health check of the prefix: an absolute http or https URL without secrets or credentials, or a path on the same origin, such as `/healthz`. Runs wait while it fails with an error or a status of 500 or more. The longest matching prefix applies. Null removes it. Unchanged if absent.',
      }),
    ),
  }),
  output: changedSchema,
  errors: [...OPERATION_ERRORS, 'callback_url_refused'],
  async run({ url, concurrency, health_check: checkUrl }, context) {
    if (concurrency === undefined && checkUrl === undefined)
      return adminFailure('validation_failed', 'there is nothing to set: give concurrency, health_check, or both');
    const healthCheck = checkUrl === undefined ? undefined : parseHealthCheck(toText(url), checkUrl, context);
    if (healthCheck?.ok === false) return healthCheck;
    const parsed = URL.parse(healthCheck?.value.prefix ?? toText(url));
    if (parsed === null)
      return adminFailure('validation_failed', 'the URL is malformed: use one such as https://api.example');
    const { origin: target, pathname, search } = parsed;
    const operation = {
      type: 'set-target',
      target,
      ...(concurrency === undefined ? {} : { concurrency: concurrency === null ? null : Number(concurrency) }),
      ...(healthCheck === undefined ? {} : { healthCheck: healthCheck.value }),
    } as const;
    const outcome = await submitOperation(operation, context);
    const ignoresPath = concurrency !== undefined && pathname + search !== '/';
    const subject = healthCheck === undefined ? 'this' : 'the concurrency';
    const warning = `${subject} applies to all of ${target}, not only to the path that you gave`;
    return toAdminOutcome(outcome.outcome === 'done' && ignoresPath ? { ...outcome, warning } : outcome);
  },
};

function parseHealthCheck(
  prefixText: string,
  checkUrl: unknown,
  { rules }: AdminContext,
): Result<HealthCheckChange, AdminError> {
  const prefix = parseHealthCheckPrefix(prefixText);
  if (!prefix.ok) return refused({ code: 'validation_failed', detail: `the URL prefix is refused: ${prefix.error}` });
  const url = checkUrl === null ? ok(null) : parseHealthCheckUrl(toText(checkUrl), prefix.value, rules);
  if (!url.ok) return refused({ code: 'callback_url_refused', detail: `the health check is refused: ${url.error}` });
  return ok({ prefix: prefix.value, url: url.value });
}

export const writeOperations: readonly AdminOperation[] = [
  defineWriteOperation({
    name: 'add',
    summary:
      'Add a waiting node to the cluster, as a learner, which is promoted to voter automatically, or as a worker node',
    input: strictObject({
      node_id: nodeId,
      instance: Type.String({
        minLength: 1,
        maxLength: 64,
        pattern: '^[A-Za-z0-9_-]+$',
        description: 'the id of its data directory, which the node prints while it waits',
      }),
      kind: Type.Optional(Type.Unsafe<string>({ type: 'string', enum: ['learner', 'worker'], default: 'learner' })),
    }),
    operation: (input) => ({
      type: 'add-member',
      nodeId: toText(input.node_id),
      instance: toText(input.instance),
      kind: input.kind === 'worker' ? 'worker' : 'learner',
    }),
  }),
  defineWriteOperation({
    name: 'promote',
    summary: 'Make a learner a voter now, if it has caught up',
    input: strictObject({ node_id: nodeId }),
    errors: ['member_not_found'],
    operation: (input) => ({ type: 'promote-member', nodeId: toText(input.node_id) }),
  }),
  defineWriteOperation({
    name: 'remove',
    summary: 'Remove a member; other nodes send the callbacks that it had claimed',
    input: strictObject({
      node_id: nodeId,
      accept_lost_majority: confirmationFlag(
        'Remove the member even if too few of the remaining voters are reachable to form a quorum, or if all other nodes are drained and no node would send callbacks.',
      ),
    }),
    errors: ['member_not_found', 'would_lose_majority', 'would_leave_no_sender'],
    operation: (input) => ({
      type: 'remove-member',
      nodeId: toText(input.node_id),
      acceptLostMajority: input.accept_lost_majority === true,
    }),
  }),
  defineWriteOperation({
    name: 'transfer',
    summary: 'Transfer leadership to the given voter, or to the most suitable one',
    input: strictObject({ node_id: Type.Optional(nodeId) }),
    errors: ['member_not_found'],
    operation: (input) => ({
      type: 'transfer-leadership',
      to: input.node_id === undefined ? null : toText(input.node_id),
    }),
  }),
  defineWriteOperation({
    name: 'drain',
    summary: 'Drain a node: it gets no new callbacks and no leadership, and finishes the callbacks that it has claimed',
    input: strictObject({
      node_id: nodeId,
      accept_no_sender: confirmationFlag(
        'Drain it even if no node would be left to send callbacks. All callbacks then wait.',
      ),
    }),
    errors: ['member_not_found', 'would_leave_no_sender'],
    operation: (input) => ({
      type: 'drain-node',
      nodeId: toText(input.node_id),
      acceptNoSender: input.accept_no_sender === true,
    }),
  }),
  defineWriteOperation({
    name: 'undrain',
    summary: 'Let a drained node send callbacks again',
    input: strictObject({ node_id: nodeId }),
    errors: ['member_not_found'],
    operation: (input) => ({ type: 'undrain-node', nodeId: toText(input.node_id) }),
  }),
  defineWriteOperation({
    name: 'pause',
    summary: 'Pause all scheduling; after the response, no callback is sent until scheduling is resumed',
    operation: () => ({ type: 'pause-scheduling' }),
  }),
  defineWriteOperation({
    name: 'resume',
    summary: 'Resume all scheduling; the misfire policies apply to missed due times',
    operation: () => ({ type: 'resume-scheduling' }),
  }),
  defineWriteOperation({
    name: 'set-limit',
    summary:
      'Create or change a shared concurrency or rate limit: how many callbacks of its tasks may be in flight at once, or start per second, minute or hour',
    input: strictObject({
      name: limitName,
      concurrency: Type.Optional(
        Type.Integer({
          minimum: 1,
          maximum: 10_000,
          description: 'The maximum number of concurrent callbacks.',
        }),
      ),
      rate: Type.Optional(
        Type.String({
          pattern: '^[1-9][0-9]{0,4}/[smh]$',
          description: 'how many callbacks may start per second, minute or hour, such as 10/s',
        }),
      ),
    }),
    operation: (input) => ({
      type: 'set-limit',
      name: toText(input.name),
      limit: {
        ...(input.concurrency === undefined ? {} : { concurrency: Number(input.concurrency) }),
        ...(input.rate === undefined ? {} : { rate: parseRate(toText(input.rate)) as NonNullable<NamedLimit['rate']> }),
      },
    }),
  }),
  defineWriteOperation({
    name: 'remove-limit',
    summary: 'Remove a limit; tasks that reference it then run without it',
    input: strictObject({ name: limitName }),
    operation: (input) => ({ type: 'remove-limit', name: toText(input.name) }),
  }),
  setTargetOperation,
  runTaskOperation,
];

/**
 * A running cluster is never restored, because its log and its members hold everything that was acknowledged since the
 * backup. This operation only explains what to do instead.
 */
export const restoreOperation: AdminOperation = {
  name: 'restore',
  access: 'admin',
  scope: 'cluster',
  summary: 'Explain how to restore a backup, which is never possible while the cluster runs',
  successDescription: 'Never returned, because the request is always refused.',
  input: Type.Object({}, { additionalProperties: false }),
  output: Type.Object({}, { additionalProperties: false }),
  errors: ['live_restore_refused'],
  run: async () =>
    adminFailure(
      'live_restore_refused',
      "this cluster is running and would lose everything since the backup. Stop all its nodes, run 'xcron store restore FILE --data-dir NEW' for one of them, start it, and let the others join with empty data directories",
    ),
};
