import { readFileSync } from 'node:fs';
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
  directory: string,
): Promise<() => Promise<string[]>> {
  const checkout = join(dirname(releasedProgram), '../..');
  const path = join(checkout, 'src/client/client.ts');
  const releasedClient: typeof currentClient = await import(pathToFileURL(path).href);
  const url = cluster.voters.map(({ node }) => node.url);
  let isStopped = false;
  let internalErrors = 0;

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

  /** After an internal error, the state of the task is unknown, so the load continues with another. */
  async function run(name: string, client: typeof currentClient): Promise<void> {
    while (!isStopped)
      await change(`${name}-${internalErrors}`, client).catch((error) => {
        if (error.code !== 'internal_error') throw error;
        internalErrors += 1;
      });
  }

  /** Releases up to 0.4.0 respond 500 if their shutdown interrupts a request. No other cause is allowed. */
  function checkInternalErrors(): string[] {
    if (internalErrors === 0) return [];
    const logged = cluster.voters
      .flatMap(({ node }) => readFileSync(join(directory, `${node.nodeId}.log`), 'utf8').split('\n'))
      .filter((line) => line.includes('unexpected error in a request'));
    if (logged.length < internalErrors)
      return [`only ${logged.length} of ${internalErrors} internal errors were logged`];
    return logged.filter((line) => !line.includes(checkout) || !line.includes('the thread exited with code 0'));
  }

  const ended = Promise.allSettled([run('released', releasedClient), run('current', currentClient)]);
  return async () => {
    isStopped = true;
    const failures = (await ended).flatMap((result) => (result.status === 'rejected' ? [String(result.reason)] : []));
    return [...failures, ...checkInternalErrors()];
  };
}
