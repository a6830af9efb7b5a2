import { Type } from 'typebox';
import type {
  Consistency,
  DuePosition,
  FailingTask,
  ProjectionPage,
  ReadOutcome,
  SchedulerNode,
  TaskFilter,
  TaskView,
} from '../../node/api.ts';
import type { CancelTask, PauseTask, ResumeTask } from '../../tasks/command.ts';
import { checkConditions } from '../../tasks/conditions.ts';
import { nextPollAtMs } from '../../tasks/due-times.ts';
import type { Execution } from '../../tasks/execution.ts';
import type { Task, TaskId, TaskState } from '../../tasks/task.ts';
import { NAMED_BY_KEY_PATTERN, TASK_KEY_CHARS_MAX } from '../../tasks/task-name.ts';
import { taskPageSchema, taskSchema } from '../answers/answer-schema.ts';
import {
  type ApiError,
  apiError,
  failedSubmit,
  fieldError,
  refusalError,
  tooMuchHeld,
  unavailableError,
} from '../answers/api-error.ts';
import type { ErrorCode } from '../answers/error-catalogue.ts';
import { instantJson, pageJson, runSummary, taskJson } from '../answers/task-json.ts';
import {
  FAILING_COUNTED_MAX,
  LIST_LOOKED_AT_MAX,
  NAME_CHARS_MAX,
  PAGE_CHARS_MAX,
  PAGE_SLICE_ITEMS,
  RECENT_RUNS_MAX,
  SEARCH_CHARS_MAX,
  TAG_CHARS_MAX,
  UPDATE_TRIES_MAX,
} from '../limits.ts';
import type { Answer, ApiContext, ApiRequest, Operation } from '../operation.ts';
import {
  CREATE_ONLY_HEADER,
  etagOf,
  IF_MATCH_HEADER,
  IF_NONE_MATCH_HEADER,
  readConditions,
} from '../requests/conditions.ts';
import {
  countText,
  failingCursor,
  nextCursor,
  pageQuery,
  readFailingCursor,
  readNextCursor,
  readPage,
  readTaskCursor,
  TASK_PAGE,
  taskCursor,
} from '../requests/page.ts';
import {
  consistencyOf,
  consistencyQuery,
  IDEMPOTENCY_HEADER,
  readIdempotency,
  TRACE_HEADER,
  traceIn,
} from '../requests/shared-parameters.ts';
import { draftChanges, draftTask } from '../requests/task-draft.ts';
import { findTask, findTaskId, readTaskName } from '../requests/task-name.ts';
import { createTaskBody, noBody, oneOf, updateTaskBody } from '../requests/task-schema.ts';

/** /v1/tasks: create, put, update, read and list tasks, and the actions on a single task. */

const TASK_ORDERS = ['oldest', 'newest', 'next'] as const;
const ETAG_TEXT = { ETag: 'The version of the task, for If-Match.' };
/** Errors in the fields of a task. */
const FIELDS_REFUSED: readonly ErrorCode[] = [
  'schedule_refused',
  'instant_past',
  'timezone_refused',
  'limit_unknown',
  'callback_url_refused',
  'callback_headers_refused',
  'callback_body_too_large',
  'task_too_large',
];

type Headers = Readonly<Record<string, string>>;

/** The answer with a task after a write, or after a linearizable read. */
export async function taskAnswer(
  node: Pick<SchedulerNode, 'readTaskViews'>,
  task: Task,
  status = 200,
  headers: Headers = {},
): Promise<Answer> {
  if (task.runCount === 0) return answerOf({ task, runs: [] }, status, headers);
  // Another node may have made the change, and this node may not have applied the newest run yet.
  const read = await node.readTaskViews([task], 1);
  const known = read.ok ? read : await node.readTaskViews([task], 1, 'stale');
  return answerOf((known.ok ? known.value[0] : undefined) ?? { task, runs: [] }, status, headers);
}

function answerOf(seen: TaskView, status: number, headers: Headers): Answer {
  const body = taskJson(seen.task, lastRun(seen));
  return { status, body, headers: { etag: etagOf(seen.task, body), ...headers } };
}

const createTask: Operation = {
  id: 'createTask',
  method: 'POST',
  path: '/v1/tasks',
  summary: 'Create a task',
  body: createTaskBody,
  headers: [IDEMPOTENCY_HEADER, TRACE_HEADER],
  success: {
    status: 201,
    description:
      'The task was created, or an earlier request with the same Idempotency-Key had created it (`Idempotent-Replayed: true`).',
    schema: taskSchema,
    headers: {
      ...ETAG_TEXT,
      Location: 'Path of the task.',
      'Idempotent-Replayed': '`true` if an earlier request had created the task.',
    },
  },
  errors: [
    ...FIELDS_REFUSED,
    'key_taken',
    'feature_level_too_low',
    'idempotency_key_refused',
    'idempotency_key_reused',
    'outcome_unknown',
  ],
  async handle({ json, headers }, { node, rules, defaults, asked, basePath }) {
    if (json === null) return apiError('body_missing', 'Send a JSON object as the body.');
    const idempotency = readIdempotency(headers['idempotency-key'], 'POST /v1/tasks', json.text);
    if (!idempotency.ok) return idempotency.error;
    const draft = draftTask(json, defaults, rules);
    if (!draft.ok) return draft.error;
    const outcome = await node.submit(
      { type: 'CreateTask', draft: { ...draft.value, ...traceIn(headers) }, idempotency: idempotency.value },
      asked,
    );
    if (outcome.outcome !== 'committed') return failedSubmit(outcome);
    const { task, created } = outcome;
    const location = `${basePath}/v1/tasks/${task.taskId}`;
    return created
      ? answerOf({ task, runs: [] }, 201, { location })
      : taskAnswer(node, task, 201, { location, 'idempotent-replayed': 'true' });
  },
};

export const putTask: Operation = {
  id: 'putTask',
  method: 'PUT',
  path: '/v1/tasks/{task_id}',
  summary:
    'Create the task with this key, or change it to match the body exactly. ' +
    'Missing fields get their default values; a paused task stays paused',
  params: {
    task_id: Type.String({
      pattern: NAMED_BY_KEY_PATTERN,
      maxLength: 'key:'.length + TASK_KEY_CHARS_MAX,
      description:
        '`key:` followed by the key of the task, such as `key:nightly-report`. A `key` in the body must be the same.',
    }),
  },
  body: createTaskBody,
  headers: [IF_MATCH_HEADER, CREATE_ONLY_HEADER, TRACE_HEADER],
  success: {
    status: 200,
    description: 'The task existed. It was changed, or it already matched and nothing was written.',
    schema: taskSchema,
    headers: {
      ...ETAG_TEXT,
      'Xcron-Result': '`created`, `changed` or `unchanged`.',
      Location: 'Path of the task, with its id.',
    },
  },
  otherwise: { status: 201, description: 'The task was created.' },
  errors: [...FIELDS_REFUSED, 'version_mismatch', 'if_match_refused', 'feature_level_too_low', 'outcome_unknown'],
  async handle(request, { node, rules, defaults, asked, basePath }) {
    const { json, headers } = request;
    if (json === null) return apiError('body_missing', 'Send a JSON object as the body.');
    const named = readTaskName(request);
    if (named === null || typeof named === 'string') {
      const detail =
        'PUT needs the key of a task, as in PUT /v1/tasks/key:nightly-report; a key has 1 to 200 characters, no control characters, and no spaces at the beginning or end';
      return apiError('validation_failed', detail);
    }
    const version = readConditions(headers);
    if (!version.ok) return version.error;
    const draft = draftTask(json, defaults, rules);
    if (!draft.ok) return draft.error;
    const { key } = named;
    if (draft.value.key != null && draft.value.key !== key)
      return fieldError('validation_failed', '/key', 'must be the same as the key in the path, or be left out');
    const outcome = await node.submit(
      { type: 'PutTask', draft: { ...draft.value, key, ...traceIn(headers) }, version: version.value },
      asked,
    );
    if (outcome.outcome !== 'committed') return failedSubmit(outcome);
    const { task, created, put } = outcome;
    const result = put?.result ?? (created ? 'created' : 'changed');
    return taskAnswer(node, task, result === 'created' ? 201 : 200, {
      location: `${basePath}/v1/tasks/${task.taskId}`,
      'xcron-result': result,
    });
  },
};

export const updateTask: Operation = {
  id: 'updateTask',
  method: 'PATCH',
  path: '/v1/tasks/{task_id}',
  summary: 'Change the given fields of a task; null removes a field (RFC 7396)',
  body: updateTaskBody,
  headers: [IF_MATCH_HEADER, TRACE_HEADER],
  success: {
    status: 200,
    description: 'The task as it is now.',
    schema: taskSchema,
    headers: ETAG_TEXT,
  },
  errors: [
    'task_not_found',
    'task_finished',
    ...FIELDS_REFUSED,
    'key_taken',
    'tags_refused',
    'feature_level_too_low',
    'version_mismatch',
    'update_contended',
    'if_match_refused',
    'outcome_unknown',
  ],
  async handle(request, { node, rules, defaults, asked }) {
    const { json } = request;
    if (json === null) return apiError('body_missing', 'Send a JSON object as the body.');
    const expected = readConditions(request.headers);
    if (!expected.ok) return expected.error;
    // The change is merged with the version that was read. If the task changed in between, it has to be merged again.
    for (let tries = 0; tries < UPDATE_TRIES_MAX; tries += 1) {
      const task = await findTask(request, node);
      if ('failed' in task) return task;
      const { taskId, version } = task;
      const changes = draftChanges(json, task, defaults, rules);
      if (!changes.ok) return changes.error;
      const unexpected = checkConditions(expected.value, task);
      if (unexpected !== null) return refusalError(unexpected);
      const traced = { ...changes.value, ...traceIn(request.headers) };
      const outcome = await node.submit({ type: 'UpdateTask', taskId, version, changes: traced }, asked);
      if (outcome.outcome === 'committed') return taskAnswer(node, outcome.task);
      if (outcome.outcome !== 'refused' || outcome.refusal.code !== 'version_mismatch') return failedSubmit(outcome);
    }
    return apiError('update_contended', `other changes interfered ${UPDATE_TRIES_MAX} times; try again`);
  },
};

const readTask: Operation = {
  id: 'readTask',
  method: 'GET',
  path: '/v1/tasks/{task_id}',
  summary: 'Read a task',
  query: consistencyQuery,
  headers: [IF_NONE_MATCH_HEADER],
  success: { status: 200, description: 'The task.', schema: taskSchema, headers: ETAG_TEXT },
  errors: ['task_not_found'],
  async handle(request, { node }) {
    const task = await findTask(request, node, consistencyOf(request.query));
    if ('failed' in task) return task;
    // This node has read the task, so it also knows the task's runs.
    const seen = await node.readTaskViews([task], 1, 'stale');
    return answerOf((seen.ok ? seen.value[0] : undefined) ?? { task, runs: [] }, 200, {});
  },
};

const listTasks: Operation = {
  id: 'listTasks',
  method: 'GET',
  path: '/v1/tasks',
  summary: 'List tasks',
  query: pageQuery(TASK_PAGE, {
    state: Type.Optional(oneOf<TaskState>(['scheduled', 'paused', 'completed', 'cancelled'])),
    tag: Type.Optional(Type.String({ minLength: 1, maxLength: TAG_CHARS_MAX, description: 'Tasks with this tag.' })),
    key: Type.Optional(
      Type.String({
        minLength: 1,
        maxLength: TASK_KEY_CHARS_MAX,
        description: 'Tasks that have this key, or had it when they finished.',
      }),
    ),
    name: Type.Optional(
      Type.String({
        minLength: 1,
        maxLength: NAME_CHARS_MAX,
        description:
          'Tasks whose name contains this text, in upper or lower case. The key stands in for a missing name.',
      }),
    ),
    search: Type.Optional(
      Type.String({
        minLength: 1,
        maxLength: SEARCH_CHARS_MAX,
        description:
          'Tasks whose name, key or callback URL contains this text. Upper and lower case only matter outside of ASCII. It takes longer than `name`: some seconds with a million tasks.',
      }),
    ),
    order: Type.Optional(
      oneOf(
        TASK_ORDERS,
        '`oldest` (the default) or `newest` first, or `next`: scheduled tasks by their next run. With `next` and another filter, a page can be shorter than `limit` although more follow.',
      ),
    ),
    failing: Type.Optional(
      oneOf(
        ['true'],
        '`true` lists tasks whose newest run has failed or is failing, the latest to begin first. It may be a second behind.',
      ),
    ),
    runs: countText(RECENT_RUNS_MAX, 'how many `recent_runs` each task has at most; without it, there are none'),
  }),
  success: { status: 200, description: 'One page.', schema: taskPageSchema },
  errors: ['cursor_refused'],
  async handle({ query }, context) {
    const filter = {
      ...(query.state === undefined ? {} : { state: query.state as TaskState }),
      ...(query.tag === undefined ? {} : { tag: query.tag }),
      ...(query.key === undefined ? {} : { key: { key: query.key } }),
      ...(query.name === undefined ? {} : { name: query.name }),
      ...(query.search === undefined ? {} : { search: query.search }),
      newestFirst: query.order === 'newest',
    };
    const shown = { runs: Number(query.runs ?? 0), consistency: consistencyOf(query) };
    if (query.failing !== undefined) {
      const page = readPage(query, TASK_PAGE, readFailingCursor);
      if (!page.ok) return page.error;
      return listFailing(context, { ...shown, limit: page.value.limit, filter }, page.value.after);
    }
    if (query.order === 'next') {
      const page = readPage(query, TASK_PAGE, readNextCursor);
      if (!page.ok) return page.error;
      return listByNextRun(context, { ...shown, limit: page.value.limit, filter }, page.value.after);
    }
    const page = readPage(query, TASK_PAGE, readTaskCursor);
    return page.ok ? listPage(context, filter, page.value, shown) : page.error;
  },
};

/** Reads the tasks in slices, so that neither the page nor the memory for it grows with the size of the tasks (I10). */
async function listPage(
  { node, heldAnswers }: ApiContext,
  filter: TaskFilter,
  { limit, after: from }: { readonly limit: number; readonly after: TaskId | null },
  { runs, consistency }: { readonly runs: number; readonly consistency: Consistency },
): Promise<Answer | ApiError> {
  const items: string[] = [];
  let chars = 0;
  let after = from;
  try {
    for (;;) {
      // One task more than needed is read, to know whether another page follows.
      const wanted = Math.min(limit - items.length + 1, PAGE_SLICE_ITEMS);
      const read = await node.listTasks(filter, after, wanted, consistency);
      if (!read.ok) return unavailableError(read.reason, read.retryAfterMs);
      // This node has just read the tasks, so it also knows their runs.
      const seen = await node.readTaskViews(read.value, Math.max(1, runs), 'stale');
      if (!seen.ok) return unavailableError(seen.reason, seen.retryAfterMs);
      for (const one of seen.value) {
        if (items.length === limit || chars >= PAGE_CHARS_MAX) {
          return { status: 200, body: pageJson(items, after === null ? null : taskCursor(after)) };
        }
        const text = listedTaskJson(one, runs);
        chars += text.length;
        heldAnswers.add(text.length);
        after = one.task.taskId;
        items.push(text);
      }
      if (read.value.length < wanted) return { status: 200, body: pageJson(items, null) };
      if (heldAnswers.isFull) return tooMuchHeld();
    }
  } finally {
    heldAnswers.add(-chars);
  }
}

/**
 * Lists of tasks in another order than that of their ids. Their indexes know nothing of names and tags. So a page with a
 * filter ends after a limited number of tasks, even if it is not full, and its cursor leads on.
 */
interface AskedList {
  readonly limit: number;
  readonly consistency: Consistency;
  readonly filter: TaskFilter;
  /** How many of its newest runs are shown with each task. */
  readonly runs: number;
}

interface Listed<Place> {
  readonly task: Task;
  readonly place: Place;
  readonly failingSinceMs?: number;
}

type ReadPart<Place> = (
  after: Place | null,
  limit: number,
) => Promise<ReadOutcome<ProjectionPage<Listed<Place>, Place>>>;

async function listFailing(
  context: ApiContext,
  asked: AskedList,
  after: FailingTask | null,
): Promise<Answer | ApiError> {
  const { overview } = context.node;
  const read: ReadPart<FailingTask> = async (below, limit) => {
    const found = await overview.failing(asked.filter, below, limit, asked.consistency);
    if (!found.ok) return found;
    const rows = found.value.rows.map(({ task, taskId, sinceMs }) => ({
      task,
      place: { taskId, sinceMs },
      failingSinceMs: sinceMs,
    }));
    return { ok: true, value: { rows, through: found.value.through } };
  };
  const [page, counted] = await Promise.all([
    listInParts(context, asked, after, read, failingCursor),
    after === null ? overview.failing(asked.filter, null, FAILING_COUNTED_MAX, asked.consistency) : null,
  ]);
  if ('failed' in page || counted?.ok !== true) return page;
  // The cursor stays at the end (sealed-cursors.ts).
  const { rows, through } = counted.value;
  return { ...page, body: `{"total":${rows.length},"more":${through !== null},${page.body.slice(1)}` };
}

function listByNextRun(context: ApiContext, asked: AskedList, after: DuePosition | null) {
  const { overview } = context.node;
  const read: ReadPart<DuePosition> = async (from, limit) => {
    const found = await overview.soonest(asked.filter, from, limit, asked.consistency);
    if (!found.ok) return found;
    const rows = found.value.rows.map((task) => ({
      task,
      place: { dueAtMs: nextPollAtMs(task) ?? 0, taskId: task.taskId, run: 0 },
    }));
    return { ok: true, value: { rows, through: found.value.through } };
  };
  return listInParts(context, asked, after, read, nextCursor);
}

async function listInParts<Place>(
  { node, heldAnswers }: ApiContext,
  { limit, runs }: AskedList,
  after: Place | null,
  read: ReadPart<Place>,
  cursorOf: (place: Place) => string,
): Promise<Answer | ApiError> {
  const items: string[] = [];
  let [chars, looked] = [0, 0];
  let place = after;
  try {
    for (;;) {
      const wanted = Math.min(PAGE_SLICE_ITEMS, limit - items.length);
      const part = await read(place, wanted);
      if (!part.ok) return unavailableError(part.reason, part.retryAfterMs);
      const { rows, through } = part.value;
      const tasks = rows.map(({ task }) => task);
      // This node has just read the tasks, so it also knows their runs.
      const seen = await node.readTaskViews(tasks, Math.max(1, runs), 'stale');
      if (!seen.ok) return unavailableError(seen.reason, seen.retryAfterMs);
      for (const [at, one] of seen.value.entries()) {
        const text = listedTaskJson(one, runs, rows[at]?.failingSinceMs);
        chars += text.length;
        heldAnswers.add(text.length);
        items.push(text);
      }
      place = through;
      looked += wanted;
      const isOver = items.length >= limit || chars >= PAGE_CHARS_MAX || looked >= LIST_LOOKED_AT_MAX;
      if (place === null || isOver)
        return { status: 200, body: pageJson(items, place === null ? null : cursorOf(place)) };
      if (heldAnswers.isFull) return tooMuchHeld();
    }
  } finally {
    heldAnswers.add(-chars);
  }
}

/** A task as a list shows it: with its newest runs, if they were asked for. */
function listedTaskJson({ task, runs: newest }: TaskView, runs: number, failingSinceMs?: number): string {
  const more = {
    ...(runs === 0
      ? {}
      : { recent_runs: newest.map((execution) => ({ run: execution.run, ...runSummary(execution) })) }),
    ...(failingSinceMs === undefined ? {} : { failing_since: instantJson(failingSinceMs) }),
  };
  const text = taskJson(task, lastRun({ task, runs: newest }));
  return Object.keys(more).length === 0 ? text : `${text.slice(0, -1)},${JSON.stringify(more).slice(1)}`;
}

/** The newest run of a task. Undefined if it has none, or if it is not kept any more. */
export const lastRun = ({ task, runs: [newest] }: TaskView): Execution | undefined =>
  newest?.run === task.runCount ? newest : undefined;

type OwnerCommand = PauseTask | ResumeTask | CancelTask;

async function command(
  type: OwnerCommand['type'],
  request: ApiRequest,
  { node, asked }: ApiContext,
): Promise<Task | ApiError> {
  const version = readConditions(request.headers);
  if (!version.ok) return version.error;
  const taskId = await findTaskId(request, node);
  if (typeof taskId !== 'string') return taskId;
  const outcome = await node.submit({ type, taskId, version: version.value }, asked);
  return outcome.outcome === 'committed' ? outcome.task : failedSubmit(outcome);
}

function action(
  name: 'pause' | 'resume',
  type: OwnerCommand['type'],
  summary: string,
  errors: readonly ErrorCode[],
): Operation {
  return {
    id: `${name}Task`,
    method: 'POST',
    path: `/v1/tasks/{task_id}/${name}`,
    summary,
    body: noBody,
    bodyOptional: true,
    headers: [IF_MATCH_HEADER],
    success: { status: 200, description: 'The task as it is now.', schema: taskSchema, headers: ETAG_TEXT },
    errors: ['task_not_found', 'task_finished', 'version_mismatch', 'if_match_refused', 'outcome_unknown', ...errors],
    async handle(request, context) {
      const done = await command(type, request, context);
      return 'failed' in done ? done : taskAnswer(context.node, done);
    },
  };
}

const pauseTask = action('pause', 'PauseTask', 'Pause a task', ['task_paused']);
const resumeTask = action(
  'resume',
  'ResumeTask',
  'Resume a paused task; due times that passed in the meantime are skipped',
  ['task_not_paused', 'schedule_exhausted'],
);

const deleteTask: Operation = {
  id: 'deleteTask',
  method: 'DELETE',
  path: '/v1/tasks/{task_id}',
  summary: 'Cancel a task: no more callbacks are sent; the task can still be read for seven days',
  body: noBody,
  bodyOptional: true,
  headers: [IF_MATCH_HEADER],
  success: { status: 200, description: 'The cancelled task.', schema: taskSchema, headers: ETAG_TEXT },
  errors: ['task_not_found', 'task_finished', 'version_mismatch', 'if_match_refused', 'outcome_unknown'],
  async handle(request, context) {
    const done = await command('CancelTask', request, context);
    return 'failed' in done ? done : taskAnswer(context.node, done);
  },
};

export const taskOperations: readonly Operation[] = [
  createTask,
  listTasks,
  readTask,
  pauseTask,
  resumeTask,
  deleteTask,
];
