import { Type } from 'typebox';
import { closedObject } from '../../admin/schema-builders.ts';
import type { SubmitOutcome } from '../../rpc/outcomes.ts';
import type { RefusalCode } from '../../tasks/decide/command.ts';
import type { TaskId } from '../../tasks/task.ts';
import { submitOutcomeToApiError, toProblemJson } from '../responses/api-error.ts';
import { problemSchema } from '../responses/schemas.ts';

export const taskProblemSchema = closedObject({
  task_id: Type.String({ description: 'The id of the task.' }),
  error: problemSchema,
});

export const refusedSchema = Type.Optional(
  Type.Array(taskProblemSchema, {
    description:
      'Tasks that the action could not change; it continued past them. A task that has finished, or is already in the wanted state, is not listed. Absent if there are none.',
  }),
);

export interface TaskOutcome {
  readonly taskId: TaskId;
  readonly outcome: SubmitOutcome;
}

/** Returns the field `refused` of a bulk action. `alreadyDone` is the refusal of a task that needs no change. */
export function listRefusals(
  outcomes: readonly TaskOutcome[],
  alreadyDone?: RefusalCode,
): { readonly refused?: readonly object[] } {
  const harmless = ['task_not_found', 'task_finished', alreadyDone];
  const refused = outcomes.flatMap(({ taskId, outcome }) =>
    outcome.outcome === 'refused' && !harmless.includes(outcome.refusal.code)
      ? { task_id: taskId, error: toProblemJson(submitOutcomeToApiError(outcome)) }
      : [],
  );
  return refused.length === 0 ? {} : { refused };
}
