import { Type } from 'typebox';
import { QUOTA_VALUE_MAX } from '../tasks/cluster/quotas.ts';
import { NAMESPACE_PATTERN } from '../tasks/namespaced-key.ts';
import { defineWriteOperation } from './write-operations.ts';

const countSchema = (minimum: number, description: string) =>
  Type.Optional(
    Type.Unsafe<number | null>({ type: ['integer', 'null'], minimum, maximum: QUOTA_VALUE_MAX, description }),
  );

const toChange = (name: string, value: unknown) =>
  value === undefined ? {} : { [name]: value === null ? null : Number(value) };

export const setQuotaOperation = defineWriteOperation({
  name: 'set-quota',
  summary: 'Set the quotas of a namespace; an omitted quota keeps its value, and null removes it',
  input: Type.Object(
    {
      namespace: Type.String({ pattern: NAMESPACE_PATTERN, description: 'The namespace. It need not have tasks yet.' }),
      tasks: countSchema(0, 'The maximum number of unfinished tasks. Existing tasks stay if they exceed it.'),
      in_flight: countSchema(1, 'The maximum number of requests in flight, across all nodes. Further runs are queued.'),
    },
    { additionalProperties: false },
  ),
  operation: ({ namespace, tasks, in_flight }) => ({
    type: 'set-quota',
    namespace: String(namespace),
    changes: { ...toChange('tasks', tasks), ...toChange('inFlight', in_flight) },
  }),
});
