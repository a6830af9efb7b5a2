import { type Static, Type } from 'typebox';
import type { Execution } from '../../../../tasks/execution.ts';
import { JOB_MESSAGE_CHARS_MAX } from '../../../../tasks/limits.ts';
import { closedObject, enumSchema, nullable } from '../../../admin/schema-builders.ts';
import { parseBearerToken } from '../../auth/authenticate.ts';
import {
  type ApiError,
  apiError,
  invalidField,
  outcomeUnknownError,
  unavailableError,
} from '../../responses/api-error.ts';
import { stringifyAs } from '../../responses/checked-json.ts';
import { reportResponseSchema } from '../../responses/schemas.ts';
import { publicState, toTimestamp } from '../../responses/task-json.ts';
import { defineRoute } from '../../route.ts';

const STATUSES = ['running', 'succeeded', 'failed'] as const;

const reportBody = closedObject({
  status: enumSchema(
    STATUSES,
    '`running` resets the deadline. `succeeded` ends the run. After `failed`, the run is retried according to the `retry` policy of the task.',
  ),
  progress: Type.Optional(nullable('number', 'How much is done, in percent.', { minimum: 0, maximum: 100 })),
  message: Type.Optional(
    nullable('string', 'A human-readable message: the current step, or why the run failed.', {
      maxLength: JOB_MESSAGE_CHARS_MAX,
    }),
  ),
});

/**
 * Lets a target report the progress or result of a run. The callback's report token authenticates the request; targets
 * should not hold API tokens.
 */
export const reportRunRoute = defineRoute({
  id: 'reportExecution',
  method: 'POST',
  path: '/v1/executions/{execution_id}/report',
  ignoresRequestId: true,
  summary: 'Report the progress or the result of a run that the target has accepted',
  isPublic: true,
  usesReportToken: true,
  body: reportBody,
  success: {
    status: 200,
    description: 'The report was accepted, by this request or an earlier one.',
    schema: reportResponseSchema,
  },
  errors: ['report_token_refused', 'report_late', 'outcome_unknown'],
  async handle({ params, headers, json }, { node }) {
    if (json === null) return apiError('body_missing', 'Send a JSON object as the body.');
    const { status, progress = null, message = null } = json.value as Static<typeof reportBody>;
    // A lone surrogate has no UTF-8 encoding.
    if (message?.isWellFormed() === false) return invalidField('/message', 'must not contain half of a surrogate pair');
    const token = parseBearerToken(headers);
    if (token === undefined) return invalidTokenError('the request has no bearer token');
    const { execution_id: id = '' } = params;
    const result = await node.report(id, token, { status, progress, message });
    switch (result.outcome) {
      case 'taken':
        return { status: 200, body: serializeReportedRun(result.execution) };
      case 'forged':
        return invalidTokenError('the token does not belong to this run');
      case 'late':
        return apiError('report_late', result.message);
      case 'unavailable':
        return unavailableError(result.reason, result.retryAfterMs);
      case 'unknown':
        return outcomeUnknownError(result.taskId);
    }
  },
});

const invalidTokenError = (detail: string): ApiError => ({
  ...apiError('report_token_refused', detail),
  headers: { 'www-authenticate': 'Bearer realm="xcron report"' },
});

const serializeReportedRun = (execution: Execution) =>
  stringifyAs(reportResponseSchema, {
    id: execution.executionId,
    state: publicState(execution.state),
    deadline_at: execution.state === 'running' ? toTimestamp(execution.nextAttemptAtMs) : null,
  });
