import assert from 'node:assert/strict';
import { type TestContext, test } from 'node:test';
import { NIGHTLY } from '../../../../embedded/linked-tasks.ts';
import { send, startChains } from './chain-fixture.ts';

const BACKOFF = { retry: { attempts: 5, backoff: '6h', backoff_max: '6h' } };
/** With the status 202, such a run stays in progress. */
const REPORTED = { completion: 'report', timeout: '1h' };
const FIRST_NIGHT = ['dump 01T02:00', 'upload 01T02:00', 'prune 01T02:00'];

async function start(t: TestContext) {
  const fixture = await startChains(t);
  const { picture, url, settle, statuses, takeCalls } = fixture;
  /** Repairs the targets, and follows the advice until it stops. Returns each advice, and what the targets received. */
  async function follow(key: string, at?: string) {
    for (const step of Object.keys(statuses)) statuses[step] = 204;
    takeCalls();
    const advised: string[] = [];
    for (;;) {
      const { advice, steps, warnings = [] } = (await picture(key, at)).json;
      if (advice === null) return { advised, calls: takeCalls(), warnings };
      const { kind, task_id, resume, request } = advice;
      advised.push(`${resume ? 'resume and ' : ''}${kind} ${steps.find(({ id }) => id === task_id).key}`);
      assert.ok(advised.length < 6, advised.join());
      assert.ok(!(request.body.again && request.body.chain));
      if (resume) await send(`${url()}/v1/tasks/${task_id}/resume`, {});
      const { status, text } = await send(`${url()}${request.path}`, request.body);
      assert.ok(status < 300, text);
      await settle();
    }
  }
  async function assertFollowed(key: string, advised: string[], calls: string[], at?: string): Promise<void> {
    assert.deepEqual(await follow(key, at), { advised, calls, warnings: [] });
  }
  return { ...fixture, follow, assertFollowed };
}

async function startNightly(t: TestContext, { dump = {}, upload = {} } = {}) {
  const fixture = await start(t);
  await fixture.put('dump', { schedule: NIGHTLY, ...dump });
  await fixture.put('upload', { after: ['dump'], ...upload });
  await fixture.put('prune', { after: ['upload'] });
  return fixture;
}

test('a successful night gets no advice', async (t) => {
  const { advance, assertFollowed } = await startNightly(t);
  await assertFollowed('prune', [], []);
  await advance('02T03:00');
  for (const key of ['dump', 'prune']) await assertFollowed(key, [], []);
});

for (const restored of ['dump', 'upload'])
  test(`no repair is offered for the nights before ${restored} was cancelled and restored`, async (t) => {
    const { advance, client, url, assertFollowed } = await startNightly(t);
    await advance('04T03:00');
    const { id } = await client().get({ key: restored });
    await client().cancel(id);
    assert.ok((await send(`${url()}/v1/tasks/${id}/restore`, {})).status < 300);
    for (const at of [undefined, '2027-03-02', '2027-03-04']) await assertFollowed('prune', [], [], at);
  });

test('a dead letter is retried while the later steps wait, and repaired once they are skipped', async (t) => {
  const { statuses, advance, assertFollowed } = await startNightly(t);
  statuses.dump = 400;
  await advance('02T03:00');
  await assertFollowed('prune', ['retry dump'], ['dump 02T02:00', 'upload 02T02:00', 'prune 02T02:00']);
  await assertFollowed('prune', ['repair dump'], FIRST_NIGHT, '2027-03-01');
});

test('a run in backoff is retried, and no step runs again afterwards', async (t) => {
  const { statuses, advance, assertFollowed, takeCalls } = await startNightly(t, { dump: BACKOFF });
  statuses.dump = 500;
  await advance('01T02:10');
  await assertFollowed('dump', ['retry dump'], FIRST_NIGHT);
  await advance('01T23:00');
  assert.deepEqual(takeCalls(), []);
});

test('a run in progress gets no advice', async (t) => {
  const { statuses, advance, assertFollowed } = await startNightly(t, { dump: REPORTED });
  statuses.dump = 202;
  await advance('01T02:10');
  await assertFollowed('prune', [], []);
});

test('an unknown outcome needs `again` for that step alone, after a check of its target', async (t) => {
  const dump = { ...REPORTED, delivery: 'at_most_once', retry: undefined };
  const { statuses, advance, states, client, picture, assertFollowed } = await startNightly(t, { dump });
  statuses.dump = 202;
  await advance('01T05:00');
  assert.deepEqual(await states('dump'), ['unknown']);
  await client().update({ key: 'dump' }, { completion: 'response' });
  assert.match((await picture('prune')).json.advice.caution, /check the target of dump/);
  await assertFollowed('prune', ['again dump'], FIRST_NIGHT);
});

test('an unknown run that its owner has discarded is not advised again', async (t) => {
  const { put, statuses, advance, urlOf, assertFollowed } = await start(t);
  await put('dump', { schedule: NIGHTLY });
  await put('newsletter', { after: ['dump'], ...REPORTED, delivery: 'at_most_once', retry: undefined });
  statuses.newsletter = 202;
  await advance('01T05:00');
  assert.equal((await send(`${urlOf('newsletter')}/executions/1/discard`, {})).status, 200);
  for (const key of ['dump', 'newsletter']) await assertFollowed(key, [], []);
});

async function startStopped(t: TestContext) {
  const fixture = await startNightly(t, { dump: REPORTED });
  fixture.statuses.dump = 202;
  await fixture.advance('01T02:10');
  const { status, text } = await send(`${fixture.urlOf('dump')}/executions/1/cancel`, {});
  assert.ok(status < 300, text);
  await fixture.client().update({ key: 'dump' }, { completion: 'response' });
  await fixture.settle();
  return fixture;
}

test('a stopped step is sent again, and the waiting steps follow', async (t) => {
  const { assertFollowed } = await startStopped(t);
  await assertFollowed('prune', ['again dump'], FIRST_NIGHT);
});

test('after a stopped step, the steps that were skipped need a second request', async (t) => {
  const { advance, statuses, assertFollowed } = await startStopped(t);
  statuses.dump = 204;
  await advance('02T03:00');
  await assertFollowed('prune', ['again dump', 'repair dump'], FIRST_NIGHT, '2027-03-01');
});

test('the steps that were started without a stopped step are not repeated', async (t) => {
  const { urlOf, settle, states, assertFollowed } = await startStopped(t);
  await send(`${urlOf('upload')}/executions/1/retry`, {});
  await settle();
  assert.deepEqual(await states('prune'), ['succeeded']);
  await assertFollowed('prune', ['again dump'], ['dump 01T02:00']);
});

for (const schedule of ['0 1 * * *', '0 3 * * *'])
  for (const upload of [{}, { schedule: '0 8 * * *' }])
    test(`after a change to ${schedule}, no backfill is offered but a retry (${JSON.stringify(upload)})`, async (t) => {
      const { statuses, advance, client, picture, follow } = await startNightly(t, { upload });
      statuses.dump = 400;
      await advance('01T09:00');
      await client().update({ key: 'dump' }, { schedule });
      assert.match((await picture('prune')).json.warnings.join(), /the schedule of dump has changed/);
      const { advised, calls, warnings } = await follow('prune');
      assert.deepEqual(
        [advised, calls.map((call) => call.split(' ')[0]), warnings],
        [['retry dump'], ['dump', 'upload', 'prune'], []],
      );
    });

test('a step that jitter delays past the next time of the first step stays in its night', async (t) => {
  const { put, statuses, advance, runs, picture, follow } = await start(t);
  await put('dump', { schedule: '0 * * * *' });
  await put('upload', { after: ['dump'], schedule: '59 2 * * *', jitter: '50m' });
  statuses.dump = 400;
  await advance('02T12:00');
  const [{ scheduled_at, state }] = await runs('upload');
  assert.ok(state === 'skipped' && scheduled_at > '2027-03-01T03:00', scheduled_at);
  assert.equal((await picture('upload', '2027-03-01T02:59:00Z')).json.time.at, '2027-03-01T02:00:00.000Z');
  const { advised, calls } = await follow('upload', '2027-03-01T02:00:00Z');
  assert.deepEqual([advised, calls], [['repair dump'], ['dump 01T02:00', `upload ${scheduled_at.slice(8, 16)}`]]);
});

for (const askedAt of ['01T10:30', '02T07:30'])
  test(`at ${askedAt}, newer runs of an hourly import do not hide the failure of a daily report`, async (t) => {
    const { put, statuses, advance, picture, assertFollowed } = await start(t);
    await put('import', { schedule: '0 * * * *' });
    await put('report', { after: ['import'], schedule: '0 8 * * *' });
    statuses.report = 400;
    await advance(askedAt);
    assert.partialDeepStrictEqual((await picture('report')).json, {
      time: { at: '2027-03-01T08:00:00.000Z' },
      steps: [{ key: 'import' }, { run: { run: 1, state: 'failed' } }],
    });
    await assertFollowed('report', ['retry report'], ['report 01T08:00']);
  });

for (const key of ['dump', 'summary'])
  test(`a successful trial does not hide the blocked night from ${key}`, async (t) => {
    const { put, statuses, advance, trial, assertFollowed } = await start(t);
    await put('dump', { schedule: NIGHTLY });
    await put('summary', { after: ['dump'], schedule: '0 8 * * *' });
    statuses.dump = 400;
    await advance('01T07:00');
    statuses.dump = 204;
    assert.equal((await trial('dump')).status, 202);
    await advance('01T09:00');
    await assertFollowed(key, ['retry dump'], ['dump 01T02:00', 'summary 01T08:00']);
  });

for (const [failed, calls] of [
  ['dump', FIRST_NIGHT],
  ['upload', FIRST_NIGHT.slice(1)],
  ['prune', FIRST_NIGHT.slice(2)],
] as const)
  for (const key of ['dump', 'prune'])
    test(`${key} shows that ${failed} has failed in the last night before ends_at`, async (t) => {
      const { statuses, advance, follow } = await startNightly(t, { dump: { ends_at: '2027-03-01T12:00:00Z' } });
      statuses[failed] = 400;
      await advance('02T12:00');
      assert.partialDeepStrictEqual(await follow(key), { calls, warnings: [] });
    });

test('a failed trial continues from its failed step, and is not retried', async (t) => {
  const { statuses, trial, settle, assertFollowed } = await startNightly(t);
  statuses.upload = 400;
  await trial('dump');
  await settle();
  await assertFollowed('upload', ['trial upload'], ['upload 01T00:00', 'prune 01T00:00']);
});

test('a failed trial starts again from the first step if an earlier one has variables', async (t) => {
  const { client, target, statuses, trial, settle, follow } = await startNightly(t);
  await client().update({ key: 'dump' }, { variables: 'url', callback: { url: `${target.url}/dump-\${run.day}` } });
  statuses.upload = 400;
  await trial('dump');
  await settle();
  const { advised, calls } = await follow('upload');
  assert.deepEqual([advised, calls], [['trial dump'], ['dump-01 01T00:00', 'upload 01T00:00', 'prune 01T00:00']]);
});

for (const paused of ['dump', 'upload'])
  test(`the advice resumes ${paused}, which has missed the night`, async (t) => {
    const { client, advance, assertFollowed } = await startNightly(t);
    await client().pause({ key: paused });
    await advance('01T03:00');
    await assertFollowed('prune', [`resume and repair ${paused}`], FIRST_NIGHT.slice(paused === 'dump' ? 0 : 1));
  });

test('a paused step gets no advice if nothing waits for it', async (t) => {
  const { client, advance, assertFollowed } = await startNightly(t);
  await client().pause({ key: 'prune' });
  await advance('01T03:00');
  await client().pause({ key: 'dump' });
  await assertFollowed('dump', [], []);
});

test('a step that was paused while it waited is resumed after the retry', async (t) => {
  const { client, statuses, advance, assertFollowed } = await startNightly(t);
  statuses.dump = 400;
  await advance('01T03:00');
  await client().pause({ key: 'upload' });
  await assertFollowed('dump', ['retry dump', 'resume upload'], FIRST_NIGHT);
});

test('a step that was added after a night has not missed it', async (t) => {
  const { put, advance, assertFollowed } = await startNightly(t);
  await advance('01T03:00');
  await put('mail', { after: ['prune'] });
  await assertFollowed('mail', [], []);
});

test('the picture of another branch names the task that blocks a join', async (t) => {
  const { put, statuses, advance, follow, assertFollowed } = await start(t);
  for (const key of ['dump', 'rates']) await put(key, { schedule: NIGHTLY });
  await put('join', { after: ['dump', 'rates'] });
  statuses.rates = 400;
  await advance('01T03:00');
  const warnings = ['join is blocked by rates, which is outside this chain'];
  assert.deepEqual(await follow('dump'), { advised: [], calls: [], warnings });
  await assertFollowed('join', ['retry rates'], ['rates 01T02:00', 'join 01T02:00']);
});

for (const [state, dump, status, action, route] of [
  ['is a dead letter', {}, 400, 'discard', 'discard'],
  ['waits for its next attempt', BACKOFF, 500, 'stop', 'cancel'],
] as const)
  test(`a manual run warns if the latest due time ${state}, and after ${action} each step has run once`, async (t) => {
    const { statuses, advance, client, urlOf, takeCalls, settle, assertFollowed } = await startNightly(t, { dump });
    statuses.dump = status;
    await advance('01T02:10');
    statuses.dump = 204;
    takeCalls();
    assert.deepEqual((await client().run({ key: 'dump' })).warnings, [
      `run 1, due at 2027-03-01T02:00:00.000Z, ${state}, and a manual run does not replace it: use "retry" to send it now, or "${action}" if this run does its work`,
    ]);
    await settle();
    assert.deepEqual(takeCalls(), ['dump 01T02:10', ...FIRST_NIGHT.slice(1)]);
    await assertFollowed('prune', [], []);
    await send(`${urlOf('dump')}/executions/1/${route}`, {});
    await advance('01T23:00');
    assert.deepEqual(takeCalls(), []);
    await assertFollowed('dump', [], []);
  });

test('after a manual run has stood in, the advice for a later step does not repeat it', async (t) => {
  const { statuses, advance, client, settle, assertFollowed } = await startNightly(t);
  Object.assign(statuses, { dump: 400, upload: 400 });
  await advance('01T03:00');
  statuses.dump = 204;
  await client().run({ key: 'dump' });
  await settle();
  await assertFollowed('prune', ['retry upload'], FIRST_NIGHT.slice(1));
});

test('a manual run before the due time does not hide its failure', async (t) => {
  const { statuses, advance, client, assertFollowed } = await startNightly(t, { upload: { schedule: '0 8 * * *' } });
  await advance('01T05:00');
  await client().run({ key: 'upload' });
  await advance('01T06:00');
  statuses.upload = 400;
  await advance('01T09:00');
  await assertFollowed('prune', ['retry upload'], ['upload 01T08:00', 'prune 01T08:00']);
});

test('a repetition that has failed is completed, also after its dead letter is discarded', async (t) => {
  const { statuses, advance, repair, settle, urlOf, assertFollowed } = await startNightly(t);
  await advance('01T03:00');
  statuses.dump = 400;
  await repair('dump', { again: true });
  await settle();
  await send(`${urlOf('dump')}/executions/2/discard`, {});
  await assertFollowed('prune', ['repair dump'], FIRST_NIGHT);
});

test('a manual run in April leaves the dead letter of March, and warns only of the latest due time', async (t) => {
  const { put, statuses, clock, client, states } = await start(t);
  await put('close', { schedule: '0 23 L * *' });
  statuses.close = 400;
  await clock.advance('2027-04-20T00:00:00Z');
  statuses.close = 204;
  assert.match((await client().run({ key: 'close' })).warnings.join(), /^run 1, due at 2027-03-31T23:00/);
  await clock.advance('1m');
  assert.deepEqual(await states('close'), ['failed', 'succeeded']);
  await clock.advance('2027-05-01T00:00:00Z');
  assert.equal((await client().run({ key: 'close' })).warnings, undefined);
});

test('a task without a chain gets advice for its latest due time, or its latest manual run', async (t) => {
  const { put, statuses, advance, client, settle, urlOf, assertFollowed } = await start(t);
  await put('alone', { schedule: NIGHTLY, ...REPORTED });
  statuses.alone = 400;
  await advance('02T03:00');
  await assertFollowed('alone', ['retry alone'], ['alone 02T02:00']);
  statuses.alone = 202;
  await advance('03T02:10');
  await send(`${urlOf('alone')}/executions/3/cancel`, {});
  await client().update({ key: 'alone' }, { completion: 'response' });
  await assertFollowed('alone', ['again alone'], ['alone 03T02:00']);
  statuses.alone = 400;
  await client().run({ key: 'alone' });
  await settle();
  await assertFollowed('alone', ['retry alone'], ['alone 03T02:10']);
});

test('a one-time task is retried, unless it is cancelled', async (t) => {
  const { put, statuses, advance, client, picture, assertFollowed } = await start(t);
  await put('once', { schedule: '2027-03-01T02:00:00Z' });
  const { id } = await put('cancelled', { schedule: NIGHTLY });
  Object.assign(statuses, { once: 400, cancelled: 400 });
  await advance('01T03:00');
  await client().cancel(id);
  assert.equal((await picture('cancelled')).json.advice, null);
  await assertFollowed('once', ['retry once'], ['once 01T02:00']);
});
