import { createServer, type IncomingHttpHeaders } from 'node:http';
import type { AddressInfo } from 'node:net';
import { text } from 'node:stream/consumers';

export interface ReceivedRequest {
  readonly method: string;
  readonly path: string;
  readonly headers: IncomingHttpHeaders;
  readonly body: string;
}

export interface CallbackTarget {
  readonly url: string;
  readonly received: readonly ReceivedRequest[];
  /** Returns the response status for a request, or a promise of it. `close` ends the connection instead. */
  respond: (received: ReceivedRequest) => number | 'close' | Promise<number>;
  close(): Promise<void>;
}

export async function startCallbackTarget(): Promise<CallbackTarget> {
  const received: ReceivedRequest[] = [];
  const target: CallbackTarget = {
    url: '',
    received,
    respond: () => 204,
    close: () => new Promise((closed) => server.close(() => closed())),
  };
  const server = createServer(async (request, response) => {
    const { method = '', url: path = '', headers } = request;
    const recorded = { method, path, headers, body: await text(request) };
    received.push(recorded);
    const status = await target.respond(recorded);
    if (status === 'close') response.destroy();
    else response.writeHead(status).end();
  });
  await new Promise<void>((listens) => server.listen(0, '127.0.0.1', listens));
  return Object.assign(target, { url: `http://127.0.0.1:${(server.address() as AddressInfo).port}` });
}
