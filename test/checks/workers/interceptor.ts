import { once } from 'node:events';
import { createServer, type IncomingMessage, type ServerResponse } from 'node:http';
import { text } from 'node:stream/consumers';
import { portOf } from '../../harness/ports.ts';

/** nginx routes a request through the interceptor if its path contains this word. */
export const INTERCEPTED = 'intercepted';

export interface Fault {
  /** A lost request never reaches a node. A lost response belongs to a request that a node has executed. */
  readonly loses: 'request' | 'response';
  /** The fault affects the first request or response whose body matches. */
  readonly body: RegExp;
  /** Restricts a lost response to a request whose body matches. */
  readonly request?: RegExp;
}

/** A proxy between nginx and the nodes that replaces chosen requests or responses with its own 503. */
export interface Interceptor {
  readonly url: string;
  /** Schedules a fault for a request that contains the name. Returns a function that reports whether it has occurred. */
  inject(name: string, fault: Fault): () => boolean;
}

export async function startInterceptor(
  cleanup: AsyncDisposableStack,
  nodeUrls: readonly string[],
): Promise<Interceptor> {
  const pending = new Map<Fault, string>();
  let requestCount = 0;

  function consumeFault(request: string, part: Fault['loses'], body: string): boolean {
    for (const [fault, name] of pending) {
      const isSelected = request.includes(name) && (fault.request?.test(request) ?? true);
      if (isSelected && fault.loses === part && fault.body.test(body)) return pending.delete(fault);
    }
    return false;
  }

  async function forward(request: IncomingMessage, response: ServerResponse): Promise<void> {
    const { url: path = '', method = 'POST' } = request;
    const abort = new AbortController();
    response.once('close', () => abort.abort());
    const body = await text(request);
    if (consumeFault(path + body, 'request', body)) return reject(response);
    requestCount += 1;
    const upstream = await fetch(`${nodeUrls[requestCount % nodeUrls.length]}${path}`, {
      method,
      signal: abort.signal,
      ...(body === '' ? {} : { body, headers: { 'content-type': 'application/json' } }),
    });
    const responseBody = await upstream.text();
    if (upstream.ok && consumeFault(path + body, 'response', responseBody)) return reject(response);
    response.writeHead(upstream.status, { 'content-type': upstream.headers.get('content-type') ?? 'text/plain' });
    response.end(responseBody);
  }

  const server = createServer((request, response) => void forward(request, response).catch(() => response.destroy()));
  await once(server.listen(0, '127.0.0.1'), 'listening');
  cleanup.defer(() => server.close().closeAllConnections());
  return {
    url: `http://127.0.0.1:${portOf(server)}`,
    inject(name, fault) {
      const own = { ...fault };
      pending.set(own, name);
      return () => !pending.has(own);
    },
  };
}

function reject(response: ServerResponse): void {
  response.writeHead(503, { 'content-type': 'text/plain' }).end('upstream reset');
}
