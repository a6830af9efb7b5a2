import { type TSchema, Type } from 'typebox';
import { DST_POLICIES } from '../../schedule/types.ts';
import { TASK_FIELD_ENTRIES } from '../../tasks/fields/task-fields.ts';
import { CALLBACK_METHODS } from '../../tasks/task.ts';
import { FAILING_TASKS_SCAN_MAX } from '../limits.ts';
import { enumSchema } from '../requests/task-schema.ts';
import { ERROR_CODES } from './error-catalogue.ts';

/** Response schemas for /openapi.json and the generated response types. Tests verify that real responses match them. */

const noAdditionalProperties = { additionalProperties: false } as const;
const id = Type.String({ pattern: '^[1-9][0-9]{0,18}$', description: 'The id of the task.' });
const count = (description: string) => Type.Integer({ minimum: 0, description });
/** All instants are RFC 3339, in UTC, with milliseconds. */
const timestampSchema = (description: string) => Type.String({ format: 'date-time', description });
const orNull = <T extends TSchema>(schema: T) => ({ ...schema, type: [(schema as { type?: string }).type, 'null'] });
const enumOrNull = (values: readonly string[]) => ({ type: ['string', 'null'], enum: [...values, null] }) as TSchema;
const EXECUTION_STATES = [
  'attempting',
  'running',
  'waiting',
  'succeeded',
  'failed',
  'skipped',
  'cancelled',
  'unknown',
] as const;
const toSchema = (schema: TSchema | object): TSchema => Type.Unsafe(schema as TSchema);

const runSummary = {
  properties: {
    id: Type.String({ description: 'The target gets it as webhook-id.' }),
    state: enumSchema(EXECUTION_STATES),
    scheduled_at: timestampSchema('When it was due.'),
    ended_at: toSchema(orNull(timestampSchema('Null while the execution runs or waits for its next attempt.'))),
    status: toSchema({ ...orNull(Type.Integer()), description: 'The HTTP status of the last answer.' }),
    error: toSchema({ ...orNull(Type.String()), description: 'Why there was no answer.' }),
    attempts: count('How many attempts there were.'),
  },
  required: ['id', 'state', 'scheduled_at', 'ended_at', 'status', 'error', 'attempts'],
  additionalProperties: false,
};

export const lastRunSchema = toSchema({
  type: ['object', 'null'],
  description: 'The newest execution; null before the first one, and after it was deleted.',
  ...runSummary,
});

/** Schemas of the task fields that are declared in the field table (`task-fields.ts`). */
const tableFields = Object.fromEntries(
  TASK_FIELD_ENTRIES.map(([name, { responseSchema, responseDescription }]) => [
    name,
    toSchema(
      responseDescription === undefined ? responseSchema : { ...responseSchema, description: responseDescription },
    ),
  ]),
);

const namespace = toSchema({
  ...orNull(Type.String()),
  description: 'The namespace of the task. Null if it has none.',
});

const callbackFields = {
  url: Type.String({ description: 'The URL that is called.' }),
  method: enumSchema(CALLBACK_METHODS),
  headers: toSchema({
    type: 'object',
    additionalProperties: { type: 'string' },
    description: 'The headers that the task sets.',
  }),
  body: Type.Optional(Type.Unknown({ description: 'The body exactly as it was given; absent if there is none.' })),
};

export const taskSchema = Type.Object(
  {
    id,
    namespace,
    key: toSchema({
      ...orNull(Type.String()),
      description: 'A key that its owner chose; no other scheduled or paused task of its namespace has it.',
    }),
    name: toSchema(orNull(Type.String())),
    tags: Type.Array(Type.String()),
    schedule: Type.String(),
    timezone: toSchema({ ...orNull(Type.String()), description: 'Null if the schedule needs none.' }),
    dst: toSchema(enumOrNull(DST_POLICIES)),
    callback: Type.Object(callbackFields, noAdditionalProperties),
    retry: Type.Object(
      { attempts: count('How many attempts are made at most.'), backoff: Type.String(), backoff_max: Type.String() },
      noAdditionalProperties,
    ),
    ...tableFields,
    state: enumSchema(['scheduled', 'paused', 'completed', 'cancelled']),
    version: Type.Integer({ minimum: 1, description: 'Increases with each change by its owner. The ETag names it.' }),
    next_at: toSchema(
      orNull(
        timestampSchema('When it is called next. Null while the task is paused, and after its schedule has ended.'),
      ),
    ),
    last_scheduled_at: toSchema(orNull(timestampSchema('The due time of the newest run.'))),
    run_count: count('Number of runs that were started.'),
    open_executions: count('Number of runs that have not finished.'),
    backfills: Type.Array(
      Type.Object(
        { next: timestampSchema('The due time that runs next.'), through: timestampSchema('The last due time.') },
        noAdditionalProperties,
      ),
      { description: 'What is left of backfills.' },
    ),
    last_run: lastRunSchema,
    created_at: timestampSchema('When it was created.'),
    updated_at: timestampSchema('When its owner last changed it.'),
    finished_at: toSchema(orNull(timestampSchema('When it was completed or cancelled.'))),
    over: Type.Optional(
      Type.Literal(true, {
        description:
          'True in the answer to a `PUT` if the task was over so long ago that it is not kept any more. Nothing was created.',
      }),
    ),
  },
  noAdditionalProperties,
);

/** A task as a list item, with optional extra fields. */
export const listedTaskSchema = Type.Object(
  {
    ...taskSchema.properties,
    recent_runs: Type.Optional(
      Type.Array(
        toSchema({
          type: 'object',
          properties: { run: count('Its number among the runs of the task.'), ...runSummary.properties },
          required: ['run', ...runSummary.required],
          additionalProperties: false,
        }),
        { description: 'Newest first. Present if `runs` was given.' },
      ),
    ),
    failing_since: Type.Optional(
      Type.String({ format: 'date-time', description: 'Present in the list of failing tasks.' }),
    ),
  },
  noAdditionalProperties,
);

export const taskPageSchema = Type.Object(
  {
    items: Type.Array(listedTaskSchema),
    total: Type.Optional(
      count(
        `How many tasks are failing, of ${FAILING_TASKS_SCAN_MAX} that were looked at. Present on the first page of the list of failing tasks.`,
      ),
    ),
    more: Type.Optional(
      Type.Boolean({ description: 'Whether others were not looked at for `total`. Present together with it.' }),
    ),
    next_cursor: toSchema({ ...orNull(Type.String()), description: 'Null on the last page.' }),
  },
  noAdditionalProperties,
);

const attemptSchema = Type.Object(
  {
    number: count('Counted from 1.'),
    node_id: Type.String({ description: 'The node that had to send the attempt.' }),
    incarnation: count('How often that node had been started by then.'),
    task_version: count('The version of the task that was sent.'),
    result: enumSchema(['open', 'succeeded', 'failed', 'lost', 'withheld']),
    claimed_at: timestampSchema('When the attempt was assigned to the node.'),
    started_at: toSchema(orNull(timestampSchema('When the request was sent.'))),
    ended_at: toSchema(orNull(timestampSchema('When the answer was complete, or the attempt was given up.'))),
    status: toSchema({ ...orNull(Type.Integer()), description: 'The HTTP status of the answer.' }),
    error: toSchema({ ...orNull(Type.String()), description: 'Why there was no answer.' }),
    excerpt: toSchema({
      ...orNull(Type.String()),
      description:
        'The beginning of the response (200 bytes of a successful one, 1,024 of others), or the message with which the target reported the end.',
    }),
    report: toSchema({
      type: ['object', 'null'],
      description: 'The last report of a target that still worked on the run.',
      properties: {
        at: timestampSchema('When the report came.'),
        progress: { ...orNull(Type.Number()), description: 'In percent.' },
        message: { ...orNull(Type.String()), description: 'What the target says about it.' },
      },
      required: ['at', 'progress', 'message'],
      additionalProperties: false,
    }),
  },
  noAdditionalProperties,
);

export const executionSchema = Type.Object(
  {
    id: Type.String({ description: 'Sent to the target as webhook-id; the same for all attempts.' }),
    task_id: id,
    run: count('Its number among the runs of the task.'),
    trigger: enumSchema(
      ['schedule', 'manual', 'backfill'],
      'What started it: `schedule`, `manual` by hand, or `backfill` by hand for a due time in the past.',
    ),
    scheduled_at: timestampSchema('When it was due.'),
    late: Type.Boolean({ description: 'Whether it started more than a second after its due time.' }),
    state: enumSchema(EXECUTION_STATES),
    failures: count('How many attempts have failed.'),
    next_attempt_at: toSchema(orNull(timestampSchema('When the next attempt is due.'))),
    deadline_at: toSchema(
      orNull(
        timestampSchema(
          'While the target works on the run: when it has to report at the latest. Otherwise the attempt has failed.',
        ),
      ),
    ),
    created_at: timestampSchema('When it was created.'),
    ended_at: toSchema(orNull(timestampSchema('Null while it runs or waits for its next attempt.'))),
    attempts: Type.Array(attemptSchema),
    body: Type.Optional(
      Type.Unknown({
        description: 'The body of this run, if it was started with one of its own. Lists do not have this field.',
      }),
    ),
    sent: Type.Optional(
      toSchema({
        ...orNull(
          Type.Object({ task_version: count('The version of the task.'), ...callbackFields }, noAdditionalProperties),
        ),
        description:
          'What the newest attempt has sent, with secrets by name. Null if the task was changed since and this was not kept. Absent before the first attempt, and in lists.',
      }),
    ),
  },
  noAdditionalProperties,
);

export const reportResponseSchema = Type.Object(
  {
    id: Type.String({ description: 'The id of the run.' }),
    state: enumSchema(EXECUTION_STATES),
    deadline_at: toSchema(
      orNull(timestampSchema('When the target has to report next at the latest. Null after the end of the run.')),
    ),
  },
  noAdditionalProperties,
);

export const taskReferenceSchema = Type.Object(
  {
    id,
    namespace,
    key: toSchema({ ...orNull(Type.String()), description: 'The key of the task.' }),
    name: toSchema({ ...orNull(Type.String()), description: 'The name of the task.' }),
    state: taskSchema.properties.state,
  },
  noAdditionalProperties,
);

export const deadLetterSchema = Type.Object(
  { task: taskReferenceSchema, execution: executionSchema },
  noAdditionalProperties,
);

export const failureGroupSchema = Type.Object(
  {
    task: taskReferenceSchema,
    target: Type.String({ description: 'Scheme, host and port of the callback.' }),
    reason: Type.String({ description: 'The HTTP status or the error of the last attempt.' }),
    count: count('How many runs failed for this reason, among those that this page covers.'),
    first_at: timestampSchema('When the first of them failed.'),
    last_at: timestampSchema('When the last of them failed.'),
    newest: toSchema({
      ...orNull(executionSchema),
      description: 'The newest of these runs, or null if it was just deleted.',
    }),
  },
  noAdditionalProperties,
);

const runsAndTasks = (description: string) =>
  Type.Object(
    { runs: count('How many runs.'), tasks: count('Of how many tasks.') },
    { ...noAdditionalProperties, description },
  );

export const failureCausesSchema = Type.Object(
  {
    items: Type.Array(
      Type.Object(
        {
          target: Type.String({ description: 'Scheme, host and port of the callbacks. The filter `origin` takes it.' }),
          reason: Type.String({ description: 'The HTTP status or the error of the last attempt.' }),
          runs: count('How many runs failed for this reason, among those that this page covers.'),
          tasks: count('Of how many tasks.'),
          first_at: timestampSchema('When the first of them failed.'),
          last_at: timestampSchema('When the last of them failed.'),
        },
        noAdditionalProperties,
      ),
    ),
    retriable: Type.Object(
      {
        at_least_once: runsAndTasks('Of tasks whose runs may be sent again.'),
        at_most_once: runsAndTasks('Of tasks whose runs must not be sent twice.'),
      },
      {
        ...noAdditionalProperties,
        description:
          'What can be retried of all these runs, by the `delivery` of their tasks. Those of paused and cancelled tasks are left out.',
      },
    ),
    next_cursor: toSchema({ ...orNull(Type.String()), description: 'Null on the last page.' }),
  },
  noAdditionalProperties,
);

const skippedReason = Type.String({
  description:
    'Why they were left out. `no_sender`: no node could send them, or all scheduling was paused. `overlap`: the run before was still going. ' +
    '`no_room`: its target or limit had no room. `target_down`: its target did not answer. `node_lost`: a node had the run already when all ' +
    'nodes were lost, so it may have been sent. `changed`, `calendar_changed`: the task or a calendar was changed. Absent if it was not recorded.',
});

export const missedRunsSchema = Type.Object(
  {
    task: taskReferenceSchema,
    at: timestampSchema('When these due times were skipped.'),
    from: timestampSchema('The first skipped due time.'),
    through: timestampSchema('The end of the skipped range, just before the due time that was sent.'),
    reason: Type.Optional(skippedReason),
  },
  noAdditionalProperties,
);

export const taskRecordSchema = Type.Object(
  {
    at: timestampSchema('When it happened.'),
    type: Type.String({ description: 'What happened, such as `TaskUpdated`.' }),
    by: Type.String({ description: 'Who did it, such as `token:ci` or `schedule`.' }),
    from: Type.Optional(timestampSchema('The first due time that was skipped.')),
    through: Type.Optional(timestampSchema('The end of the skipped range.')),
    reason: Type.Optional(skippedReason),
    changed: Type.Optional(Type.Array(Type.String(), { description: 'The fields that a change has set.' })),
    before: Type.Optional(
      Type.Object(
        {
          schedule: Type.Optional(Type.String({ description: 'The schedule until then.' })),
          timezone: Type.Optional(Type.String({ description: 'The time zone until then.' })),
        },
        { ...noAdditionalProperties, description: 'The schedule and time zone that a change has replaced.' },
      ),
    ),
  },
  noAdditionalProperties,
);

export const pageSchema = (item: TSchema): TSchema =>
  Type.Object(
    {
      items: Type.Array(item),
      next_cursor: toSchema({ ...orNull(Type.String()), description: 'Null on the last page.' }),
    },
    noAdditionalProperties,
  );

export const previewSchema = Type.Object(
  {
    next: Type.Array(
      Type.Object(
        {
          at: timestampSchema('The due time.'),
          local: Type.String({ description: 'The same in the time zone of the schedule, with its offset.' }),
          note: Type.Optional(
            Type.String({ description: 'How a clock change or a policy of the task has moved this time.' }),
          ),
        },
        noAdditionalProperties,
      ),
    ),
    text: Type.String({ description: 'The schedule in words.' }),
    note: Type.Optional(Type.String({ description: 'A remark on all of these times, or why there are none.' })),
  },
  noAdditionalProperties,
);

export const healthSchema = Type.Object(
  {
    ready: Type.Boolean({ description: 'Whether the node takes requests.' }),
    state: Type.String({ description: 'The state of the node, such as `recovering` or `serving`.' }),
    reason: toSchema({ ...orNull(Type.String()), description: 'Why it does not take requests.' }),
    warnings: Type.Optional(
      Type.Array(Type.String(), {
        description: 'Problems that an operator should know about, although the node works.',
      }),
    ),
  },
  noAdditionalProperties,
);

export const problemSchema = Type.Object(
  {
    type: Type.String({ description: 'The code as a URN, such as `urn:xcron:error:task_not_found`.' }),
    title: Type.String({ description: 'The code in words.' }),
    status: Type.Integer({ description: 'The HTTP status.' }),
    code: enumSchema(ERROR_CODES, 'For programs. It does not change.'),
    detail: Type.String({ description: 'What is wrong, for people.' }),
    errors: Type.Array(
      Type.Object(
        {
          path: Type.String({ description: 'Which field is wrong, as a JSON Pointer such as `/callback/url`.' }),
          message: Type.String({ description: 'What is wrong there.' }),
        },
        noAdditionalProperties,
      ),
    ),
    task_id: Type.Optional(id),
  },
  noAdditionalProperties,
);
