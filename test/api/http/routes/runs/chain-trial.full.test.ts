import assert from 'node:assert/strict';
import { test } from 'node:test';
import { NIGHTLY } from '../../../../embedded/linked-tasks.ts';
import { assertRefused, listKeys, listLeftOut, send, startChains } from './chain-fixture.ts';

const keysOf = (calls: readonly string[]) => calls.map((call) => call.split(' ')[0]).sort();

test('a trial and its preview name each step that is left out, and the others run', async (t) => {
  const { put, putJob, pauseJobs, client, preview, trial, settle, takeCalls } = await startChains(t);
  await put('import', { schedule: NIGHTLY });
  await put('outside', { schedule: NIGHTLY });
  await put('weekdays', { after: ['import'], schedule: '0 8 * * 1-5' });
  await put('invoices', { after: ['import'], schedule: '0 6 1 * *' });
  await put('purge', { after: ['import'], schedule: '0 5 * * *', starts_at: '2027-04-05T00:00:00Z' });
  await put('paused', { after: ['import'] });
  await putJob('job', { after: ['import'] });
  await put('join', { after: ['import', 'outside'] });
  await put('mail', { after: ['invoices'] });
  await client().pause({ key: 'paused' });
  await pauseJobs('job');
  const reasons = [
    'invoices is not due in most periods of the first task',
    'purge is not due in most periods of the first task',
    'paused is paused',
    'job is a paused job',
    'join needs outside, whose latest run has not succeeded',
    'mail follows invoices',
  ];
  const warnings = [`these steps are left out: ${reasons.join('; ')}`];
  const previewed = await preview('import');
  assert.deepEqual([listKeys(previewed), listLeftOut(previewed)], [['import', 'weekdays'], reasons]);
  assert.deepEqual(previewed.json.warnings, warnings);
  assert.equal(previewed.json.left_out[0].id, (await client().get({ key: 'invoices' })).id);
  assert.deepEqual((await trial('import')).json.warnings, warnings);
  await settle();
  assert.deepEqual(keysOf(takeCalls()), ['import', 'weekdays']);
});

test('a join is left out if the leader would end it, because its other upstream task is gone or a paused job', async (t) => {
  const { put, putJob, work, pauseJobs, client, advance, preview, trial, settle, takeCalls } = await startChains(t);
  await put('dump', { schedule: NIGHTLY });
  for (const key of ['healthy', 'cancelled', 'renamed']) await put(key, { schedule: NIGHTLY });
  await put('completed', { schedule: NIGHTLY, max_runs: 1 });
  await putJob('job', { schedule: NIGHTLY });
  await work('job');
  for (const key of ['healthy', 'cancelled', 'renamed', 'completed', 'job'])
    await put(`join-${key}`, { schedule: NIGHTLY, after: ['dump', key] });
  await advance('02T03:00');
  await client().cancel({ key: 'cancelled' });
  await client().update({ key: 'renamed' }, { key: 'other' });
  await pauseJobs('job');
  await client().run({ key: 'job' });
  await settle();
  takeCalls();
  assert.deepEqual(
    listLeftOut(await preview('dump')).map((reason) => reason.split(',')[0]),
    ['cancelled', 'renamed', 'completed', 'job'].map((key) => `join-${key} needs ${key}`),
  );
  await trial('dump');
  await settle();
  assert.deepEqual(keysOf(takeCalls()), ['dump', 'join-healthy']);
});

test('a trial and its preview get the same refusals, and nothing runs', async (t) => {
  const fixture = await startChains(t);
  const { put, putJob, pauseJobs, client, statuses, advance, preview, trial, settle, takeCalls, urlOf } = fixture;
  async function assertBothRefused(key: string, code: string, message: RegExp): Promise<void> {
    for (const request of [preview, trial]) assertRefused(await request(key), code, message);
  }
  await put('dump', { schedule: NIGHTLY });
  await put('upload', { after: ['dump'], schedule: '0 4 * * *' });
  await put('prune', { after: ['upload'] });
  statuses.dump = 500;
  await advance('01T03:00');
  takeCalls();
  await assertBothRefused('upload', 'chain_blocked', /runs after dump/);
  await advance('01T05:00');
  await assertBothRefused('dump', 'chain_busy', /step upload/);
  for (const key of ['upload', 'prune']) await assertBothRefused(key, 'chain_busy', /repair the chain/);
  assertRefused(await send(`${urlOf('dump')}/run`, { chain: true, body: 'x' }), 'validation_failed', /"\/body"/);
  await client().pause({ key: 'dump' });
  await assertBothRefused('dump', 'task_paused', /resume/);
  await client().cancel({ key: 'dump' });
  await assertBothRefused('dump', 'task_finished', /cancelled/);
  await putJob('job', { schedule: NIGHTLY });
  await pauseJobs('job');
  await assertBothRefused('job', 'task_paused', /job type/);
  await settle();
  assert.deepEqual(takeCalls(), []);
});

for (const header of ['idempotency-key', 'xcron-request-id'])
  test(`a trial with a repeated ${header} is replayed, although a new one would be refused`, async (t) => {
    const { put, client, statuses, trial, settle, runs } = await startChains(t);
    await put('dump', { schedule: NIGHTLY });
    await put('upload', { after: ['dump'], completion: 'report' });
    await put('prune', { after: ['upload'] });
    statuses.upload = 202;
    await client().run({ key: 'dump' });
    await settle();
    async function assertReplayed(refusal: string): Promise<void> {
      await settle();
      assert.equal((await trial('upload', { [header]: 'another' })).json.code, refusal);
      assert.equal((await trial('upload', { [header]: 'first' })).status, 202);
    }
    assert.equal((await trial('upload', { [header]: 'first' })).status, 202);
    await assertReplayed('chain_busy');
    statuses.dump = 500;
    await client().run({ key: 'dump' });
    await assertReplayed('chain_busy');
    await client().pause({ key: 'upload' });
    await assertReplayed('task_paused');
    assert.deepEqual([(await runs('upload')).length, (await runs('prune')).length], [1, 1]);
  });
