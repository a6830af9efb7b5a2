import { closedObject, nullable } from '../../../admin/schema-builders.ts';
import { consistencyQuerySchema, parseConsistency } from '../../requests/shared-parameters.ts';
import { apiError, unavailableError } from '../../responses/api-error.ts';
import { jsonResponse } from '../../responses/checked-json.ts';
import { defineRoute } from '../../route.ts';

const usageSchema = (subject: string) =>
  closedObject({
    quota: nullable('integer', `The maximum number of ${subject}. Null is unlimited.`),
    used: nullable('integer', `The current number of ${subject}. Null if there is no quota.`),
  });

const quotaSchema = closedObject({
  tasks: usageSchema('unfinished tasks'),
  in_flight: usageSchema('requests in flight'),
});

export const readQuotaRoute = defineRoute({
  id: 'readQuota',
  method: 'GET',
  path: '/v1/namespaces/{namespace}/quota',
  summary: 'Read the quotas of a namespace and their usage',
  query: consistencyQuerySchema,
  success: {
    status: 200,
    description: 'The quotas. Only an operator can change them, with `POST /v1/cluster/set-quota`.',
    schema: quotaSchema,
  },
  errors: [],
  async handle({ params: { namespace = '' }, query, signal }, { node, caller }) {
    if (caller.tags !== null)
      return apiError('forbidden', 'this request covers a whole namespace, but your token is scoped to tags');
    const read = await node.read('quota', namespace, { consistency: parseConsistency(query) });
    if (!read.ok) return unavailableError(read.reason, read.retryAfterMs);
    const { tasks = null, inFlight = null, unfinishedTasks } = read.value;
    // The node is scoped to the namespace in the path.
    const running = inFlight === null ? null : await node.read('running', undefined, { consistency: 'stale', signal });
    if (running?.ok === false) return unavailableError(running.reason, running.retryAfterMs);
    const requests = running?.value.runs.filter(({ execution }) => execution.state !== 'running').length ?? null;
    return jsonResponse(quotaSchema, {
      tasks: { quota: tasks, used: unfinishedTasks },
      in_flight: { quota: inFlight, used: requests },
    });
  },
});
