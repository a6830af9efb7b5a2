import { Type } from 'typebox';
import { closedObject, countSchema } from '../../../admin/schema-builders.ts';
import { NAMESPACE_LIST_MAX } from '../../limits.ts';
import { consistencyQuerySchema, parseConsistency } from '../../requests/shared-parameters.ts';
import { unavailableError } from '../../responses/api-error.ts';
import { jsonResponse } from '../../responses/checked-json.ts';
import { defineRoute } from '../../route.ts';

const namespaceListSchema = closedObject({
  items: Type.Array(
    closedObject({
      name: Type.String({ description: 'The name of the namespace.' }),
      tasks: countSchema('The number of its scheduled and paused tasks.'),
    }),
  ),
  complete: Type.Boolean({
    description: 'False if there are too many namespaces to list or tasks to count. `tasks` is then a lower bound.',
  }),
});

export const listNamespacesRoute = defineRoute({
  id: 'listNamespaces',
  method: 'GET',
  path: '/v1/namespaces',
  summary: 'List the namespaces that have tasks. A token with a namespace gets only its own',
  query: consistencyQuerySchema,
  success: {
    status: 200,
    description: `Up to ${NAMESPACE_LIST_MAX} namespaces, sorted by name.`,
    schema: namespaceListSchema,
  },
  errors: [],
  async handle({ query, signal }, { node, caller }) {
    const consistency = parseConsistency(query);
    const inventory = await node.read('inventory', { filter: {} }, { consistency, signal });
    if (!inventory.ok) return unavailableError(inventory.reason, inventory.retryAfterMs);
    const indexed = await node.read('namespaces', NAMESPACE_LIST_MAX + 1, { consistency: 'stale' });
    if (!indexed.ok) return unavailableError(indexed.reason, indexed.retryAfterMs);
    const { namespaces: counts, isComplete } = inventory.value;
    const own = caller.namespace === null ? [] : [caller.namespace];
    const names = [...new Set([...own, ...indexed.value, ...counts.keys()])].sort();
    const items = names.slice(0, NAMESPACE_LIST_MAX).map((name) => ({ name, tasks: counts.get(name) ?? 0 }));
    return jsonResponse(namespaceListSchema, { items, complete: isComplete && items.length === names.length });
  },
});
