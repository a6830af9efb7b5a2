import type { RunFailure } from '../../../../store/state/queries/failures.ts';
import { destinationOf } from '../../../../tasks/callbacks/destination.ts';
import type { DeliveryGuarantee } from '../../../../tasks/fields/choices.ts';
import { formatFailureReason } from '../../../../tasks/runs/failure-reason.ts';
import type { TaskId } from '../../../../tasks/task.ts';
import type { TaskSummary } from '../../../../tasks/task-summary.ts';
import { FAILURES_GROUPED_MAX } from '../../limits.ts';
import { buildPageQuerySchema, EXECUTION_PAGE_LIMITS, encodeDeadLetterCursor } from '../../requests/pagination.ts';
import { type BodyOf, pageResponse } from '../../responses/checked-json.ts';
import { failureCausesSchema } from '../../responses/schemas.ts';
import { toTimestamp } from '../../responses/task-json.ts';
import { defineRoute } from '../../route.ts';
import { FAILURE_FILTER_PARAMETERS, scanFailures } from './failure-filter.ts';

/** Dead letters grouped by target, job type, reason and error type, so that one outage or bug appears as one row. */

/** A count of runs, and the set of tasks that they belong to. */
interface RunCounter {
  runs: number;
  readonly tasks: Set<TaskId>;
}

interface Cause extends RunCounter {
  readonly target: string;
  readonly job: string | undefined;
  readonly newest: RunFailure;
  firstAtMs: number;
}

const createRunCounter = (): RunCounter => ({ runs: 0, tasks: new Set() });

function countRun(to: RunCounter, taskId: TaskId): void {
  to.runs += 1;
  to.tasks.add(taskId);
}

/**
 * Whether a task's runs can be retried. A paused task must be resumed first, and a cancelled task sends no more
 * callbacks.
 */
const mayBeRetried = ({ state }: TaskSummary): boolean => state === 'scheduled' || state === 'completed';

export const failureCausesRoute = defineRoute({
  id: 'listFailureCauses',
  method: 'GET',
  path: '/v1/dead-letters/causes',
  summary: `List the causes of dead letters across all tasks, grouped by target, job type, reason and error type, most recent first. Each page covers up to ${FAILURES_GROUPED_MAX} runs; \`next_cursor\` leads to earlier ones`,
  query: buildPageQuerySchema(EXECUTION_PAGE_LIMITS, FAILURE_FILTER_PARAMETERS),
  success: { status: 200, description: 'One page.', schema: failureCausesSchema },
  errors: ['cursor_refused'],
  async handle(request, { node }) {
    const causes = new Map<string, Cause>();
    const retriable: Readonly<Record<DeliveryGuarantee, RunCounter>> = {
      at_least_once: createRunCounter(),
      at_most_once: createRunCounter(),
    };
    const next = await scanFailures(node, request, (failure, task, limit) => {
      const { target, job: jobType } = destinationOf(task.definition);
      const job = jobType?.name;
      const name = JSON.stringify([target, job, formatFailureReason(failure), failure.errorType]);
      const existing = causes.get(name);
      if (existing === undefined && causes.size === limit) return false;
      const cause = existing ?? { ...createRunCounter(), target, job, newest: failure, firstAtMs: failure.endedAtMs };
      causes.set(name, cause);
      countRun(cause, task.taskId);
      cause.firstAtMs = failure.endedAtMs;
      if (mayBeRetried(task)) countRun(retriable[task.definition.delivery], task.taskId);
      return true;
    });
    if (!next.ok) return next.error;
    const items = [...causes.values()].map(toCauseJson);
    const counts = {
      at_least_once: toCountsJson(retriable.at_least_once),
      at_most_once: toCountsJson(retriable.at_most_once),
    };
    return pageResponse(
      failureCausesSchema,
      { items, retriable: counts },
      next.value && encodeDeadLetterCursor(next.value),
    );
  },
});

type CauseJson = BodyOf<typeof failureCausesSchema.properties.items.items>;

const toCountsJson = ({ runs, tasks }: RunCounter) => ({ runs, tasks: tasks.size });

const toCauseJson = ({ target, job, newest, firstAtMs, ...counter }: Cause): CauseJson => ({
  target,
  job,
  reason: formatFailureReason(newest),
  error_type: newest.errorType ?? undefined,
  ...toCountsJson(counter),
  first_at: toTimestamp(firstAtMs),
  last_at: toTimestamp(newest.endedAtMs),
});
