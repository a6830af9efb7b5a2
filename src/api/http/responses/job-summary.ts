import { Type } from 'typebox';
import { callbackAtLastAttempt } from '../../../tasks/callbacks/callback-history.ts';
import type { Execution } from '../../../tasks/execution.ts';
import { getJobType } from '../../../tasks/jobs/job-type.ts';
import { PAYLOAD_PREVIEW_CHARS_MAX, previewPayload, type TaskSummary } from '../../../tasks/task-summary.ts';
import { closedObject, nullable } from '../../admin/schema-builders.ts';
import type { BodyOf } from './checked-json.ts';

/** What tells the jobs of one type apart in a list of runs. A caller who sees a run may also read its task's body. */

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

export type JobIdentity = Pick<BodyOf<typeof jobSummarySchema>, 'app' | 'name' | 'key'>;

/** Returns undefined for a task that is no job. */
export function toJobIdentity({ definition }: TaskSummary): JobIdentity | undefined {
  const { name, key = null } = definition;
  const job = getJobType(definition);
  if (job === null || name === null) return undefined;
  const app = name.slice(0, name.indexOf(':'));
  return { app, name: job, key: key?.startsWith(`${name}:`) ? key.slice(name.length + 1) : key };
}

/** `next` stands for the run that has not started yet. */
export function toJobSummary(
  task: TaskSummary,
  execution: Execution | 'next' | undefined,
): BodyOf<typeof jobSummarySchema> | undefined {
  const identity = toJobIdentity(task);
  if (identity === undefined) return undefined;
  const preview = execution === undefined ? null : findPreview(task, execution);
  return { ...identity, payload: preview?.text ?? null, payload_truncated: preview?.isTruncated ?? false };
}

function findPreview(task: TaskSummary, execution: Execution | 'next') {
  const callback = execution === 'next' ? task.definition.callback : findCallbackOfRun(task, execution);
  if (callback === null) return null;
  return 'preview' in callback ? callback.preview : previewPayload(callback.body);
}

/** A later enqueue with the same key replaces the task's payload, but not the one that this run has received. */
const findCallbackOfRun = (task: TaskSummary, execution: Execution) =>
  execution.own ??
  (execution.attempts.length === 0 ? task.definition.callback : callbackAtLastAttempt(task, execution));
