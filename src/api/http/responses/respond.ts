import type { Logger } from 'pino';
import { UNAVAILABLE_RETRY_AFTER_MS } from '../../../node/service/limits.ts';
import type { WriteBatcher } from '../connections/write-batcher.ts';
import {
  type ApiContext,
  type ApiRequest,
  type ApiResponse,
  type ApiRoute,
  type HandlerResult,
  isApiError,
  type PageResponse,
  type StreamingResponse,
} from '../route.ts';
import { ORIGINAL_API_PREFIX, toErrorEnvelope, toOriginalApiErrorCode } from '../routes/tasks/original-api.ts';
import { type ApiError, apiError, outcomeUnknownError, unavailableError } from './api-error.ts';
import { decryptRequestCursor, encryptCursor } from './encrypted-cursors.ts';
import { ERROR_CATALOGUE } from './error-catalogue.ts';
import { toProblemJson } from './problem-json.ts';
import { serializeJson } from './raw-json.ts';

/**
 * The dependencies for running a route handler and turning its result or error into a response. Fastify and the fast
 * path both use them.
 */
export interface HandlerDeps {
  readonly context: ApiContext;
  readonly logger: Logger;
  readonly writeBatcher: WriteBatcher;
}

const selectErrorFormat = ({ path }: ApiRoute): ErrorFormat =>
  path.startsWith(ORIGINAL_API_PREFIX) ? 'envelope' : 'problem';

/** Runs the route's handler and passes the response to `onResponse` once, unless the read is aborted. */
export function handleRequest(
  route: ApiRoute,
  request: ApiRequest,
  deps: HandlerDeps,
  onResponse: (response: ApiResponse | StreamingResponse) => void,
): void {
  const run = (): void => runHandler(route, request, deps, onResponse);
  // Reads need no fsync, so they are not batched. They must also run immediately: if the client half-closes right after
  // the request, node:http sends only an immediate response.
  if (route.method === 'GET') run();
  else deps.writeBatcher.enqueue(run);
}

function runHandler(
  route: ApiRoute,
  request: ApiRequest,
  { context, logger }: HandlerDeps,
  onResponse: (response: ApiResponse | StreamingResponse) => void,
): void {
  const { cursorKey } = context.caller;
  const finish = (outcome: HandlerResult): void => {
    if (isApiError(outcome)) onResponse(toErrorResponse(outcome, selectErrorFormat(route)));
    else onResponse('page' in outcome ? serializePage(outcome, cursorKey) : outcome);
  };
  const fail = (error: unknown): void => {
    // The connection of an aborted read is closed, so there is nothing to send or to report.
    if (request.signal?.aborted === true && error instanceof Error && error.name === 'AbortError') return;
    finish(toShutdownError(error, route, context) ?? reportInternalError(error, route.method, route.path, logger));
  };
  let outcome: ReturnType<ApiRoute['handle']>;
  try {
    outcome = route.handle(cursorKey === null ? request : decryptRequestCursor(request, cursorKey), context);
  } catch (error) {
    fail(error);
    return;
  }
  if (outcome instanceof Promise) outcome.then(finish, fail);
  else finish(outcome);
}

/**
 * A node that stops closes its state without waiting for requests. Returns the error that sends the client of such a
 * request to another node, or null if the request failed for another reason.
 */
function toShutdownError(error: unknown, { method }: ApiRoute, { node }: ApiContext): ApiError | null {
  const isStorageError = error instanceof Error && error.name === 'StorageFailed';
  if (!isStorageError || node.health().state !== 'stopped') return null;
  // A write may have been committed before it read the state.
  return method === 'GET' ? unavailableError('stopping', UNAVAILABLE_RETRY_AFTER_MS) : outcomeUnknownError(null);
}

function serializePage({ page, nextCursor }: PageResponse, cursorKey: string | null): ApiResponse {
  const cursor = nextCursor === null || cursorKey === null ? nextCursor : encryptCursor(nextCursor, cursorKey);
  return { status: 200, body: serializeJson({ ...page, next_cursor: cursor }) };
}

/**
 * Logs the route and the error, but never headers or bodies (invariant I11). Returns the `internal_error` for the
 * client.
 */
export function reportInternalError(
  error: unknown,
  method: string,
  route: string | undefined,
  logger: Logger,
): ApiError {
  logger.error({ err: error, method, route }, 'unexpected error in a request');
  return apiError('internal_error', 'see the log of the node');
}

/** The error format: problem+json for /v1, the envelope for the original API. */
export type ErrorFormat = 'problem' | 'envelope';

/**
 * Converts an error to a response. The original API reports errors with status 200, except for server-level errors such
 * as a missing token or a malformed request.
 */
export function toErrorResponse(error: ApiError, format: ErrorFormat): ApiResponse {
  const { headers } = error;
  if (format === 'problem') {
    const { status } = ERROR_CATALOGUE[error.code];
    return {
      status,
      body: JSON.stringify(toProblemJson(error)),
      contentType: 'application/problem+json; charset=utf-8',
      headers,
    };
  }
  const { status, wholeServer } = ERROR_CATALOGUE[toOriginalApiErrorCode(error)];
  return { status: wholeServer === true ? status : 200, body: toErrorEnvelope(error), headers };
}
