import assert from 'node:assert/strict';
import { describe, test } from 'node:test';
import { NIGHTLY, startLinkedTasks } from './linked-tasks.ts';

/** Which upstream run a dependent run waits for, where a calendar, retention or an edit makes that hard to tell. */

describe('a move to a workday', () => {
  // 31 October 2027 is a Sunday.
  const STARTS_AT = '2027-10-27T00:00:00Z';
  const monthEnd = (otherwise: string, fields = {}) => ({
    schedule: '0 17 L * *',
    except: ['2027-10-30/2027-10-31'],
    otherwise,
    ...fields,
  });

  for (const fields of [{}, { jitter: '20m' }])
    test(`sends a month-end run on Friday, after Friday's import, with ${JSON.stringify(fields)}`, async (t) => {
      const { put, clock, runs } = await startLinkedTasks(t, STARTS_AT);
      await put('import', { schedule: NIGHTLY });
      await put('close', { ...monthEnd('previous_workday', fields), after: ['import'] });
      await clock.advance('2027-10-29T18:00:00Z');
      const [close] = await runs('close');
      assert.deepEqual([close.state, close.upstream[0].execution_id], ['succeeded', (await runs('import'))[2].id]);
    });

  test("lets a run that was moved to Monday wait if Monday's import has failed", async (t) => {
    const { put, clock, statuses, states } = await startLinkedTasks(t, STARTS_AT);
    await put('import', { schedule: NIGHTLY });
    await put('close', { ...monthEnd('next_workday'), after: ['import'] });
    await clock.advance('2027-11-01T00:00:00Z');
    statuses.import = 400;
    await clock.advance('2027-11-01T23:00:00Z');
    assert.deepEqual(await states('close'), ['waiting']);
  });

  for (const [status, state] of [
    [400, 'waiting'],
    [204, 'succeeded'],
  ] as const)
    test(`matches an upstream run that was moved to Friday and got ${status}`, async (t) => {
      const { put, clock, statuses, runs } = await startLinkedTasks(t, '2027-09-29T00:00:00Z');
      await put('close', monthEnd('previous_workday', { jitter: '3h' }));
      await put('report', { schedule: '1 17 LW * *', after: ['close'] });
      await clock.advance('2027-10-01T00:00:00Z');
      statuses.close = status;
      await clock.advance('2027-10-29T23:00:00Z');
      const [, report] = await runs('report');
      assert.deepEqual([report.state, report.upstream[0].run], [state, 2]);
    });

  test('keeps two monthly tasks in the same month', async (t) => {
    const { put, clock, states } = await startLinkedTasks(t, '2027-09-29T00:00:00Z');
    await put('import', { schedule: '0 2 L * *' });
    await put('close', { ...monthEnd('previous_workday'), after: ['import'] });
    await clock.advance('2027-10-31T01:00:00Z');
    assert.deepEqual(await states('close'), ['succeeded', 'waiting']);
    await clock.advance('2027-10-31T03:00:00Z');
    assert.deepEqual(await states('close'), ['succeeded', 'succeeded']);
  });
});

describe('an upstream task whose ledger has only counts for a day', () => {
  /** Runs `a` every five minutes until 20:00. It fails at irregular times, and retains only its newest success. */
  async function startFlakyDay(t, firstFields = {}) {
    const linked = await startLinkedTasks(t);
    const { put, target, clock, advance } = linked;
    const { respond } = target;
    const succeeded: string[] = [];
    let count = 0;
    target.respond = (request) => {
      const status = respond(request);
      if (request.path !== '/a') return status;
      count += 1;
      if ((count * count) % 23 < 4) return 400;
      succeeded.push(clock.now().toISOString().slice(8, 16));
      return status;
    };
    const fields = { schedule: '*/5 * * * *', history: { runs: 1 }, on_failure: { url: null } };
    await put('a', { ...fields, ...firstFields });
    await advance('01T03:01');
    await put('a', fields);
    await advance('01T20:01');
    linked.takeCalls();
    return { ...linked, succeeded };
  }
  const DAY = { from: '2027-03-01T00:01:00Z', to: '2027-03-01T20:04:00Z' };

  test('releases a backfill for exactly the times that have succeeded', async (t) => {
    const { put, client, advance, takeCalls, succeeded, alerts } = await startFlakyDay(t);
    await put('inherited', { after: ['a'] });
    await put('own', { schedule: '1-59/5 * * * *', after: ['a'] });
    for (const key of ['inherited', 'own']) await client().backfill({ key }, DAY);
    await advance('01T20:03');
    const calls = takeCalls().sort();
    const minuteLater = (time: string): string => time.slice(0, -1) + (Number(time.at(-1)) + 1);
    assert.deepEqual(calls, [
      ...succeeded.map((time) => `inherited ${time}`),
      ...succeeded.map((time) => `own ${minuteLater(time)}`),
    ]);
    assert.deepEqual(alerts, []);
  });

  test('releases no run for a time at which the upstream task had ended', async (t) => {
    const { put, client, advance, takeCalls, states } = await startFlakyDay(t, { ends_at: '2027-03-01T02:01:00Z' });
    await put('b', { after: ['a'] });
    await client().backfill({ key: 'b' }, { from: '2027-03-01T02:02:00Z', to: '2027-03-01T02:16:00Z' });
    await advance('01T20:03');
    assert.deepEqual([takeCalls(), await states('b')], [[], []]);
  });

  test('leaves out the times of a backfill, and warns, if the failures are no longer known', async (t) => {
    const { put, client, advance, takeCalls, runs } = await startFlakyDay(t);
    await client().discardFailures({ all: true });
    await put('b', { after: ['a'] });
    const { warnings } = await client().backfill(
      { key: 'b' },
      { from: '2027-03-01T10:00:00Z', to: '2027-03-01T10:11:00Z' },
    );
    await advance('01T20:03');
    assert.deepEqual([takeCalls(), await runs('b')], [[], []]);
    assert.match(String(warnings), /^3 of the runs of b cannot start, because no success of a is on record/);
  });

  test('releases every step of a catch-up of 484 runs that end out of order', async (t) => {
    const { put, clock, stopUntil, takeCalls, target, client, statuses } = await startLinkedTasks(t);
    Object.assign(statuses, { a: 202, b: 202 });
    await put('a', { schedule: '* * * * *', misfire: 'all', misfire_max: 1_000, completion: 'report' });
    // The first runs of `b` stay open, so it opens the others only after `a` has finished.
    await put('b', { after: ['a'], completion: 'report' });
    await stopUntil('2027-03-01T08:04:30Z');
    const scramble = ({ headers }): number => (Date.parse(headers['xcron-scheduled-at']) / 60_000) ** 2 % 1_009;
    async function reportAll(path: string): Promise<void> {
      for (let reported = 0; ;) {
        await clock.advance('1s');
        const open = target.received.filter((request) => request.path === path).slice(reported);
        if (open.length === 0) return;
        reported += open.length;
        for (const { headers } of open.toSorted((one, other) => scramble(one) - scramble(other))) {
          const run = { id: headers['webhook-id'], token: headers['xcron-report-token'] };
          await client().report(run, { status: 'succeeded' });
        }
      }
    }
    await reportAll('/a');
    await reportAll('/b');
    assert.equal(new Set(takeCalls().filter((call) => call.startsWith('b '))).size, 484);
  });
});

describe('a waiting run', () => {
  test('survives a rename of its upstream task, and continues after the repair', async (t) => {
    const { put, advance, clock, statuses, client, runs, alerts, states } = await startLinkedTasks(t);
    statuses.a = 400;
    await put('a', { schedule: NIGHTLY, on_failure: { url: null } });
    await put('b', { after: ['a'] });
    await advance('01T02:10');
    await client().update({ key: 'a' }, { key: 'dump' });
    await clock.advance('3s');
    await client().update({ key: 'b' }, { after: ['dump'] });
    await advance('01T02:20');
    assert.deepEqual([await states('b'), alerts], [['waiting'], []]);
    statuses.a = 204;
    await client().retry((await runs('dump'))[0]);
    await advance('01T02:21');
    assert.deepEqual(await states('b'), ['succeeded']);
  });

  test('fails as soon as the failed run of a finished upstream task is deleted', async (t) => {
    const { put, advance, client, runs, statuses, states } = await startLinkedTasks(t);
    statuses.a = 400;
    await put('a', { schedule: NIGHTLY, ends_at: '2027-03-01T12:00:00Z' });
    await put('b', { after: ['a'] });
    await advance('03T00:00');
    assert.deepEqual(await states('b'), ['waiting']);
    await client().discard((await runs('a'))[0]);
    await advance('03T00:01');
    assert.deepEqual(await states('b'), ['failed']);
  });
});
