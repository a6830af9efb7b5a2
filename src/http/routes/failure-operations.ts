import { type Static, Type } from 'typebox';
import type { DeadLetter, ExecutionWithTask, MissedTimesWithTask, RunFailure, SchedulerNode } from '../../node/api.ts';
import type { Execution } from '../../tasks/execution.ts';
import type { Task } from '../../tasks/task.ts';
import { deadLetterSchema, failureGroupSchema, missedSchema, pageOf, taskSchema } from '../answers/answer-schema.ts';
import { type ApiError, apiError, failedSubmit, fieldError, unavailableError } from '../answers/api-error.ts';
import { executionJson, instantJson, namedTask, pageJson } from '../answers/task-json.ts';
import { ACTION_SLICE_TASKS, BULK_TASKS_MAX, CURSOR_CHARS_MAX, FAILURES_GROUPED_MAX } from '../limits.ts';
import type { Answer, ApiContext, Operation } from '../operation.ts';
import {
  deadLetterCursor,
  EXECUTION_PAGE,
  missedCursor,
  pageAnswer,
  pageQuery,
  readDeadLetterCursor,
  readMissedCursor,
  readPage,
} from '../requests/page.ts';
import { consistencyOf, SELECTING } from '../requests/shared-parameters.ts';
import { findTaskId } from '../requests/task-name.ts';
import { noBody } from '../requests/task-schema.ts';
import { listFailureCauses } from './failure-causes.ts';
import { FAILURE_FILTER, matchesTask, originOf, readFailures, readRange, reasonOf } from './failure-filter.ts';
import { runOfTaskJson } from './overview-operations.ts';
import { taskAnswer } from './task-operations.ts';

/** The failures of all tasks: runs that failed for good and their retries, and due times that were missed. */

/** Executions that failed for good, of all tasks. To send one again, run its task again, or create a similar one. */

const listDeadLetters: Operation = {
  id: 'listDeadLetters',
  method: 'GET',
  path: '/v1/dead-letters',
  summary: 'List the executions of all tasks that failed for good, most recent first',
  query: pageQuery(EXECUTION_PAGE),
  success: { status: 200, description: 'One page.', schema: pageOf(deadLetterSchema) },
  errors: ['cursor_refused'],
  async handle({ query }, { node }) {
    const page = readPage(query, EXECUTION_PAGE, readDeadLetterCursor);
    if (!page.ok) return page.error;
    const { limit, after } = page.value;
    const read = await node.listDeadLetters(after, limit + 1, consistencyOf(query));
    if (!read.ok) return unavailableError(read.reason, read.retryAfterMs);
    const { rows, through } = read.value;
    return pageAnswer(rows, limit, runOfTaskJson, cursorOf, through && deadLetterCursor(through));
  },
};

const cursorOf = ({ execution: { taskId, run, endedAtMs } }: ExecutionWithTask): string =>
  deadLetterCursor({ taskId, run, endedAtMs: endedAtMs ?? 0 });

/** Runs that failed for good, put together by task and reason: an outage of one target is then a few lines. */

interface Group {
  readonly task: Task;
  readonly newest: RunFailure;
  count: number;
  firstAtMs: number;
}

const listFailureGroups: Operation = {
  id: 'listFailureGroups',
  method: 'GET',
  path: '/v1/dead-letters/groups',
  summary: `List why runs failed for good, grouped by task and reason, most recent first. Each page covers up to ${FAILURES_GROUPED_MAX} runs; \`next_cursor\` leads to earlier ones`,
  query: pageQuery(EXECUTION_PAGE, FAILURE_FILTER),
  success: { status: 200, description: 'One page.', schema: pageOf(failureGroupSchema) },
  errors: ['cursor_refused'],
  async handle({ query }, { node }) {
    const page = readPage(query, EXECUTION_PAGE, readDeadLetterCursor);
    if (!page.ok) return page.error;
    const range = readRange(query);
    if (!range.ok) return range.error;
    const { limit, after } = page.value;
    const groups = new Map<string, Group>();
    const next = await readFailures(node, {
      filter: query,
      range: range.value,
      after,
      consistency: consistencyOf(query),
      take(failure, task) {
        const key = `${failure.taskId} ${reasonOf(failure)}`;
        const known = groups.get(key);
        if (known === undefined && groups.size === limit) return false;
        if (known === undefined) groups.set(key, { task, newest: failure, count: 1, firstAtMs: failure.endedAtMs });
        else {
          known.count += 1;
          known.firstAtMs = failure.endedAtMs;
        }
        return true;
      },
    });
    if (!next.ok) return next.error;
    const items = await Promise.all([...groups.values()].map((group) => groupJson(node, group)));
    return { status: 200, body: pageJson(items, next.value && deadLetterCursor(next.value)) };
  },
};

async function groupJson(node: SchedulerNode, { task, newest, count, firstAtMs }: Group): Promise<string> {
  const run = await node.readExecution(newest.taskId, newest.run, 'stale');
  const execution = run.ok && run.value !== undefined ? executionJson(run.value) : 'null';
  const told = JSON.stringify({
    task: namedTask(task),
    target: originOf(task),
    reason: reasonOf(newest),
    count,
    first_at: instantJson(firstAtMs),
    last_at: instantJson(newest.endedAtMs),
  });
  return `${told.slice(0, -1)},"newest":${execution}}`;
}

/** Retries runs that failed for good. They keep their id, so that the target can tell them from new runs. */

const retryRun: Operation = {
  id: 'retryExecution',
  method: 'POST',
  path: '/v1/tasks/{task_id}/executions/{run}/retry',
  summary: 'Retry a run that failed for good, or that waits for its next attempt or for its target',
  body: noBody,
  bodyOptional: true,
  success: {
    status: 202,
    description: 'The next attempt starts immediately. The answer is the current task.',
    schema: taskSchema,
  },
  errors: ['task_not_found', 'run_not_failed', 'task_finished', 'task_paused', 'task_busy', 'outcome_unknown'],
  async handle(request, { node, asked }) {
    const taskId = await findTaskId(request, node);
    if (typeof taskId !== 'string') return taskId;
    const { run = '' } = request.params;
    if (!/^[1-9][0-9]{0,14}$/.test(run)) return apiError('run_not_failed', 'the task has no run with this number');
    const outcome = await node.submit({ type: 'RetryRun', taskId, run: Number(run), version: null }, asked);
    return outcome.outcome === 'committed' ? taskAnswer(node, outcome.task, 202) : failedSubmit(outcome);
  },
};

const retryAllBody = Type.Object(
  {
    filter: Type.Object(
      {
        all: Type.Optional(Type.Boolean({ description: 'Must be true if there is no other filter.' })),
        ...FAILURE_FILTER,
      },
      SELECTING,
    ),
    limit: Type.Optional(
      Type.Integer({
        minimum: 1,
        maximum: BULK_TASKS_MAX,
        description: `The most runs to check in this request; the default is ${BULK_TASKS_MAX}.`,
      }),
    ),
    cursor: Type.Optional(
      Type.Unsafe<string | null>({
        type: ['string', 'null'],
        maxLength: CURSOR_CHARS_MAX,
        description: '`next_cursor` of the previous answer.',
      }),
    ),
    dry_run: Type.Optional(Type.Boolean({ description: 'Only count the runs, without retrying them.' })),
  },
  { additionalProperties: false },
);

const retryAllAnswer = Type.Object(
  {
    matched: Type.Integer({ minimum: 0, description: 'Number of runs that match.' }),
    done: Type.Integer({ minimum: 0, description: 'How many of them are tried again.' }),
    next_cursor: Type.Unsafe<string | null>({
      type: ['string', 'null'],
      description: 'Send it with the same filter to continue; null after the last run.',
    }),
  },
  { additionalProperties: false },
);

/** The reason of the last attempt, as the list of groups shows it. */
const failedFor = ({ attempts }: Execution, reason: string | undefined): boolean =>
  reason === undefined || reasonOf(attempts.at(-1) ?? { status: null, error: null }) === reason;

const retryDeadLetters: Operation = {
  id: 'retryDeadLetters',
  method: 'POST',
  path: '/v1/dead-letters/retry',
  summary:
    'Retry the runs that failed for good and match a filter, newest first; each request handles a limited number',
  body: retryAllBody,
  success: { status: 200, description: 'The number of runs, and where to continue.', schema: retryAllAnswer },
  errors: ['cursor_refused', 'outcome_unknown'],
  async handle({ json }, context) {
    if (json === null) return apiError('body_missing', 'Send a JSON object as the body.');
    const asked = json.value as Static<typeof retryAllBody>;
    const { filter, limit = BULK_TASKS_MAX, cursor = null, dry_run: isDryRun = false } = asked;
    const { all = false, ...wanted } = filter;
    if (Object.keys(wanted).length === 0 && !all)
      return fieldError('validation_failed', '/filter', 'must select runs, or be {"all": true}');
    const range = readRange(filter);
    if (!range.ok) return range.error;
    const { fromMs } = range.value;
    let below = cursor === null ? range.value.below : readDeadLetterCursor(cursor);
    if (cursor !== null && below === null)
      return apiError('cursor_refused', 'the cursor does not come from this action');
    let [looked, matched, done] = [0, 0, 0];
    for (;;) {
      const slice = Math.min(ACTION_SLICE_TASKS, limit - looked);
      const listed = await context.node.listDeadLetters(below, slice);
      const answer = (at: DeadLetter | null): Answer => {
        const next = at === null ? null : deadLetterCursor(at);
        return { status: 200, body: JSON.stringify({ matched, done, next_cursor: next }) };
      };
      // If something has been done already, the answer says so, and the next request meets the failure, or none.
      if (!listed.ok)
        return done > 0 && below !== null ? answer(below) : unavailableError(listed.reason, listed.retryAfterMs);
      const { rows, through } = listed.value;
      const inRange = rows.filter(({ execution }) => (execution.endedAtMs ?? 0) >= fromMs);
      const concerned = inRange.filter(
        ({ task, execution }) => matchesTask(task, filter) && failedFor(execution, filter.reason),
      );
      const retried = isDryRun ? { done: 0, failure: null } : await retryAll(concerned, context);
      done += retried.done;
      if (retried.failure !== null) {
        matched += retried.done;
        return done > 0 && below !== null ? answer(below) : retried.failure;
      }
      looked += rows.length;
      matched += concerned.length;
      below = through;
      const isEnd = below === null || inRange.length < rows.length;
      // A slice that is not full had to look at many runs out of reach.
      if (!isEnd && looked < limit && rows.length === slice) continue;
      return answer(isEnd ? null : below);
    }
  },
};

interface Retried {
  readonly done: number;
  readonly failure: ApiError | null;
}

/** If a task was paused or cancelled in the meantime, that is no failure. */
async function retryAll(runs: readonly ExecutionWithTask[], { node, asked }: ApiContext): Promise<Retried> {
  const outcomes = await Promise.all(
    runs.map(({ execution: { taskId, run } }) => node.submit({ type: 'RetryRun', taskId, run, version: null }, asked)),
  );
  const failed = outcomes.find(({ outcome }) => outcome === 'unavailable' || outcome === 'unknown');
  return {
    done: outcomes.filter(({ outcome }) => outcome === 'committed').length,
    failure: failed === undefined || failed.outcome === 'committed' ? null : failedSubmit(failed),
  };
}

/**
 * Due times of all tasks that were missed during an outage and skipped. A person may want to run some of them again.
 */

const listMissed: Operation = {
  id: 'listMissed',
  method: 'GET',
  path: '/v1/missed',
  summary:
    'List the due times of all tasks that the misfire policy skipped, most recent first (only among the newest 50 events of each task)',
  query: pageQuery(EXECUTION_PAGE),
  success: { status: 200, description: 'One page.', schema: pageOf(missedSchema) },
  errors: ['cursor_refused'],
  async handle({ query }, { node }) {
    const page = readPage(query, EXECUTION_PAGE, readMissedCursor);
    if (!page.ok) return page.error;
    const { limit, after } = page.value;
    const read = await node.listMissed(after, limit + 1, consistencyOf(query));
    if (!read.ok) return unavailableError(read.reason, read.retryAfterMs);
    const { rows, through } = read.value;
    return pageAnswer(rows, limit, missedJson, ({ missed }) => missedCursor(missed), through && missedCursor(through));
  },
};

const missedJson = ({ task, missed }: MissedTimesWithTask): string =>
  JSON.stringify({
    task: namedTask(task),
    at: instantJson(missed.atMs),
    from: instantJson(missed.fromMs),
    through: instantJson(missed.throughMs),
    reason: task.records.find(({ atMs, fromMs }) => atMs === missed.atMs && fromMs === missed.fromMs)?.reason,
  });

export const failureOperations: readonly Operation[] = [
  listDeadLetters,
  listFailureCauses,
  listFailureGroups,
  retryRun,
  retryDeadLetters,
  listMissed,
];
