import assert from 'node:assert/strict';
import { test } from 'node:test';
import { connect, defineJob, NonRetryableError, XcronError } from '../../src/client/client.ts';
import { movableClock, startNode } from '../../src/embedded/embedded.ts';
import { runCliInProcess } from '../cli/cli-harness.ts';
import { until } from '../harness/wait.ts';

async function start(t, namespace?: string) {
  const clock = movableClock('2027-03-10T12:00:00Z');
  const node = await startNode({ clock, namespace });
  t.after(node.stop);
  const sentAtMs = [];
  const run = () => void sentAtMs.push(clock.now().getTime());
  const xcron = (...args) => runCliInProcess([...args, '--server', node.url]);
  return { clock, node, client: node.client, sentAtMs, run, xcron };
}

const daily = (name, settings = {}) => defineJob(name, { schedule: '@daily', ...settings, run() {} });

test('a job whose time passes while it is paused runs when it is resumed', async (t) => {
  const { clock, client, sentAtMs, run } = await start(t);
  const shop = client.app('shop', { mail: defineJob('mail', { run }) });
  await shop.work();
  await shop.mail.schedule(undefined, { delay: '5s' });
  await client.pauseAll({ name: 'shop:mail' });
  await clock.advance('3d');
  assert.equal(sentAtMs.length, 0);
  assert.deepEqual(await client.resumeAll({ name: 'shop:mail' }), { matched: 1, done: 1, failed: [] });
  await clock.advance('1s');
  assert.equal(sentAtMs.length, 1);
});

test('a bulk action continues past a task that it cannot change, names it, and exits with 1', async (t) => {
  const { clock, client, xcron } = await start(t);
  const create = (schedule) => client.create({ schedule, callback: { url: 'xcron://shop/x' } });
  const stranded = await create('in 5 seconds');
  await create('@daily');
  await client.pauseAll({ all: true });
  assert.equal((await xcron('task', 'pause', '--state', 'paused')).code, 0);
  await clock.advance('1h');
  const { code, out, err } = await xcron('task', 'resume', '--all');
  assert.deepEqual([code, out.trim()], [1, '1 task resumed']);
  assert.match(err, new RegExp(`task ${stranded.id}: the last due time passed`));
  const { refused } = await client.resumeAll({ all: true });
  assert.deepEqual(
    refused.map(({ task_id, error }) => [task_id, error.code]),
    [[stranded.id, 'schedule_exhausted']],
  );
});

test('resuming jobs says what keeps them paused', async (t) => {
  const { xcron } = await start(t);
  assert.match((await xcron('cluster', 'pause-jobs', 'shop', 'mail')).out, /done/);
  assert.match((await xcron('cluster', 'pause-jobs', 'shop', 'mail')).out, /nothing to change/);
  assert.match((await xcron('cluster', 'resume-jobs', 'shop', 'mail', '--namespace', 'x')).out, /nothing to change/);
  assert.match((await xcron('cluster', 'resume-jobs', 'shop')).err, /resume each: mail/);
  await xcron('cluster', 'pause-jobs', 'shop');
  assert.match((await xcron('cluster', 'resume-jobs', 'shop', 'bill')).err, /all of shop is paused/);
  assert.match((await xcron('cluster', 'history')).out, /paused the job shop:mail/);
});

test('pruning stays within the namespace of the client', async (t) => {
  const { node, client } = await start(t);
  const staging = connect({ url: node.url, namespace: 'staging' });
  for (const one of [client, staging]) await one.app('shop', { bill: daily('bill') }).sync();
  for (const one of [client, staging])
    assert.deepEqual((await one.app('shop', {}).sync({ prune: true })).pruned, ['shop:bill']);
});

test('sync logs a schedule that it changes, and no other', async (t) => {
  const { client } = await start(t);
  const warn = t.mock.method(console, 'warn', () => {});
  for (const schedule of ['@daily', '@daily', '@weekly'])
    await client.app('shop', { bill: daily('bill', { schedule }) }).sync();
  assert.match(warn.mock.calls.map((call) => call.arguments[0]).join('\n'), /^xcron: changed .* shop:bill.*"@weekly"$/);
});

test('a worker starts at a full quota, and registers its schedule once there is room', async (t) => {
  const { clock, client, sentAtMs, run, xcron } = await start(t, 'shop');
  await xcron('cluster', 'set-quota', 'shop', '--tasks', '3');
  await client.app('shop', { old: daily('old') }).sync();
  const shop = client.app('shop', { mail: defineJob('mail', { run }), digest: daily('digest') });
  await Promise.all([shop.mail.enqueue(), shop.mail.enqueue()]);
  await assert.rejects(shop.sync({ prune: true }), { code: 'quota_exceeded', message: /shop:digest/ });
  assert.equal((await client.get({ key: 'shop:old' })).state, 'scheduled');
  const reports = [];
  await shop.work({ onError: (message) => reports.push(message) });
  await clock.advance('1m');
  assert.equal(sentAtMs.length, 2);
  await until(
    async () => (await client.get({ key: 'shop:digest' })) !== null,
    () => 'the schedule is not registered',
  );
  assert.match(reports.join('\n'), /^xcron: the schedule of the job shop:digest is not registered: .*quota.*$/);
});

test('a worker reports a schedule that has ended, but rejects a wrong one', async (t) => {
  const { client } = await start(t);
  const reports = [];
  const jobs = { sale: daily('sale', { ends_at: '2027-03-09T00:00:00Z' }), bill: daily('bill') };
  await client.app('shop', jobs).work({ onError: (message) => reports.push(message) });
  assert.match(reports.join('\n'), /^xcron: the schedule of the job shop:sale is not registered: .*$/);
  assert.equal((await client.get({ key: 'shop:bill' })).state, 'scheduled');
  for (const schedule of ['61 * * * *', '0 0 30 2 *'])
    await assert.rejects(client.app('shop', { wrong: daily('wrong', { schedule }) }).work(), /shop:wrong/);
});

for (const [settings, reason] of [
  [{ schedule: '2027-03-11T00:00:00Z' }, /is in the past/],
  [{ ends_at: '2020-01-01T00:00:00Z' }, /never fires/],
  [{ max_runs: 1 }, /has already run/],
] as const)
  test(`a worker starts although ${JSON.stringify(settings)} leaves its schedule no runs`, async (t) => {
    const { clock, client } = await start(t);
    await client.app('shop', { sale: daily('sale', { max_runs: 9 }) }).work();
    await clock.advance('2d');
    const reports = [];
    await client.app('shop', { sale: daily('sale', settings) }).work({ onError: (message) => reports.push(message) });
    assert.match(reports.join(), reason);
    assert.equal((await client.get({ key: 'shop:sale' })).state, 'scheduled');
  });

for (const concurrency of [1, 4])
  test(`a rate limit follows the test clock, at concurrency ${concurrency}`, async (t) => {
    const { clock, client, sentAtMs, run, xcron } = await start(t);
    await xcron('cluster', 'set-limit', 'slow', '--rate', '2/h');
    const shop = client.app('shop', { mail: defineJob('mail', { limit: 'slow', run }) });
    await shop.work({ concurrency });
    await Promise.all(Array.from({ length: 5 }, () => shop.mail.enqueue()));
    await clock.advance('3h');
    assert.deepEqual(
      sentAtMs.map((atMs) => Math.round((atMs - sentAtMs[0]) / 1_800_000)),
      [0, 1, 2, 3, 4],
    );
  });

test('instanceof accepts the errors of another copy of the client', async () => {
  const copy = await import('../../src/client/errors.ts?copy');
  class Declined extends NonRetryableError {}
  assert.ok(new copy.XcronError('', {}) instanceof XcronError);
  assert.ok(new Declined() instanceof copy.NonRetryableError && new Declined() instanceof Declined);
  assert.ok(!(new NonRetryableError() instanceof Declined));
  for (const other of [null, 'text', new Error(), new Declined()]) assert.ok(!(other instanceof XcronError));
});
