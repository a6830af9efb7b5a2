import assert from 'node:assert/strict';
import { describe, type TestContext, test } from 'node:test';
import { startRestartableNode } from './restartable-node.ts';

const formatShortTime = (instant: string): string => instant.slice(5, 16).replace('T', ' ');

/** Starts a node, and records each callback with its arrival time and its scheduled time. */
async function setUp(t: TestContext, startsAt: string) {
  const fixture = await startRestartableNode(t, startsAt);
  const calls: string[] = [];
  fixture.target.respond = ({ path, headers }) => {
    const [arrivedAt, due] = [fixture.clock.now().toISOString(), String(headers['xcron-scheduled-at'])].map(
      formatShortTime,
    );
    calls.push(`${path.slice(1)} ${arrivedAt} for ${due}`);
    return 204;
  };
  return { ...fixture, calls };
}

const listMissedRuns = async (url: string): Promise<readonly string[]> => {
  const response = await fetch(`${url}/v1/missed`);
  const { items } = (await response.json()) as {
    items: readonly { task: { key: string }; from: string; through: string }[];
  };
  return items.map(({ task, from, through }) => `${task.key} ${formatShortTime(from)} ${formatShortTime(through)}`);
};

describe('excluded days', () => {
  const daily = { schedule: '0 9 * * *', except: ['2027-12-24/2027-12-26'] };

  test('after downtime, missed runs are postponed until the excluded days are over', async (t) => {
    const { clock, calls, put, stopUntil, client, url } = await setUp(t, '2027-12-22T12:00:00Z');
    await put('latest', daily);
    await put('all', { ...daily, misfire: 'all' });
    await put('skip', { ...daily, misfire: 'skip' });
    await put('ended', { ...daily, ends_at: '2027-12-23T18:00:00Z' });
    await put('given-up', { ...daily, give_up_after: '2h' });
    await put('soon', { ...daily, schedule: '30 11 * * *', give_up_after: '72h' });
    await put('plain', { schedule: '0 9 * * *' });
    await stopUntil('2027-12-25T12:00:00Z');
    await clock.advance('1m');
    assert.deepEqual(calls, ['plain 12-25 12:00 for 12-25 09:00']);
    assert.equal((await client().get({ key: 'latest' }))?.next_at, '2027-12-27T00:00:00.000Z');
    assert.equal((await client().get({ key: 'ended' }))?.state, 'completed');
    assert.deepEqual(
      (await listMissedRuns(url())).filter((one) => one.startsWith('ended')),
      ['ended 12-23 09:00 12-25 11:59'],
    );
    const givenUp = await client().get({ key: 'soon' });
    assert.equal(
      givenUp?.next_at,
      '2027-12-27T11:30:00.000Z',
      'a run that would expire during the excluded days is not postponed',
    );
    calls.length = 0;
    // After a restart, the new leader re-evaluates the postponed runs.
    await stopUntil('2027-12-25T13:00:00Z');
    await clock.advance('2027-12-27T10:00:00Z');
    assert.deepEqual(calls.filter((call) => !/^(plain|soon)/.test(call)).sort(), [
      'all 12-27 00:00 for 12-23 09:00',
      'all 12-27 09:00 for 12-27 09:00',
      'given-up 12-27 09:00 for 12-27 09:00',
      'latest 12-27 00:00 for 12-23 09:00',
      'latest 12-27 09:00 for 12-27 09:00',
      'skip 12-27 09:00 for 12-27 09:00',
    ]);
  });

  test('a run that is a few seconds late is still sent, although an excluded day has begun', async (t) => {
    const { clock, calls, put, stopUntil } = await setUp(t, '2027-12-23T23:00:00Z');
    await put('late', { schedule: '59 59 23 * * *', except: ['2027-12-24'] });
    await stopUntil('2027-12-24T00:00:04Z');
    await clock.advance('1m');
    assert.deepEqual(calls, ['late 12-24 00:00 for 12-23 23:59']);
  });
});
