import assert from 'node:assert/strict';
import { test } from 'node:test';
import { NIGHTLY } from '../../../../embedded/linked-tasks.ts';
import { YEARLY_TASK } from '../../../../harness/client.ts';
import { createTestServer } from '../../test-server.ts';
import { assertRefused, listKeys, startChains } from './chain-fixture.ts';

const listStates = ({ json }) => json.steps.map(({ key, run }) => `${key} ${run?.state ?? 'none'}`);

test('a healthy task costs no dry run', async (t) => {
  const { inject, node } = createTestServer();
  await inject('PUT', '/v1/tasks/key:alone', { json: YEARLY_TASK });
  await inject('POST', '/v1/tasks/key:alone/run');
  const read = t.mock.method(node, 'read');
  const { json } = await inject('GET', '/v1/tasks/key:alone/chain');
  assert.partialDeepStrictEqual(json, { time: null, steps: [{ key: 'alone', run: null }], advice: null });
  assert.deepEqual(
    read.mock.calls.map((call) => call.arguments[0]),
    ['taskSummary', 'chain', 'occurrences', 'executions'],
  );
});

test('the picture contains the requested task, and starts at the root that blocks a join', async (t) => {
  const { put, client, statuses, advance, picture } = await startChains(t);
  await put('dump', { schedule: NIGHTLY });
  await put('rates', { schedule: NIGHTLY });
  await put('join', { after: ['dump', 'rates'] });
  await put('mail', { after: ['join'] });
  assert.deepEqual(listKeys(await picture('mail')), ['dump', 'join', 'mail']);
  assert.deepEqual(listKeys(await picture('rates')), ['rates', 'join', 'mail']);
  statuses.rates = 500;
  await advance('01T03:00');
  assert.deepEqual(listStates(await picture('mail')), ['rates failed', 'join waiting', 'mail waiting']);
  await client().update({ key: 'join' }, { after: ['dump'] });
  assert.deepEqual(listKeys(await picture('mail')), ['dump', 'join', 'mail']);
  await client().cancel({ key: 'mail' });
  assert.deepEqual(listKeys(await picture('mail')), ['mail']);
  assertRefused(await picture('dump', 'yesterday'), 'validation_failed', /"\/at"/);
});

test('the picture keeps a trial apart from the night', async (t) => {
  const { put, statuses, advance, picture, trial, settle } = await startChains(t);
  await put('dump', { schedule: NIGHTLY });
  await put('upload', { after: ['dump'] });
  await advance('01T03:00');
  statuses.upload = 500;
  await trial('dump');
  await settle();
  const newest = await picture('upload');
  assert.deepEqual(
    newest.json.times.map(({ manual }) => manual),
    [true, false],
  );
  assert.deepEqual(listStates(newest), ['dump succeeded', 'upload failed']);
  assert.deepEqual(listStates(await picture('upload', newest.json.times[1].at)), [
    'dump succeeded',
    'upload succeeded',
  ]);
});

test('a dead letter is due again while its repair lasts, and can be retried if that is stopped', async (t) => {
  const { put, client, statuses, advance, picture, repair, settle } = await startChains(t);
  await put('dump', { schedule: NIGHTLY, overlap: 'queue', completion: 'report' });
  await put('upload', { after: ['dump'] });
  statuses.dump = 500;
  await advance('03T03:00');
  statuses.dump = 202;
  await repair('dump');
  await settle();
  const at = '2027-03-03T02:00:00.000Z';
  assert.partialDeepStrictEqual((await picture('dump')).json.steps[0], { run: null, due_at: at });
  await client().stopBackfill({ key: 'dump' });
  assert.partialDeepStrictEqual((await picture('dump', at)).json.steps[0], {
    run: { run: 3, state: 'failed' },
    due_at: null,
  });
  assert.partialDeepStrictEqual((await picture('dump', at)).json.advice, { kind: 'retry', run: 3 });
});

for (const [name, fields] of Object.entries({
  jitter: { schedule: '0 2 7 * *', jitter: '30m' },
  'a move to a workday': { schedule: '0 2 7 * *', except: ['2027-03-07'], otherwise: 'previous_workday' },
}))
  test(`a repair from \`due_at\` finds a time with ${name}`, async (t) => {
    const { put, statuses, advance, picture, repair, settle } = await startChains(t);
    await put('dump', fields);
    await put('upload', { after: ['dump'] });
    statuses.dump = 500;
    await advance('08T00:00');
    statuses.dump = 204;
    const { at, due_at } = (await picture('dump')).json.time;
    assert.equal(at, '2027-03-07T02:00:00.000Z');
    assert.notEqual(due_at, at);
    await repair('dump', { from: due_at, to: new Date(Date.parse(due_at) + 1).toISOString() });
    await settle();
    assert.deepEqual(listStates(await picture('dump')), ['dump succeeded', 'upload succeeded']);
  });

test('a paused first step has missed the times for which a step with its own schedule lacks its run', async (t) => {
  const { put, client, advance, picture } = await startChains(t);
  await put('dump', { schedule: NIGHTLY });
  await put('upload', { after: ['dump'], schedule: '0 3,15 * * *' });
  await advance('01T16:00');
  await client().pause({ key: 'dump' });
  await advance('03T16:00');
  const response = await picture('upload');
  assert.deepEqual(
    response.json.times.map(({ at }) => at.slice(8, 16)),
    ['03T02:00', '02T02:00', '01T02:00'],
  );
  assert.deepEqual(listStates(response), ['dump none', 'upload waiting']);
});

test('a new schedule of the first step adds no time to the past', async (t) => {
  const { put, client, advance, picture } = await startChains(t);
  await put('dump', { schedule: NIGHTLY });
  await put('upload', { after: ['dump'], schedule: '0 4 * * *' });
  await advance('01T05:00');
  await client().update({ key: 'dump' }, { schedule: '0 3 * * *' });
  assert.deepEqual(
    (await picture('upload')).json.times.map(({ at }) => at.slice(8, 16)),
    ['01T02:00'],
  );
});

test('the order of the steps is the same for each of them, whatever blocks it', async (t) => {
  const { put, statuses, advance, picture } = await startChains(t);
  await put('dump', { schedule: NIGHTLY });
  for (const key of ['upload', 'verify']) await put(key, { after: ['dump'] });
  await put('prune', { after: ['upload', 'verify'] });
  statuses.verify = 500;
  await advance('01T03:00');
  const keys = ['dump', 'upload', 'verify', 'prune'];
  for (const key of keys) assert.deepEqual(listKeys(await picture(key)), keys);
});

test('a date selects the time of that day in the time zone of the first step', async (t) => {
  const { put, advance, picture } = await startChains(t);
  await put('dump', { schedule: NIGHTLY, timezone: 'Asia/Tokyo' });
  await put('upload', { after: ['dump'] });
  await advance('03T20:00');
  assert.equal((await picture('upload', '2027-03-03')).json.time?.at, '2027-03-02T17:00:00.000Z');
});

test('a last step that someone has skipped gets no advice', async (t) => {
  const { put, client, advance, picture } = await startChains(t);
  await put('dump', { schedule: NIGHTLY });
  await put('upload', { after: ['dump'] });
  await client().skip({ key: 'upload' });
  await advance('01T03:00');
  for (const key of ['dump', 'upload']) assert.equal((await picture(key)).json.advice, null);
});

test('the due time of a missed run with jitter selects that time', async (t) => {
  const { put, client, advance, stopUntil, settle, picture } = await startChains(t);
  await put('dump', { schedule: NIGHTLY, jitter: '30m', misfire: 'skip' });
  await advance('01T03:00');
  await stopUntil('2027-03-02T12:00:00Z');
  await settle();
  const [{ from }] = await Array.fromAsync(client().missed());
  assert.equal((await picture('dump', from)).json.advice?.request.body.from, from);
});
