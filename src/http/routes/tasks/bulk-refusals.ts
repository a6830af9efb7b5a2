import { Type } from 'typebox';
import { closedObject } from '../../../admin/schema-builders.ts';
import type { SubmitOutcome } from '../../../rpc/outcomes.ts';
import type { ChangeCommand, RefusalCode } from '../../../tasks/decide/command.ts';
import type { TaskId } from '../../../tasks/task.ts';
import { type ApiError, submitOutcomeToApiError, toProblemJson } from '../../responses/api-error.ts';
import { problemSchema } from '../../responses/schemas.ts';
import type { ApiContext } from '../../route.ts';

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

export const submitAll = (
  commands: readonly ChangeCommand[],
  { node, requestContext }: ApiContext,
): Promise<readonly TaskOutcome[]> =>
  Promise.all(commands.map(async (one) => ({ taskId: one.taskId, outcome: await node.submit(one, requestContext) })));

export const countCommitted = (outcomes: readonly TaskOutcome[]): number =>
  outcomes.filter(({ outcome }) => outcome.outcome === 'committed').length;

/** Lists the outcomes that stop a bulk action. It continues past a refusal. */
export const listFailures = (outcomes: readonly TaskOutcome[]): readonly { taskId: TaskId; error: ApiError }[] =>
  outcomes.flatMap(({ taskId, outcome }) =>
    outcome.outcome === 'unavailable' || outcome.outcome === 'unknown'
      ? { taskId, error: submitOutcomeToApiError(outcome) }
      : [],
  );

/** Returns the field `refused` of a bulk action. `alreadyDone` is the refusal of a task that needs no change. */
export function listRefusals(
  outcomes: readonly TaskOutcome[],
  alreadyDone?: RefusalCode,
): { readonly refused?: readonly object[] } {
  const harmless = ['task_not_found', 'task_finished', 'request_completed', alreadyDone];
  const refused = outcomes.flatMap(({ taskId, outcome }) =>
    outcome.outcome === 'refused' && !harmless.includes(outcome.refusal.code)
      ? { task_id: taskId, error: toProblemJson(submitOutcomeToApiError(outcome)) }
      : [],
  );
  return refused.length === 0 ? {} : { refused };
}
