import type { IncomingMessage, ServerResponse } from 'node:http';
import type { Socket } from 'node:net';
import type { Duplex } from 'node:stream';
import { REQUEST_HEAD_BYTES_MAX, REQUEST_HEADERS_MAX } from '../limits.ts';
import { type ApiError, apiError, toProblemJson } from '../responses/api-error.ts';
import { ERROR_CATALOGUE } from '../responses/error-catalogue.ts';
import { getStatusText } from './fast-path.ts';

/**
 * Responds to input that cannot be parsed as HTTP. There is no response object, so the error is written to the socket,
 * which is not read any further. Earlier requests on the connection may have had side effects, so their responses are
 * sent first.
 */
export interface MalformedRequestHandler {
  /** Records a request whose head has been parsed, together with its response object. */
  track(request: IncomingMessage, response: ServerResponse): void;
  respond(error: Error & { readonly code?: string }, socket: Socket): void;
  /** Whether a request is in flight on this connection. */
  isBusy(socket: Socket): boolean;
}

interface LatestExchange {
  readonly request: IncomingMessage;
  readonly response: ServerResponse;
  /** The response to the previous request, if it is not finished yet. */
  readonly previousResponse: ServerResponse | null;
}

export function createMalformedRequestHandler(): MalformedRequestHandler {
  const latestBySocket = new WeakMap<Socket, LatestExchange>();
  const failed = new WeakSet<Socket>();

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

  return {
    track(request, response) {
      const before = latestBySocket.get(request.socket)?.response;
      const isOpen = before !== undefined && !before.writableFinished;
      latestBySocket.set(request.socket, { request, response, previousResponse: isOpen ? before : null });
    },
    respond(error, socket) {
      if (error.code === 'ECONNRESET' || !socket.writable) {
        socket.destroy();
        return;
      }
      // The parser reports the same error again for each further byte.
      if (failed.has(socket)) return;
      failed.add(socket);
      const finish = (): void => closeWithError(socket, parserErrorToApiError(error.code));
      const pending = lastPendingResponse(socket);
      if (pending === null) finish();
      else pending.once('finish', finish);
    },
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

function parserErrorToApiError(code: string | undefined): ApiError {
  switch (code) {
    case 'HPE_HEADER_OVERFLOW':
      return apiError(
        'head_too_large',
        `the request line and headers have more than ${REQUEST_HEAD_BYTES_MAX} bytes in total, or there are more than ${REQUEST_HEADERS_MAX} headers`,
      );
    case 'ERR_HTTP_REQUEST_TIMEOUT':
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
