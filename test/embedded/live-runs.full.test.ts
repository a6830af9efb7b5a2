import assert from 'node:assert/strict';
import { describe, test } from 'node:test';
import { NIGHTLY } from './linked-tasks.ts';
import { FIRST_NIGHT, listSteps, startRepairs } from './repairs-fixture.ts';

describe('a backfill replaces the dead letter of', () => {
  test('a run that has missed its start_within', async (t) => {
    const { put, stopUntil, backfill, settle, client, listDeadLetters } = await startRepairs(t);
    await put('pay', { schedule: NIGHTLY, start_within: '2s', delivery: 'at_most_once' });
    await stopUntil('2027-03-01T03:00:00Z');
    await settle();
    assert.equal((await listDeadLetters()).length, 1);
    await backfill('pay', FIRST_NIGHT);
    await client().retryFailures({ all: true });
    assert.deepEqual(await settle(), ['pay 01T02:00']);
    await client().retryFailures({ all: true });
    assert.deepEqual([await settle(), await listDeadLetters()], [[], []]);
  });

  test('a failed run, and keeps its id', async (t) => {
    const { put, advance, backfill, settle, client, nextStatuses, ids } = await startRepairs(t);
    await put('dump', { schedule: NIGHTLY });
    nextStatuses['dump 01T02:00'] = [500];
    await advance('01T03:00');
    assert.equal((await backfill('dump', FIRST_NIGHT)).runs, 0);
    await backfill('dump', { ...FIRST_NIGHT, failed: true });
    await settle();
    await client().retryFailures({ all: true });
    await settle();
    assert.deepEqual([ids['dump 01T02:00'].length, new Set(ids['dump 01T02:00']).size], [2, 1]);
  });
});

test('a dead letter stays until its new run starts, and can be retried after the backfill is stopped', async (t) => {
  const { put, advance, backfill, settle, client, statuses, takeCalls, listDeadLetters } = await startRepairs(t);
  await put('dump', { schedule: NIGHTLY, overlap: 'queue', completion: 'report' });
  statuses.dump = 500;
  await advance('04T03:00');
  takeCalls();
  statuses.dump = 202;
  await backfill('dump', { from: '2027-03-01', failed: true });
  assert.deepEqual(await settle(), ['dump 01T02:00']);
  const held = await listDeadLetters();
  assert.deepEqual(held.map(({ run }) => run).sort(), [2, 3, 4]);
  for (const run of held) await assert.rejects(client().retry(run), /waits to be replaced by a backfill/);
  await client().discard({ task_id: held[0].task_id, run: 4 });
  await client().stopBackfill({ key: 'dump' });
  statuses.dump = 204;
  await client().retryFailures({ all: true });
  assert.deepEqual((await settle()).sort(), ['dump 02T02:00', 'dump 03T02:00']);
});

test('an hourly backfill of failed times leaves a run in backoff alone, so that it fails and alerts', async (t) => {
  const { put, advance, backfill, statuses, takeCalls, alerts, states } = await startRepairs(t);
  await put('dump', { schedule: NIGHTLY, retry: { attempts: 3, backoff: '2h', backoff_max: '2h' } });
  statuses.dump = 500;
  await advance('01T02:00');
  for (const again of [false, true])
    assert.equal((await backfill('dump', { ...FIRST_NIGHT, failed: true, again })).runs, 0);
  await advance('01T12:00');
  assert.deepEqual([takeCalls().length, await states('dump'), alerts.length > 0], [3, ['failed'], true]);
});

for (const key of ['dump', 'upload'])
  test(`after ${key} is cancelled and restored, a repair sends only the failed night`, async (t) => {
    const { putChain, advance, backfill, settle, client, nextStatuses, takeCalls, url } = await startRepairs(t);
    await putChain();
    await advance('03T12:00');
    const { id } = await client().cancel({ key });
    assert.ok((await fetch(`${url()}/v1/tasks/${id}/restore`, { method: 'POST' })).ok);
    nextStatuses['dump 04T02:00'] = [500];
    await advance('05T12:00');
    takeCalls();
    await backfill('dump', { from: '2027-03-01', chain: true, failed: true });
    assert.deepEqual(await settle(), listSteps('04T02:00'));
  });

test('a restored task does not send a time again that was moved to before its cancellation', async (t) => {
  const { put, advance, backfill, client, takeCalls, url } = await startRepairs(t);
  await put('weekly', { schedule: '0 17 * * 0', otherwise: 'previous_workday' });
  await advance('05T18:00');
  assert.deepEqual(takeCalls(), ['weekly 05T17:00']);
  const { id } = await client().cancel({ key: 'weekly' });
  assert.ok((await fetch(`${url()}/v1/tasks/${id}/restore`, { method: 'POST' })).ok);
  assert.partialDeepStrictEqual(await backfill('weekly', { from: '2027-03-05' }), { runs: 0, unknown: 1 });
});

test('a step that jitter delays past the next time of the first step belongs to its own night', async (t) => {
  const { put, advance, backfill, settle, statuses, runs, takeCalls } = await startRepairs(t);
  await put('dump', { schedule: '0 * * * *' });
  await put('upload', { after: ['dump'], schedule: '59 2 * * *', jitter: '50m' });
  statuses.upload = 500;
  await advance('01T12:30');
  const [failed] = await runs('upload');
  assert.ok(failed.scheduled_at > '2027-03-01T03:00', 'the jitter must cross the hour');
  takeCalls();
  const hour = (at: number) => ({ from: `2027-03-01T0${at}:00:00Z`, to: `2027-03-01T0${at}:00:01Z` });
  assert.equal((await backfill('dump', { ...hour(3), chain: true, failed: true })).runs, 0);
  await backfill('dump', { ...hour(2), chain: true, failed: true });
  assert.deepEqual(await settle(), [`upload ${failed.scheduled_at.slice(8, 16)}`]);
});

test('the last night before ends_at can be repaired', async (t) => {
  const { putChain, advance, backfill, settle, nextStatuses, takeCalls } = await startRepairs(t);
  await putChain({ ends_at: '2027-03-02T12:00:00Z' });
  nextStatuses['dump 02T02:00'] = [500];
  await advance('03T12:00');
  takeCalls();
  await backfill('dump', { from: '2027-03-01', chain: true, failed: true });
  assert.deepEqual(await settle(), listSteps('02T02:00'));
});

test('a backfill whose blocked times split it into too many spans continues in another request', async (t) => {
  const { put, advance, backfill, clock, nextStatuses, takeCalls } = await startRepairs(t);
  await put('dump', { schedule: '0 * * * *', history: { runs: 1_000 } });
  for (let hour = 2; hour <= 110; hour += 2)
    nextStatuses[`dump ${new Date(Date.UTC(2027, 2, 1, hour)).toISOString().slice(8, 16)}`] = [400];
  await advance('05T14:30');
  await put('upload', { after: ['dump'] });
  takeCalls();
  assert.equal((await backfill('upload', { from: '2027-03-01T00:30:00Z' })).runs, 55);
  await clock.advance('5m');
  const calls = takeCalls();
  assert.deepEqual([calls.length, new Set(calls).size], [55, 55]);
});

describe('with overlap: replace', () => {
  test('a repair of two nights sends both', async (t) => {
    const { put, advance, backfill, settle, statuses, states, slowDown, finish } = await startRepairs(t);
    await put('dump', { schedule: NIGHTLY });
    await put('upload', { after: ['dump'], overlap: 'replace' });
    statuses.dump = 500;
    await advance('02T12:00');
    statuses.dump = 204;
    await Promise.all(['dump', 'upload'].map(slowDown));
    await backfill('dump', { from: '2027-03-01', chain: true, failed: true });
    await settle();
    // The second night's upload becomes ready while that of the first is in flight.
    for (const call of ['dump 01T02:00', 'dump 02T02:00', 'upload 01T02:00', 'upload 02T02:00']) {
      await finish(call);
      await settle();
    }
    assert.deepEqual(await states('upload'), ['skipped', 'succeeded', 'succeeded']);
  });

  for (const after of [undefined, ['tick']]) {
    const startBackfill = async (t, status: number, fields) => {
      const fixture = await startRepairs(t);
      await fixture.put('tick', { schedule: '*/5 * * * *' });
      await fixture.advance('01T00:06');
      await fixture.put('sync', { schedule: '*/5 * * * *', overlap: 'replace', start_within: '1m', after, ...fields });
      fixture.nextStatuses['sync 01T00:05'] = Array(10).fill(status);
      await fixture.backfill('sync', { from: '2027-03-01T00:05:00Z' });
      return { ...fixture, takeOwnCalls: () => fixture.takeCalls().filter((call) => call.startsWith('sync')) };
    };

    test(`a due time waits for the request of a backfill, with after: ${after}`, async (t) => {
      const { advance, takeOwnCalls, finish, states, settle } = await startBackfill(t, 202, { completion: 'report' });
      await advance('01T00:13');
      assert.deepEqual(takeOwnCalls(), ['sync 01T00:05']);
      await finish('sync 01T00:05');
      assert.deepEqual(await settle(), ['sync 01T00:10']);
      assert.deepEqual(await states('sync'), ['succeeded', 'running']);
    });

    test(`a backfill's run in backoff becomes a dead letter at the next due time, with after: ${after}`, async (t) => {
      const retry = { attempts: 10, backoff: '1h', backoff_max: '1h' };
      const { advance, takeOwnCalls, listDeadLetters } = await startBackfill(t, 500, { retry });
      await advance('01T00:16');
      // The backoff is random, so a retry can come before the due time.
      assert.deepEqual([...new Set(takeOwnCalls())], ['sync 01T00:05', 'sync 01T00:10', 'sync 01T00:15']);
      assert.deepEqual(
        (await listDeadLetters()).map(({ trigger }) => trigger),
        ['backfill'],
      );
    });
  }
});
