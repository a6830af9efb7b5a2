import { type Static, Type } from 'typebox';
import type { CancelTask } from '../../../../tasks/decide/command.ts';
import { isOneTimeJob } from '../../../../tasks/jobs/job-type.ts';
import { hasFollowUp, isOwnedSince, UNOWNED_VERSION } from '../../../../tasks/jobs/ownership.ts';
import { parseTaskId } from '../../../../tasks/task.ts';
import { closedObject } from '../../../admin/schema-builders.ts';
import { apiError, submitOutcomeToApiError, unavailableError } from '../../responses/api-error.ts';
import { jsonResponse } from '../../responses/checked-json.ts';
import { defineRoute } from '../../route.ts';

/** A cancellation is decided again if the job changes between the read and the write. */
const ATTEMPTS_MAX = 3;

const bodySchema = closedObject({
  version: Type.Optional(
    Type.Integer({ minimum: 0, description: 'The `version` from `POST /v1/jobs`. Required for a job with a key.' }),
  ),
});

const responseSchema = closedObject({
  cancelled: Type.Boolean({
    description: 'False if the job has finished, was replaced, is a schedule or does not exist.',
  }),
});

const respond = (cancelled: boolean) => jsonResponse(responseSchema, { cancelled });

export const cancelJobRoute = defineRoute({
  id: 'cancelJob',
  method: 'POST',
  path: '/v1/jobs/{id}/cancel',
  summary: 'Cancel the job of one call, but never a schedule or the job of another call with its key',
  params: { id: Type.String({ description: 'The `id` from `POST /v1/jobs`.' }) },
  body: bodySchema,
  bodyOptional: true,
  success: { status: 200, description: 'Whether this request cancelled the job.', schema: responseSchema },
  errors: ['task_busy', 'version_mismatch', 'outcome_unknown'],
  async handle({ params, json }, { node, requestContext }) {
    const taskId = parseTaskId(params.id ?? '');
    const { version } = (json?.value ?? {}) as Static<typeof bodySchema>;
    if (taskId === null || version === UNOWNED_VERSION) return respond(false);
    for (let attempt = 1; ; attempt += 1) {
      const read = await node.read('task', taskId);
      if (!read.ok) return unavailableError(read.reason, read.retryAfterMs);
      const task = read.value;
      if (task === undefined || !isOneTimeJob(task) || (version ?? 1) > task.version) return respond(false);
      if (version === undefined && task.definition.key !== undefined) {
        const message = 'this job has a key: send the version from its receipt, or cancel it by its key';
        return apiError('validation_failed', message);
      }
      const isOwned = version === undefined || isOwnedSince(task, version);
      // A stale version changes nothing. It is still submitted, so that a retried request gets its first outcome.
      const command: CancelTask = { type: 'CancelTask', taskId, version: isOwned ? task.version : version };
      const outcome = await node.submit(hasFollowUp(task) ? { ...command, ifQueued: true } : command, requestContext);
      if (outcome.outcome === 'committed') return respond(true);
      const error = submitOutcomeToApiError(outcome);
      if (error.code === 'task_finished' || error.code === 'task_not_found') return respond(false);
      const hasChanged = error.code === 'version_mismatch' || error.code === 'task_busy';
      if (hasChanged && !isOwned) return respond(false);
      if (!hasChanged || attempt === ATTEMPTS_MAX) return error;
    }
  },
});
