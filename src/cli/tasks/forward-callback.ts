import type { IncomingMessage, OutgoingHttpHeaders, ServerResponse } from 'node:http';
import { pipeline } from 'node:stream/promises';

/** Hop-by-hop headers. They apply to a single connection, so they are not forwarded. */
const HOP_BY_HOP_HEADERS = new Set([
  'connection',
  'content-length',
  'host',
  'keep-alive',
  'transfer-encoding',
  'upgrade',
]);

const stripHopByHopHeaders = (headers: OutgoingHttpHeaders) =>
  Object.fromEntries(
    Object.entries(headers).flatMap(([name, value]) =>
      value === undefined || HOP_BY_HOP_HEADERS.has(name)
        ? []
        : [[name, typeof value === 'number' ? `${value}` : value]],
    ),
  );

/**
 * Proxies a callback to the server at `url`, and streams its response back. Returns the reason if that fails, otherwise
 * null.
 */
export async function forwardCallback(
  url: string,
  request: IncomingMessage,
  body: Buffer,
  response: ServerResponse,
): Promise<string | null> {
  const clientClosed = new AbortController();
  response.once('close', () => clientClosed.abort());
  try {
    const { request: call } = await import('undici');
    const upstream = await call(`${url.replace(/\/+$/, '')}${request.url}`, {
      method: (request.method ?? 'POST') as 'POST',
      headers: stripHopByHopHeaders(request.headers),
      body: body.length === 0 ? null : body,
      signal: clientClosed.signal,
      // No timeouts here: the node enforces the callback timeout.
      headersTimeout: 0,
      bodyTimeout: 0,
    });
    response.writeHead(upstream.statusCode, stripHopByHopHeaders(upstream.headers));
    await pipeline(upstream.body, response);
    return null;
  } catch (error) {
    const { name, message } = error as Error;
    const reason = name === 'AbortError' ? 'the attempt was cancelled before the response arrived' : message;
    if (response.headersSent) response.destroy();
    else response.writeHead(502, { 'content-type': 'text/plain; charset=utf-8' }).end(reason);
    return reason;
  }
}
