import { createServer, type IncomingHttpHeaders } from 'node:http';
import type { AddressInfo } from 'node:net';
import { text } from 'node:stream/consumers';

export interface Received {
  readonly method: string;
  readonly path: string;
  readonly headers: IncomingHttpHeaders;
  readonly body: string;
}

export interface Target {
  readonly url: string;
  readonly received: readonly Received[];
  /** Returns the status of the answer, or a promise of it. */
  answer: (received: Received) => number | Promise<number>;
  close(): Promise<void>;
}

export async function openTarget(): Promise<Target> {
  const received: Received[] = [];
  const target: Target = {
    url: '',
    received,
    answer: () => 204,
    close: () => new Promise((closed) => server.close(() => closed())),
  };
  const server = createServer(async (request, response) => {
    const { method = '', url: path = '', headers } = request;
    const one = { method, path, headers, body: await text(request) };
    received.push(one);
    response.writeHead(await target.answer(one)).end();
  });
  await new Promise<void>((listens) => server.listen(0, '127.0.0.1', listens));
  return Object.assign(target, { url: `http://127.0.0.1:${(server.address() as AddressInfo).port}` });
}
