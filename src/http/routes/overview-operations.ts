import { Type } from 'typebox';
import type { ExecutionWithTask } from '../../node/api.ts';
import { deadLetterSchema } from '../answers/answer-schema.ts';
import { unavailableError } from '../answers/api-error.ts';
import { executionJson, namedTask } from '../answers/task-json.ts';
import type { Operation } from '../operation.ts';
import { countText, EXECUTION_PAGE } from '../requests/page.ts';
import { CONSISTENCY, consistencyOf, consistencyQuery } from '../requests/shared-parameters.ts';

/** The running executions, and those of the next day. */

const closed = { additionalProperties: false } as const;
const count = (description: string) => Type.Integer({ minimum: 0, description });

const listRunning: Operation = {
  id: 'listRunning',
  method: 'GET',
  path: '/v1/running',
  summary: 'List the runs of all tasks that are under way, those that have run for longest first',
  query: Type.Object(
    {
      limit: countText(EXECUTION_PAGE.max, `the most runs to list; the default is ${EXECUTION_PAGE.standard}`),
      ...CONSISTENCY,
    },
    closed,
  ),
  success: {
    status: 200,
    description: 'Runs that are in progress. Those that began first come first.',
    schema: Type.Object(
      {
        items: Type.Array(deadLetterSchema),
        more: Type.Boolean({ description: 'Whether more runs than these are under way.' }),
      },
      closed,
    ),
  },
  errors: [],
  async handle({ query }, { node }) {
    const limit = Number(query.limit ?? EXECUTION_PAGE.standard);
    const read = await node.overview.running(limit, consistencyOf(query));
    if (!read.ok) return unavailableError(read.reason, read.retryAfterMs);
    const { runs, isTruncated } = read.value;
    return { status: 200, body: `{"items":[${runs.map(runOfTaskJson).join(',')}],"more":${isTruncated}}` };
  },
};

export function runOfTaskJson({ task, execution }: ExecutionWithTask): string {
  return `{"task":${JSON.stringify(namedTask(task))},"execution":${executionJson(execution)}}`;
}

const readForecast: Operation = {
  id: 'readForecast',
  method: 'GET',
  path: '/v1/schedule/forecast',
  ofAllTasks: true,
  summary: 'Read how many runs of all tasks are due in each minute of the next 24 hours',
  query: consistencyQuery,
  success: {
    status: 200,
    description: 'Numbers of runs. They are computed anew every 2 seconds at most.',
    schema: Type.Object(
      {
        from: Type.String({ format: 'date-time', description: 'The first minute.' }),
        minutes: Type.Array(count('Runs in this minute.'), {
          description: 'One number for each minute of the next 24 hours; the first one contains what is overdue.',
        }),
        complete: Type.Boolean({
          description:
            'False if there are too many tasks: then only the next run is counted of those that are due later.',
        }),
      },
      closed,
    ),
  },
  errors: [],
  async handle({ query }, { node }) {
    const read = await node.overview.forecast(consistencyOf(query));
    if (!read.ok) return unavailableError(read.reason, read.retryAfterMs);
    const { fromMs, minutes, isComplete } = read.value;
    return {
      status: 200,
      body: JSON.stringify({ from: new Date(fromMs).toISOString(), minutes, complete: isComplete }),
    };
  },
};

export const overviewOperations: readonly Operation[] = [listRunning, readForecast];
