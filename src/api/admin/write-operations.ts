import { type TProperties, Type } from 'typebox';
import { ok, type Result, refused } from '../../lib/base/result.ts';
import { OPERATION_REQUESTS, type OperationRequestName } from '../../node/cluster/admin/operations/catalog.ts';
import type { OperationRequest } from '../../node/cluster/admin/operations/definition.ts';
import { TARGET_CONCURRENCY_MAX } from '../../tasks/cluster/named-limits.ts';
import type { ClusterOperation, HealthCheckChange } from '../../tasks/cluster/operation.ts';
import {
  HEALTH_CHECK_URL_CHARS_MAX,
  parseHealthCheckPrefix,
  parseHealthCheckUrl,
} from '../../tasks/retries/health-checks.ts';
import { describeTaskName, parseTaskName } from '../../tasks/task-name.ts';
import {
  type AdminContext,
  type AdminError,
  type AdminErrorCode,
  type AdminOutcome,
  adminFailure,
  adminSuccess,
  adminUnavailable,
  defineOperation,
  type ResultOf,
} from './operation.ts';
import { closedObject, optionalString } from './schema-builders.ts';

/**
 * Admin operations that change the cluster. Any node accepts them, the leader validates and executes them, and the log
 * records them.
 */

const changedSchema = closedObject({
  changed: Type.Boolean({ description: 'False if nothing had to be changed.' }),
  warning: optionalString(
    'The change was made, but there is a problem, for example that an added member does not respond.',
  ),
});

/** The errors that any write operation can return. */
const OPERATION_ERRORS: readonly AdminErrorCode[] = ['operation_refused', 'outcome_unknown'];

async function submitOperation(
  operation: ClusterOperation,
  { node, requestContext, requestId }: AdminContext,
): Promise<AdminOutcome<ResultOf<typeof changedSchema>>> {
  const outcome = await node.operate(operation, requestContext, requestId);
  switch (outcome.outcome) {
    case 'done':
      return adminSuccess({ changed: outcome.changed, warning: outcome.warning });
    case 'refused':
      return adminFailure(outcome.code, outcome.message);
    case 'unavailable':
      return adminUnavailable(outcome);
    case 'unknown':
      return adminFailure('outcome_unknown', 'the operation may have succeeded: check the status before you try again');
  }
}

const runTaskOperation = defineOperation({
  name: 'run-task',
  access: 'admin',
  role: 'editor',
  scope: 'cluster',
  summary: 'Run a task now, in addition to its schedule',
  input: closedObject({
    task_id: Type.String({
      pattern: '^([0-9]{1,19}|key:.+)$',
      description: 'a task id, or key: and the key of a task',
    }),
  }),
  output: closedObject({
    task_id: Type.String({ description: 'The id of the task.' }),
    run_count: Type.Integer({ description: 'Number of runs that were started, including this one.' }),
  }),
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
    const name = parseTaskName(String(input.task_id));
    const read = name === null || typeof name === 'string' ? null : await node.read('taskSummary', name);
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
        return adminFailure('outcome_unknown', 'the run may or may not have been started', { taskId: outcome.taskId });
    }
  },
});

export const setTargetOperation = defineOperation({
  name: 'set-target',
  access: 'admin',
  scope: 'cluster',
  summary: 'Set the concurrency of a target (scheme, host and port), the health check of a URL prefix, or both',
  input: closedObject({
    url: Type.String({
      pattern: '^[Hh][Tt][Tt][Pp][Ss]?://',
      maxLength: 2_048,
      examples: ['https://api.example'],
      description:
        'the URL of the target, such as https://api.example. With `concurrency`, it must have no path. For a health check it is a prefix without query, wildcards or credentials, and covers all URLs below it',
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
    const healthCheck = checkUrl === undefined ? undefined : parseHealthCheck(String(url), checkUrl, context);
    if (healthCheck?.ok === false) return healthCheck;
    const parsed = URL.parse(healthCheck?.value.prefix ?? String(url));
    if (parsed === null)
      return adminFailure('validation_failed', 'the URL is malformed: use one such as https://api.example');
    const { origin: target, pathname, search } = parsed;
    if (concurrency !== undefined && pathname + search !== '/') {
      const remedy = 'give only that origin, or give the tasks of the path a named limit';
      return adminFailure('validation_failed', `a concurrency applies to all of ${target}, not to a path: ${remedy}`);
    }
    const operation = {
      type: 'set-target',
      target,
      ...(concurrency === undefined ? {} : { concurrency: concurrency === null ? null : Number(concurrency) }),
      ...(healthCheck === undefined ? {} : { healthCheck: healthCheck.value }),
    } as const;
    return submitOperation(operation, context);
  },
});

function parseHealthCheck(
  prefixText: string,
  checkUrl: unknown,
  { rules }: AdminContext,
): Result<HealthCheckChange, AdminError> {
  const prefix = parseHealthCheckPrefix(prefixText);
  if (!prefix.ok) return refused({ code: 'validation_failed', detail: `the URL prefix is refused: ${prefix.error}` });
  const url = checkUrl === null ? ok(null) : parseHealthCheckUrl(String(checkUrl), prefix.value, rules);
  if (!url.ok) return refused({ code: 'callback_url_refused', detail: `the health check is refused: ${url.error}` });
  return ok({ prefix: prefix.value, url: url.value });
}

function toAdminOperation(request: OperationRequest<ClusterOperation, OperationRequestName>) {
  const { name, summary, fields = {}, errors = [], toOperation } = request;
  const properties = Object.entries(fields).map(([field, { schema, isRequired }]) => [
    field,
    isRequired ? Type.Unsafe(schema) : Type.Optional(Type.Unsafe(schema)),
  ]);
  return defineOperation({
    name,
    access: 'admin',
    scope: 'cluster',
    summary,
    input: closedObject(Object.fromEntries(properties) as TProperties),
    output: changedSchema,
    errors: [...OPERATION_ERRORS, ...errors],
    run: async (input, context) => submitOperation(toOperation(input), context),
  });
}

export const writeOperations = [...OPERATION_REQUESTS.map(toAdminOperation), setTargetOperation, runTaskOperation];

/**
 * A running cluster is never restored, because its log and its members hold everything that was acknowledged since the
 * backup. This operation only explains what to do instead.
 */
export const restoreOperation = defineOperation({
  name: 'restore',
  access: 'admin',
  scope: 'cluster',
  summary: 'Explain how to restore a backup, which is never possible while the cluster runs',
  successDescription: 'Never returned, because the request is always refused.',
  input: closedObject({}),
  output: closedObject({}),
  errors: ['live_restore_refused'],
  run: async () =>
    adminFailure(
      'live_restore_refused',
      "this cluster is running and would lose everything since the backup. Stop all its nodes, run 'xcron store restore FILE --data-dir NEW' for one of them, start it, and start the others with empty data directories and --join",
    ),
});
