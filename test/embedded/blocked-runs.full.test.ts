/** What releases a blocked run and ends its task's block, when an edit, a backfill or a retry comes in between. */
import assert from 'node:assert/strict';
import { describe, type TestContext, test } from 'node:test';
import { NIGHTLY, startLinkedTasks } from './linked-tasks.ts';

describe('an edit that moves upstream runs to the previous workday', () => {
  // 6 March 2027 is a Saturday.
  async function startBlockedReport(t: TestContext, fields: object) {
    const linked = await startLinkedTasks(t, '2027-03-05T00:00:00Z');
    await linked.put('import', { schedule: '0 12 * * SAT', ...fields });
    await linked.put('report', { schedule: '0 18 * * FRI', after: ['import'] });
    return linked;
  }
  const WEEKEND = { except: ['2027-03-06/2027-03-07'] };
  const EDIT = { ...WEEKEND, otherwise: 'previous_workday' } as const;

  for (const fields of [{}, { jitter: '20m' }, { ...WEEKEND, otherwise: 'next_workday' }])
    test(`does not release a run by one that was due after it, with ${JSON.stringify(fields)}`, async (t) => {
      const { advance, client, states } = await startBlockedReport(t, fields);
      await advance('08T13:00');
      await client().update({ key: 'import' }, EDIT);
      await advance('08T13:01');
      assert.deepEqual([await states('import'), await states('report')], [['succeeded'], ['waiting']]);
    });

  test('does not release a run by one that the edit finds overdue', async (t) => {
    const { advance, client, states, putJob, pauseJobs, resumeJobs, work, runs } = await startBlockedReport(t, {});
    await putJob('import', { schedule: '0 12 * * SAT', ...WEEKEND, otherwise: 'next_workday' });
    await work('import');
    await pauseJobs('import');
    await advance('08T13:00');
    await client().update({ key: 'import' }, EDIT);
    await advance('08T13:01');
    assert.equal((await runs('report'))[0].upstream[0].state, 'missed');
    await resumeJobs('import');
    await advance('08T13:02');
    assert.deepEqual([await states('import'), await states('report')], [['succeeded'], ['waiting']]);
  });
});

describe('a step that has given up while it was blocked', () => {
  async function startTwoFailedNights(t: TestContext) {
    const linked = await startLinkedTasks(t);
    await linked.put('dump', { schedule: NIGHTLY });
    await linked.put('upload', { after: ['dump'], give_up_after: '2h' });
    linked.statuses.dump = 400;
    await linked.advance('02T12:00');
    linked.statuses.dump = 204;
    async function repair(from: string, to: string) {
      const range = { from: `2027-03-${from}T00:00:00Z`, to: `2027-03-${to}T03:00:00Z` };
      await linked.client().backfill({ key: 'dump' }, { ...range, failed: true, chain: true });
      await linked.clock.advance('1m');
      return [await linked.states('upload'), (await linked.client().get({ key: 'upload' })).health];
    }
    return repair;
  }

  test('is healthy after the repair', async (t) => {
    const repair = await startTwoFailedNights(t);
    assert.deepEqual(await repair('01', '02'), [['cancelled', 'cancelled', 'succeeded', 'succeeded'], 'healthy']);
  });

  test('stays blocked until its latest time is repaired', async (t) => {
    const repair = await startTwoFailedNights(t);
    assert.deepEqual(await repair('01', '01'), [['cancelled', 'failed', 'succeeded'], 'blocked']);
    assert.equal((await repair('02', '02'))[1], 'healthy');
  });
});

describe('a step that is due at 08:00, behind a failed dump that is edited and recovers the next night', () => {
  async function listAlerts(t: TestContext, before: object, after: object): Promise<string[]> {
    const { put, advance, statuses, alerts } = await startLinkedTasks(t);
    await put('dump', { schedule: NIGHTLY, ...before });
    await put('report', { schedule: '0 8 * * *', after: ['dump'] });
    statuses.dump = 400;
    await advance('01T03:00');
    statuses.dump = 204;
    await put('dump', { schedule: NIGHTLY, ...after });
    await advance('02T09:00');
    return alerts.map(({ at, task }) => `${task.key} ${at}`);
  }

  test('stays silent if the dump has alerted', async (t) => {
    assert.deepEqual(await listAlerts(t, {}, { timeout: '1m' }), ['dump 01T02:00']);
  });

  test('alerts if the dump was below its `alert_after`', async (t) => {
    assert.deepEqual(await listAlerts(t, { alert_after: 3 }, {}), ['report 01T09:00']);
  });
});

test("the retry of a trial's first step is sent, although its task has got `after` since", async (t) => {
  const { put, advance, client, statuses, runs, states } = await startLinkedTasks(t);
  await put('dump', { schedule: NIGHTLY });
  await put('upload', { schedule: NIGHTLY });
  await put('prune', { after: ['upload'] });
  statuses.upload = 400;
  await client().run({ key: 'upload' }, { chain: true });
  await advance('01T00:01');
  statuses.upload = 204;
  await put('upload', { after: ['dump'] });
  await client().retry((await runs('upload'))[0]);
  await advance('01T00:02');
  assert.deepEqual(await states('upload'), ['succeeded']);
});
