import type { IncomingHttpHeaders } from 'node:http';
import type { Socket } from 'node:net';
import type { Clock } from '../../../lib/base/clock.ts';
import type { Result } from '../../../lib/base/result.ts';
import type { Authenticator } from '../auth/authenticate.ts';
import { authorize, toRoutedRequest } from '../auth/authorize.ts';
import type { Caller } from '../auth/caller.ts';
import { FAST_PATH_BODY_BYTES_MAX, FAST_PATH_HEAD_BYTES_MAX, REQUEST_HEADERS_MAX } from '../limits.ts';
import type { JsonBody } from '../requests/json-body.ts';
import type { ApiError } from '../responses/api-error.ts';
import { type HandlerDeps, handleRequest } from '../responses/respond.ts';
import {
  type ApiResponse,
  type ApiRoute,
  isStreamingResponse,
  JSON_CONTENT_TYPE,
  type StreamingResponse,
} from '../route.ts';
import { getReadSignal } from './read-signal.ts';

/**
 * The HTTP fast path, for connections that carry only simple requests: a POST to a simple path, whose head arrives in
 * a single read. The usual code authenticates, validates and handles the request, but without node:http's
 * parser, request object and response object. That saves 6 µs out of 30.
 *
 * At the first request that does not qualify or must be rejected, the connection and its unprocessed bytes are handed
 * to node:http permanently. Rejections are therefore written in only one place. A read or a poll is such a request,
 * so at high rates a proxy should give `POST /v1/jobs` its own pool of connections.
 */
interface FastPath {
  accept(socket: Socket): void;
  /**
   * Called periodically. Hands connections that await a request to node:http, which times them out, and closes
   * connections that exceeded the keep-alive timeout.
   */
  poll(): void;
  /** Whether the fast path has a request in flight on this connection. */
  isBusy(socket: Socket): boolean;
  /** Closes all connections without an in-flight request. Called during shutdown. */
  closeIdle(): void;
  closeAll(): void;
}

interface FastPathOptions {
  readonly handlerDepsFor: (caller: Caller, namespace?: string) => HandlerDeps;
  /** The routes by path, including the base path. */
  readonly routes: ReadonlyMap<string, FastPathRoute>;
  readonly authenticator: Authenticator;
  readonly clock: Clock;
  readonly keepAliveMs: number;
  readonly serializeResponse: ResponseSerializer;
  readonly isClosing: () => boolean;
  /** Hands a connection to node:http. */
  readonly toHttp: (socket: Socket) => void;
  /** Responds as node:http does when a client half-closes the connection in the middle of a body. */
  readonly rejectTruncated: (socket: Socket) => void;
}

interface FastConnection {
  readonly socket: Socket;
  /** The time at which the connection became idle, or null while a request is in flight. */
  idleSinceMs: number | null;
  /** A request that waits for the rest of its body, or for the verification of its token. */
  held: Buffer | null;
  /** Whether the connection is unused or holds a request. */
  isWaiting: boolean;
  /** Whether the wait began after the last poll. */
  isNew: boolean;
  fallBack(): void;
}

const NO_PARAMS: Readonly<Record<string, string>> = {};
const NAMESPACE_IN_PATH = /(?<=\/v1\/namespaces\/)([^/]+)/;

export function createFastPath(options: FastPathOptions): FastPath {
  const { clock, keepAliveMs } = options;
  const connections = new Map<Socket, FastConnection>();

  return {
    accept: (socket) => attach(socket, connections, options),
    poll() {
      const nowMs = clock.monotonicMs();
      for (const connection of connections.values()) {
        if (connection.isNew) connection.isNew = false;
        else if (connection.isWaiting) connection.fallBack();
        else if (connection.idleSinceMs !== null && nowMs - connection.idleSinceMs > keepAliveMs)
          connection.socket.destroy();
      }
    },
    isBusy(socket) {
      const connection = connections.get(socket);
      return connection !== undefined && (connection.idleSinceMs === null || connection.held !== null);
    },
    closeIdle() {
      for (const connection of connections.values()) {
        if (connection.isWaiting) connection.fallBack();
        else if (connection.idleSinceMs !== null) connection.socket.destroy();
      }
    },
    closeAll() {
      for (const socket of connections.keys()) socket.destroy();
    },
  };
}

function attach(socket: Socket, connections: Map<Socket, FastConnection>, options: FastPathOptions): void {
  const { routes, authenticator, clock, serializeResponse, isClosing, toHttp, handlerDepsFor } = options;
  /** The last validated request head and its route, cached because clients usually repeat most of it. */
  let head: FastPathRequestHead | null = null;
  let fastRoute: FastPathRoute | undefined;
  let params = NO_PARAMS;
  let caller: Caller | null = null;
  /** Pipelined data that arrived before the response to the previous request was sent. */
  let pipelined: Buffer | null = null;

  const connection: FastConnection = {
    socket,
    idleSinceMs: clock.monotonicMs(),
    held: null,
    isWaiting: true,
    isNew: true,
    fallBack: () => fallBack(connection.held),
  };

  function fallBack(received: Buffer | null): void {
    connections.delete(socket);
    connection.held = null;
    socket.off('data', onData).off('end', end).off('error', ignore).off('close', untrack);
    if (received !== null) socket.unshift(received);
    toHttp(socket);
    socket.resume();
  }

  function hold(received: Buffer): true {
    if (!connection.isWaiting) connection.isNew = true;
    connection.isWaiting = true;
    connection.held = received;
    return true;
  }

  function onTokenChecked(isAccepted: boolean): void {
    if (connection.held === null || !socket.writable) return;
    socket.resume();
    if (!isAccepted || !tryServe(connection.held)) connection.fallBack();
  }

  /** Returns a promise if the token must be verified first. */
  function acceptHead(received: Buffer): boolean | Promise<boolean> {
    caller = null;
    head = parseFastPathHead(received);
    const [, namespace] = NAMESPACE_IN_PATH.exec(head?.path ?? '') ?? [];
    params = namespace === undefined ? NO_PARAMS : { namespace };
    fastRoute = head === null ? undefined : routes.get(head.path.replace(NAMESPACE_IN_PATH, '{namespace}'));
    if (head === null || fastRoute === undefined) return false;
    const requestHead = { url: head.path, headers: head.headers, rawHeaders: head.rawHeaders };
    const routed = toRoutedRequest(fastRoute.route, { params, query: NO_PARAMS });
    const authResult = authenticator.validateHead(requestHead) ?? authenticator.authenticate(requestHead, routed);
    if (authResult instanceof Promise) return authResult.then((result) => !('failed' in result));
    if ('failed' in authResult) return false;
    caller = authResult;
    return authorize(fastRoute.route, caller, { params, query: NO_PARAMS }) === null;
  }

  /** Handles or holds the request. Returns false, without executing it, if it does not qualify for the fast path. */
  function tryServe(received: Buffer): boolean {
    if (isClosing() || !socket.writable || socket.writableLength > 0) return false;
    if (head !== null && !startsWithBytes(received, head.bytes)) head = parseSimilarHead(received, head);
    const isCachedHead = head !== null && caller?.isStillValid() === true;
    const isAccepted = isCachedHead || acceptHead(received);
    if (isAccepted instanceof Promise) {
      socket.pause();
      void isAccepted.then(onTokenChecked);
      return hold(received);
    }
    if (!isAccepted || head === null || fastRoute === undefined || caller === null) return false;
    const missingBytes = head.bytes.length + head.bodyBytes - received.length;
    if (missingBytes !== 0) return missingBytes > 0 && hold(received);
    const json = fastRoute.parse(received.subarray(head.bytes.length));
    if (!json.ok || !fastRoute.isValid(json.value.value)) return false;
    connection.held = null;
    connection.isWaiting = false;
    connection.idleSinceMs = null;
    const signal = getReadSignal(fastRoute.route, NO_PARAMS, json.value, socket);
    const request = { params, query: NO_PARAMS, headers: head.headers, json: json.value, signal };
    handleRequest(fastRoute.route, request, handlerDepsFor(caller, params.namespace), respond);
    return true;
  }

  function onData(chunk: Buffer): void {
    const received = connection.held === null ? chunk : Buffer.concat([connection.held, chunk]);
    if (connection.idleSinceMs === null) {
      // The client is pipelining. The first chunk is buffered here, and the rest stays in the socket.
      pipelined = pipelined === null ? received : Buffer.concat([pipelined, received]);
      socket.pause();
    } else if (!tryServe(received)) fallBack(received);
  }

  function respond(response: ApiResponse | StreamingResponse): void {
    if (isStreamingResponse(response)) throw new TypeError('a fast-path request never gets a streaming response');
    connection.idleSinceMs = clock.monotonicMs();
    if (!socket.writable) return;
    const closing = isClosing() || head?.isLast === true;
    socket.write(serializeResponse(response, closing));
    if (head?.isLast === true) socket.pause().destroySoon();
    else if (closing) socket.end();
    else if (pipelined !== null) fallBack(pipelined);
  }

  // As in node:http, a client that half-closes the connection gets no response to its in-flight request.
  function end(): void {
    const heldBytes = connection.held?.length ?? Infinity;
    connection.held = null;
    if (head !== null && heldBytes < head.bytes.length + head.bodyBytes) options.rejectTruncated(socket);
    else socket.end();
  }
  const ignore = (): void => {};
  const untrack = (): void => void connections.delete(socket);

  connections.set(socket, connection);
  socket.on('data', onData).on('end', end).on('error', ignore).on('close', untrack);
}

/** A route that the fast path can serve, with Fastify's validator for its body. */
export interface FastPathRoute {
  readonly route: ApiRoute;
  readonly parse: (bytes: Buffer) => Result<JsonBody, ApiError>;
  /** The same validator that Fastify uses for this route. */
  readonly isValid: (body: unknown) => boolean;
}

/** Whether a route qualifies for the fast path: a POST with a body, and no parameter except the namespace. */
export const isFastPathRoute = (route: ApiRoute): boolean =>
  route.method === 'POST' &&
  !route.path.replace('{namespace}', '').includes('{') &&
  route.body !== undefined &&
  route.query === undefined &&
  route.bodyOptional === undefined &&
  (route.isBulk === undefined || route.hasSmallResponse === true) &&
  route.isPublic === undefined;

/**
 * The head of a POST in its simplest form: every header appears once on one line, Content-Length is set,
 * and nothing affects message framing (RFC 9112). All other requests go to node:http, so the two parsers can never
 * disagree about where a request ends (request smuggling).
 */
interface FastPathRequestHead {
  /** The raw bytes of the head, including the empty line. An identical head need not be parsed again. */
  readonly bytes: Buffer;
  readonly path: string;
  readonly bodyBytes: number;
  /** Whether the client asks to close the connection after the response, as nginx does by default. */
  readonly isLast: boolean;
  readonly headers: IncomingHttpHeaders;
  /** Header names and values, alternating. */
  readonly rawHeaders: readonly string[];
  /** The head's `VARYING_HEADERS`, each with its value's index in `rawHeaders` and the text since the previous one. */
  readonly varying: readonly { readonly name: string; readonly rawIndex: number; readonly prefix: string }[];
  /** The text after the last varying value. */
  readonly suffix: string;
}

const HEAD_END = '\r\n\r\n';
const REQUEST_LINE = /^POST (\/[\w./~-]*) HTTP\/(1\.[01])$/;
const HEADER_LINE = /^([\w.-]+): ?((?:[\x21-\x7e](?:[\x20-\x7e]*[\x21-\x7e])?)?)$/;
const CONTENT_LENGTH_PATTERN = /^[1-9][0-9]{0,8}$/;
const CONTENT_TYPE_PATTERN = /^application\/json(?:; ?charset=utf-8)?$/i;
/** Headers that node:http or app.ts act on in a POST. Only code that both paths share reads the others. */
const FULL_PATH_HEADERS = new Set(['content-encoding', 'expect', 'proxy-connection', 'transfer-encoding', 'upgrade']);
/** Headers that differ between the requests of one client. Routing and authentication must not depend on them. */
const VARYING_HEADERS = ['content-length', 'idempotency-key', 'traceparent', 'xcron-request-id'];
const VISIBLE_ASCII = /^[!-~]+$/;

const isAllowedLength = (length = ''): boolean =>
  CONTENT_LENGTH_PATTERN.test(length) && Number(length) <= FAST_PATH_BODY_BYTES_MAX;

/** Returns the head without the empty line, or null if it is incomplete or too long. */
function readHeadText(received: Buffer): string | null {
  const end = received.indexOf(HEAD_END);
  return end < 0 || end > FAST_PATH_HEAD_BYTES_MAX ? null : received.toString('latin1', 0, end);
}

/** Parses a request head. Returns null if it is incomplete or does not qualify for the fast path. */
export function parseFastPathHead(received: Buffer): FastPathRequestHead | null {
  const text = readHeadText(received);
  if (text === null) return null;
  const [first = '', ...lines] = text.split('\r\n');
  const [, path, version] = REQUEST_LINE.exec(first) ?? [];
  if (path === undefined || lines.length > REQUEST_HEADERS_MAX) return null;
  const headers: Record<string, string> = {};
  const rawHeaders: string[] = [];
  const varying = [];
  let fixedFrom = 0;
  let lineEnd = first.length;
  for (const line of lines) {
    const [, name, value] = HEADER_LINE.exec(line) ?? [];
    if (name === undefined || value === undefined) return null;
    const lowerName = name.toLowerCase();
    if (FULL_PATH_HEADERS.has(lowerName) || headers[lowerName] !== undefined) return null;
    headers[lowerName] = value;
    rawHeaders.push(name, value);
    lineEnd += '\r\n'.length + line.length;
    if (!VARYING_HEADERS.includes(lowerName)) continue;
    const prefix = text.slice(fixedFrom, lineEnd - value.length);
    varying.push({ name: lowerName, rawIndex: rawHeaders.length - 1, prefix });
    fixedFrom = lineEnd;
  }
  const { host, connection = 'keep-alive', 'content-type': type = '', 'content-length': length = '' } = headers;
  const isLast = connection.toLowerCase() === 'close';
  if (!isLast && (version !== '1.1' || connection.toLowerCase() !== 'keep-alive')) return null;
  if (host === undefined || !CONTENT_TYPE_PATTERN.test(type) || !isAllowedLength(length)) return null;
  const bytes = Buffer.from(received.subarray(0, text.length + HEAD_END.length));
  const suffix = text.slice(fixedFrom);
  return { bytes, path, bodyBytes: Number(length), isLast, headers, rawHeaders, varying, suffix };
}

/** Returns the same as `parseFastPathHead` if only varying values differ from the previous head, and otherwise null. */
export function parseSimilarHead(received: Buffer, previous: FastPathRequestHead): FastPathRequestHead | null {
  const text = readHeadText(received);
  if (text === null) return null;
  const headers = { ...previous.headers };
  const rawHeaders = [...previous.rawHeaders];
  let position = 0;
  for (const { name, rawIndex, prefix } of previous.varying) {
    const valueStart = position + prefix.length;
    if (text.slice(position, valueStart) !== prefix) return null;
    const lineEnd = text.indexOf('\r', valueStart);
    position = lineEnd < 0 ? text.length : lineEnd;
    const value = text.slice(valueStart, position);
    if (!VISIBLE_ASCII.test(value)) return null;
    headers[name] = value;
    rawHeaders[rawIndex] = value;
  }
  if (text.slice(position) !== previous.suffix || !isAllowedLength(headers['content-length'])) return null;
  const bytes = Buffer.from(received.subarray(0, text.length + HEAD_END.length));
  return { ...previous, bytes, bodyBytes: Number(headers['content-length']), headers, rawHeaders };
}

export const startsWithBytes = (received: Buffer, bytes: Buffer): boolean =>
  received.length >= bytes.length && received.compare(bytes, 0, bytes.length, 0, bytes.length) === 0;

/**
 * Loaded with `getBuiltinModule`, because an `import` would read every export of `node:http`, including the WebSocket
 * client. That would load Node's own undici and add 25 ms to each start.
 */
const { STATUS_CODES } = process.getBuiltinModule('node:http');

export const getStatusText = (status: number): string => STATUS_CODES[status] ?? '';

/**
 * Serializes a response with the same headers that node:http would write, so that the fast path is invisible to
 * clients.
 */
export type ResponseSerializer = (response: ApiResponse, closing: boolean) => string;

const PRINTABLE_ASCII = /^[\x20-\x7e]*$/;

export function createResponseSerializer(clock: Clock, keepAliveMs: number): ResponseSerializer {
  const keepAliveHeaders = `Connection: keep-alive\r\nKeep-Alive: timeout=${Math.floor(keepAliveMs / 1_000)}`;
  let second = -1;
  let date = '';

  return ({ status, body, headers, contentType = JSON_CONTENT_TYPE }, closing) => {
    const nowSecond = Math.floor(clock.nowMs() / 1_000);
    if (nowSecond !== second) {
      second = nowSecond;
      date = new Date(second * 1_000).toUTCString();
    }
    let extraHeaders = '';
    for (const name in headers) {
      const value = headers[name] ?? '';
      if (!PRINTABLE_ASCII.test(value)) throw new TypeError(`the header ${name} contains an invalid character`);
      extraHeaders += `${name}: ${value}\r\n`;
    }
    return (
      `HTTP/1.1 ${status} ${getStatusText(status)}\r\ncontent-type: ${contentType}\r\n` +
      `content-length: ${Buffer.byteLength(body)}\r\n${extraHeaders}Date: ${date}\r\n${closing ? 'Connection: close' : keepAliveHeaders}\r\n\r\n${body}`
    );
  };
}
