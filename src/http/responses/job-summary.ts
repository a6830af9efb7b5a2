import { Type } from 'typebox';
import { closedObject, nullable } from '../../admin/schema-builders.ts';
import { callbackAtLastAttempt } from '../../tasks/callbacks/callback-history.ts';
import type { Execution } from '../../tasks/execution.ts';
import { getJobType } from '../../tasks/jobs/job-type.ts';
import type { Task } from '../../tasks/task.ts';
import type { TaskSummary } from '../../tasks/task-summary.ts';
import { extractRawJson } from '../../text/json-span.ts';

/** What tells the jobs of one type apart in a list of runs. A caller who sees a run may also read its task's body. */

const PAYLOAD_PREVIEW_CHARS_MAX = 200;

export const jobSummarySchema = Type.Optional(
  closedObject(
    {
      app: Type.String({ description: 'The worker name.' }),
      name: Type.String({ description: 'The job type.' }),
      key: nullable('string', 'The key with which the job was enqueued.'),
      payload: nullable(
        'string',
        `The first ${PAYLOAD_PREVIEW_CHARS_MAX} characters of the run's \`data\`, as JSON text. Null if it has none, or if it is no longer stored.`,
      ),
      payload_truncated: Type.Boolean({ description: 'The payload is longer.' }),
    },
    { description: 'Present if the task is a job.' },
  ),
);

/** Returns undefined for a task that is no job. */
export function toJobIdentity({ definition }: TaskSummary) {
  const { name, key = null } = definition;
  const job = getJobType(definition);
  if (job === null || name === null) return undefined;
  const app = name.slice(0, name.indexOf(':'));
  return { app, name: job, key: key?.startsWith(`${name}:`) ? key.slice(name.length + 1) : key };
}

/** `next` stands for the run that has not started yet. */
export function toJobSummary(task: Task, execution: Execution | 'next' | undefined): object | undefined {
  const identity = toJobIdentity(task);
  if (identity === undefined) return undefined;
  const payload = execution === undefined ? null : findPayload(task, execution);
  return {
    ...identity,
    payload: payload?.slice(0, PAYLOAD_PREVIEW_CHARS_MAX).toWellFormed() ?? null,
    payload_truncated: payload !== null && payload.length > PAYLOAD_PREVIEW_CHARS_MAX,
  };
}

/** A later enqueue with the same key replaces the task's payload, but not the one that this run has received. */
function findPayload(task: Task, execution: Execution | 'next'): string | null {
  if (execution === 'next') return extractRawJson(task.definition.callback.body ?? '{}', ['data']);
  const callback = execution.attempts.length === 0 ? task.definition.callback : callbackAtLastAttempt(task, execution);
  const body = (execution.own ?? callback)?.body ?? null;
  return body === null ? null : extractRawJson(body, ['data']);
}
