import type { IncomingHttpHeaders } from 'node:http';
import { setTimeout as delay } from 'node:timers/promises';
import { createNodes, urlsIn } from '../../client/nodes.ts';
import { namespacedPath } from '../../http/namespaces.ts';
import { parsedJson } from '../../parsed-json.ts';
import { EXIT, type ExitCode } from '../action.ts';
import { printable } from '../terminal.ts';

/** The outcome of one request to a node: the answer, or the exit code and the reason. */
export type Answer =
  | {
      readonly ok: true;
      readonly status: number;
      /** The answer as it was received. Printing `json` again would lose digits of long numbers. */
      readonly text: string;
      readonly json: unknown;
      /** The node answered with the result of an earlier request that had the same Idempotency-Key. */
      readonly replayed: boolean;
    }
  | Failure;

export interface Failure {
  readonly ok: false;
  readonly exit: ExitCode;
  readonly message: string;
  /** The code of the error catalogue, if the node refused the request; otherwise null. */
  readonly code: string | null;
  /**
   * How long to wait before a retry, if one is safe: nothing was done, or the request carries an Idempotency-Key.
   * Otherwise null.
   */
  readonly retryAfterMs: number | null;
  /** The node does not accept this caller, so every other request would fail in the same way. */
  readonly isAboutCaller: boolean;
}

interface Received {
  readonly statusCode: number;
  readonly headers: IncomingHttpHeaders;
}

export interface ApiRequest {
  readonly method: 'GET' | 'POST' | 'PUT' | 'PATCH' | 'DELETE';
  readonly path: string;
  readonly body?: string;
  readonly headers?: Readonly<Record<string, string>>;
  /**
   * A member that every answer of a node has. It tells a node apart from another server that answers 200 to everything.
   */
  readonly tells?: string;
}

export interface ApiClient extends ClientOptions {
  send(request: ApiRequest): Promise<Answer>;
  /** Opens an endless answer to a GET request. Reading the body throws if the connection breaks. */
  open(path: string, signal: AbortSignal): Promise<Opened>;
}

interface ClientOptions {
  /** The URL of a node, or of several, separated by commas. That of a client is the node that answered last. */
  readonly server: string;
  readonly token: string | null;
  /** Requests about tasks are for this namespace. With null, they are for tasks outside of namespaces, or for all. */
  readonly namespace: string | null;
}

export type Opened = { readonly ok: true; readonly body: AsyncIterable<Uint8Array> } | Failure;

export const DEFAULT_SERVER = 'http://127.0.0.1:8000';
/** Longer than the node's own deadline for a write, so that the node's answer arrives before this timeout. */
const REQUEST_MS_MAX = 30_000;
/** Three heartbeats of an event stream. A stream that is silent for longer is considered dead. */
const SILENT_MS_MAX = 30_000;
/** Room for a page of 1,000 tasks with bodies of 64 KiB. */
const ANSWER_BYTES_MAX = 128 * 1_024 * 1_024;

export function createApiClient({ server: given, token, namespace }: ClientOptions): ApiClient {
  const servers = urlsIn(given);
  const nodes = createNodes(servers);
  let current = servers[0] ?? '';
  const authorization: Readonly<Record<string, string>> = token === null ? {} : { authorization: `Bearer ${token}` };
  const within = (path: string): string => (namespace === null ? path : namespacedPath(namespace, path));
  const explained = (answer: Answer, path: string, server: string): Answer =>
    answer.ok || answer.code !== 'route_not_found' || within(path) === path
      ? answer
      : { ...answer, message: `the node at ${server} knows no namespaces: its xcron is too old`, isAboutCaller: true };
  const notConnected = (server: string, isWrite: boolean, error: unknown): Failure =>
    connectionFailure({ server, servers }, isWrite, error);

  async function sendTo(server: string, request: ApiRequest, signal: AbortSignal): Promise<Answer> {
    const isWrite = request.method !== 'GET';
    const headers = {
      accept: 'application/json, application/problem+json',
      ...(request.body === undefined ? {} : { 'content-type': 'application/json' }),
      ...authorization,
      ...request.headers,
    };
    try {
      // undici is loaded with the first request. It handles three times as many requests a second as fetch, which
      // matters for an import of 100,000 lines. It also follows no redirects: a node never redirects, and the token
      // must not reach another server.
      const { request: call } = await import('undici');
      const response = await call(`${server}${within(request.path)}`, {
        method: request.method,
        headers,
        body: request.body ?? null,
        headersTimeout: REQUEST_MS_MAX,
        bodyTimeout: REQUEST_MS_MAX,
        signal,
      });
      const answer = judge(server, isWrite, response, await readBounded(response.body), request.tells);
      return explained(answer, request.path, server);
    } catch (error) {
      return notConnected(server, isWrite, error);
    }
  }

  return {
    get server() {
      return current;
    },
    token,
    namespace,
    async send(request) {
      const isRepeatable = isRepeatableByItself(request);
      let failure: Failure | null = null;
      return nodes.ask<Answer>(async (server, signal) => {
        const answer = await sendTo(server, request, signal);
        if (answer.ok || !mayGoOn(answer, isRepeatable)) {
          current = server;
          return { answer, goesOn: false };
        }
        if (failure === null || weightOf(answer) >= weightOf(failure)) failure = answer;
        return { answer: failure, goesOn: true };
      }, isRepeatable);
    },
    async open(path, signal) {
      const server = await nodes.awake(signal);
      current = server;
      try {
        const { request: call } = await import('undici');
        const headers = { accept: 'text/event-stream, application/problem+json', ...authorization };
        const times = { headersTimeout: REQUEST_MS_MAX, bodyTimeout: SILENT_MS_MAX };
        const response = await call(`${server}${within(path)}`, { headers, signal, ...times });
        const isStream = /^text\/event-stream/.test(String(response.headers['content-type']));
        if (response.statusCode === 200 && isStream) return { ok: true, body: response.body };
        const answer = explained(judge(server, false, response, await readBounded(response.body)), path, server);
        return answer.ok
          ? failed(EXIT.unavailable, `the server at ${server} offers no events; ${WHERE_TO_LOOK}`)
          : answer;
      } catch (error) {
        return notConnected(server, false, error);
      }
    },
  };
}

/** Whether nothing more happens if two nodes get the same request. */
const isRepeatableByItself = ({ method, headers = {} }: ApiRequest): boolean =>
  method === 'GET' ||
  Object.keys(headers).some((name) => name.toLowerCase() === 'idempotency-key') ||
  (method === 'PUT' && !Object.keys(headers).some((name) => /^if-/i.test(name)));

/** Whether another node may be asked: nothing was done, or it may be done twice. */
const mayGoOn = ({ exit }: Failure, isRepeatable: boolean): boolean =>
  exit === EXIT.unavailable || (exit === EXIT.unknown && isRepeatable);

/** If all nodes fail, one that may have done it says most, and then one that will soon do it. */
const weightOf = ({ exit, retryAfterMs }: Failure): number =>
  exit === EXIT.unknown ? 2 : retryAfterMs !== null ? 1 : 0;

async function readBounded(body: AsyncIterable<Buffer>): Promise<string> {
  const decoder = new TextDecoder();
  let text = '';
  let bytes = 0;
  for await (const chunk of body) {
    bytes += chunk.length;
    if (bytes > ANSWER_BYTES_MAX) throw new Error(`the answer is longer than ${ANSWER_BYTES_MAX} bytes`);
    text += decoder.decode(chunk, { stream: true });
  }
  return text + decoder.decode();
}

function judge(server: string, isWrite: boolean, response: Received, text: string, told?: string): Answer {
  const status = response.statusCode;
  const json = parsedJson(text);
  if (status >= 200 && status < 300 && isOfNode(response, json, told))
    return { ok: true, status, text, json, replayed: response.headers['idempotent-replayed'] === 'true' };
  const problem = readProblem(json);
  if (problem === null) {
    // A proxy in front of the node may report in its own format that the node is down.
    if (status === 502 || status === 503)
      return failed(EXIT.unavailable, `${server} answers ${status}: there is no node behind this proxy`);
    if (status === 504 && isWrite) return failed(EXIT.unknown, unknownInWords(`${server} answers 504`));
    return failed(
      EXIT.unavailable,
      `the server at ${server} (status ${status}) is not an xcron node; ${WHERE_TO_LOOK}`,
    );
  }
  const words = problemInWords(problem);
  if (status === 401) {
    return { ...failed(EXIT.refused, `${words}\n${TOKEN_HINT}`), isAboutCaller: true };
  }
  if (status === 403) return { ...failed(EXIT.refused, words), isAboutCaller: true };
  if (status === 503) return failed(EXIT.unavailable, words, retryAfterMs(response));
  if (status === 504) return failed(EXIT.unknown, isWrite ? unknownInWords(words) : words, 0);
  if (status >= 500) return failed(isWrite ? EXIT.unknown : EXIT.unavailable, words);
  return { ...failed(EXIT.refused, words, status === 429 ? retryAfterMs(response) : null), code: problem.code };
}

/**
 * A node answers with a JSON object that has members. Other servers, such as "xcron listen", answer with an empty one.
 */
function isOfNode({ headers }: Received, json: unknown, told: string | undefined): boolean {
  if (!/^application\/json\b/.test(headers['content-type'] ?? '')) return false;
  if (typeof json !== 'object' || json === null || Array.isArray(json)) return false;
  return told === undefined ? Object.keys(json).length > 0 : Object.hasOwn(json, told);
}

const failed = (exit: ExitCode, message: string, retry: number | null = null): Failure => ({
  ok: false,
  exit,
  message,
  code: null,
  retryAfterMs: retry,
  isAboutCaller: false,
});

const WHERE_TO_LOOK = 'give the address of a node with --server URL or XCRON_SERVER';
const TOKEN_HINT = 'Put the API token of this node into XCRON_API_TOKEN, or give --api-token-file FILE.';
const RETRY_AFTER_DEFAULT_MS = 500;

function retryAfterMs(response: Received): number {
  const seconds = response.headers['retry-after'];
  return typeof seconds === 'string' && /^\d{1,4}$/.test(seconds) ? Number(seconds) * 1_000 : RETRY_AFTER_DEFAULT_MS;
}

const unknownInWords = (what: string): string =>
  `${what}\nIt may have been done: look with "xcron task list" before you repeat it.`;

/** Errors that happen before there is a connection, so the node cannot have done anything. */
const NOT_CONNECTED = new Set([
  'ECONNREFUSED',
  'ENOTFOUND',
  'EAI_AGAIN',
  'EHOSTUNREACH',
  'ENETUNREACH',
  'EADDRNOTAVAIL',
  'UND_ERR_CONNECT_TIMEOUT',
]);
/** The server was not trusted, so nothing was sent. */
const IS_CERTIFICATE = /CERT|VERIFY_LEAF_SIGNATURE/;

/** A sentence without its end, or nothing. */
function hintFor(code: string, server: string): string {
  if (code === 'ECONNREFUSED') return 'Start one with "xcron serve" (in a clone: npm start)';
  if (IS_CERTIFICATE.test(code))
    return 'If you trust this server, put the file of the authority that signed its certificate into NODE_EXTRA_CA_CERTS';
  const isClosed = code === 'UND_ERR_SOCKET' || code === 'ECONNRESET';
  return isClosed && server.startsWith('http:') ? 'If the node speaks HTTPS, write https:// in its address' : '';
}

interface Asked {
  readonly server: string;
  /** All that are asked one after the other. */
  readonly servers: readonly string[];
}

function connectionFailure({ server, servers }: Asked, isWrite: boolean, error: unknown): Failure {
  const { code, words } = causeOf(error);
  const hint = hintFor(code, server);
  if (NOT_CONNECTED.has(code) || IS_CERTIFICATE.test(code) || !isWrite) {
    const look = hint === '' ? `G${WHERE_TO_LOOK.slice(1)}` : `${hint}, or ${WHERE_TO_LOOK}`;
    return failed(EXIT.unavailable, `no node answers at ${servers.join(' or ')} (${words}). ${look}.`);
  }
  const said = `${server} gave no answer (${words}).${hint === '' ? '' : ` ${hint}.`}`;
  return { ...failed(EXIT.unknown, unknownInWords(said)), retryAfterMs: 0 };
}

function causeOf(error: unknown): { readonly code: string; readonly words: string } {
  if (!(error instanceof Error)) return { code: '', words: String(error) };
  // If a name has several addresses, each of them fails with its own error.
  const cause: unknown = error instanceof AggregateError ? error.errors[0] : error;
  if (!(cause instanceof Error)) return { code: '', words: error.message };
  const code = 'code' in cause && typeof cause.code === 'string' ? cause.code : '';
  return { code, words: code === 'ECONNREFUSED' ? 'connection refused' : cause.message };
}

/** A problem (RFC 9457) with the members that the API fills in. */
export interface Problem {
  readonly title: string;
  readonly code: string;
  readonly detail: string;
  readonly errors: readonly { readonly path: string; readonly message: string }[];
}

function readProblem(json: unknown): Problem | null {
  if (!isRecord(json) || typeof json.title !== 'string') return null;
  const text = (key: string): string => (typeof json[key] === 'string' ? json[key] : '');
  const listed: readonly unknown[] = Array.isArray(json.errors) ? json.errors : [];
  const errors = listed.filter(isRecord).map((error) => ({
    path: typeof error.path === 'string' ? error.path : '',
    message: typeof error.message === 'string' ? error.message : '',
  }));
  return { title: text('title'), code: text('code'), detail: text('detail'), errors };
}

const isRecord = (value: unknown): value is Record<string, unknown> =>
  typeof value === 'object' && value !== null && !Array.isArray(value);

/** The detail, then one line for each wrong field. Nothing is repeated. */
function problemInWords({ title, detail, errors }: Problem): string {
  const parts = errors.map((error) => `${pointerInWords(error.path)}${printable(error.message)}`);
  const isSaidByParts = errors.length > 0 && errors.every((error) => detail.includes(error.message));
  if (isSaidByParts && errors.length === 1) return parts.join('');
  const summary = printable(isSaidByParts || detail === '' ? title : detail);
  return [summary, ...parts.map((part) => `  ${part}`)].join('\n');
}

/** Turns `/callback/headers/0` (RFC 6901) into `callback.headers[0]: `. */
function pointerInWords(path: string): string {
  if (path === '') return '';
  const tokens = path
    .split('/')
    .slice(1)
    .map((token) => token.replaceAll('~1', '/').replaceAll('~0', '~'));
  const words = tokens.map((token, position) =>
    /^\d+$/.test(token) ? `[${token}]` : `${position === 0 ? '' : '.'}${printable(token)}`,
  );
  return `${words.join('')}: `;
}

/**
 * A client for another node of the cluster, at the URL that a node reported. Null if that URL must not be used: a
 * request that was made through https, with its token, must not continue unencrypted.
 */
export function clientOfAnother(named: ApiClient, httpUrl: string): ApiClient | null {
  const [from, to] = [URL.parse(named.server)?.protocol, URL.parse(httpUrl)?.protocol];
  const isFit = to === 'https:' || (to === 'http:' && from === 'http:');
  return isFit ? createApiClient({ ...named, server: httpUrl }) : null;
}

const TRIES_MAX = 6;
const RETRY_AFTER_MS_MAX = 5_000;
const FIRST_PAUSE_MS = 50;

/**
 * Repeats a request while the node is busy and during an election. `isRepeatable` says that it does no harm if an earlier
 * try was carried out without an answer. `isMaybeDone` says that this may have happened.
 */
export async function sendWithRetries(
  client: ApiClient,
  request: ApiRequest,
  isRepeatable = true,
): Promise<{ readonly answer: Answer; readonly isMaybeDone: boolean }> {
  let isMaybeDone = false;
  for (let tries = 1; ; tries += 1) {
    const answer = await client.send(request);
    if (answer.ok || answer.retryAfterMs === null || tries === TRIES_MAX) return { answer, isMaybeDone };
    if (answer.exit === EXIT.unknown && !isRepeatable) return { answer, isMaybeDone: true };
    isMaybeDone ||= answer.exit === EXIT.unknown;
    await delay(Math.min(RETRY_AFTER_MS_MAX, Math.max(answer.retryAfterMs, FIRST_PAUSE_MS * 2 ** (tries - 1))));
  }
}
