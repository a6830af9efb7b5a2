import type { IncomingMessage, RequestListener, ServerResponse } from 'node:http';
import type { Duplex } from 'node:stream';
import { tryParseJson } from '../try-parse-json.ts';
import type { AcceptedRun } from './types.ts';

/**
 * Options for a worker, which needs no public URL. A worker opens connections to the nodes, which send the callbacks
 * for `xcron://NAME/…` over them. Each connection carries one callback at a time.
 */
export interface ReceiveOptions {
  /** The URLs of the nodes. Connections are spread across them, and fail over when a node stops. */
  readonly url?: string | readonly string[] | undefined;
  /**
   * The worker name: the `NAME` in the callback URL `xcron://NAME/…` of its tasks. Several processes can share a name.
   */
  readonly name: string;
  /** A token of the role `receiver` for this name. */
  readonly token?: string | undefined;
  /** The namespace of the tasks. */
  readonly namespace?: string | undefined;
  /** The number of callbacks that this process handles concurrently. The default is 1. */
  readonly concurrency?: number;
  /** @deprecated Use `concurrency`, which takes precedence. */
  readonly atOnce?: number;
  /**
   * Called when a node is unreachable or rejects the connection; `status` is the HTTP status, if any. The worker keeps
   * reconnecting. By default, the message is written to stderr.
   */
  readonly onError?: (message: string, status: number | null) => void;
  /** @deprecated Use `onError`, which takes precedence. */
  readonly onProblem?: (message: string, status: number | null) => void;
}

/** A callback as it is passed to a handler. */
export interface ReceivedRun {
  /** The ID of the run, identical for all its attempts. Use it to deduplicate callbacks. */
  readonly id: string;
  readonly taskId: string;
  /** When the run was due. */
  readonly scheduledAt: Date;
  /** The time defined by the schedule. It is earlier than `scheduledAt` if the task has `jitter`. */
  readonly plannedAt: Date;
  /** The time that the schedule names, before a move to a workday and `jitter`. It identifies the occurrence. */
  readonly nominalAt: Date;
  /** When the last successful run was sent, for incremental processing. Null if no run has succeeded yet. */
  readonly lastSuccessAt: Date | null;
  /** The attempt number, starting at 1. */
  readonly attempt: number;
  /** The path and query of the URL, such as `/close`. */
  readonly path: string;
  readonly headers: Readonly<Record<string, string>>;
  /** The value to pass to the client's `report` if the task has `completion: report`, otherwise null. */
  readonly accepted: AcceptedRun | null;
  /** The raw body and its parsed value. `json` is undefined if the body is not JSON. */
  readonly text: string;
  readonly json: unknown;
}

/**
 * A function that handles a run, or an object with a `fetch` method. If the function throws, the attempt fails and is
 * retried.
 */
export type Handler =
  | ((run: ReceivedRun) => unknown)
  | { readonly fetch: (request: Request) => Response | Promise<Response> };

export interface Receiving {
  /** Resolves when the first connection is established. */
  readonly ready: Promise<void>;
  /** Graceful shutdown: accepts no new callbacks, and resolves when all in-flight callbacks have completed. */
  stop(): Promise<void>;
}

const DEFAULT_URL = 'http://127.0.0.1:8000';
const RECONNECT_BACKOFF_MS = 250;
const RECONNECT_BACKOFF_MS_MAX = 2_000;
/** Interval of `102 Processing` responses during a callback. Nodes and proxies time out without them. */
const PROCESSING_INTERVAL_MS = 10_000;
/**
 * Idle timeout of a connection. Nodes ping more often than this, so silence means that the network is gone, for example
 * after a laptop has slept.
 */
const IDLE_TIMEOUT_MS = 60_000;
/**
 * The response that signals that a callback was not started. The node immediately sends the callback to another worker.
 */
const NOT_STARTED_RESPONSE =
  'HTTP/1.1 503 Leaving\r\nxcron-begun: no\r\nconnection: close\r\ncontent-length: 0\r\n\r\n';
/** How long a connection stays open after shutdown, in case a callback is already in transit. */
const LINGER_MS = 1_000;

export function receive(options: ReceiveOptions, handler: Handler): Receiving;
/**
 * Overload for a `node:http` listener, such as an Express app. It is a separate signature because TypeScript could not
 * infer the type of `run` from a union of both function types.
 */
export function receive(options: ReceiveOptions, listener: RequestListener): Receiving;
export function receive(options: ReceiveOptions, handler: Handler | RequestListener): Receiving {
  const { name, token, namespace, url = DEFAULT_URL } = options;
  const concurrency = options.concurrency ?? options.atOnce ?? 1;
  const onError = options.onError ?? options.onProblem ?? ((message: string) => console.error(message));
  const nodes = (typeof url === 'string' ? url.split(',') : url).map((one) => one.trim().replace(/\/+$/, ''));
  const namespacePath = namespace === undefined ? '' : `namespaces/${encodeURIComponent(namespace)}/`;
  const path = `/v1/${namespacePath}receivers/${encodeURIComponent(name)}`;
  let isStopping = false;
  let markReady = (): void => {};
  const ready = new Promise<void>((resolve) => {
    markReady = resolve;
  });
  const sleepers = new Set<() => void>();
  let lastReportedError = '';

  const callbackServer = createCallbackServer(handler);

  /**
   * Keeps one connection open until the worker stops, and reconnects with backoff. `at` is the index of the first node
   * to try.
   */
  async function maintainConnection(at: number): Promise<void> {
    let backoffMs = RECONNECT_BACKOFF_MS;
    for (let attempt = at; !isStopping; attempt += 1) {
      const node = nodes[attempt % nodes.length] ?? DEFAULT_URL;
      const opened = await openConnection(`${node}${path}`, token);
      if ('problem' in opened) {
        const { problem, status } = opened;
        if (problem !== lastReportedError) onError(`xcron: ${node}: ${problem}`, status);
        lastReportedError = problem;
        // Try every node before backing off.
        if ((attempt - at + 1) % nodes.length !== 0) continue;
        await sleep(backoffMs);
        backoffMs = Math.min(2 * backoffMs, RECONNECT_BACKOFF_MS_MAX);
        continue;
      }
      lastReportedError = '';
      backoffMs = RECONNECT_BACKOFF_MS;
      markReady();
      await (await callbackServer).serve(opened);
    }
  }

  /** Sleeps for `ms`, or until the worker stops. */
  function sleep(ms: number): Promise<void> {
    return new Promise((resolve) => {
      const done = (): void => {
        clearTimeout(timer);
        sleepers.delete(done);
        resolve();
      };
      const timer = setTimeout(done, ms);
      sleepers.add(done);
    });
  }

  const slots = Array.from({ length: concurrency }, (_, at) => maintainConnection(at));
  return {
    ready,
    async stop() {
      isStopping = true;
      for (const done of [...sleepers]) done();
      (await callbackServer).drain();
      await Promise.all(slots);
    },
  };
}

interface CallbackServer {
  /** Serves callbacks on a connection, and resolves when the connection closes. */
  serve(connection: Duplex): Promise<void>;
  /** Accepts no new callbacks, and closes each connection once its in-flight callback has completed. */
  drain(): void;
}

/** Creates an HTTP server that handles requests on connections that this process opened. */
export async function createCallbackServer(handler: Handler | RequestListener): Promise<CallbackServer> {
  const { createServer } = await import('node:http');
  const listener = toRequestListener(handler);
  const busy = new Map<Duplex, boolean>();
  const drained = new WeakSet<Duplex>();
  let isDraining = false;
  const server = createServer({ keepAliveTimeout: 0, headersTimeout: 0, requestTimeout: 0 }, (request, response) => {
    const { socket } = request;
    // The node has already received the response that says that this callback was not started.
    if (drained.has(socket)) return;
    if (request.method === 'OPTIONS' && request.url === '*') {
      response.writeHead(204).end();
      return;
    }
    busy.set(socket, true);
    const processingTimer = setInterval(() => {
      if (!response.headersSent) response.writeProcessing();
    }, PROCESSING_INTERVAL_MS);
    response.once('close', () => {
      clearInterval(processingTimer);
      busy.set(socket, false);
      if (isDraining) drain(socket);
    });
    listener(request, response);
  });

  function drain(connection: Duplex): void {
    if (busy.get(connection) !== false) return;
    drained.add(connection);
    connection.end(NOT_STARTED_RESPONSE);
    setTimeout(() => connection.destroy(), LINGER_MS).unref();
  }

  return {
    serve: (connection) =>
      new Promise((resolve) => {
        busy.set(connection, false);
        connection.once('close', () => {
          busy.delete(connection);
          resolve();
        });
        connection.on('error', () => connection.destroy());
        server.emit('connection', connection);
        if (isDraining) drain(connection);
      }),
    drain() {
      isDraining = true;
      for (const connection of busy.keys()) drain(connection);
    },
  };
}

interface ConnectFailure {
  readonly problem: string;
  /** The HTTP status, or null if there was no response. */
  readonly status: number | null;
}

async function openConnection(url: string, token: string | undefined): Promise<Duplex | ConnectFailure> {
  const { request } = await (url.startsWith('https:') ? import('node:https') : import('node:http'));
  return new Promise<Duplex | ConnectFailure>((resolve, reject) => {
    const upgradeRequest = request(url, {
      method: 'POST',
      agent: false,
      headers: {
        connection: 'upgrade',
        upgrade: 'xcron',
        'content-length': 0,
        ...(token === undefined ? {} : { authorization: `Bearer ${token}` }),
      },
    });
    upgradeRequest.once('error', reject);
    upgradeRequest.once('response', (response: IncomingMessage) => {
      let text = '';
      response.setEncoding('utf8').on('data', (chunk: string) => {
        text += chunk;
      });
      const { statusCode: status = 0 } = response;
      response.once('close', () => resolve({ problem: `${status} ${parseErrorDetail(text)}`, status }));
    });
    upgradeRequest.once('upgrade', (_response, socket, head) => {
      socket.setTimeout(IDLE_TIMEOUT_MS, () => socket.destroy());
      // The node's first request may have arrived together with the upgrade response.
      if (head.length > 0) socket.unshift(head);
      resolve(socket);
    });
    upgradeRequest.end();
  }).catch(({ message, code }: NodeJS.ErrnoException) => ({ problem: message || `${code}`, status: null }));
}

function parseErrorDetail(text: string): string {
  try {
    return (JSON.parse(text) as { readonly detail?: string }).detail ?? text;
  } catch {
    return text.slice(0, 200);
  }
}

function toRequestListener(handler: Handler | RequestListener): RequestListener {
  if (typeof handler === 'object') return (request, response) => void respondWith(request, response, handler.fetch);
  // A listener takes (request, response), whereas a run handler takes only the run.
  if (handler.length > 1) return handler as RequestListener;
  const work = handler as (run: ReceivedRun) => unknown;
  return (request, response) =>
    void respondWith(request, response, async (received) => {
      await work(await toReceivedRun(received));
      return new Response(null, { status: 204 });
    });
}

async function respondWith(
  request: IncomingMessage,
  response: ServerResponse,
  handle: (request: Request) => Response | Promise<Response>,
): Promise<void> {
  try {
    const chunks: Buffer[] = [];
    for await (const chunk of request) chunks.push(chunk as Buffer);
    const { method = 'POST', url = '/', headers } = request;
    const hasBody = method !== 'GET' && method !== 'HEAD';
    const received = new Request(new URL(url, `http://${headers.host}`), {
      method,
      headers: headers as Record<string, string>,
      ...(hasBody ? { body: Buffer.concat(chunks) } : {}),
    });
    const result = await handle(received);
    const body = Buffer.from(await result.arrayBuffer());
    response.writeHead(result.status, { ...Object.fromEntries(result.headers), 'content-length': body.length });
    response.end(body);
  } catch (error) {
    const text = error instanceof Error ? error.message : String(error);
    if (!response.headersSent) response.writeHead(500, { 'content-type': 'text/plain; charset=utf-8' });
    response.end(text);
  }
}

async function toReceivedRun(request: Request): Promise<ReceivedRun> {
  const { headers, url } = request;
  const text = await request.text();
  const { pathname, search } = new URL(url);
  const scheduledAt = headers.get('xcron-scheduled-at') ?? Number.NaN;
  const lastSuccess = headers.get('xcron-last-success-at');
  const id = headers.get('webhook-id') ?? '';
  const token = headers.get('xcron-report-token');
  return {
    id,
    taskId: headers.get('xcron-task-id') ?? '',
    scheduledAt: new Date(scheduledAt),
    // Older nodes do not send `xcron-planned-at`.
    plannedAt: new Date(headers.get('xcron-planned-at') ?? scheduledAt),
    nominalAt: new Date(headers.get('xcron-nominal-at') ?? scheduledAt),
    lastSuccessAt: lastSuccess === null ? null : new Date(lastSuccess),
    attempt: Number(headers.get('xcron-attempt') ?? 1),
    path: `${pathname}${search}`,
    headers: Object.fromEntries(headers),
    accepted: token === null ? null : { id, token },
    text,
    json: tryParseJson(text),
  };
}
