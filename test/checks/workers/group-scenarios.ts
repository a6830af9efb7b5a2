import assert from 'node:assert/strict';
import type { Task } from '../../../src/client/types.ts';
import type { Scenario } from './job-scenarios.ts';

export const GROUP_SCENARIOS: Readonly<Record<string, Scenario>> = {
  'group concurrency holds across two workers, and a full group blocks no other': async (t, testbed, command) => {
    const queue = testbed.createQueue(t, command);
    const app = await queue.startApp({ version: 5 }).work();
    const hold = { action: 'hold', text: 'held' };
    // The first worker's two slots fill both groups.
    await app.enqueue('act', hold, { group: 'basic' });
    await app.enqueue('act', hold);
    await app.process.waitForEvent('start', 2);

    const other = await queue.startApp({ version: 5 }).work();
    const succeed = (text: string): object => ({ action: 'succeed', text });
    // Without the limit, their priority would start these jobs before the next two.
    await app.enqueueMany('act', [
      { data: succeed('grouped'), group: 'basic', priority: 1 },
      { data: succeed('ungrouped'), priority: 1 },
    ]);
    await other.run('act', succeed('other group'), { group: 'free' });
    await other.run('act', succeed('higher limit'), { group: 'basic', groupConcurrency: 2 });
    assert.deepEqual(other.starts, ['other group 1', 'higher limit 1']);

    for (const start of app.process.starts) app.process.finish(start);
    assert.deepEqual(await app.results(), ['held', 'held', 'grouped', 'ungrouped']);
  },

  'group concurrency reaches schedules, batches and the later calls of a key': async (t, testbed, command) => {
    const queue = testbed.createQueue(t, command);
    const app = queue.startApp();
    const readLimit = async (key: string): Promise<number | null> =>
      (await testbed.request<Task>('GET', `/v1/tasks/key:${queue.name}:${key}`)).group_concurrency;
    await app.sync();
    await app.enqueue('echo', 1, { key: 'cron', cron: '0 0 29 2 *', groupConcurrency: 4 });
    await app.enqueueMany(
      'echo',
      [5, 6].map((limit) => ({ data: 1, key: 'once', groupConcurrency: limit })),
    );
    assert.deepEqual(await Promise.all(['report', 'echo:cron', 'echo:once'].map(readLimit)), [3, 4, 6]);
    await app.enqueue('echo', 1, { key: 'once' });
    assert.equal(await readLimit('echo:once'), null);
  },
};
