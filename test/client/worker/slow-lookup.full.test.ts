import dns from 'node:dns';
import type { LookupFunction } from 'node:net';
import { test } from 'node:test';
import { startWorker } from '../../../src/client/worker/worker.ts';
import { startNode } from '../../../src/embedded/embedded.ts';
import { NEVER_DUE } from '../../harness/schedules.ts';
import { until } from '../../harness/wait.ts';

for (const useFetch of [false, true])
  test(`a worker runs jobs although every lookup takes over five seconds: useFetch=${useFetch}`, async (t) => {
    const token = 'the-token-of-the-node';
    const { url, client, stop } = await startNode({ dataDir: null, token });
    t.after(stop);
    const lookup: LookupFunction = (_host, _options, done) =>
      setTimeout(done, 5_100, null, [{ address: '127.0.0.1', family: 4 }]).unref();
    t.mock.method(dns, 'lookup', lookup as typeof dns.lookup);
    const errors: string[] = [];
    const onError = (message: string): void => void errors.push(message);
    const options = { url: url.replace('127.0.0.1', 'slow.test'), token, name: 'app', useFetch, onError };
    await using _ = { [Symbol.asyncDispose]: startWorker(options, async () => ({ status: 200 })).stop };
    const { task } = await client.put('a', { schedule: NEVER_DUE, callback: { url: 'xcron://app/a' } });
    await client.run(task.id);
    await until(
      async () => (await client.get(task.id))?.last_run?.state === 'succeeded',
      () => errors.join('\n'),
    );
  });
