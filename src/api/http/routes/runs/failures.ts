import { type Static, Type } from 'typebox';
import type { SchedulerNode } from '../../../../node/api.ts';
import type { ExecutionWithTask } from '../../../../node/service/reads/run-reads.ts';
import type { DeadLetter, RunFailure } from '../../../../store/state/queries/failures.ts';
import { destinationOf } from '../../../../tasks/callbacks/destination.ts';
import { formatFailureReason, matchesFailureReason } from '../../../../tasks/runs/failure-reason.ts';
import type { TaskSummary } from '../../../../tasks/task-summary.ts';
import { closedObject, countSchema, nullable, optionalArray, optionalBoolean } from '../../../admin/schema-builders.ts';
import { BULK_ACTION_BATCH_SIZE, BULK_TASKS_MAX, FAILURES_GROUPED_MAX } from '../../limits.ts';
import {
  buildPageQuerySchema,
  buildPageResponse,
  decodeDeadLetterCursor,
  EXECUTION_PAGE_LIMITS,
  encodeDeadLetterCursor,
  parsePageQuery,
} from '../../requests/pagination.ts';
import { CONDITIONAL_ACTION, parsePreconditions } from '../../requests/preconditions.ts';
import { NON_EMPTY_FILTER, toReadOptions } from '../../requests/shared-parameters.ts';
import { findTaskId } from '../../requests/task-lookup.ts';
import { apiError, invalidField, submitOutcomeToApiError, unavailableError } from '../../responses/api-error.ts';
import { type BodyOf, pageResponse } from '../../responses/checked-json.ts';
import { toJobSummary } from '../../responses/job-summary.ts';
import { toProblemJson } from '../../responses/problem-json.ts';
import { deadLetterSchema, failureGroupSchema, pageSchema, taskSchema } from '../../responses/schemas.ts';
import { toExecutionJson, toTaskReference, toTimestamp } from '../../responses/task-json.ts';
import { type ApiContext, type ApiRequest, defineRoute } from '../../route.ts';
import { ACTION_NAME_PARAMETERS, refusePartialName, toNameFilter } from '../tasks/action-name.ts';
import {
  buildBulkFields,
  countCommitted,
  listFailures,
  listRefusals,
  refusedSchema,
  submitAll,
  type TaskOutcome,
  takeFirstBatch,
  taskProblemSchema,
} from '../tasks/bulk-refusals.ts';
import { buildTaskResponse } from '../tasks/tasks.ts';
import { parseRunNumber } from './executions.ts';
import { failureCausesRoute } from './failure-causes.ts';
import {
  FAILURE_FILTER_PARAMETERS,
  matchesFailureFilter,
  parseFailureFilter,
  parseFailureRange,
  scanFailures,
} from './failure-filter.ts';
import { toRunWithTaskJson } from './overview.ts';

/** Routes for failures across all tasks: dead letters and their retries. */

const listDeadLetters = defineRoute({
  id: 'listDeadLetters',
  method: 'GET',
  path: '/v1/dead-letters',
  summary: 'List the dead letters (permanently failed runs) of all tasks, most recent first',
  query: buildPageQuerySchema(EXECUTION_PAGE_LIMITS),
  success: { status: 200, description: 'One page.', schema: pageSchema(deadLetterSchema) },
  errors: ['cursor_refused'],
  async handle({ query, signal }, { node }) {
    const page = parsePageQuery(query, EXECUTION_PAGE_LIMITS, decodeDeadLetterCursor);
    if (!page.ok) return page.error;
    const { limit, after } = page.value;
    const read = await node.read('deadLetters', { after, limit: limit + 1 }, toReadOptions(query, signal));
    if (!read.ok) return unavailableError(read.reason, read.retryAfterMs);
    const { rows, through } = read.value;
    return buildPageResponse(
      deadLetterSchema,
      rows,
      limit,
      (run) => toRunWithTaskJson(run),
      encodeRowCursor,
      through && encodeDeadLetterCursor(through),
    );
  },
});

const encodeRowCursor = ({ execution: { taskId, run, endedAtMs } }: ExecutionWithTask): string =>
  encodeDeadLetterCursor({ taskId, run, endedAtMs: endedAtMs ?? 0 });

/** Dead letters grouped by task and failure reason, so that an outage of one target appears as a few rows. */

interface FailureGroup {
  readonly task: TaskSummary;
  readonly newest: RunFailure;
  count: number;
  firstAtMs: number;
}

const groupPageSchema = pageSchema(failureGroupSchema);

const listFailureGroups = defineRoute({
  id: 'listFailureGroups',
  method: 'GET',
  path: '/v1/dead-letters/groups',
  summary: `List dead letters, grouped by task, reason and error type, most recent first. Each page covers up to ${FAILURES_GROUPED_MAX} runs; \`next_cursor\` leads to earlier ones`,
  query: buildPageQuerySchema(EXECUTION_PAGE_LIMITS, FAILURE_FILTER_PARAMETERS),
  success: { status: 200, description: 'One page.', schema: groupPageSchema },
  errors: ['cursor_refused'],
  async handle(request, { node }) {
    const groups = new Map<string, FailureGroup>();
    const next = await scanFailures(node, request, (failure, task, limit) => {
      const key = `${failure.taskId} ${formatFailureReason(failure)} ${failure.errorType ?? ''}`;
      if (!groups.has(key) && groups.size === limit) return false;
      const group = groups.getOrInsert(key, { task, newest: failure, count: 0, firstAtMs: failure.endedAtMs });
      group.count += 1;
      group.firstAtMs = failure.endedAtMs;
      return true;
    });
    if (!next.ok) return next.error;
    const items = await Promise.all([...groups.values()].map((group) => groupJson(node, group)));
    return pageResponse(groupPageSchema, { items }, next.value && encodeDeadLetterCursor(next.value));
  },
});

async function groupJson(
  node: SchedulerNode,
  { task, newest, count, firstAtMs }: FailureGroup,
): Promise<BodyOf<typeof failureGroupSchema>> {
  const read = await node.read('execution', { taskId: newest.taskId, run: newest.run }, { consistency: 'stale' });
  const execution = read.ok ? read.value : undefined;
  return {
    task: toTaskReference(task),
    job: toJobSummary(task, execution),
    target: destinationOf(task.definition).target,
    reason: formatFailureReason(newest),
    error_type: newest.errorType ?? undefined,
    count,
    first_at: toTimestamp(firstAtMs),
    last_at: toTimestamp(newest.endedAtMs),
    newest: execution === undefined ? null : toExecutionJson(execution),
  };
}

/** Retries a permanently failed run. The run keeps its ID, so that the target can distinguish it from a new run. */

const retryRun = defineRoute({
  id: 'retryExecution',
  method: 'POST',
  path: '/v1/tasks/{task_id}/executions/{run}/retry',
  summary: 'Retry a run that has permanently failed, or that is waiting for its next attempt or for its target',
  ...CONDITIONAL_ACTION,
  success: {
    status: 202,
    description: 'The next attempt starts immediately. The response is the current task.',
    schema: taskSchema,
  },
  errors: [
    'task_not_found',
    'run_not_failed',
    'task_finished',
    'task_paused',
    'task_busy',
    'key_taken',
    'quota_exceeded',
    'version_mismatch',
    'if_match_refused',
    'outcome_unknown',
  ],
  handle: createRunHandler('RetryRun', 202),
});

const discardRun = defineRoute({
  ...retryRun,
  id: 'discardExecution',
  path: '/v1/tasks/{task_id}/executions/{run}/discard',
  summary: 'Delete a dead letter (a permanently failed run), or a run whose outcome is `unknown`',
  success: { status: 200, description: 'The run is deleted. The response is the current task.', schema: taskSchema },
  errors: ['task_not_found', 'run_not_failed', 'version_mismatch', 'if_match_refused', 'outcome_unknown'],
  handle: createRunHandler('DiscardRun', 200),
});

type RunCommandType = 'RetryRun' | 'DiscardRun';

function createRunHandler(type: RunCommandType, status: 200 | 202) {
  return async (request: ApiRequest, { node, requestContext }: ApiContext) => {
    const conditions = parsePreconditions(request.headers);
    if (!conditions.ok) return conditions.error;
    const taskId = await findTaskId(request, node);
    if (typeof taskId !== 'string') return taskId;
    const run = parseRunNumber(request);
    if (run === null) return apiError('run_not_failed', 'the task has no run with this number');
    const outcome = await node.submit({ type, taskId, run, version: conditions.value }, requestContext);
    return outcome.outcome === 'committed'
      ? buildTaskResponse(node, outcome.task, status)
      : submitOutcomeToApiError(outcome);
  };
}

const bulkBody = closedObject({
  filter: Type.Object(
    {
      all: optionalBoolean('Must be true if there is no other filter.'),
      ...FAILURE_FILTER_PARAMETERS,
      ...ACTION_NAME_PARAMETERS,
    },
    NON_EMPTY_FILTER,
  ),
  ...buildBulkFields('runs'),
});

const bulkResponse = closedObject({
  matched: countSchema('Number of runs that match.'),
  done: countSchema('Number of runs that were retried or discarded.'),
  refused: refusedSchema,
  skipped: optionalArray(taskProblemSchema, {
    description: 'One item for each other run that was left unchanged, with the reason. Absent if there are none.',
  }),
  next_cursor: nullable('string', 'Send it with the same filter to continue; null after the last run.'),
});

const bulkSuccess = { status: 200, description: 'The number of runs, and where to continue.', schema: bulkResponse };

const retryDeadLetters = defineRoute({
  id: 'retryDeadLetters',
  method: 'POST',
  path: '/v1/dead-letters/retry',
  summary: 'Retry the dead letters that match a filter, newest first; each request handles a limited number',
  body: bulkBody,
  dryRunIn: 'body',
  success: bulkSuccess,
  errors: ['cursor_refused', 'outcome_unknown'],
  handle: createBulkHandler('RetryRun'),
});

const discardDeadLetters = defineRoute({
  ...retryDeadLetters,
  id: 'discardDeadLetters',
  path: '/v1/dead-letters/discard',
  summary: 'Delete the dead letters that match a filter, newest first; each request handles a limited number',
  success: bulkSuccess,
  handle: createBulkHandler('DiscardRun'),
});

/** Lists the refusals that `listRefusals` omits, such as that of a cancelled task or of a run that was replaced. */
function listSkipped(outcomes: readonly TaskOutcome[]): Pick<BodyOf<typeof bulkResponse>, 'skipped'> {
  const skipped = outcomes.flatMap(({ taskId, outcome }) =>
    outcome.outcome === 'refused' && listRefusals([{ taskId, outcome }], 'run_not_failed').refused === undefined
      ? { task_id: taskId, error: toProblemJson(submitOutcomeToApiError(outcome)) }
      : [],
  );
  return skipped.length === 0 ? {} : { skipped };
}

function createBulkHandler(type: RunCommandType) {
  return async ({ json, signal }: ApiRequest, context: ApiContext) => {
    if (json === null) return apiError('body_missing', 'Send a JSON object as the body.');
    const body = json.value as Static<typeof bulkBody>;
    const { filter, limit = BULK_TASKS_MAX, cursor = null, dry_run: isDryRun = false } = body;
    const { all = false, ...criteria } = filter;
    if (Object.keys(criteria).length === 0 && !all)
      return invalidField('/filter', 'must select runs, or be {"all": true}');
    const parsed = parseFailureFilter(filter);
    if (!parsed.ok) return parsed.error;
    const taskFilter = { ...parsed.value, ...toNameFilter(filter) };
    const range = parseFailureRange(filter);
    if (!range.ok) return range.error;
    const { fromMs } = range.value;
    let below = cursor === null ? range.value.below : decodeDeadLetterCursor(cursor);
    if (cursor !== null && below === null)
      return apiError('cursor_refused', 'the cursor does not belong to this action');
    const nameError = cursor === null ? await refusePartialName(context.node, filter, signal) : null;
    if (nameError !== null) return nameError;
    const isMatch = ({ task, execution }: ExecutionWithTask): boolean =>
      matchesFailureFilter(task, taskFilter) && matchesFailureReason(filter, execution.attempts.at(-1));
    let scanned = 0;
    let matched = 0;
    let done = 0;
    const outcomes: TaskOutcome[] = [];
    for (;;) {
      const batchSize = Math.min(BULK_ACTION_BATCH_SIZE, limit - scanned);
      const listed = await context.node.read('deadLetters', { after: below, limit: batchSize }, { signal });
      const respond = (at: DeadLetter | null) => ({
        ...pageResponse(
          bulkResponse,
          { matched, done, ...listRefusals(outcomes, 'run_not_failed'), ...listSkipped(outcomes) },
          at && encodeDeadLetterCursor(at),
        ),
        needsRecord: done > 0,
      });
      // If some runs were already changed, report the progress. The next request gets the error if it persists.
      if (!listed.ok)
        return done > 0 && below !== null ? respond(below) : unavailableError(listed.reason, listed.retryAfterMs);
      const { rows, through } = takeFirstBatch(
        listed.value,
        (run) => (!isDryRun && isMatch(run) ? run.task : undefined),
        ({ row }) => row,
      );
      const inRange = rows.filter(({ execution }) => (execution.endedAtMs ?? 0) >= fromMs);
      const matching = inRange.filter(isMatch);
      const commands = matching.map(({ execution: { taskId, run } }) => ({ type, taskId, run, version: null }));
      const submitted = isDryRun ? [] : await submitAll(commands, context);
      done += countCommitted(submitted);
      const [failure] = listFailures(submitted);
      if (failure !== undefined) {
        matched += countCommitted(submitted);
        return done > 0 && below !== null ? respond(below) : failure.error;
      }
      outcomes.push(...submitted);
      scanned += rows.length;
      matched += matching.length;
      below = through;
      const isEnd = below === null || inRange.length < rows.length;
      // A partial batch has large bodies, or has passed many runs outside the caller's scope. The request ends here.
      if (!isEnd && scanned < limit && rows.length === batchSize) continue;
      return respond(isEnd ? null : below);
    }
  };
}

export const failureRoutes = [
  listDeadLetters,
  failureCausesRoute,
  listFailureGroups,
  retryRun,
  retryDeadLetters,
  discardRun,
  discardDeadLetters,
];
