import assert from 'node:assert/strict';
import { test } from 'node:test';
import { EXECUTION_PAGE_ITEMS_MAX } from '../../../../../src/api/http/limits.ts';
import { NIGHTLY } from '../../../../embedded/linked-tasks.ts';
import { assertRefused, listKeys, listLeftOut, send, startChains } from './chain-fixture.ts';

test('a repair and its dry run request only what can start, and name the rest', async (t) => {
  const { put, putJob, pauseJobs, client, statuses, advance, repair, settle, takeCalls } = await startChains(t);
  await put('dump', { schedule: NIGHTLY });
  await put('outside', { schedule: NIGHTLY });
  await put('upload', { after: ['dump'] });
  await put('paused', { after: ['dump'] });
  await putJob('job', { after: ['dump'] });
  await put('join', { after: ['dump', 'outside'] });
  await put('mail', { after: ['join'] });
  Object.assign(statuses, { dump: 500, outside: 500 });
  await advance('01T03:00');
  statuses.dump = 204;
  await advance('02T03:00');
  await client().pause({ key: 'paused' });
  await pauseJobs('job');
  takeCalls();
  const night = { to: '2027-03-01' };

  const withoutFailed = await repair('dump', { ...night, failed: false });
  assert.partialDeepStrictEqual(withoutFailed.json, { matched: 0, done: 0, failed: 1 });
  assert.match(listLeftOut(withoutFailed).join(), /upload needs dump/);
  assert.match(listLeftOut(await repair('upload', night)).join(), /^upload needs dump/);
  for (const dry_run of [true, false]) {
    const response = await repair('dump', { ...night, dry_run });
    assert.partialDeepStrictEqual(response.json, { matched: 2, done: dry_run ? 0 : 2 });
    assert.deepEqual(listKeys(response), ['dump', 'upload']);
    assert.deepEqual(listLeftOut(response), [
      'paused is paused',
      'job is a paused job',
      'join needs outside, which has no success on record for these times',
      'mail follows join',
    ]);
    assert.match(response.json.warnings.join(), /paused is paused.*1 of the runs of join cannot start.*of mail/);
    await settle();
    assert.deepEqual(takeCalls(), dry_run ? [] : ['dump 01T02:00', 'upload 01T02:00']);
  }
});

test('a backfill leaves out only the blocked times of a step, and warns of them', async (t) => {
  const { put, statuses, advance, repair, settle, takeCalls, urlOf } = await startChains(t);
  await put('dump', { schedule: NIGHTLY });
  for (const [day, status] of [204, 500, 204].entries()) {
    statuses.dump = status;
    await advance(`0${day + 1}T03:00`);
  }
  await put('upload', { after: ['dump'] });
  takeCalls();
  const plain = await send(`${urlOf('upload')}/backfill`, { from: '2027-03-01', dry_run: true });
  assert.equal(plain.json.matched, 2);
  assert.match(plain.json.warnings[0], /^1 of the runs of upload cannot start, because no success of dump/);
  assert.deepEqual([plain.json.steps, plain.json.left_out], [undefined, undefined]);
  const repaired = await repair('upload');
  assert.deepEqual([repaired.json.done, repaired.json.left_out], [2, []]);
  assert.match(repaired.json.warnings[0], /^1 of the runs of upload cannot start.*2027-03-02T02:00/);
  assert.deepEqual(repaired.json.steps[0].warnings, repaired.json.warnings);
  await settle();
  assert.deepEqual(takeCalls(), ['upload 01T02:00', 'upload 03T02:00']);
});

test('a repair replaces every dead letter of its times, also behind the newest page of runs', async (t) => {
  const { put, client, statuses, advance, repair, settle, runs } = await startChains(t);
  await put('dump', { schedule: NIGHTLY, history: { runs: 1_000 } });
  statuses.dump = 500;
  await advance('02T03:00');
  await client().backfill({ key: 'dump' }, { from: '2027-03-01', to: '2027-03-01', failed: true });
  await settle();
  statuses.dump = 204;
  for (let count = 0; count < EXECUTION_PAGE_ITEMS_MAX; count += 1) {
    await client().run({ key: 'dump' });
    if (count % 10 === 0) await settle();
  }
  await settle();
  assert.equal((await repair('dump', { to: '2027-03-01' })).json.done, 1);
  const oldest = (await runs('dump')).slice(0, 3).map(({ state, repaired }) => `${state} ${repaired}`);
  assert.deepEqual(oldest, ['cancelled true', 'failed undefined', 'cancelled true']);
});

test('a repair is refused with a stale If-Match, too many due times, or across a schedule change', async (t) => {
  const { put, client, statuses, advance, repair, settle, takeCalls, urlOf } = await startChains(t);
  await put('dump', { schedule: NIGHTLY });
  await put('upload', { after: ['dump'], schedule: '0 4 * * *' });
  statuses.dump = 500;
  await advance('03T05:00');
  takeCalls();
  const readTag = async () => ({ 'if-match': String((await send(urlOf('dump'))).headers.get('etag')) });
  const stale = await readTag();
  await client().update({ key: 'dump' }, { name: 'Dump' });
  for (const dry_run of [true, false]) {
    assertRefused(await repair('dump', { dry_run }, stale), 'version_mismatch', /version/);
    assertRefused(await repair('dump', { dry_run, limit: 5 }), 'validation_failed', /too many due times/);
    assertRefused(await repair('dump', { dry_run, from: '2025-10-01' }), 'validation_failed', /too many due times/);
  }
  assert.equal((await repair('dump', { dry_run: true, limit: 6 }, await readTag())).status, 200);
  await client().update({ key: 'upload' }, { schedule: '0 3 * * *' });
  assertRefused(await repair('dump'), 'validation_failed', /the schedule of upload changed/);
  await settle();
  assert.deepEqual(takeCalls(), []);
});

test('a step without due times does not count against the limit', async (t) => {
  const { put, advance, repair } = await startChains(t);
  await put('dump', { schedule: NIGHTLY });
  await put('yearly', { after: ['dump'], schedule: '0 4 1 1 *' });
  await advance('01T03:00');
  assert.partialDeepStrictEqual((await repair('dump', { limit: 1 })).json, { matched: 0, ran_already: 1 });
});

test('a repair that leaves waiting runs blocked names the task at which to start', async (t) => {
  const { put, statuses, advance, repair } = await startChains(t);
  await put('dump', { schedule: NIGHTLY });
  await put('upload', { after: ['dump'] });
  await put('prune', { after: ['upload'] });
  statuses.dump = 500;
  await advance('01T03:00');
  for (const [key, failed] of [
    ['upload', true],
    ['prune', true],
    ['dump', false],
  ] as const) {
    const { warnings } = (await repair(key, { failed })).json;
    assert.equal(warnings.length, 1, key);
    assert.match(warnings[0], /due at 2027-03-01T02:00.* stays blocked by dump: start the repair .* at dump/);
  }
  assert.deepEqual((await repair('dump')).json.warnings, []);
});
