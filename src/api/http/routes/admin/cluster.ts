import { type TObject, type TSchema, Type } from 'typebox';
import { ok, type Result } from '../../../../lib/base/result.ts';
import type { CommandId } from '../../../../tasks/decide/command.ts';
import { COMMAND_RESULT_RETENTION_MS } from '../../../../tasks/limits.ts';
import type { AdminError, AdminInput, AdminOperation, CheckedOperation } from '../../../admin/operation.ts';
import { ADMIN_OPERATIONS } from '../../../admin/operations.ts';
import { clusterStatusSchema, toClusterStatusJson } from '../../../admin/read-operations.ts';
import { closedObject, type JsonOf } from '../../../admin/schema-builders.ts';
import { buildIdempotencyKeyFormat, parseIdempotencyKey } from '../../requests/shared-parameters.ts';
import { type ApiError, apiError, outcomeUnknownError, unavailableError } from '../../responses/api-error.ts';
import { jsonResponse } from '../../responses/checked-json.ts';
import { ERROR_CATALOGUE } from '../../responses/error-catalogue.ts';
import { type ApiRequest, type ApiRoute, type CheckedRoute, defineRoute, type HeaderParameter } from '../../route.ts';

/** /v1/cluster: the cluster status, and one route for each admin operation. */

const readCluster = defineRoute({
  id: 'readCluster',
  method: 'GET',
  path: '/v1/cluster',
  summary: 'Read the state of the cluster, as this node sees it',
  success: { status: 200, description: 'The cluster.', schema: clusterStatusSchema },
  errors: [],
  handle: (_request, { node, host }) => jsonResponse(clusterStatusSchema, toClusterStatusJson(node, host)),
});

/**
 * The Idempotency-Key of admin operations. Unlike keys for new tasks, it is retained for a shorter time, and reuse is
 * never rejected.
 */
const ADMIN_IDEMPOTENCY_HEADER: HeaderParameter = {
  name: 'Idempotency-Key',
  description: `Makes the operation safe to retry for ${COMMAND_RESULT_RETENTION_MS / 60_000} minutes: the same request with the same key is executed only once. After that time, or with a different body, it counts as a new operation.`,
  form: buildIdempotencyKeyFormat(),
};

type CamelCase<Name extends string> = Name extends `${infer Head}-${infer Tail}`
  ? `${Head}${Capitalize<CamelCase<Tail>>}`
  : Name;

/** The route of each operation in a union. It sends the result, which `defineOperation` has checked. */
type AdminRoute<Operation> =
  Operation extends CheckedOperation<infer Name, infer Output>
    ? CheckedRoute<`${CamelCase<Name>}Cluster`, JsonOf<Output>>
    : never;

export function createAdminRoute<Operation extends AdminOperation>(operation: Operation): AdminRoute<Operation> {
  const { name, access, summary, input, output, errors } = operation;
  const isRead = access === 'read';
  const hasInput = Object.keys(input.properties).length > 0;
  const route: ApiRoute = {
    id: `${camelCase(name)}Cluster`,
    method: isRead ? 'GET' : 'POST',
    path: `/v1/cluster/${name}`,
    summary,
    role: operation.role ?? (isRead ? 'viewer' : 'operator'),
    ...(operation.scope === 'node' ? { ignoresRequestId: true as const } : {}),
    ...(operation.exposesAllTasks === true ? { coversAllTasks: true as const } : {}),
    ...(isRead
      ? hasInput
        ? { query: toQuerySchema(input) }
        : {}
      : { body: input, headers: [ADMIN_IDEMPOTENCY_HEADER] }),
    ...(isRead || needsBody(input) ? {} : { bodyOptional: true as const }),
    success: {
      status: 200,
      description: operation.successDescription ?? (isRead ? 'The current state.' : 'The operation is done.'),
      schema: output,
    },
    errors: isRead ? errors : [...errors, 'idempotency_key_refused'],
    async handle(request, { node, requestContext, host, rules }) {
      const requestId = isRead ? ok(null) : deriveCommandId(request, operation);
      if (!requestId.ok) return requestId.error;
      const inputValues = isRead ? parseQueryInput(request.query, input) : ((request.json?.value ?? {}) as AdminInput);
      const outcome = await operation.run(inputValues, {
        node,
        requestContext,
        host,
        rules,
        requestId: requestId.value,
      });
      return outcome.ok ? { status: 200, body: JSON.stringify(outcome.result) } : toApiError(outcome.error);
    },
  };
  return route as AdminRoute<Operation>;
}

function deriveCommandId({ headers, json }: ApiRequest, { name }: AdminOperation): Result<CommandId | null, ApiError> {
  const key = parseIdempotencyKey(headers['idempotency-key'], `POST /v1/cluster/${name}`, json?.text ?? '');
  if (!key.ok) return key;
  // The id includes the fingerprint, so the same key with a different request is a different operation.
  return ok(key.value === null ? null : (`key/${key.value.fingerprint}/${key.value.key}` as CommandId));
}

function toApiError({ code, detail, retryAfterMs, taskId }: AdminError): ApiError {
  if (code === 'outcome_unknown') return { ...outcomeUnknownError(taskId ?? null), detail };
  if (retryAfterMs === undefined) return apiError(code, detail);
  return { ...unavailableError('no_leader', retryAfterMs), code, detail: ERROR_CATALOGUE[code].meaning };
}

const camelCase = (name: string): string => name.replace(/-(\w)/g, (_, letter: string) => letter.toUpperCase());

const needsBody = (input: TObject): boolean => (input.required ?? []).length > 0;

/** Builds the query schema of a read operation. Its numeric inputs arrive as strings. */
function toQuerySchema(input: TObject): TSchema {
  const texts = Object.entries(input.properties).map(([name, schema]) => {
    const { description } = schema as { readonly description?: string };
    // A validation error continues "must be" with the description of a pattern.
    const meaning = description === undefined ? '' : `. ${description}`;
    const text = Type.String({ pattern: '^[0-9]{1,15}$', description: `a whole number${meaning}` });
    return [name, Type.Optional(text)] as const;
  });
  return closedObject(Object.fromEntries(texts));
}

function parseQueryInput(query: Readonly<Record<string, string>>, input: TObject): AdminInput {
  const bounds = input.properties as Readonly<Record<string, { readonly maximum?: number } | undefined>>;
  const numbers = Object.entries(query).map(([name, text]) => {
    const max = bounds[name]?.maximum;
    return [name, max === undefined ? Number(text) : Math.min(Number(text), max)] as const;
  });
  return Object.fromEntries(numbers);
}

export const clusterRoutes = [
  readCluster,
  ...ADMIN_OPERATIONS.filter((operation) => operation.name !== 'status').map(createAdminRoute),
];
