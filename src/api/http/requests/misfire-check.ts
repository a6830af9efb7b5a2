import type { TaskChanges } from '../../../tasks/decide/command.ts';
import { sendsAllRuns } from '../../../tasks/runs/sends-all-runs.ts';
import type { TaskDefinition } from '../../../tasks/task.ts';
import { type ApiError, invalidField } from '../responses/api-error.ts';
import { isOneTime } from './variable-checks.ts';

/**
 * Refuses `misfire: all` beside an `overlap` that drops runs. A one-time task has no second run to drop, and a task that
 * an earlier release has stored with the pair can be written again with it.
 */
export function checkNewMisfire(request: TaskChanges, before: TaskDefinition | undefined): ApiError | null {
  const { misfire = before?.misfire, overlap = before?.overlap } = request;
  if (misfire !== 'all' || overlap == null || sendsAllRuns({ misfire, overlap })) return null;
  const isStored = before?.misfire === misfire && before.overlap === overlap && before.schedule.kind !== 'once';
  if (isStored || isOneTime(request, before)) return null;
  const remedy = 'use "queue" to send them one after another, or set "misfire" to "latest"';
  return invalidField(
    '/overlap',
    `cannot be "${overlap}" with "misfire: all", because it would drop all missed runs but the latest: ${remedy}`,
  );
}
