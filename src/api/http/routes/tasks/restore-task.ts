import { dependsOnTaskId } from '../../../../schedule/preview.ts';
import { planRestore } from '../../../../tasks/decide/restore.ts';
import { checkMaskedChange } from '../../auth/masked-node.ts';
import { findTask } from '../../requests/task-lookup.ts';
import { emptyBodySchema } from '../../requests/task-schema.ts';
import { apiError, submitOutcomeToApiError } from '../../responses/api-error.ts';
import { taskSchema } from '../../responses/schemas.ts';
import { defineRoute } from '../../route.ts';
import { buildTaskResponse } from './tasks.ts';
import { addWriteEffects } from './write-effects.ts';

export const restoreTaskRoute = defineRoute({
  id: 'restoreTask',
  method: 'POST',
  path: '/v1/tasks/{task_id}/restore',
  summary: 'Restore a cancelled schedule as a new task',
  body: emptyBodySchema,
  bodyOptional: true,
  success: { status: 201, description: 'The new task.', schema: taskSchema },
  alternateStatus: { status: 200, description: 'The task that an earlier request has created.' },
  errors: [
    'task_not_found',
    'task_not_restorable',
    'key_taken',
    'schedule_refused',
    'limit_unknown',
    'quota_exceeded',
    'feature_level_too_low',
    'outcome_unknown',
  ],
  async handle(request, context) {
    const { node, requestContext } = context;
    const cancelled = await findTask(request, node);
    if ('failed' in cancelled) return cancelled;
    const command = planRestore(cancelled, dependsOnTaskId(cancelled.definition.schedule));
    if (!command.ok) return apiError('task_not_restorable', command.error);
    const maskError = checkMaskedChange(cancelled, {});
    if (maskError !== null) return maskError;
    const outcome = await node.submit(command.value, requestContext);
    const restoredAs = `task ${cancelled.taskId} was already restored as`;
    if (outcome.outcome === 'refused' && outcome.refusal.code === 'idempotency_key_reused')
      return apiError('task_not_restorable', `${restoredAs} a task that your token cannot access`);
    if (outcome.outcome !== 'committed') return submitOutcomeToApiError(outcome);
    const { task, created } = outcome;
    if (task.state === 'cancelled')
      return apiError(
        'task_not_restorable',
        `${restoredAs} ${task.taskId}, which was cancelled too: restore that task`,
      );
    return addWriteEffects(await buildTaskResponse(node, task, created ? 201 : 200), context, task);
  },
});
