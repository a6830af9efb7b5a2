import { once } from 'node:events';
import { createServer, request as send } from 'node:http';
import { buffer, text } from 'node:stream/consumers';
import { portOf } from './ports.ts';

/** Stands in for a frozen node: it accepts requests without responding, and has them executed when it wakes. */
export interface StalledNode extends Disposable {
  readonly url: string;
  /** Passes the writes that it has accepted to a real node. Resolves to the bodies of the responses. */
  wake(nodeUrl: string): Promise<readonly string[]>;
}

export async function startStalledNode(): Promise<StalledNode> {
  const writes: ((nodeUrl: string) => Promise<string>)[] = [];
  const server = createServer((request) => {
    const { method, url, headers } = request;
    if (method === 'GET') return;
    const body = buffer(request);
    writes.push(async (nodeUrl) => {
      const [response] = await once(send(`${nodeUrl}${url}`, { method, headers }).end(await body), 'response');
      return text(response);
    });
  });
  await once(server.listen(0, '127.0.0.1'), 'listening');
  return {
    url: `http://127.0.0.1:${portOf(server)}`,
    wake: (nodeUrl) => Promise.all(writes.splice(0).map((write) => write(nodeUrl))),
    [Symbol.dispose]: () => server.close().closeAllConnections(),
  };
}
