import assert from 'node:assert/strict';
import { type TestContext, test } from 'node:test';
import { defineJob, NonRetryableError } from '../../src/client/client.ts';
import { movableClock, startNode } from '../../src/embedded/embedded.ts';
import { until } from '../harness/wait.ts';

async function startShop(t: TestContext) {
  const clock = movableClock('2027-03-01T00:00:00Z');
  const { client, stop } = await startNode({ clock });
  t.after(stop);
  const run = ({ data }) => (data === 'good' ? null : Promise.reject(new NonRetryableError('no address')));
  const shop = client.app('shop', { invoice: defineJob('invoice', { run }), mail: defineJob('mail', { run }) });
  await shop.work({ onError() {} });
  return {
    ...{ clock, client, shop },
    failures: () => Array.fromAsync(client.failures(), ({ execution }) => execution),
    async countReportedFailures() {
      const reports = await Array.fromAsync(client.taskReports({ since: '30d' }));
      return reports.reduce((sum, { total }) => sum + (total.failed ?? 0), 0);
    },
  };
}

test('a dead letter outlasts the retention of finished tasks, and its task ends with it', async (t) => {
  const { clock, client, shop, failures, countReportedFailures } = await startShop(t);
  const untilTasks = (count: number) =>
    until(
      async () => (await Array.fromAsync(client.list())).length === count,
      () => `expected ${count} tasks`,
    );
  for (const data of ['bad', 'good']) {
    await shop.invoice.enqueue(data, { key: 'order' });
    await clock.advance('1m');
  }
  await clock.advance('8d');
  await untilTasks(1);
  const [letter, ...others] = await failures();
  assert.deepEqual([others, await countReportedFailures()], [[], 1]);
  await assert.rejects(client.retry(letter), { code: 'key_taken' });
  const { refused } = await client.retryFailures({ all: true });
  assert.deepEqual(
    refused.map(({ task_id, error }) => [task_id, error.code]),
    [[letter.task_id, 'key_taken']],
  );
  await clock.advance('23d');
  await untilTasks(0);
  assert.deepEqual(await failures(), []);
});

test('dead letters are discarded one by one or by a filter, and other runs are not', async (t) => {
  const { clock, client, shop, failures } = await startShop(t);
  const good = await shop.mail.enqueue('good');
  await Promise.all([shop.invoice.enqueue('bad', { key: 'a' }), shop.mail.enqueue('bad'), shop.mail.enqueue('bad')]);
  await clock.advance('1m');
  await shop.invoice.enqueue('good', { key: 'a' });
  assert.equal((await client.discardFailures({ all: true }, { dryRun: true })).matched, 3);
  assert.equal((await client.discardFailures({ name: 'shop:mail' })).done, 2);
  const [letter] = await failures();
  await client.discard(letter);
  for (const run of [letter, { task_id: good.id, run: 1 }])
    await assert.rejects(client.discard(run), { code: 'run_not_failed' });
  assert.deepEqual(await failures(), []);
  assert.deepEqual((await client.health()).incidents, []);
});
