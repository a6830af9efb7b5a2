import assert from 'node:assert/strict';
import { type TestContext, test } from 'node:test';
import { connect, defineJob, type JobDefinition } from '../../../src/client/client.ts';
import { startNode } from '../../../src/embedded/embedded.ts';
import { DISTANT_CRON } from '../../harness/schedules.ts';
import { until } from '../../harness/wait.ts';

const run = (): void => {};
const callback = { url: 'xcron://nobody/' };
const extract = defineJob('extract', { schedule: DISTANT_CRON, run });
const load = defineJob('load', { after: ['extract'], run });

async function start(t: TestContext) {
  const node = await startNode({ dataDir: null, settings: { insecure_open: true } });
  t.after(node.stop);
  const warnings: string[] = [];
  t.mock.method(console, 'warn', (message: string) => void warnings.push(message));
  return { client: node.client, url: node.url, warnings };
}

test('the client writes, reads and filters by `after`, and returns the warnings', async (t) => {
  const { client } = await start(t);
  await client.putAll([
    { key: 'upload', after: ['dump'], callback },
    { key: 'dump', schedule: DISTANT_CRON, timezone: 'Asia/Tokyo', jitter: '5m', callback },
  ]);
  const created = await client.create({ key: 'verify', after: ['upload'], callback });
  assert.deepEqual([created.schedule, created.after], ['@after', ['upload']]);
  const { schedule, after } = created;
  assert.equal((await client.put('verify', { schedule, after, callback })).result, 'unchanged');
  assert.equal((await client.put('verify', { after: ['upload'], callback })).result, 'unchanged');
  await client.update(created.id, { after: ['dump'] });
  const dependents = await Array.fromAsync(client.list({ upstream: 'dump' }), ({ key }) => key);
  assert.deepEqual(dependents, ['upload', 'verify']);

  const dump = (await client.get({ key: 'dump' })) ?? assert.fail();
  const { warnings } = await client.pauseAll({ ids: [dump.id] }, { dryRun: true });
  assert.match(warnings?.join() ?? '', /upload, verify/);
  const unlinked = await client.update(created.id, { after: null, schedule: DISTANT_CRON });
  assert.deepEqual([unlinked.after, unlinked.warnings], [null, ['the task no longer runs after "dump"']]);
});

test('sync registers upstream jobs first, also when a link is reversed', async (t) => {
  const { client } = await start(t);
  await client.app('crm', { extract }).sync();
  const mail = defineJob('mail', { schedule: DISTANT_CRON, after: ['etl:load', 'crm:extract'], run });
  const etl = client.app('etl', { mail, load, extract });
  const keys = ['etl:extract', 'etl:load', 'etl:mail'];
  assert.deepEqual((await etl.sync()).created, keys);
  assert.deepEqual((await etl.sync()).unchanged, keys);
  const stored = await Array.fromAsync(client.list({ tag: 'app:etl' }), ({ schedule, after }) => [schedule, after]);
  assert.deepEqual(stored, [
    [DISTANT_CRON, null],
    ['@after', ['etl:extract']],
    [DISTANT_CRON, ['etl:load', 'crm:extract']],
  ]);

  const reversed = client.app('etl', {
    extract: defineJob('extract', { after: ['load'], run }),
    load: defineJob('load', { schedule: DISTANT_CRON, run }),
  });
  const { changed, pruned } = await reversed.sync({ prune: true });
  assert.deepEqual([changed, pruned], [['etl:load', 'etl:extract'], ['etl:mail']]);
});

test('sync logs the warnings of a write and of a cancellation', async (t) => {
  const { client, warnings } = await start(t);
  await client.app('etl', { extract }).sync();
  await client.pause({ key: 'etl:extract' });
  await client.app('crm', { load: defineJob('load', { after: ['etl:extract'], run }) }).sync();
  await client.app('etl', {}).sync({ prune: true });
  assert.equal(warnings.length, 2);
  assert.match(warnings[0] ?? '', /^xcron: crm:load: "etl:extract" is paused/);
  assert.match(warnings[1] ?? '', /^xcron: etl:extract: these tasks run after "etl:extract".*crm:load$/);
});

test('a job with an empty or null `after` has no upstream jobs', async (t) => {
  const { client } = await start(t);
  const empty = defineJob('empty', { schedule: DISTANT_CRON, after: [], run });
  const unset = defineJob('unset', { schedule: DISTANT_CRON, after: null, run });
  await client.app('etl', { extract, empty, unset }).sync();
  assert.deepEqual(
    (await Array.fromAsync(client.list())).map(({ after }) => after),
    [null, null, null],
  );
});

test('a definition rejects a wrong `after`', () => {
  const cases: readonly (readonly [options: object, error: RegExp])[] = [
    [{ after: 'extract' }, /after of the job load must be an array of job names/],
    [{ after: [extract] }, /after of the job load must be an array of job names/],
    [{ after: ['load'] }, /the job load cannot run after itself/],
    [{ after: [] }, /after of the job load is empty/],
    [{ after: ['extract'], timezone: 'Asia/Tokyo' }, /the job load inherits timezone/],
    [{ after: ['extract'], schedule: '@after', dst: 'skip' }, /the job load inherits dst/],
  ];
  for (const [options, error] of cases) assert.throws(() => defineJob('load', { ...options, run }), error);
});

test('sync and work reject wrong links before they write anything', async (t) => {
  const { client } = await start(t);
  const after = (name: string, upstream: string) => defineJob(name, { after: [upstream], run });
  const cases: readonly (readonly [jobs: Record<string, JobDefinition>, error: RegExp])[] = [
    [{ load }, /load runs after extract, but the app etl has no such job: .* such as etl:extract/],
    [{ load, extract: defineJob('extract', { run }) }, /load runs after extract, which has no schedule/],
    [{ a: after('a', 'etl:a') }, /a cycle: etl:a runs after etl:a$/],
    [
      { a: after('a', 'b'), b: after('b', 'c'), c: after('c', 'b') },
      /a cycle: etl:b runs after etl:c runs after etl:b$/,
    ],
  ];
  for (const [jobs, error] of cases) {
    const etl = client.app('etl', { valid: defineJob('valid', { schedule: DISTANT_CRON, run }), ...jobs });
    await assert.rejects(etl.sync(), error);
    await assert.rejects(etl.work(), error);
  }
  const etl = client.app('etl', { load: after('load', 'crm:missing') });
  await assert.rejects(etl.work(), /etl:load is not registered: .*"crm:missing"/);
  assert.deepEqual(await Array.fromAsync(client.list()), []);
});

test('a call rejects `after`, and needs no definition of the upstream job', async (t) => {
  const { client } = await start(t);
  const etl = client.app('etl', { load });
  const options = { key: 'a', after: ['extract'] };
  const error = /has no option after: set it in the definition/;
  await assert.rejects(etl.load.enqueue(undefined, options), error);
  await assert.rejects(etl.load.schedule(undefined, { ...options, cron: DISTANT_CRON }), error);
  assert.match(String(await etl.load.enqueueMany([options])), error);
  assert.equal((await client.get((await etl.load.enqueue()).id))?.after, null);
});

test('a worker starts while its chain exceeds the quota, and registers the chain later', async (t) => {
  const { url } = await start(t);
  async function setQuota(tasks: number): Promise<void> {
    const body = JSON.stringify({ namespace: 'small', tasks });
    const headers = { 'content-type': 'application/json' };
    const response = await fetch(`${url}/v1/cluster/set-quota`, { method: 'POST', headers, body });
    assert.equal(response.status, 200, await response.text());
  }
  const client = connect({ url, namespace: 'small' });
  await setQuota(1);
  await client.create({ schedule: DISTANT_CRON, callback });
  const errors: string[] = [];
  const worker = await client.app('etl', { load, extract }).work({ onError: (message) => void errors.push(message) });
  try {
    assert.equal(errors.length, 2);
    await setQuota(3);
    await until(
      async () => (await client.get({ key: 'etl:load' })) !== null,
      () => errors.join('\n'),
    );
  } finally {
    await worker.stop();
  }
});

test('schedule() logs the warnings about its cron expression', async (t) => {
  const { client, warnings } = await start(t);
  const { report } = client.app('monthly', { report: defineJob('report', { run }) });
  await report.schedule(undefined, { key: 'acme', cron: '0 19 1-7 * +3' });
  assert.deepEqual(warnings, []);
  await report.schedule(undefined, { key: 'acme', cron: '0 19 1-7 * 3' });
  assert.match(warnings.join('\n'), /^xcron: monthly:report:acme: .*write "0 19 1-7 \* \+3"$/);
});
