import { dirname, join } from 'node:path';
import { pathToFileURL } from 'node:url';
import * as currentClient from '../../../src/client/client.ts';
import type { ChaosCluster } from '../../harness/chaos-cluster.ts';
import { sleep } from '../../harness/wait.ts';

const INTERVAL_MS = 100;
/** This timeout only ends a test that hangs. */
const TIMEOUT_MS = 180_000;
const TASK = { schedule: '0 0 29 2 *', callback: { url: 'http://127.0.0.1:9/' } };

/**
 * Changes tasks continuously through the SDK of a release and through the current one. Returns a function that stops
 * both, and resolves to the calls that failed or left a wrong state.
 */
export async function startClientLoad(
  cluster: ChaosCluster,
  releasedProgram: string,
): Promise<() => Promise<string[]>> {
  const checkout = join(dirname(releasedProgram), '../..');
  const path = join(checkout, 'src/client/client.ts');
  const releasedClient: typeof currentClient = await import(pathToFileURL(path).href);
  const url = cluster.voters.map(({ node }) => node.url);
  let isStopped = false;

  async function change(key: string, { connect }: typeof currentClient): Promise<void> {
    const xcron = connect({ url, timeoutMs: TIMEOUT_MS });
    const job = { app: 'upgrade', job: key, at: '2099-01-01T00:00:00Z' };
    const steps = [
      ['scheduled', () => xcron.put(key, TASK)],
      ['paused', () => xcron.pause({ key })],
      ['paused', () => xcron.enqueue(job).then(({ id }) => xcron.cancel(id))],
      ['scheduled', () => xcron.resume({ key })],
      ['cancelled', () => xcron.cancel({ key })],
    ] as const;
    while (!isStopped)
      for (const [expected, call] of steps) {
        await call();
        const state = (await xcron.get({ key }))?.state;
        if (state !== expected) throw new Error(`the task ${key} is ${state} after ${call}`);
        await sleep(INTERVAL_MS);
      }
  }

  const ended = Promise.allSettled([change('released', releasedClient), change('current', currentClient)]);
  return async () => {
    isStopped = true;
    return (await ended).flatMap((result) => (result.status === 'rejected' ? [String(result.reason)] : []));
  };
}
