import { hash } from 'node:crypto';
import type { RequestContext } from '../../../node/service/client-request.ts';
import type { CommandId } from '../../../tasks/decide/command.ts';
import type { CommandResult } from '../../../tasks/decide/request-record.ts';
import { COMMAND_RESULT_RETENTION_MS } from '../../../tasks/limits.ts';
import type { TaskId } from '../../../tasks/task.ts';
import { RECORDED_RESPONSE_CHARS_MAX, REQUEST_ID_CHARS_MAX } from '../limits.ts';
import { findTaskByName } from '../requests/task-lookup.ts';
import { type ApiError, apiError, outcomeUnknownError } from '../responses/api-error.ts';
import { ERROR_CATALOGUE } from '../responses/error-catalogue.ts';
import { taskSchema } from '../responses/schemas.ts';
import type { ApiContext, ApiRequest, ApiResponse, ApiRoute, HandlerResult, HeaderParameter } from '../route.ts';
import { buildTaskResponse } from './tasks/tasks.ts';

/** The HTTP side of I15 (tasks/decide/request-record.ts): which responses are recorded, and their replay. */

const ID_PATTERN = /^[\w.:-]+$/;

export const REQUEST_ID_HEADERS: readonly HeaderParameter[] = [
  {
    name: 'Xcron-Request-Id',
    description: `For ${COMMAND_RESULT_RETENTION_MS / 60_000} minutes, all copies of the request with this id take effect once.`,
    form: { pattern: ID_PATTERN.source, maxLength: REQUEST_ID_CHARS_MAX },
  },
  {
    name: 'Xcron-Request-Retry',
    description: '`true` on every copy after the first. Once it has completed, no other copy takes effect.',
    form: { pattern: '^(true|false)$' },
  },
];

export const takesRequestId = ({ method, ignoresRequestId }: ApiRoute): boolean =>
  method !== 'GET' && ignoresRequestId !== true;

export function acceptRequestId(route: ApiRoute): ApiRoute {
  const handle: ApiRoute['handle'] = (request, context) => {
    const { 'xcron-request-id': id, 'xcron-request-retry': retry = 'false' } = request.headers;
    if (retry !== 'true' && retry !== 'false') return headerError('Xcron-Request-Retry must be true or false');
    if (id === undefined) return route.handle(request, context);
    if (typeof id !== 'string' || !ID_PATTERN.test(id) || id.length > REQUEST_ID_CHARS_MAX)
      return headerError(`Xcron-Request-Id must have 1 to ${REQUEST_ID_CHARS_MAX} letters, digits and any of . : - _`);
    return isDryRun(request)
      ? route.handle(request, context)
      : handleCopy(id, retry === 'true', route, request, context);
  };
  return takesRequestId(route) ? { ...route, handle } : route;
}

const isDryRun = ({ query, json }: ApiRequest): boolean =>
  query.dry_run === 'true' || (json?.value as { readonly dry_run?: unknown } | null | undefined)?.dry_run === true;

/**
 * A replayed response can show later changes to the task, and omit `changed` and `dropped_runs`. After a node failure,
 * a repeated bulk action, backfill, calendar change or token revocation can omit what the other copy did, or get a 404
 * or 412.
 */
async function handleCopy(
  givenId: string,
  isRetry: boolean,
  route: ApiRoute,
  request: ApiRequest,
  context: ApiContext,
): Promise<HandlerResult> {
  const { node } = context;
  const id = deriveId(givenId, route, request, context);
  const isSingleWrite = route.success.schema === taskSchema;
  const requestContext = { ...context.requestContext, request: { id, isRetry, isSingleWrite } };

  const known = await node.read('requestRecord', id, { consistency: 'stale' });
  const result =
    (known.ok && known.value !== undefined ? await replayResponse(known.value, node) : null) ??
    (await route.handle(request, { ...context, requestContext }));
  const error = 'failed' in result ? result : null;
  if ('stream' in result || (error !== null && ERROR_CATALOGUE[error.code].status >= 500)) return result;

  const mustRecord = isRetry || ('needsRecord' in result && result.needsRecord === true);
  if (mustRecord) {
    const response = serializeResponse(result, isSingleWrite);
    const { outcome } = await node.recordResponse(
      { requestId: id, response, isRefusal: error !== null },
      requestContext,
    );
    if (outcome !== 'done') return isRetry ? outcomeUnknownError(null) : result;
  }
  const isCompleted = error?.code === 'request_completed' || (known.ok && known.value !== undefined);
  if (!mustRecord && !isCompleted) return result;
  const read = await node.read('requestRecord', id);
  if (!read.ok) return isRetry ? outcomeUnknownError(null) : result;
  const record = read.value;
  if (record?.kind !== 'task' || error === null) return (await replayResponse(record, node)) ?? result;
  // Another copy has made the change, which is why this one failed a check such as If-Match.
  return respondWithTask({ taskId: record.taskId, status: route.success.status, headers: {} }, node);
}

/** A response with a task, without its body. */
interface TaskReference extends Required<Pick<ApiResponse, 'status' | 'headers'>> {
  readonly taskId: TaskId;
}

async function respondWithTask(
  { taskId, status, headers }: TaskReference,
  node: ApiContext['node'],
): Promise<HandlerResult> {
  const task = await findTaskByName(taskId, node, 'stale');
  if (!('failed' in task)) return buildTaskResponse(node, task, status, headers);
  return task.code === 'task_not_found' ? task : outcomeUnknownError(taskId);
}

/** Returns null if the response is too large. A large task is recorded by its id. */
function serializeResponse(result: HandlerResult, isTask: boolean): string | null {
  const text = JSON.stringify(result);
  if (text.length <= RECORDED_RESPONSE_CHARS_MAX) return text;
  if (!isTask || !('body' in result)) return null;
  const { status, body, headers: { etag: _, ...headers } = {} } = result;
  const reference: TaskReference = { taskId: (JSON.parse(body) as { readonly id: TaskId }).id, status, headers };
  return JSON.stringify({ reference });
}

async function replayResponse(
  record: CommandResult | undefined,
  node: ApiContext['node'],
): Promise<HandlerResult | null> {
  if (record?.kind !== 'response' || record.response === null) return null;
  const result = JSON.parse(record.response) as HandlerResult | { readonly reference: TaskReference };
  return 'reference' in result ? respondWithTask(result.reference, node) : result;
}

/**
 * Whether the error of one item must fail a bulk request, so that its client sends another copy. The item may yet take
 * effect, an earlier copy may have written it, or a later copy has its outcome.
 */
export const needsAnotherCopy = ({ code }: ApiError, { request }: RequestContext): boolean =>
  request !== undefined &&
  (code === 'outcome_unknown' ||
    (request.isRetry ? ERROR_CATALOGUE[code].status === 503 : code === 'request_completed'));

const headerError = (detail: string): ApiError => apiError('validation_failed', detail);

/**
 * The same id from another caller, or with other content, is another request. The client's part comes first, because
 * ids that start with the time share the pages of the store.
 */
function deriveId(given: string, route: ApiRoute, request: ApiRequest, { caller }: ApiContext): CommandId {
  const { params, query, headers, json, file } = request;
  const content = file === undefined ? json?.text : hash('sha256', file);
  const conditions = [headers['if-match'], headers['if-none-match']];
  const head = JSON.stringify([caller.by, caller.namespace, caller.tags, route.id, params, query, conditions]);
  return `request/${given}/${hash('sha256', head + (content ?? ''), 'base64url').slice(0, 16)}` as CommandId;
}
