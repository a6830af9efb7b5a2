import { once } from 'node:events';
import { createServer, type IncomingHttpHeaders } from 'node:http';
import type { AddressInfo } from 'node:net';
import { text } from 'node:stream/consumers';
import type { TestContext } from 'node:test';
import { movableClock, startNode } from '../../src/embedded/embedded.ts';

/** The keys of a nightly chain with a join, each with its upstream keys. */
export const NIGHTLY_CHAIN: Readonly<Record<string, readonly string[]>> = {
  dump: [],
  upload: ['dump'],
  verify: ['dump'],
  prune: ['upload', 'verify'],
  summary: ['prune'],
};

/** Starts a node on a movable clock, at midnight. The steps are due at 02:00, and call one target. */
export async function startChainNode(t: TestContext, links = NIGHTLY_CHAIN) {
  /** The status of a step's response, if it is not 200. */
  const statuses = new Map<string, number>();
  /** The keys of the steps, in the order of their requests. */
  const calls: string[] = [];
  const requests: { readonly headers: IncomingHttpHeaders; readonly body: string }[] = [];
  const target = createServer((request, response) => {
    const key = request.url?.slice(1) ?? '';
    void text(request).then((body) => {
      calls.push(key);
      requests.push({ headers: request.headers, body });
      response.writeHead(statuses.get(key) ?? 200).end();
    });
  }).listen(0, '127.0.0.1');
  t.after(() => target.close());
  await once(target, 'listening');
  const clock = movableClock('2027-01-01T00:00:00Z');
  const { url, client, stop } = await startNode({ clock });
  t.after(stop);
  const ids = new Map<string, string>();
  for (const [key, after] of Object.entries(links)) {
    const callback = { url: `http://127.0.0.1:${(target.address() as AddressInfo).port}/${key}` };
    const timing = after.length === 0 ? { schedule: '0 2 * * *', timezone: 'UTC' } : { after: [...after] };
    ids.set(key, (await client.create({ key, callback, ...timing })).id);
  }
  const pageOf = (key: string): string => `${url}/#/tasks/${ids.get(key)}`;
  return { url, client, clock, statuses, calls, requests, ids, pageOf };
}
