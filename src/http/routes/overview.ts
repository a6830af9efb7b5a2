import { Type } from 'typebox';
import type { ExecutionWithTask } from '../../node/api.ts';
import { buildCountParameterSchema, EXECUTION_PAGE_LIMITS } from '../requests/pagination.ts';
import { CONSISTENCY_PARAMETER, consistencyQuerySchema, parseConsistency } from '../requests/shared-parameters.ts';
import { unavailableError } from '../responses/api-error.ts';
import { deadLetterSchema } from '../responses/schemas.ts';
import { serializeExecution, toTaskReference } from '../responses/task-json.ts';
import type { ApiRoute } from '../route.ts';

/** Routes for the overview: running executions, and the forecast for the next 24 hours. */

const noAdditionalProperties = { additionalProperties: false } as const;
const count = (description: string) => Type.Integer({ minimum: 0, description });

const listRunning: ApiRoute = {
  id: 'listRunning',
  method: 'GET',
  path: '/v1/running',
  summary: 'List the in-progress runs of all tasks, longest-running first',
  query: Type.Object(
    {
      limit: buildCountParameterSchema(
        EXECUTION_PAGE_LIMITS.max,
        `the maximum number of runs to list; the default is ${EXECUTION_PAGE_LIMITS.defaultSize}`,
      ),
      ...CONSISTENCY_PARAMETER,
    },
    noAdditionalProperties,
  ),
  success: {
    status: 200,
    description: 'Runs that are in progress, oldest first.',
    schema: Type.Object(
      {
        items: Type.Array(deadLetterSchema),
        more: Type.Boolean({ description: 'Whether more runs than these are in progress.' }),
      },
      noAdditionalProperties,
    ),
  },
  errors: [],
  async handle({ query }, { node }) {
    const limit = Number(query.limit ?? EXECUTION_PAGE_LIMITS.defaultSize);
    const read = await node.overview.running(limit, parseConsistency(query));
    if (!read.ok) return unavailableError(read.reason, read.retryAfterMs);
    const { runs, isTruncated } = read.value;
    return { status: 200, body: `{"items":[${runs.map(serializeRunWithTask).join(',')}],"more":${isTruncated}}` };
  },
};

export function serializeRunWithTask({ task, execution }: ExecutionWithTask): string {
  return `{"task":${JSON.stringify(toTaskReference(task))},"execution":${serializeExecution(execution)}}`;
}

const readForecast: ApiRoute = {
  id: 'readForecast',
  method: 'GET',
  path: '/v1/schedule/forecast',
  coversAllTasks: true,
  summary: 'Read how many runs of all tasks are due in each minute of the next 24 hours',
  query: consistencyQuerySchema,
  success: {
    status: 200,
    description: 'Numbers of runs. They are recomputed at most every 2 seconds.',
    schema: Type.Object(
      {
        from: Type.String({ format: 'date-time', description: 'The first minute.' }),
        minutes: Type.Array(count('Runs in this minute.'), {
          description: 'One number for each minute of the next 24 hours; the first one includes overdue runs.',
        }),
        complete: Type.Boolean({
          description:
            'False if there are too many tasks: for the tasks that are due later, only the next run is then counted.',
        }),
      },
      noAdditionalProperties,
    ),
  },
  errors: [],
  async handle({ query }, { node }) {
    const read = await node.overview.forecast(parseConsistency(query));
    if (!read.ok) return unavailableError(read.reason, read.retryAfterMs);
    const { fromMs, minutes, isComplete } = read.value;
    return {
      status: 200,
      body: JSON.stringify({ from: new Date(fromMs).toISOString(), minutes, complete: isComplete }),
    };
  },
};

export const overviewRoutes: readonly ApiRoute[] = [listRunning, readForecast];
