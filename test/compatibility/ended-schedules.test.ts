import assert from 'node:assert/strict';
import { test } from 'node:test';
import { XcronError } from '../../src/client/errors.ts';
import { planFirstDueTime } from '../../src/tasks/occurrences/plan-due-time.ts';
import { serveCluster } from '../harness/served-cluster.ts';

function assertEnded({ reason, message }, wording: RegExp): void {
  assert.equal(reason, 'schedule_ended', message);
  assert.match(message, wording);
}

test('a schedule with no runs left is refused with a reason, unlike an invalid one', async (t) => {
  const { clock, request, stop } = await serveCluster(['n1', 'n2', 'n3'], Date.UTC(2027, 0, 1));
  t.after(stop);
  await clock.advance(1_000);
  const put = async (fields: object) => {
    const task = { schedule: '* * * * * *', max_runs: 99, callback: { url: 'https://shop.example/' }, ...fields };
    const { json } = await request('PUT', '/v1/tasks/key:sale', { json: task });
    return new XcronError(json.detail, json);
  };
  await put({});
  await clock.advance(3_000);
  assertEnded(await put({ ends_at: '2026-12-31T00:00:00Z' }), /never fires with this ends_at/);
  assertEnded(await put({ max_runs: 1 }), /has already run/);
  assertEnded(await put({ schedule: '2026-12-31T00:00:00Z', max_runs: undefined }), /is in the past/);
  for (const schedule of ['61 * * * *', '0 0 30 2 *']) {
    const error = await put({ schedule });
    assert.deepEqual([error.code, error.reason], ['schedule_refused', null]);
  }
});

test('a schedule without a next due time is refused in the same way', () => {
  const context = { nowMs: 0, planner: { nextFireMs: () => null } };
  assertEnded(
    planFirstDueTime({ kind: 'cron' }, context, { initial: { seed: '1' } }).error,
    /no due time in the future/,
  );
});
