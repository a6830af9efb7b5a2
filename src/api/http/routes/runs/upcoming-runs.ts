import { Type } from 'typebox';
import { closedObject, timestampSchema } from '../../../admin/schema-builders.ts';
import { authorizeNamespace } from '../../auth/authorize.ts';
import { buildCountParameterSchema } from '../../requests/pagination.ts';
import { CONSISTENCY_PARAMETER, namespaceParameter, toReadOptions } from '../../requests/shared-parameters.ts';
import { unavailableError } from '../../responses/api-error.ts';
import { jsonResponse } from '../../responses/checked-json.ts';
import { taskReferenceSchema } from '../../responses/schemas.ts';
import { toTaskReference, toTimestamp } from '../../responses/task-json.ts';
import { defineRoute } from '../../route.ts';

const ITEMS_DEFAULT = 5;
const ITEMS_MAX = 100;

const upcomingRunsSchema = closedObject({
  items: Type.Array(
    closedObject({
      task: taskReferenceSchema,
      next_run_at: timestampSchema('When the next run is due. It is in the past if the run is held back.'),
    }),
    { description: 'One item for each schedule, soonest first.' },
  ),
});

export const upcomingRunsRoute = defineRoute({
  id: 'listUpcomingRuns',
  method: 'GET',
  path: '/v1/schedule/upcoming',
  summary: 'List the schedules that run next',
  query: closedObject({
    limit: buildCountParameterSchema(ITEMS_MAX, `the maximum number of items; the default is ${ITEMS_DEFAULT}`),
    namespace: namespaceParameter('Only the schedules of this namespace.'),
    ...CONSISTENCY_PARAMETER,
  }),
  success: { status: 200, description: 'The next runs that the token can see.', schema: upcomingRunsSchema },
  errors: [],
  async handle({ query, signal }, { node, caller }) {
    const { namespace } = query;
    const refusal = authorizeNamespace(namespace, caller);
    if (refusal !== null) return refusal;
    const params = { limit: Number(query.limit ?? ITEMS_DEFAULT), ...(namespace === undefined ? {} : { namespace }) };
    const read = await node.read('upcomingRuns', params, toReadOptions(query, signal));
    if (!read.ok) return unavailableError(read.reason, read.retryAfterMs);
    const items = read.value.map(({ task, atMs }) => ({ task: toTaskReference(task), next_run_at: toTimestamp(atMs) }));
    return jsonResponse(upcomingRunsSchema, { items });
  },
});
