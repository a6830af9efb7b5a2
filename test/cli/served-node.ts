import type { TestContext } from 'node:test';
import { serveCluster } from '../harness/served-cluster.ts';
import { runCliInProcess, startFakeNode } from './cli-harness.ts';

/** Serves a whole node on a local port. It runs in virtual time, from `startMs` on. */
export async function startServedNode(t: TestContext, startMs: number) {
  const served = await serveCluster(['n1'], startMs);
  t.after(() => served.stop());
  // Each request advances the clock, so they take turns.
  let queue: Promise<unknown> = Promise.resolve();
  const { url, requests } = await startFakeNode(t, async ({ method, url: path, body }) => {
    const pending = queue.then(() => served.request(method as 'GET', path, body === '' ? {} : { text: body }));
    queue = pending;
    const { status, text, headers } = await pending;
    return { status, body: text, headers: headers as Record<string, string> };
  });
  const run = (...args: readonly string[]) => runCliInProcess([...args, '--server', url]);
  const readTask = async (key: string) => JSON.parse((await served.request('GET', `/v1/tasks/key:${key}`)).text);
  return { served, url, requests, run, readTask };
}
