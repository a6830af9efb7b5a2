import assert from 'node:assert/strict';
import { describe, type TestContext, test } from 'node:test';
import { NIGHTLY, startLinkedTasks } from './linked-tasks.ts';

const FIRST_NIGHT = { from: '2027-03-01T02:00:00Z', to: '2027-03-01T02:00:01Z', failed: true, chain: true };

/** Starts a chain whose first step fails in the first night. */
async function startBrokenChain(t: TestContext, { dump = {}, prune = {} } = {}) {
  const fixture = await startLinkedTasks(t);
  await fixture.put('dump', { schedule: NIGHTLY, ...dump });
  await fixture.put('upload', { after: ['dump'] });
  await fixture.put('prune', { after: ['upload'], ...prune });
  fixture.statuses.dump = 400;
  await fixture.advance('01T12:00');
  fixture.statuses.dump = 204;
  fixture.takeCalls();
  return fixture;
}

const REPAIRED_CALLS = ['dump 01T02:00', 'upload 01T02:00', 'prune 01T02:00'];

describe('a repair', () => {
  for (const [when, time] of [
    ['while the later steps wait', '01T12:00'],
    ['on the next day', '02T12:00'],
  ])
    test(`${when} runs each step once and in order`, async (t) => {
      const { client, advance, takeCalls, clock } = await startBrokenChain(t);
      await advance(time);
      takeCalls();
      await client().backfill({ key: 'dump' }, FIRST_NIGHT);
      await clock.advance('1m');
      assert.deepEqual(takeCalls(), REPAIRED_CALLS);
      assert.equal((await client().backfill({ key: 'dump' }, FIRST_NIGHT)).runs, 0);
    });

  test('runs a last step that has given up, behind a step that still waits', async (t) => {
    const { client, advance, takeCalls, states } = await startBrokenChain(t, { prune: { give_up_after: '2h' } });
    assert.deepEqual([await states('upload'), await states('prune')], [['waiting'], ['failed']]);
    await client().backfill({ key: 'dump' }, FIRST_NIGHT);
    await advance('01T12:01');
    assert.deepEqual(takeCalls(), REPAIRED_CALLS);
  });

  test('keeps the errors of the dead letters that it replaces, which cannot be retried', async (t) => {
    const { client, advance, takeCalls, runs, statuses, stopUntil } = await startBrokenChain(t);
    statuses.dump = 404;
    await client().backfill({ key: 'dump' }, FIRST_NIGHT);
    await advance('01T12:01');
    statuses.dump = 204;
    await client().backfill({ key: 'dump' }, FIRST_NIGHT);
    await advance('01T12:02');
    await stopUntil('2027-03-01T12:03:00Z');
    takeCalls();

    const all = await runs('dump');
    assert.deepEqual(
      all.map(({ state, counts_as, repaired, attempts }) => [state, counts_as, repaired, attempts[0].status]),
      [
        ['cancelled', 'failed', true, 400],
        ['cancelled', 'failed', true, 404],
        ['succeeded', undefined, undefined, 204],
      ],
    );
    assert.deepEqual(await Array.fromAsync(client().failures()), []);
    for (const run of all.slice(0, 2)) await assert.rejects(client().retry(run), /replaced by a backfill/);
    await advance('01T12:04');
    assert.deepEqual(takeCalls(), []);
    assert.deepEqual((await client().health()).incidents, []);
  });

  test('leaves a replaced dead letter to retention, which had passed over it', async (t) => {
    const { client, advance, runs } = await startBrokenChain(t, { dump: { history: { age: '1h' } } });
    await advance('02T12:00');
    assert.equal((await runs('dump')).length, 1);
    await client().backfill({ key: 'dump' }, FIRST_NIGHT);
    await advance('02T20:00');
    assert.deepEqual(await runs('dump'), []);
  });
});

test('blocked steps share the incident of their first blocker, and each names its direct one', async (t) => {
  const { client } = await startBrokenChain(t);
  const blocked = (await client().health()).incidents.filter(({ upstream }) => upstream !== undefined);
  assert.deepEqual(
    blocked.map(({ upstream, cause, tasks }) => [upstream, cause, tasks.map(({ key }) => key).sort()]),
    [['dump', 'failed', ['prune', 'upload']]],
  );
  assert.equal((await client().get({ key: 'prune' })).health_cause.upstream, 'upload');
});

for (const chain of [false, true])
  test(`after downtime, a chain follows new successes during a slow backfill, with chain: ${chain}`, async (t) => {
    const { put, advance, client, statuses, stopUntil, takeCalls, target, runs } = await startLinkedTasks(t);
    const retry = { attempts: 2, backoff: '20m', backoff_max: '20m' };
    await put('dump', { schedule: '0 * * * *', overlap: 'queue', retry });
    await put('upload', { after: ['dump'] });
    await put('prune', { after: ['upload'] });
    statuses.dump = 400;
    await advance('01T20:10');
    statuses.dump = 204;
    // Each old time needs a retry, so the backfill takes hours.
    const { respond } = target;
    target.respond = (request) =>
      String(request.headers['xcron-scheduled-at']) < '2027-03-01T20:10' ? 500 : respond(request);
    await client().backfill({ key: 'dump' }, { from: '2027-03-01T00:30:00Z', failed: true, ...(chain && { chain }) });
    await advance('01T20:11');
    await stopUntil('2027-03-01T21:05:00Z');
    takeCalls();
    await advance('01T21:50');
    assert.deepEqual(
      takeCalls().filter((call) => call.endsWith('T21:00')),
      ['dump 01T21:00', 'upload 01T21:00', 'prune 01T21:00'],
    );
    const waiting = (await runs('upload')).find(({ state }) => state === 'waiting');
    assert.deepEqual(waiting?.upstream, [
      { key: 'dump', state: 'pending', execution_id: null, task_id: null, run: null },
    ]);
  });
