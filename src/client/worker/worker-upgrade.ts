import type { IncomingMessage, ServerResponse } from 'node:http';
import type { Duplex } from 'node:stream';
import { createHttpServer, requireBuiltin } from '../node-builtins.ts';
import { Failover } from './worker-failover.ts';
import { Cancellation, CONNECTION_CLOSED, type Executor } from './worker-job.ts';
import { authorizationHeader, type RequestFailure, toHttpFailure, toNetworkFailure } from './worker-transport.ts';
import type { ErrorHook } from './worker-types.ts';

/**
 * The upgrade protocol, for nodes that do not support polling. The worker opens one connection per slot, and the node
 * sends HTTP requests over it, one at a time.
 */
export interface UpgradeOptions {
  readonly nodes: readonly string[];
  readonly path: string;
  readonly token: string | undefined;
  readonly slots: number;
  /** When this aborts, each connection closes after its callback in flight. */
  readonly draining: AbortSignal;
  /** When this aborts, all connections close immediately. */
  readonly closed: AbortSignal;
  readonly execute: Executor;
  readonly onError: ErrorHook;
  readonly onConnected: () => void;
  readonly onSlotClosed: () => void;
}

export interface CallbackServer {
  /** Serves callbacks on a connection, and resolves when it has closed and its handler has returned. */
  serve(connection: Duplex): Promise<void>;
  /** Accepts no new callbacks, and closes each connection once its in-flight callback has completed. */
  drain(): void;
}

const FEATURE = 'the upgrade protocol';
/** Interval of `102 Processing` responses during a callback. Nodes and proxies time out without them. */
const PROCESSING_INTERVAL_MS = 10_000;
const CONNECT_TIMEOUT_MS = 10_000;
/** Nodes ping more often than this, so a longer silence means that the network is gone. */
const IDLE_TIMEOUT_MS = 60_000;
/** Signals that a callback was not started. The node immediately sends the callback to another worker. */
const NOT_STARTED_RESPONSE =
  'HTTP/1.1 503 Leaving\r\nxcron-begun: no\r\nconnection: close\r\ncontent-length: 0\r\n\r\n';
/** How long a connection stays open after shutdown, in case a callback is already in transit. */
const LINGER_MS = 1_000;

/** Keeps one connection per slot open, spread across the nodes. */
export function connectSlots(options: UpgradeOptions): void {
  const { nodes, path, token, draining, closed } = options;
  const server = serveCallbacks(options.execute);
  const connections = new Set<Duplex>();
  /** The functions that end the backoffs and connection attempts in progress. */
  const interrupts = new Set<() => void>();
  const reported = new Set<string>();
  const reportOnce: ErrorHook = (message, status) => {
    if (!reported.has(message)) options.onError(message, status);
    reported.add(message);
  };
  draining.addEventListener('abort', () => {
    for (const interrupt of interrupts) interrupt();
    server.drain();
  });
  closed.addEventListener('abort', () => {
    for (const connection of connections) connection.destroy();
  });

  async function maintainConnection(slot: number): Promise<void> {
    const first = slot % nodes.length;
    const failover = new Failover([...nodes.slice(first), ...nodes.slice(0, first)], reportOnce);
    while (!draining.aborted) {
      const { node } = failover;
      const opened = await openConnection(`${node}${path}`, token, interrupts).catch(toNetworkFailure);
      if ('message' in opened) {
        if (!draining.aborted) await sleep(failover.recordFailure(node, opened));
        continue;
      }
      failover.recordSuccess(node);
      reported.clear();
      options.onConnected();
      connections.add(opened);
      await server.serve(opened);
      connections.delete(opened);
    }
  }

  function sleep(ms: number): Promise<void> {
    return new Promise((resolve) => {
      const wake = (): void => {
        clearTimeout(timer);
        interrupts.delete(wake);
        resolve();
      };
      const timer = setTimeout(wake, draining.aborted ? 0 : ms);
      interrupts.add(wake);
    });
  }

  for (let slot = 0; slot < options.slots; slot += 1) void maintainConnection(slot).then(options.onSlotClosed);
}

function openConnection(
  url: string,
  token: string | undefined,
  interrupts: Set<() => void>,
): Promise<Duplex | RequestFailure> {
  return new Promise((resolve, reject) => {
    const { request } = requireBuiltin(url.startsWith('https:') ? 'node:https' : 'node:http', FEATURE);
    const upgradeRequest = request(url, {
      method: 'POST',
      agent: false,
      headers: {
        connection: 'upgrade',
        upgrade: 'xcron',
        'content-length': 0,
        ...authorizationHeader(token),
      },
    });
    const abort = (): void => void upgradeRequest.destroy(new Error('the connection attempt timed out'));
    let timer = setTimeout(abort, CONNECT_TIMEOUT_MS);
    // The node may already be sending a callback, which only an established connection can return.
    const interrupt = (): void => {
      clearTimeout(timer);
      timer = setTimeout(abort, LINGER_MS);
    };
    interrupts.add(interrupt);
    upgradeRequest.once('close', () => {
      clearTimeout(timer);
      interrupts.delete(interrupt);
    });
    upgradeRequest.on('error', reject);
    upgradeRequest.once('response', (response: IncomingMessage) => {
      let text = '';
      response.setEncoding('utf8').on('data', (chunk: string) => {
        text += chunk;
      });
      response.once('close', () => resolve(toHttpFailure(response.statusCode ?? 0, text)));
    });
    upgradeRequest.once('upgrade', (_response, socket, head) => {
      socket.setTimeout(IDLE_TIMEOUT_MS, () => socket.destroy());
      // The node's first request may have arrived together with the upgrade response.
      if (head.length > 0) socket.unshift(head);
      resolve(socket);
    });
    upgradeRequest.end();
  });
}

/** Creates an HTTP server that handles requests on connections that this process opened. */
export function serveCallbacks(execute: Executor): CallbackServer {
  const connections = new Map<Duplex, { isBusy: boolean; isDrained: boolean; handled: Promise<void> }>();
  let isDraining = false;
  const server = createHttpServer(FEATURE, (request, response) => {
    const { socket } = request;
    const state = connections.get(socket);
    // The node has already received the response that says that this callback was not started.
    if (state === undefined || state.isDrained) return;
    if (request.method === 'OPTIONS' && request.url === '*') {
      response.writeHead(204).end();
      return;
    }
    state.isBusy = true;
    const processingTimer = setInterval(() => {
      if (!response.headersSent) response.writeProcessing();
    }, PROCESSING_INTERVAL_MS);
    response.once('close', () => {
      clearInterval(processingTimer);
      state.isBusy = false;
      if (isDraining) drain(socket);
    });
    // Reading fails if the connection closes before the request is complete.
    state.handled = respond(request, response, execute).catch(() => void response.destroy());
  });

  function drain(connection: Duplex): void {
    const state = connections.get(connection);
    if (state === undefined || state.isBusy || state.isDrained) return;
    state.isDrained = true;
    connection.end(NOT_STARTED_RESPONSE);
    setTimeout(() => connection.destroy(), LINGER_MS).unref();
  }

  return {
    serve: (connection) =>
      new Promise((resolve) => {
        const state = { isBusy: false, isDrained: false, handled: Promise.resolve() };
        connections.set(connection, state);
        connection.once('close', () => {
          connections.delete(connection);
          resolve(state.handled);
        });
        connection.on('error', () => connection.destroy());
        server.emit('connection', connection);
        if (isDraining) drain(connection);
      }),
    drain() {
      isDraining = true;
      for (const connection of connections.keys()) drain(connection);
    },
  };
}

async function respond(request: IncomingMessage, response: ServerResponse, execute: Executor): Promise<void> {
  const cancellation = new Cancellation();
  response.once('close', () => {
    if (!response.writableEnded) cancellation.abort(CONNECTION_CLOSED);
  });
  let body = '';
  for await (const chunk of request.setEncoding('utf8')) body += chunk;
  const { method = 'POST', url: path = '/' } = request;
  const job = { method, path, headers: { ...request.headers } as Record<string, string>, body: body || null };
  const { status, text = '', retryAfterMs, output, deferred, interrupted, error } = await execute(job, cancellation);
  if (deferred) response.setHeader('xcron-deferred', 'yes');
  if (interrupted) response.setHeader('xcron-interrupted', 'yes');
  for (const [field, value] of Object.entries(error ?? {}))
    response.setHeader(`xcron-error-${field}`, btoa(String.fromCharCode(...new TextEncoder().encode(value))));
  if (retryAfterMs !== undefined) response.setHeader('retry-after', Math.ceil(retryAfterMs / 1_000));
  if (output !== undefined) response.setHeader('xcron-result', 'json');
  // A 204 response cannot carry the output.
  response.statusCode = status === 204 && output !== undefined ? 200 : status;
  response.end(output ?? text);
}
