import { setImmediate as othersTurn } from 'node:timers/promises';
import { type Static, Type } from 'typebox';
import type { SchedulerNode } from '../../node/api.ts';
import { ok, type Result, refused } from '../../result.ts';
import { isFutureRun } from '../../tasks/ahead.ts';
import {
  type BackfillRequest,
  type BackfillScan,
  EMPTY_BACKFILL_SCAN,
  replannedAtMs,
  scanBackfillDueTimes,
} from '../../tasks/backfill.ts';
import type { DecisionContext } from '../../tasks/decide.ts';
import { nextPollAtMs } from '../../tasks/due-times.ts';
import { type Execution, hasOpenAttempt } from '../../tasks/execution.ts';
import type { Task } from '../../tasks/task.ts';
import { taskSchema } from '../answers/answer-schema.ts';
import { type ApiError, apiError, failedSubmit, fieldError, unavailableError } from '../answers/api-error.ts';
import { instantJson } from '../answers/task-json.ts';
import { BACKFILL_SLICE_TIMES, BACKFILL_TIMES_MAX, EXECUTION_PAGE_ITEMS_MAX, UPDATE_TRIES_MAX } from '../limits.ts';
import type { Operation } from '../operation.ts';
import { IF_MATCH_HEADER, readConditions } from '../requests/conditions.ts';
import { IDEMPOTENCY_HEADER, readIdempotency, traceIn } from '../requests/shared-parameters.ts';
import { draftRunBody, INSTANT_IN_WORDS, readInstant } from '../requests/task-draft.ts';
import { asSeen, findTask } from '../requests/task-name.ts';
import { instant, noBody } from '../requests/task-schema.ts';
import { taskAnswer } from './task-operations.ts';

/** Single runs by hand: one now, in addition to the schedule, or the next one left out. */

const runBody = Type.Object(
  {
    body: Type.Optional(
      Type.Unknown({
        description: 'A body for this run alone, in the same form as `callback.body` of a task.',
      }),
    ),
  },
  { additionalProperties: false },
);

const runTask: Operation = {
  id: 'runTask',
  method: 'POST',
  path: '/v1/tasks/{task_id}/run',
  summary: 'Run a task once now, in addition to its schedule; also a completed one that still exists',
  body: runBody,
  bodyOptional: true,
  headers: [IF_MATCH_HEADER, IDEMPOTENCY_HEADER],
  success: {
    status: 202,
    description:
      'The execution is committed and starts immediately. The answer is the current task. With the same Idempotency-Key, it is started only once.',
    schema: taskSchema,
    headers: {
      ETag: 'The version of the task, for If-Match.',
      Location: 'Path of the list of executions, newest first.',
    },
  },
  errors: [
    'task_not_found',
    'task_finished',
    'key_taken',
    'task_paused',
    'task_busy',
    'callback_body_too_large',
    'feature_level_too_low',
    'version_mismatch',
    'if_match_refused',
    'idempotency_key_refused',
    'idempotency_key_reused',
    'outcome_unknown',
  ],
  async handle(request, context) {
    const { json, headers } = request;
    const { node, asked, basePath } = context;
    const version = readConditions(headers);
    if (!version.ok) return version.error;
    const task = await findTask(request, node);
    if ('failed' in task) return task;
    const { taskId } = task;
    const own = json === null ? undefined : draftRunBody(json, task);
    if (own?.ok === false) return own.error;
    const about = `POST /v1/tasks/${taskId}/run`;
    const idempotency = readIdempotency(headers['idempotency-key'], about, json?.text ?? '');
    if (!idempotency.ok) return idempotency.error;
    const outcome = await node.submit(
      {
        type: 'RunTask',
        taskId,
        version: version.value,
        ...traceIn(headers),
        ...(own?.value === undefined ? {} : { own: own.value }),
        ...(idempotency.value === null ? {} : { idempotency: idempotency.value }),
      },
      asked,
    );
    if (outcome.outcome !== 'committed') return failedSubmit(outcome);
    return taskAnswer(node, outcome.task, 202, { location: `${basePath}/v1/tasks/${taskId}/executions` });
  },
};

const skipBody = Type.Object(
  {
    at: Type.Optional(
      instant(
        'The due time to skip, as `next_at` of the task shows it. So a repeated request does not skip another run.',
      ),
    ),
  },
  { additionalProperties: false },
);

const skipAnswer = Type.Object(
  {
    skipped_at: Type.String({ format: 'date-time', description: 'The due time of the run that is skipped.' }),
    next_at: Type.Unsafe<string | null>({
      type: ['string', 'null'],
      format: 'date-time',
      description: 'When the task is due after that. Null if this was its last run.',
    }),
  },
  { additionalProperties: false },
);

const skipRun: Operation = {
  id: 'skipRun',
  method: 'POST',
  path: '/v1/tasks/{task_id}/skip',
  summary: 'Skip the next run of a task',
  body: skipBody,
  bodyOptional: true,
  success: { status: 200, description: 'The skipped run.', schema: skipAnswer },
  errors: [
    'task_not_found',
    'task_finished',
    'task_paused',
    'task_busy',
    'schedule_exhausted',
    'run_not_next',
    'feature_level_too_low',
    'update_contended',
    'outcome_unknown',
  ],
  async handle(request, { node, asked, clock }) {
    const { at } = (request.json?.value ?? {}) as { readonly at?: string };
    const atMs = at === undefined ? null : readInstant(at);
    if (at !== undefined && atMs === null) return fieldError('validation_failed', '/at', INSTANT_IN_WORDS);
    for (let tries = 0; tries < UPDATE_TRIES_MAX; tries += 1) {
      const task = await findTask(request, node);
      if ('failed' in task) return task;
      const open = await newestOf(task, node);
      if ('failed' in open) return open;
      if (atMs !== null && wasSkipped(task, atMs)) return skipped(await asSeen(task, node), atMs);
      const dueAtMs = atMs ?? nextOf(task, open, clock.nowMs());
      if (dueAtMs === null && task.finishedAtMs === null && task.state === 'scheduled')
        return apiError('schedule_exhausted', 'the task has no further run');
      const command = { type: 'SkipRun', taskId: task.taskId, version: null, dueAtMs: dueAtMs ?? 0 } as const;
      const outcome = await node.submit(command, asked);
      if (outcome.outcome === 'committed') return skipped(await asSeen(outcome.task, node), command.dueAtMs);
      // The run has just begun, so another one is next. Or the same request has skipped it at the same time.
      const isOver = outcome.outcome === 'refused' && outcome.refusal.code === 'run_not_next';
      if (!isOver || (atMs !== null && tries > 0)) return failedSubmit(outcome);
    }
    return apiError('update_contended', `the next run began ${UPDATE_TRIES_MAX} times before it was skipped`);
  },
};

/** Executions are only needed if one may be held by a node before its due time. */
async function newestOf(
  task: Task,
  node: Pick<SchedulerNode, 'listExecutions'>,
): Promise<readonly Execution[] | ApiError> {
  if (task.runCount === 0) return [];
  const read = await node.listExecutions(task.taskId, null, EXECUTION_PAGE_ITEMS_MAX, 'stale');
  return read.ok ? (read.value ?? []) : unavailableError(read.reason, read.retryAfterMs);
}

function nextOf(task: Task, newest: readonly Execution[], nowMs: number): number | null {
  const held = newest.filter((execution) => hasOpenAttempt(execution) && isFutureRun(execution, nowMs));
  const nextAtMs = nextPollAtMs(task);
  const times = [...held.map(({ scheduledAtMs }) => scheduledAtMs), ...(nextAtMs === null ? [] : [nextAtMs])];
  return times.length === 0 ? null : Math.min(...times);
}

const wasSkipped = ({ records }: Task, atMs: number): boolean =>
  records.some(({ by, throughMs }) => by !== 'schedule' && throughMs === atMs);

const skipped = (task: Task, atMs: number) => ({
  status: 200,
  body: JSON.stringify({ skipped_at: new Date(atMs).toISOString(), next_at: instantJson(nextPollAtMs(task)) }),
});

/** Runs for due times in the past. Each request looks at a limited number of them, and says where to go on. */

const backfillBody = Type.Object(
  {
    from: instant('The beginning of the range (RFC 3339).'),
    to: Type.Optional(
      instant('Its end, which does not belong to it. By default now; what is still to come is left out.'),
    ),
    again: Type.Optional(
      Type.Boolean({
        description: 'Also run due times that have run already. A repeated request then runs them again.',
      }),
    ),
    limit: Type.Optional(
      Type.Integer({
        minimum: 1,
        maximum: BACKFILL_TIMES_MAX,
        description: `The most due times to look at in this request; the default is ${BACKFILL_TIMES_MAX}.`,
      }),
    ),
    dry_run: Type.Optional(Type.Boolean({ description: 'Only count the due times, without running them.' })),
  },
  { additionalProperties: false },
);

const instantOrNull = (description: string) =>
  Type.Unsafe<string | null>({ type: ['string', 'null'], format: 'date-time', description });

const backfillAnswer = Type.Object(
  {
    matched: Type.Integer({ minimum: 0, description: 'Number of due times that have not run yet.' }),
    done: Type.Integer({ minimum: 0, description: 'Number of runs that were requested; 0 with `dry_run`.' }),
    ran_already: Type.Integer({ minimum: 0, description: 'Number of due times that are left out.' }),
    first: instantOrNull('The first due time to run.'),
    last: instantOrNull('The last one.'),
    next_from: instantOrNull('Where to go on: send it as `from`. Null if this was the whole range.'),
  },
  { additionalProperties: false },
);

const backfillTask: Operation = {
  id: 'backfillTask',
  method: 'POST',
  path: '/v1/tasks/{task_id}/backfill',
  summary: 'Run the due times of a range in the past, except for those that have run already',
  body: backfillBody,
  success: { status: 200, description: 'What runs, and where to go on.', schema: backfillAnswer },
  errors: [
    'task_not_found',
    'task_finished',
    'key_taken',
    'task_paused',
    'task_busy',
    'feature_level_too_low',
    'update_contended',
    'outcome_unknown',
  ],
  async handle(request, { node, asked, clock }) {
    const { json } = request;
    if (json === null) return apiError('body_missing', 'Send a JSON object as the body.');
    const body = json.value as Static<typeof backfillBody>;
    const range = readRange(body, clock.nowMs());
    if (!range.ok) return range.error;
    for (let tries = 0; tries < UPDATE_TRIES_MAX; tries += 1) {
      const task = await findTask(request, node);
      if ('failed' in task) return task;
      const newest = await newestOf(task, node);
      if ('failed' in newest) return newest;
      const found = await find(task, newest, range.value, { nowMs: clock.nowMs(), planner: node.planner });
      if (body.dry_run === true || found.count === 0) return told(found, 0);
      const { fromMs: sinceMs, again } = range.value;
      const command = { type: 'BackfillTask', taskId: task.taskId, version: null, sinceMs, again } as const;
      const lookedUp = { spans: found.spans, replannedAtMs: replannedAtMs(task) };
      const outcome = await node.submit({ ...command, ...lookedUp }, asked);
      if (outcome.outcome === 'committed') return told(found, found.count);
      // Somebody else has asked for some of it in the meantime.
      if (outcome.outcome !== 'refused' || outcome.refusal.code !== 'version_mismatch') return failedSubmit(outcome);
    }
    return apiError('update_contended', `other changes interfered ${UPDATE_TRIES_MAX} times; try again`);
  },
};

type Range = BackfillRequest & { readonly limit: number };

function readRange(
  { from, to, again = false, limit = BACKFILL_TIMES_MAX }: Static<typeof backfillBody>,
  nowMs: number,
): Result<Range, ApiError> {
  const fromMs = readInstant(from);
  if (fromMs === null) return refused(fieldError('validation_failed', '/from', INSTANT_IN_WORDS));
  const toMs = to === undefined ? nowMs : readInstant(to);
  if (toMs === null) return refused(fieldError('validation_failed', '/to', INSTANT_IN_WORDS));
  if (toMs <= fromMs) return refused(fieldError('validation_failed', '/to', 'must be later than from'));
  return ok({ fromMs, toMs, again, limit });
}

/** Looks in slices, so that a long range does not hold up other requests. */
async function find(
  task: Task,
  newest: readonly Execution[],
  { limit, ...range }: Range,
  { nowMs, planner }: Pick<DecisionContext, 'nowMs' | 'planner'>,
): Promise<BackfillScan> {
  let found = EMPTY_BACKFILL_SCAN;
  for (let looked = 0; looked < limit; looked += BACKFILL_SLICE_TIMES) {
    const until = Math.min(limit, looked + BACKFILL_SLICE_TIMES);
    found = scanBackfillDueTimes(task, newest, range, { nowMs, planner, limit: until }, found);
    // It is at its end, or has as many separate ranges as it may have.
    if (found.nextFromMs === null || found.count + found.ranAlready < until) break;
    await othersTurn();
  }
  return found;
}

const printed = (ms: number | null | undefined): string | null => (ms == null ? null : new Date(ms).toISOString());

const told = ({ spans, count, ranAlready, nextFromMs }: BackfillScan, done: number) => ({
  status: 200,
  body: JSON.stringify({
    matched: count,
    done,
    ran_already: ranAlready,
    first: printed(spans[0]?.fromMs),
    last: printed(spans.at(-1)?.throughMs),
    next_from: printed(nextFromMs),
  }),
});

const stopBackfill: Operation = {
  id: 'stopBackfill',
  method: 'DELETE',
  path: '/v1/tasks/{task_id}/backfill',
  summary: 'Stop the backfills of a task; runs that have begun go on',
  body: noBody,
  bodyOptional: true,
  success: { status: 200, description: 'The task as it is now.', schema: taskSchema },
  errors: ['task_not_found', 'task_finished', 'update_contended', 'outcome_unknown'],
  async handle(request, { node, asked }) {
    for (let tries = 0; tries < UPDATE_TRIES_MAX; tries += 1) {
      const task = await findTask(request, node);
      if ('failed' in task) return task;
      if (task.backfills === undefined) return taskAnswer(node, task);
      const outcome = await node.submit({ type: 'StopBackfill', taskId: task.taskId, version: null }, asked);
      if (outcome.outcome === 'committed') return taskAnswer(node, outcome.task);
      if (outcome.outcome !== 'refused' || outcome.refusal.code !== 'version_mismatch') return failedSubmit(outcome);
    }
    return apiError('update_contended', `other changes interfered ${UPDATE_TRIES_MAX} times; try again`);
  },
};

export const runOperations: readonly Operation[] = [runTask, skipRun, backfillTask, stopBackfill];
