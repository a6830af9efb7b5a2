import { setImmediate as othersTurn } from 'node:timers/promises';
import { type Static, Type } from 'typebox';
import { invariant } from '../../invariant.ts';
import type { BulkItemOutcome, PutResult, WriteCommand } from '../../node/api.ts';
import { ok, type Result, refused } from '../../result.ts';
import type { TaskDraft } from '../../tasks/command.ts';
import type { TaskId } from '../../tasks/task.ts';
import { problemSchema, taskSchema } from '../answers/answer-schema.ts';
import {
  type ApiError,
  apiError,
  failedSubmit,
  fieldError,
  problemJson,
  refusalError,
  unavailableError,
} from '../answers/api-error.ts';
import { fieldName, taskJson } from '../answers/task-json.ts';
import { BULK_SLICE_TASKS, BULK_SLICES_AT_ONCE, BULK_TASKS_MAX, PAGE_CHARS_MAX } from '../limits.ts';
import type { ApiContext, Operation } from '../operation.ts';
import { itemsAt, type JsonBody, tooBroadAt } from '../requests/json-body.ts';
import { fieldErrors, schemaChecks } from '../requests/schema-checks.ts';
import { IDEMPOTENCY_HEADER, keyForm, readIdempotency, TRACE_HEADER, traceIn } from '../requests/shared-parameters.ts';
import { draftTask, inWords } from '../requests/task-draft.ts';
import { createTaskBody } from '../requests/task-schema.ts';
import { lastRun } from './task-operations.ts';

/**
 * Writes many tasks with one request. Tasks with a key are put, the others are created, and each has its own result.
 */

const bulkBody = Type.Object(
  {
    tasks: Type.Array(Type.Unknown(), {
      minItems: 1,
      maxItems: BULK_TASKS_MAX,
      description:
        'Each item is the body of a create request. A task with a key is created, changed or left unchanged, as with PUT.',
    }),
    idempotency_keys: Type.Optional(
      Type.Array(Type.String(keyForm()), {
        maxItems: BULK_TASKS_MAX,
        uniqueItems: true,
        description:
          'One for each task. A task without a key is then created as `POST /v1/tasks` does with this `Idempotency-Key`, and either request can repeat the other. The answer has the whole tasks, as far as it does not become too long.',
      }),
    ),
    dry_run: Type.Optional(Type.Boolean({ description: 'Only report what would be done.' })),
  },
  { additionalProperties: false },
);

const resultSchema = Type.Object(
  {
    result: Type.Unsafe<string>({
      type: 'string',
      enum: ['created', 'changed', 'unchanged', 'refused'],
      description: 'What became of this task.',
    }),
    task_id: Type.Unsafe<string | null>({ type: ['string', 'null'], description: 'Null if there is no task.' }),
    changed: Type.Array(Type.String(), { description: 'Names of the fields that had a different value.' }),
    over: Type.Optional(
      Type.Boolean({ description: 'True if the task was over so long ago that it is not kept. Nothing was created.' }),
    ),
    error: Type.Optional(problemSchema),
    task: Type.Optional(taskSchema),
  },
  { additionalProperties: false },
);

const fitsTask = schemaChecks({ schema: createTaskBody, method: 'POST', url: '/v1/tasks', httpPart: 'body' });

/** The same checks as for a single new task. */
function readTask(
  json: JsonBody,
  { defaults, rules }: ApiContext,
  traced: Pick<TaskDraft, 'trace'>,
): Result<WriteCommand, ApiError> {
  const broadAt = tooBroadAt(json.value);
  if (broadAt !== null) return refused(apiError('validation_failed', `${broadAt} has too many members`));
  if (fitsTask(json.value) !== true) {
    const errors = fieldErrors(fitsTask.errors ?? []);
    return refused(apiError('validation_failed', inWords(errors), errors));
  }
  const read = draftTask(json, defaults, rules);
  if (!read.ok) return read;
  const draft = { ...read.value, ...traced };
  const { key = null } = draft;
  return ok(
    key === null
      ? { type: 'CreateTask', draft, idempotency: null }
      : { type: 'PutTask', draft: { ...draft, key }, version: null },
  );
}

function answered({ result, changed, isOver: over }: PutResult, taskId: string | null, task?: string): string {
  const told = JSON.stringify({
    result,
    task_id: over === true ? null : taskId,
    changed: changed.map(fieldName),
    over,
  });
  return task === undefined ? told : `${told.slice(0, -1)},"task":${task}}`;
}

const refusedJson = (error: ApiError): string =>
  `{"result":"refused","task_id":${JSON.stringify(error.taskId)},"changed":[],"error":${problemJson(error)}}`;

function outcomeJson(outcome: BulkItemOutcome, tasks: ReadonlyMap<TaskId, string>): string {
  if (outcome.outcome !== 'committed') return refusedJson(failedSubmit(outcome));
  const { taskId, put, created } = outcome;
  return answered(put ?? { result: created ? 'created' : 'unchanged', changed: [] }, taskId, tasks.get(taskId));
}

const writeTasks: Operation = {
  id: 'writeTasks',
  method: 'POST',
  path: '/v1/tasks/bulk',
  summary: 'Create or change many tasks with one request',
  takesMany: true,
  body: bulkBody,
  headers: [{ ...IDEMPOTENCY_HEADER, form: keyForm(`/${BULK_TASKS_MAX - 1}`) }, TRACE_HEADER],
  success: {
    status: 200,
    description: 'The result for each task, in the same order. If one task is refused, the others are still written.',
    schema: Type.Object({ items: Type.Array(resultSchema) }, { additionalProperties: false }),
  },
  errors: ['idempotency_key_refused'],
  async handle({ json, headers }, context) {
    if (json === null) return apiError('body_missing', 'Send a JSON object as the body.');
    const { tasks, dry_run: isDryRun = false, idempotency_keys: keys } = json.value as Static<typeof bulkBody>;
    if (keys !== undefined && keys.length !== tasks.length)
      return fieldError('validation_failed', '/idempotency_keys', 'must have one key for each task');
    const texts = itemsAt(json.text, ['tasks']);
    // Each task has a key of its own, or gets one that is derived from the key of the request. So the whole request can
    // be repeated.
    const traced = traceIn(headers);
    const given = headers['idempotency-key'];
    const idempotencyOf = (at: number) =>
      keys === undefined
        ? readIdempotency(given, 'POST /v1/tasks/bulk', texts[at] ?? '', `/${at}`)
        : readIdempotency(keys[at], 'POST /v1/tasks', texts[at] ?? '');
    const room = { chars: keys === undefined ? 0 : PAGE_CHARS_MAX };
    // The last one is the longest. It is refused before anything is written.
    const longest = idempotencyOf(tasks.length - 1);
    if (!longest.ok) return longest.error;
    const slices: Promise<readonly string[] | ApiError>[] = [];
    const underWay = new Set<string>();
    for (let from = 0; from < tasks.length; from += BULK_SLICE_TASKS) {
      const writes = tasks.slice(from, from + BULK_SLICE_TASKS).map((value, offset) => {
        const at = from + offset;
        const write = readTask({ value, text: texts[at] ?? '' }, context, traced);
        const idempotency = idempotencyOf(at);
        if (!write.ok || write.value.type !== 'CreateTask' || !idempotency.ok) return write;
        return ok({ ...write.value, idempotency: idempotency.value });
      });
      for (const part of cutAtRepeats(writes, underWay)) {
        if (part.repeats) await Promise.all(slices);
        const slice = isDryRun ? rehearsed(part.writes, context) : written(part.writes, context, room);
        // It is waited for below. If it fails until then, it must not count as an error that nobody handles.
        slice.catch(() => {});
        slices.push(slice);
        await slices.at(-BULK_SLICES_AT_ONCE);
      }
      await othersTurn();
    }
    const items: string[] = [];
    for (const told of await Promise.all(slices)) {
      if ('failed' in told) return told;
      items.push(...told);
    }
    return { status: 200, body: `{"items":[${items.join(',')}]}` };
  },
};

interface Part {
  /** Whether it begins with a key that came before. It has to wait for what was said then. */
  readonly repeats: boolean;
  readonly writes: Result<WriteCommand, ApiError>[];
}

/**
 * A task that is put twice gets what was said last, so the second time must not be compared with the task as it was
 * before the first. `underWay` has the keys since the last cut.
 */
function cutAtRepeats(writes: readonly Result<WriteCommand, ApiError>[], underWay: Set<string>): readonly Part[] {
  let part: Part = { repeats: false, writes: [] };
  const parts = [part];
  for (const write of writes) {
    const key = write.ok ? (write.value.draft.key ?? null) : null;
    if (key !== null && underWay.has(key)) {
      underWay.clear();
      part = { repeats: true, writes: [] };
      parts.push(part);
    }
    if (key !== null) underWay.add(key);
    part.writes.push(write);
  }
  return parts.filter((one) => one.writes.length > 0);
}

async function written(
  writes: readonly Result<WriteCommand, ApiError>[],
  { node, asked }: ApiContext,
  room: Room,
): Promise<string[]> {
  const outcomes = await node.submitMany(commandsOf(writes), asked);
  const tasks = await wholeTasks(outcomes, node, room);
  return inOrder(writes, outcomes, (outcome) => outcomeJson(outcome, tasks));
}

/** How much of the answer is left for whole tasks. A task can have become long since it was created. */
interface Room {
  chars: number;
}

/** A task that could not be read is left out. Whoever asked can ask for it by its key. */
async function wholeTasks(
  outcomes: readonly BulkItemOutcome[],
  node: ApiContext['node'],
  room: Room,
): Promise<ReadonlyMap<TaskId, string>> {
  const whole = new Map<TaskId, string>();
  const ids = outcomes.flatMap((one) => (one.outcome === 'committed' ? [one.taskId] : []));
  if (room.chars <= 0) return whole;
  const read = await Promise.all(ids.map((taskId) => node.readTask(taskId)));
  const tasks = read.flatMap((one) => (one.ok && one.value !== undefined ? [one.value] : []));
  const seen = await node.readTaskViews(tasks, 1, 'stale');
  for (const one of seen.ok ? seen.value : []) {
    if (room.chars <= 0) break;
    const text = taskJson(one.task, lastRun(one));
    room.chars -= text.length;
    whole.set(one.task.taskId, text);
  }
  return whole;
}

async function rehearsed(
  writes: readonly Result<WriteCommand, ApiError>[],
  { node, asked }: ApiContext,
): Promise<string[] | ApiError> {
  const told = await node.dryRun(commandsOf(writes), asked);
  if (!told.ok) return unavailableError(told.reason, told.retryAfterMs);
  return inOrder(writes, told.value, (result) =>
    result.ok ? answered(result.value, null) : refusedJson(refusalError(result.error)),
  );
}

const commandsOf = (writes: readonly Result<WriteCommand, ApiError>[]): readonly WriteCommand[] =>
  writes.flatMap((write) => (write.ok ? [write.value] : []));

/** Puts the results of the node, which only saw what can be written, between those that were refused here. */
function inOrder<T>(
  writes: readonly Result<WriteCommand, ApiError>[],
  results: readonly T[],
  inJson: (result: T) => string,
): string[] {
  const left = results.values();
  return writes.map((write) => {
    if (!write.ok) return refusedJson(write.error);
    const { value: result } = left.next();
    invariant(result !== undefined, 'I10', 'a task has no result');
    return inJson(result);
  });
}

export const bulkOperations: readonly Operation[] = [writeTasks];
