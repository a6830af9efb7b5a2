import assert from 'node:assert/strict';
import { describe, type TestContext, test } from 'node:test';
import { NIGHTLY, startLinkedTasks } from './linked-tasks.ts';

async function startChain(t: TestContext) {
  const linked = await startLinkedTasks(t);
  await linked.put('dump', { schedule: NIGHTLY });
  await linked.put('upload', { after: ['dump'] });
  await linked.put('prune', { after: ['upload'] });
  return linked;
}

describe('a chain of three tasks', () => {
  test('runs in order, and every step has the due time of the first', async (t) => {
    const { advance, takeCalls, runs } = await startChain(t);
    await advance('02T03:00');
    assert.deepEqual(takeCalls(), [
      ...['dump 01T02:00', 'upload 01T02:00', 'prune 01T02:00'],
      ...['dump 02T02:00', 'upload 02T02:00', 'prune 02T02:00'],
    ]);
    const [{ id, task_id }] = await runs('dump');
    const [upload] = await runs('upload');
    assert.deepEqual(upload.upstream, [{ key: 'dump', state: 'succeeded', execution_id: id, task_id, run: 1 }]);
  });

  test('alerts once for a failed step, even across a restart, and continues after its retry', async (t) => {
    const { advance, takeCalls, statuses, alerts, client, runs, stopUntil } = await startChain(t);
    statuses.dump = 400;
    await advance('01T02:30');
    await stopUntil('2027-03-01T02:40:00Z');
    await advance('01T08:00');
    await client().update({ key: 'dump' }, { timeout: '1m' });
    await advance('01T09:00');
    assert.deepEqual(takeCalls(), ['dump 01T02:00']);
    assert.deepEqual(
      alerts.map(({ task }) => task.key),
      ['dump'],
    );
    const upload = await client().get({ key: 'upload' });
    assert.deepEqual([upload.health, upload.health_cause.upstream], ['blocked', 'dump']);
    const { incidents } = await client().health();
    assert.deepEqual(incidents.flatMap(({ upstream, cause }) => (upstream ? `${upstream} ${cause}` : [])).sort(), [
      'dump failed',
    ]);
    assert.equal((await runs('prune'))[0].upstream[0].state, 'blocked');
    statuses.dump = 204;
    await client().retry((await runs('dump'))[0]);
    await advance('01T09:01');
    assert.deepEqual(takeCalls(), ['dump 01T02:00', 'upload 01T02:00', 'prune 01T02:00']);
    assert.equal((await client().get({ key: 'prune' })).health, 'healthy');
  });

  test('skips a blocked night at the next due time, and backfills only what the upstream task has done', async (t) => {
    const { advance, takeCalls, statuses, states, client, runs } = await startChain(t);
    statuses.dump = 400;
    await advance('02T03:00');
    statuses.dump = 204;
    await advance('03T03:00');
    assert.deepEqual(await states('upload'), ['skipped', 'skipped', 'succeeded']);
    const missed = await Array.fromAsync(client().missed());
    assert.deepEqual(new Set(missed.map(({ reason }) => reason)), new Set(['upstream']));
    await client().retry((await runs('dump'))[1]);
    await advance('03T03:01');
    takeCalls();
    await client().backfill({ key: 'upload' }, { from: '2027-03-01T00:00:00Z', to: '2027-03-03T00:00:00Z' });
    await advance('03T03:02');
    assert.deepEqual(takeCalls(), ['upload 02T02:00']);
    assert.deepEqual((await states('upload')).slice(3), ['succeeded']);
  });

  test('alerts once if its first task is paused, and a manual run without a body releases it', async (t) => {
    const { advance, takeCalls, alerts, client } = await startChain(t);
    assert.match(String((await client().pause({ key: 'dump' })).warnings), /blocked while it is paused: upload$/);
    await advance('02T09:00');
    assert.deepEqual(
      alerts.map(({ at, type, task, upstream }) => [at, type, task.key, upstream]),
      [['01T03:00', 'execution.failed', 'upload', { key: 'dump', cause: 'paused' }]],
    );
    await client().resume({ key: 'dump' });
    await client().run({ key: 'dump' }, { body: { day: 'another' } });
    await advance('02T09:01');
    assert.deepEqual(takeCalls(), ['dump 02T09:00']);
    assert.equal((await client().run({ key: 'dump' })).warnings, undefined);
    await advance('02T09:02');
    assert.deepEqual(takeCalls(), ['dump 02T09:01', 'upload 02T02:00', 'prune 02T02:00']);
    assert.match(String((await client().run({ key: 'dump' })).warnings), /does not start .*: upload$/);
  });

  test('fails without its first task, and a retry of that failure waits again', async (t) => {
    const { advance, takeCalls, alerts, client, runs, put, states } = await startChain(t);
    assert.match(String((await client().cancel({ key: 'dump' })).warnings), /will fail .*: upload$/);
    await advance('01T09:00');
    assert.deepEqual(
      alerts.map(({ task, reason }) => [task.key, reason.split(':')[0]]),
      [['upload', 'upstream_missing']],
    );
    await put('dump', { schedule: '0 4 * * *' });
    await client().retryFailures({ all: true });
    await advance('01T09:01');
    assert.deepEqual([takeCalls(), await states('upload')], [[], ['waiting']]);
    // Only the retry of a run that is waiting forces it.
    await client().retryAll({ all: true });
    await advance('01T09:02');
    assert.deepEqual(takeCalls(), []);
    await client().retry((await runs('upload'))[0]);
    await advance('02T05:00');
    assert.deepEqual(takeCalls(), [
      ...['upload 01T02:00', 'prune 01T02:00'],
      ...['dump 02T04:00', 'upload 02T04:00', 'prune 02T04:00'],
    ]);
  });

  test('follows a new schedule in the same entry, and skips the waiting run when `after` is removed', async (t) => {
    const { advance, takeCalls, statuses, client, states } = await startChain(t);
    await client().update({ key: 'dump' }, { schedule: '0 5 * * *', timezone: 'Asia/Tokyo' });
    const dump = await client().get({ key: 'dump' });
    const prune = await client().get({ key: 'prune' });
    assert.deepEqual([prune.schedule, prune.timezone, prune.next_at], ['@after', 'Asia/Tokyo', dump.next_at]);
    assert.equal((await client().history({ key: 'prune' })).at(-1).by, (await client().history(dump.id)).at(-1).by);
    statuses.dump = 400;
    await advance('01T21:00');
    await assert.rejects(client().update({ key: 'upload' }, { after: null }), /a schedule of its own/);
    const { warnings, health } = await client().update({ key: 'upload' }, { after: null, schedule: '0 0 1 1 *' });
    assert.match(String(warnings), /no longer runs after "dump", and 1 waiting run was skipped/);
    await advance('01T22:00');
    assert.deepEqual([health, await states('upload'), takeCalls()], ['healthy', ['skipped'], ['dump 01T20:00']]);
  });
});
