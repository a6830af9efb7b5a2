import assert from 'node:assert/strict';
import { test } from 'node:test';
import { BACKFILL_DUE_TIMES_MAX, CHAIN_STEPS_MAX } from '../../../../../src/api/http/limits.ts';
import { LINKED_TASKS_MAX, ROWS_BY_KEY_MAX } from '../../../../../src/node/service/reads/chain-reads.ts';
import { UPSTREAM_KEYS_MAX } from '../../../../../src/tasks/limits.ts';
import { NIGHTLY } from '../../../../embedded/linked-tasks.ts';
import { assertRefused, listKeys, startChains } from './chain-fixture.ts';

test('one entry repairs 1,000 due times of 100 steps, and one more of either is refused', async (t) => {
  const { put, statuses, advance, trial, preview, repair, picture, settle, takeCalls, runs } = await startChains(t);
  const keys = Array.from({ length: CHAIN_STEPS_MAX }, (_, at) => `step-${at}`);
  for (const [at, key] of keys.entries())
    await put(key, at === 0 ? { schedule: NIGHTLY } : { after: keys.slice(Math.max(0, at - UPSTREAM_KEYS_MAX), at) });
  statuses['step-0'] = 500;
  await advance('10T03:00');
  statuses['step-0'] = 204;
  await advance('11T03:00');
  takeCalls();

  assertRefused(await repair('step-0'), 'validation_failed', /too many due times/);
  const { json } = await repair('step-0', { to: '2027-03-10' });
  assert.partialDeepStrictEqual(json, { done: BACKFILL_DUE_TIMES_MAX, left_out: [], warnings: [] });
  await settle();
  const calls = takeCalls();
  assert.equal(calls.length, BACKFILL_DUE_TIMES_MAX);
  for (const [, calledAtOneTime] of Map.groupBy(calls, (call) => call.split(' ')[1]))
    assert.deepEqual(
      calledAtOneTime.map((call) => call.split(' ')[0]),
      keys,
    );
  assert.equal((await runs('step-0')).filter(({ repaired }) => repaired).length, 10);
  assert.deepEqual(listKeys(await preview('step-0')), keys);
  assert.equal((await picture('step-99')).json.truncated, false);

  await put('last', { after: ['step-99'] });
  for (const request of [trial, preview, repair])
    assertRefused(await request('step-0'), 'validation_failed', /more than 100 tasks/);
  for (const key of ['step-0', 'last']) {
    const truncated = await picture(key);
    assert.deepEqual([truncated.json.truncated, listKeys(truncated).length], [true, CHAIN_STEPS_MAX]);
    assert.ok(listKeys(truncated).includes(key));
  }
});

test('a wide chain is complete although its namespace has more linked tasks than one list holds', async (t) => {
  const { put, preview } = await startChains(t);
  await put('other', { schedule: NIGHTLY });
  await put('dump', { schedule: NIGHTLY });
  const addOthers = async (prefix: string): Promise<void> => {
    for (let at = 0; at < LINKED_TASKS_MAX; at += 1) await put(`${prefix}-${at}`, { after: ['other'] });
  };
  // The list holds none of the steps, whichever end it starts from.
  await addOthers('older');
  const parts = Array.from({ length: ROWS_BY_KEY_MAX + 1 }, (_, at) => `part-${at}`);
  for (const key of parts) await put(key, { after: ['dump'] });
  await put('join', { after: parts.slice(-2) });
  await put('mail', { after: ['join'] });
  await addOthers('newer');
  const keys = listKeys(await preview('dump'));
  assert.deepEqual(keys.toSorted(), ['dump', 'join', 'mail', ...parts].toSorted());
  assert.deepEqual(keys.slice(-2), ['join', 'mail']);
});
