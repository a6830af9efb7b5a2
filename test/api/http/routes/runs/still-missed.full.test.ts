import assert from 'node:assert/strict';
import { type TestContext, test } from 'node:test';
import { send, startChains } from './chain-fixture.ts';

/** The node is down from 01:30 to 04:30. */
async function startAfterDowntime(t: TestContext, fields: object) {
  const fixture = await startChains(t);
  await fixture.advance('01T01:30');
  await fixture.put('sync', { schedule: '0 * * * *', ...fields });
  await fixture.stopUntil('2027-03-01T04:30:00Z');
  await fixture.settle();
  fixture.takeCalls();
  const readMissed = () => Array.fromAsync(fixture.client().missed());
  return {
    ...fixture,
    readMissed,
    listMissed: async () => (await readMissed()).map(({ from, last }) => `${from.slice(11, 16)}-${last.slice(11, 16)}`),
    async backfill(from: string, through = from): Promise<void> {
      await fixture.client().backfill({ key: 'sync' }, { from, to: new Date(Date.parse(through) + 1) });
      await fixture.settle();
    },
  };
}

test('a time that has missed its start_within leaves both lists, and is sent once', async (t) => {
  const fields = { start_within: '2s', delivery: 'at_most_once', retry: undefined };
  const { readMissed, listMissed, backfill, client, url, settle, takeCalls } = await startAfterDowntime(t, fields);
  assert.deepEqual(await listMissed(), ['02:00-04:00']);
  assert.equal((await Array.fromAsync(client().failures())).length, 1);
  for (const { from, through } of await readMissed()) await backfill(from, through);
  await settle();
  assert.equal((await send(`${url()}/v1/dead-letters/retry`, { filter: { all: true } })).json.done, 0);
  await settle();
  assert.deepEqual(takeCalls().toSorted(), ['sync 01T02:00', 'sync 01T03:00', 'sync 01T04:00']);
  assert.deepEqual(await listMissed(), []);
});

test('an event names the last skipped due time, and its end is the exclusive end of a backfill', async (t) => {
  const { client, settle, takeCalls } = await startAfterDowntime(t, { misfire: 'skip' });
  const { from, through, last } = (await client().history({ key: 'sync' })).at(-1);
  assert.equal(last, '2027-03-01T04:00:00.000Z');
  await client().backfill({ key: 'sync' }, { from, to: through });
  await settle();
  assert.deepEqual(takeCalls(), ['sync 01T02:00', 'sync 01T03:00', 'sync 01T04:00']);
});

test('a range loses the times that are sent, and a time that fails moves to the failures', async (t) => {
  const { listMissed, backfill, statuses } = await startAfterDowntime(t, { misfire: 'skip' });
  assert.deepEqual(await listMissed(), ['02:00-04:00']);
  await backfill('2027-03-01T02:00:00Z');
  assert.deepEqual(await listMissed(), ['03:00-04:00']);
  statuses.sync = 400;
  await backfill('2027-03-01T04:00:00Z');
  assert.deepEqual(await listMissed(), ['03:00-03:00']);
  await backfill('2027-03-01T03:00:00Z');
  assert.deepEqual(await listMissed(), []);
});

test('a long range is not listed while its backfill is queued, and returns if that is stopped', async (t) => {
  const fields = { schedule: '* * * * *', misfire: 'skip', overlap: 'skip', completion: 'report' };
  const { listMissed, backfill, client, statuses } = await startAfterDowntime(t, fields);
  const before = await listMissed();
  await client().update({ key: 'sync' }, { overlap: 'queue' });
  statuses.sync = 202;
  await backfill('2027-03-01T01:31:00Z', '2027-03-01T04:29:00Z');
  assert.deepEqual([before, await listMissed()], [['01:31-04:29'], []]);
  await client().stopBackfill({ key: 'sync' });
  assert.deepEqual(await listMissed(), before);
});

test('a range counts its times, without those that a backfill has sent from its middle', async (t) => {
  const { readMissed, backfill } = await startAfterDowntime(t, { schedule: '* * * * *', misfire: 'skip' });
  const readCounts = async () => (await readMissed()).map(({ count }) => count);
  assert.deepEqual(await readCounts(), [179]);
  await backfill('2027-03-01T01:40:00Z');
  await backfill('2027-03-01T04:00:00Z', '2027-03-01T04:01:00Z');
  assert.deepEqual(await readCounts(), [176]);
});

test('a backfill with the `from` and `through` of a range sends its last time too', async (t) => {
  const { readMissed, backfill, client, settle, takeCalls } = await startAfterDowntime(t, { misfire: 'skip' });
  await backfill('2027-03-01T04:00:00Z');
  takeCalls();
  const [{ from, through }] = await readMissed();
  await client().backfill({ key: 'sync' }, { from, to: through });
  await settle();
  assert.deepEqual([takeCalls().length, await readMissed()], [2, []]);
});
