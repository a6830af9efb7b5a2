import assert from 'node:assert/strict';
import { test } from 'node:test';
import { defineJob, type JobRun, NonRetryableError } from '../../src/client/client.ts';
import { movableClock, startNode } from '../../src/embedded/embedded.ts';
import { runCliInProcess } from '../cli/cli-harness.ts';
import { DISTANT_CRON } from '../harness/schedules.ts';
import { until } from '../harness/wait.ts';

async function start(t) {
  const node = await startNode({ dataDir: null, settings: { insecure_open: true } });
  t.after(node.stop);
  const xcron = (line: string) => runCliInProcess([...line.split(' '), '--server', node.url]);
  return { client: node.client, url: node.url, xcron };
}

test('job cancel cancels only the jobs of its type', async (t) => {
  const { client, xcron } = await start(t);
  await client.enqueue({ app: 'shop', job: 'mail', key: 'customer-1', cron: DISTANT_CRON });
  for (const job of ['mail', 'mail --group a', 'mail --delay 1h', 'mail --namespace eu', 'mail-digest'])
    assert.match((await xcron(`job enqueue shop:${job}`)).out, /^job \d+ enqueued$/);
  assert.equal((await xcron('task cancel --name shop:mail --dry-run')).out, '5 tasks would be cancelled');
  assert.equal(JSON.parse((await xcron('task list --job shop:mail --group a --queued --json')).out).items.length, 1);
  assert.equal((await xcron('task pause --app shop --created-to 1h')).out, '0 tasks paused');
  assert.equal((await xcron('job cancel shop:mail --group a --dry-run')).out, '1 job would be cancelled');
  assert.equal((await xcron('job cancel shop:mail --created-from 1h')).out, '3 jobs cancelled');
  assert.equal((await xcron('job cancel shop:mail --schedules')).out, '1 task cancelled');
  assert.match((await xcron('job cancel shop')).err, /such as shop:mail/);
  assert.match((await xcron('job cancel shop:mail --created-from yesterday')).err, /must be a duration/);
});

test('job pause and resume address a type or an app in one namespace, and job list shows it', async (t) => {
  const { xcron } = await start(t);
  await xcron('job enqueue shop:mail');
  await xcron('job pause shop:mail --namespace eu');
  await until(
    async () => !JSON.parse((await xcron('job list --json')).out).partial,
    () => 'the node is still counting',
  );
  const { out } = await xcron('job list');
  assert.match(out, /^shop:mail +active /m);
  assert.match(out, /^eu\/shop:mail +paused /m);
  assert.match((await xcron('job retry shop:mail')).err, /give --namespace/);
  await xcron('job pause shop');
  assert.match((await xcron('job list shop')).out, /^shop:mail +paused /m);
  await xcron('job resume shop');
  assert.match((await xcron('job list shop')).out, /^shop:mail +active /m);
});

test('an at_most_once job from job enqueue starts once, although no worker was connected', async (t) => {
  const { client, xcron } = await start(t);
  const [id = ''] = /\d+/.exec((await xcron('job enqueue shop:refund --data 7')).out) ?? [];
  const { id: rawId } = await client.enqueue({ app: 'shop', job: 'refund', data: 8 });
  // This definition is complete, so the worker's does not apply.
  const { id: definedId } = await client.app('shop', { refund: defineJob('refund', { run() {} }) }).refund.enqueue();
  const started: number[] = [];
  const refund = defineJob('refund', {
    delivery: 'at_most_once',
    run({ data }: JobRun<number | undefined>) {
      if (data === undefined) return;
      started.push(data);
      throw new Error('the bank is down');
    },
  });
  await client.app('shop', { refund }).work({ onError() {} });
  const read = () => Promise.all([id, rawId, definedId].map((one) => client.get(one)));
  await until(
    async () => started.length > 2 || (await read()).every((task) => task?.finished_at != null),
    () => `the jobs have not ended after the starts ${started}`,
  );
  assert.deepEqual(started.toSorted(), [7, 8]);
  assert.deepEqual(
    (await read()).map((task) => task?.delivery),
    ['at_most_once', 'at_most_once', 'at_least_once'],
  );
  assert.match((await xcron('job enqueue shop:refund --delay 1h --url http://127.0.0.1:9/')).err, /default settings/);
});

test('the worker of a test clock gives a job and a notification their definitions', async (t) => {
  const clock = movableClock('2027-03-10T12:00:00Z');
  const { client, stop } = await startNode({ clock, namespace: 'eu' });
  t.after(stop);
  const started: string[] = [];
  const define = <Name extends string>(name: Name) =>
    defineJob(name, {
      delivery: 'at_most_once',
      run() {
        started.push(name);
        throw new Error('the bank is down');
      },
    });
  await client.enqueue({ app: 'shop', job: 'refund', options: { on_failure: { url: 'xcron://shop/apology' } } });
  await client.app('shop', { refund: define('refund'), apology: define('apology') }).work({ onError() {} });
  await clock.advance('1h');
  assert.deepEqual(started, ['refund', 'apology']);
});

test('task show prints the last progress of a job only if it has failed', async (t) => {
  const { client, url, xcron } = await start(t);
  function run({ data: fails, progress }: JobRun<boolean>) {
    progress(40, 'row 7');
    if (fails) throw new NonRetryableError('no disk');
  }
  await client.app('shop', { load: defineJob('load', { run }) }).work({ onError() {} });
  for (const fails of [true, false]) {
    const [id = ''] = /\d+/.exec((await xcron(`job enqueue shop:load --data ${fails} --wait`)).err) ?? [];
    const { out } = await runCliInProcess(['task', 'show', id, '--server', url], {}, 120);
    assert.equal(/^last progress +(.*)$/m.exec(out)?.[1], fails ? '40%, row 7' : undefined, out);
  }
});

test('the body of a manual run of a job must wrap its payload', async (t) => {
  const { client, xcron } = await start(t);
  const { id } = await client.enqueue({ app: 'shop', job: 'mail', delay: '1h' });
  const others = [
    '{"job":"other","data":1}',
    '{"job":"mail","date":1}',
    '{"data":1}',
    '{"to":"ada"}',
    'null',
    '[]',
    'ada',
  ];
  for (const body of others)
    assert.match((await xcron(`task run ${id} --body ${body}`)).err, /must be {"job": "mail", "data": PAYLOAD}/, body);
  assert.equal((await client.get(id))?.run_count, 0);
  assert.equal((await xcron(`task run ${id} --body {"job":"mail","data":{"to":"ada"}}`)).code, 0);
  const received = Promise.withResolvers();
  await client.app('shop', { mail: defineJob('mail', { run: ({ data }) => received.resolve(data) }) }).work();
  assert.deepEqual(await received.promise, { to: 'ada' });

  const plain = await client.create({
    name: 'own:mail',
    schedule: DISTANT_CRON,
    callback: { url: 'xcron://own/mail' },
  });
  assert.equal((await xcron(`task run ${plain.id} --body {"to":"ada"}`)).code, 0);
});

test('job enqueue --wait prints the result or the error, and job retry retries the dead letter', async (t) => {
  const { client, xcron } = await start(t);
  function run({ data: { to } }) {
    if (to === undefined) throw new NonRetryableError('no recipient');
    return { sent: to };
  }
  await client.app('shop', { mail: defineJob('mail', { run }) }).work({ onError() {} });
  const sent = await xcron('job enqueue shop:mail --data {"to":"ada"} --wait');
  assert.deepEqual([sent.code, sent.out], [0, '{"sent":"ada"}']);
  const failed = await xcron('job enqueue shop:mail --data {} --wait');
  assert.deepEqual([failed.code, failed.out], [5, '']);
  assert.match(failed.err, /the job failed: .*no recipient/);
  assert.equal((await xcron('job retry shop:mail')).out, '1 run retried');
  assert.match((await xcron('job enqueue shop:mail --data {"to"}')).err, /--data is not JSON/);
  const refused = await xcron('job enqueue Shop:mail');
  assert.equal(refused.code, 1);
  assert.match(refused.err, /lowercase/);
});

test('job enqueue --wait says why a succeeded job has no result', async (t) => {
  const { client, xcron } = await start(t);
  await client.app('shop', { count: defineJob('count', { run: () => 1n }) }).work();
  const { code, out, err } = await xcron('job enqueue shop:count --wait');
  assert.deepEqual([code, out], [0, '']);
  assert.match(err, /succeeded, but the result was not stored: .*BigInt/);
});
