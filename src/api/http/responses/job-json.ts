import { Type } from 'typebox';
import type { JobView } from '../../../node/service/reads/task-views.ts';
import { type Attempt, countAttempts, type Execution } from '../../../tasks/execution.ts';
import { JOB_STATES, selectResultRun } from '../../../tasks/jobs/job-state.ts';
import { RETAINED_ATTEMPTS_MAX } from '../../../tasks/limits.ts';
import { describeAttemptError } from '../../../tasks/runs/attempt-errors.ts';
import { listInterruptions } from '../../../tasks/runs/interruptions.ts';
import {
  closedObject,
  countSchema,
  enumSchema,
  type JsonOf,
  nullable,
  nullableObject,
  optionalCount,
  timestampOrNull,
  timestampSchema,
} from '../../admin/schema-builders.ts';
import { type BodyOf, serializeAs } from './checked-json.ts';
import { type JobIdentity, toJobIdentity } from './job-summary.ts';
import type { JsonText } from './raw-json.ts';
import { executionSchema, taskReferenceSchema } from './schemas.ts';
import { toResultJson, toTimestamp } from './task-json.ts';

const errorSchema = closedObject({
  type: nullable('string', 'The class of the error that the handler threw.'),
  message: Type.String({ description: 'What went wrong.' }),
  stack: nullable('string', 'Its stack and causes.'),
});

export const jobViewSchema = closedObject({
  id: taskReferenceSchema.properties.id,
  namespace: taskReferenceSchema.properties.namespace,
  app: Type.String({ description: 'The worker name.' }),
  job: Type.String({ description: 'The job type.' }),
  key: nullable('string', 'The key with which the job was enqueued.'),
  run: countSchema('The run that this describes: by default the open or pending one, else the last.'),
  result_run: countSchema(
    'The run to await with `POST /v1/jobs/results`: the follow-up of a running key, if it has one.',
  ),
  state: enumSchema(
    JOB_STATES,
    '`scheduled` is due later, `queued` is due and waits, and `retrying` waits after a failed attempt. `paused` is paused individually: a pause of the job type changes no state. A job that has expired or was missed is `failed`.',
  ),
  progress: nullable('number', 'In percent; 100 after a success.'),
  message: nullable('string', 'The message that came with the progress.'),
  attempt: countSchema('The attempts that were used. Snoozes and interruptions do not count.'),
  interruptions: optionalCount(
    `How often in a row a stopping worker has interrupted the handler, among the ${RETAINED_ATTEMPTS_MAX} attempts that are retained. Absent if it is 0.`,
  ),
  result: executionSchema.properties.result,
  result_error: executionSchema.properties.result_error,
  error: nullableObject(
    errorSchema,
    'The error of the last failed attempt, or why the job never ran. Null after a success.',
  ),
  created_at: timestampSchema('When the job was enqueued.'),
  started_at: timestampOrNull('When the first attempt started.'),
  finished_at: timestampOrNull('When the run ended.'),
});

export function serializeJob(job: JobView): JsonText<JsonOf<typeof jobViewSchema>> {
  const { task, run, state, execution } = job;
  // Only a job has a view, so the identity is defined.
  const { app, name, key } = (toJobIdentity(task) ?? {}) as JobIdentity;
  // A success sets the progress to 100 and clears the message. A cancelled run shows only progress that was stored.
  const word = state === 'succeeded' ? { progress: 100, message: null } : execution?.attempts.at(-1)?.word;
  const first = execution?.attempts.find(hasStarted);
  const interruptions = execution === undefined ? 0 : listInterruptions(execution).length;
  return serializeAs(jobViewSchema, {
    id: task.taskId,
    namespace: task.definition.namespace ?? null,
    app,
    job: name,
    key,
    run,
    result_run: selectResultRun(task),
    state,
    progress: word?.progress ?? null,
    message: word?.message ?? null,
    attempt: execution === undefined ? 0 : countUsedAttempts(execution),
    interruptions: interruptions === 0 ? undefined : interruptions,
    ...(execution && toResultJson(execution)),
    error: state === 'succeeded' ? null : describeFailure(job),
    created_at: toTimestamp(task.createdAtMs),
    started_at: toTimestamp(first?.startedAtMs ?? first?.claimedAtMs ?? null),
    finished_at: toTimestamp(execution === undefined ? task.finishedAtMs : execution.endedAtMs),
  });
}

const hasStarted = ({ startedAtMs, result }: Attempt): boolean =>
  startedAtMs !== null || result === 'open' || result === 'lost';

/** An expiry is stored as a failed attempt that never started. */
const countUsedAttempts = (execution: Execution): number =>
  countAttempts(execution) - execution.attempts.filter((one) => one.result === 'failed' && !hasStarted(one)).length;

function describeFailure({ task, run, state, execution }: JobView): BodyOf<typeof errorSchema> | null {
  const failed = execution?.attempts.findLast(({ result, error }) => result === 'failed' || error !== null);
  if (failed !== undefined) {
    const { errorType: type = null, errorStack: stack = null, excerpt, error, status } = failed;
    const fallback = error === null ? `the attempt failed with status ${status}` : describeAttemptError(error);
    return { type, message: excerpt ?? fallback, stack };
  }
  if (state !== 'failed') return null;
  const isDeleted = execution === undefined && run <= task.runCount;
  return { type: null, message: isDeleted ? 'the failed run was deleted' : 'the run was missed', stack: null };
}
