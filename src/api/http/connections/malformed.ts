import type { IncomingMessage, ServerResponse } from 'node:http';
import type { Socket } from 'node:net';
import type { Duplex } from 'node:stream';
import type { Clock } from '../../../lib/base/clock.ts';
import { REQUEST_HEADERS_MAX } from '../limits.ts';
import { type ApiError, apiError } from '../responses/api-error.ts';
import { ERROR_CATALOGUE } from '../responses/error-catalogue.ts';
import { toProblemJson } from '../responses/problem-json.ts';
import { getStatusText } from './fast-path.ts';

/**
 * Responds to input that cannot be parsed as HTTP, or that has timed out. There is no response object, so the error is
 * written to the socket. Earlier requests on the connection may have had side effects, so their responses are sent first.
 */
export interface MalformedRequestHandler {
  /** Records a request whose head has been parsed, together with its response object. */
  track(request: IncomingMessage, response: ServerResponse): void;
  respond(error: Error & { readonly code?: string }, socket: Socket): void;
  /**
   * Whether the error is the response to this request, which must then not be executed. node:http keeps parsing after a
   * timeout, so a request can still arrive before the socket is closed.
   */
  isRejected(request: IncomingMessage): boolean;
  /** Whether a request is in flight on this connection. */
  isBusy(socket: Socket): boolean;
}

const TIMEOUT_CODE = 'ERR_HTTP_REQUEST_TIMEOUT';

interface LatestExchange {
  readonly request: IncomingMessage;
  readonly response: ServerResponse;
  /** The response to the previous request, if it is not finished yet. */
  readonly previousResponse: ServerResponse | null;
}

export function createMalformedRequestHandler(
  clock: Pick<Clock, 'nextTurn'>,
  headBytesMax: number,
): MalformedRequestHandler {
  const latestBySocket = new WeakMap<Socket, LatestExchange>();
  const failed = new WeakSet<Socket>();
  const rejected = new WeakSet<IncomingMessage>();

  /**
   * Returns the last response that is still pending. Responses are sent in request order, so all are finished when this
   * one is.
   */
  function lastPendingResponse(socket: Socket): ServerResponse | null {
    const newest = latestBySocket.get(socket);
    if (newest === undefined) return null;
    // If the body of the newest request is incomplete, that request is the malformed one.
    const pending = newest.request.complete ? newest.response : newest.previousResponse;
    return pending === null || pending.writableFinished ? null : pending;
  }

  function reject(socket: Socket, code: string | undefined): void {
    // The parser reports the same error again for each further byte.
    if (failed.has(socket)) return;
    failed.add(socket);
    const newest = latestBySocket.get(socket)?.request;
    if (newest?.complete === false) rejected.add(newest);
    const finish = (): void => closeWithError(socket, parserErrorToApiError(code, headBytesMax));
    const pending = lastPendingResponse(socket);
    if (pending === null) finish();
    else pending.once('finish', finish);
  }

  /**
   * After a stall of the process, timers run before sockets are read, so a request that arrived in time may still be
   * unread. The timeout therefore waits for one turn of the event loop.
   */
  function onTimeout(socket: Socket): void {
    const before = latestBySocket.get(socket)?.request;
    const served = before?.complete === true ? before : undefined;
    clock.nextTurn(() => {
      const newest = latestBySocket.get(socket)?.request;
      if (newest !== served && newest?.complete === true) return;
      // A client's pool would take an error on an unused connection for the response to its next request.
      if (socket.bytesRead === 0 || !socket.writable) socket.destroy();
      else reject(socket, TIMEOUT_CODE);
    });
  }

  return {
    track(request, response) {
      if (failed.has(request.socket)) {
        rejected.add(request);
        return;
      }
      const before = latestBySocket.get(request.socket)?.response;
      const isOpen = before !== undefined && !before.writableFinished;
      latestBySocket.set(request.socket, { request, response, previousResponse: isOpen ? before : null });
    },
    respond(error, socket) {
      if (error.code === 'ECONNRESET' || !socket.writable) socket.destroy();
      else if (error.code === TIMEOUT_CODE) onTimeout(socket);
      else reject(socket, error.code);
    },
    isRejected: (request) => rejected.has(request),
    isBusy: (socket) => latestBySocket.get(socket)?.response.writableFinished === false,
  };
}

export function closeWithError(socket: Duplex, error: ApiError): void {
  const { status } = ERROR_CATALOGUE[error.code];
  const body = JSON.stringify(toProblemJson(error));
  const head = [
    `HTTP/1.1 ${status} ${getStatusText(status)}`,
    'content-type: application/problem+json; charset=utf-8',
    `content-length: ${Buffer.byteLength(body)}`,
    'connection: close',
  ];
  socket.end(`${head.join('\r\n')}\r\n\r\n${body}`, () => socket.destroy());
}

function parserErrorToApiError(code: string | undefined, headBytesMax: number): ApiError {
  switch (code) {
    case 'HPE_HEADER_OVERFLOW':
      return apiError(
        'head_too_large',
        `the request line and headers have more than ${headBytesMax} bytes in total, or there are more than ${REQUEST_HEADERS_MAX} headers`,
      );
    case TIMEOUT_CODE:
      return apiError('request_timeout', 'the request was not fully received before the timeout');
    // The parser reports an invalid HTTP version when an unescaped space ends the URL early.
    case 'HPE_INVALID_URL':
    case 'HPE_INVALID_CONSTANT':
      return apiError(
        'http_malformed',
        'the URL has a character that must be percent-encoded, such as %20 for a space and %C3%BC for ü',
      );
    default:
      return apiError('http_malformed', 'the data could not be read as an HTTP/1.1 request');
  }
}
