import type { RunFailure } from '../../node/api.ts';
import { DELIVERIES, type Delivery } from '../../tasks/fields/choices.ts';
import type { Task, TaskId } from '../../tasks/task.ts';
import { failureCausesSchema } from '../answers/answer-schema.ts';
import { instantJson } from '../answers/task-json.ts';
import { FAILURES_GROUPED_MAX } from '../limits.ts';
import type { Operation } from '../operation.ts';
import { deadLetterCursor, EXECUTION_PAGE, pageQuery, readDeadLetterCursor, readPage } from '../requests/page.ts';
import { consistencyOf } from '../requests/shared-parameters.ts';
import { FAILURE_FILTER, originOf, readFailures, readRange, reasonOf } from './failure-filter.ts';

/** Runs that failed for good, put together by target and reason: an outage of one target is then one line. */

/** Runs, and the tasks that they belong to. */
interface Tally {
  runs: number;
  readonly tasks: Set<TaskId>;
}

interface Cause extends Tally {
  readonly target: string;
  readonly newest: RunFailure;
  firstAtMs: number;
}

const tally = (): Tally => ({ runs: 0, tasks: new Set() });

function add(to: Tally, taskId: TaskId): void {
  to.runs += 1;
  to.tasks.add(taskId);
}

/** A paused task has to be resumed first, and a cancelled one calls nobody any more. */
const mayBeRetried = ({ state }: Task): boolean => state === 'scheduled' || state === 'completed';

export const listFailureCauses: Operation = {
  id: 'listFailureCauses',
  method: 'GET',
  path: '/v1/dead-letters/causes',
  summary: `List why runs of all tasks failed for good, grouped by target and reason, most recent first. Each page covers up to ${FAILURES_GROUPED_MAX} runs; \`next_cursor\` leads to earlier ones`,
  query: pageQuery(EXECUTION_PAGE, FAILURE_FILTER),
  success: { status: 200, description: 'One page.', schema: failureCausesSchema },
  errors: ['cursor_refused'],
  async handle({ query }, { node }) {
    const page = readPage(query, EXECUTION_PAGE, readDeadLetterCursor);
    if (!page.ok) return page.error;
    const range = readRange(query);
    if (!range.ok) return range.error;
    const { limit, after } = page.value;
    const causes = new Map<string, Cause>();
    const retriable: Readonly<Record<Delivery, Tally>> = { at_least_once: tally(), at_most_once: tally() };
    const next = await readFailures(node, {
      filter: query,
      range: range.value,
      after,
      consistency: consistencyOf(query),
      take(failure, task) {
        const target = originOf(task);
        const name = `${target} ${reasonOf(failure)}`;
        const known = causes.get(name);
        if (known === undefined && causes.size === limit) return false;
        const cause = known ?? { ...tally(), target, newest: failure, firstAtMs: failure.endedAtMs };
        causes.set(name, cause);
        add(cause, task.taskId);
        cause.firstAtMs = failure.endedAtMs;
        if (mayBeRetried(task)) add(retriable[task.definition.delivery], task.taskId);
        return true;
      },
    });
    if (!next.ok) return next.error;
    const items = [...causes.values()].map(({ target, newest, runs, tasks, firstAtMs }) => ({
      target,
      reason: reasonOf(newest),
      runs,
      tasks: tasks.size,
      first_at: instantJson(firstAtMs),
      last_at: instantJson(newest.endedAtMs),
    }));
    const sums = DELIVERIES.map((delivery) => {
      const { runs, tasks } = retriable[delivery];
      return [delivery, { runs, tasks: tasks.size }];
    });
    const next_cursor = next.value && deadLetterCursor(next.value);
    return { status: 200, body: JSON.stringify({ items, retriable: Object.fromEntries(sums), next_cursor }) };
  },
};
