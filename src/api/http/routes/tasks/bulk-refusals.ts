import { Type } from 'typebox';
import type { SubmitOutcome } from '../../../../node/rpc/outcomes.ts';
import type { ProjectionPage } from '../../../../store/state/positions.ts';
import { splitByBodySize } from '../../../../tasks/callbacks/large-bodies.ts';
import type { ChangeCommand, RefusalCode } from '../../../../tasks/decide/command.ts';
import type { TaskId } from '../../../../tasks/task.ts';
import type { TaskSummary } from '../../../../tasks/task-summary.ts';
import { closedObject, nullable, optionalArray, optionalBoolean } from '../../../admin/schema-builders.ts';
import { BULK_TASKS_MAX, CURSOR_CHARS_MAX } from '../../limits.ts';
import { type ApiError, submitOutcomeToApiError } from '../../responses/api-error.ts';
import type { BodyOf } from '../../responses/checked-json.ts';
import { toProblemJson } from '../../responses/problem-json.ts';
import { problemSchema } from '../../responses/schemas.ts';
import type { ApiContext } from '../../route.ts';

/** The fields that a bulk request has beside its filter. */
export const buildBulkFields = (items: 'tasks' | 'runs') => ({
  limit: Type.Optional(
    Type.Integer({
      minimum: 1,
      maximum: BULK_TASKS_MAX,
      description: `The maximum number of ${items} to scan in this request; the default is ${BULK_TASKS_MAX}.`,
    }),
  ),
  cursor: Type.Optional(nullable('string', '`next_cursor` of the previous response.', { maxLength: CURSOR_CHARS_MAX })),
  dry_run: optionalBoolean(`Only count the ${items}, without changing them.`),
});

export const taskProblemSchema = closedObject({
  task_id: Type.String({ description: 'The id of the task.' }),
  error: problemSchema,
});

export const refusedSchema = optionalArray(taskProblemSchema, {
  description:
    'Tasks that the action could not change; it continued past them. A task that has finished, or is already in the wanted state, is not listed. Absent if there are none.',
});

export interface TaskOutcome {
  readonly taskId: TaskId;
  /** It lacks the changed task, because a request keeps the outcomes of all its batches. */
  readonly outcome: Exclude<SubmitOutcome, { readonly outcome: 'committed' }> | { readonly outcome: 'committed' };
}

/** Ends a page early if its tasks have large bodies, because every node loads the tasks that a batch changes (I10). */
export function takeFirstBatch<Row, Position>(
  page: ProjectionPage<Row, Position>,
  taskOf: (row: Row) => TaskSummary | undefined,
  positionOf: (row: Row) => Position,
): ProjectionPage<Row, Position> {
  const [rows = [], next] = splitByBodySize(page.rows, taskOf);
  const last = rows.at(-1);
  return next === undefined || last === undefined ? page : { rows, through: positionOf(last) };
}

export const submitAll = (
  commands: readonly ChangeCommand[],
  { node, requestContext }: ApiContext,
): Promise<readonly TaskOutcome[]> =>
  Promise.all(
    commands.map(async (command): Promise<TaskOutcome> => {
      const outcome = await node.submit(command, requestContext);
      return { taskId: command.taskId, outcome: outcome.outcome === 'committed' ? { outcome: 'committed' } : outcome };
    }),
  );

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
): { readonly refused?: BodyOf<typeof refusedSchema> } {
  const harmless = ['task_not_found', 'task_finished', 'request_completed', alreadyDone];
  const refused = outcomes.flatMap(({ taskId, outcome }) =>
    outcome.outcome === 'refused' && !harmless.includes(outcome.refusal.code)
      ? { task_id: taskId, error: toProblemJson(submitOutcomeToApiError(outcome)) }
      : [],
  );
  return refused.length === 0 ? {} : { refused };
}
