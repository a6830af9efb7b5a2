/** Faults that the simulation of links has found where a trial and a repair meet in one task. */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import type { Fields } from './fields.ts';
import { assertAccepted, Trial } from './law.ts';
import type { Play } from './play.ts';
import { PLAIN_TASK } from './scenario.ts';
import { pathOf, toTimestamp } from './world/api.ts';

const HOUR_MS = 3_600_000;
const MINUTE_MS = 60_000;

/** Plays two hours in which `b` fails, and then lets it succeed. `dueAtMs` is the next due time of both tasks. */
function afterFailures(fields: Fields, inspect: (play: Play, dueAtMs: number) => Promise<void>): Promise<void> {
  const a = { ...PLAIN_TASK, fields: { timeout: '9m' } };
  const b = { ...a, fields: { ...a.fields, ...fields }, target: 'refuses', schedule: 'inherited' } as const;
  return new Trial({ startDate: '2027-02-24', cadence: 'hourly', a, b, steps: [] }).play({}, (play) => {
    play.world.targets.behaviours.clear();
    return inspect(play, play.startMs + 3 * HOUR_MS);
  });
}

/** Starts a trial whose steps take 47 seconds each, and repairs `b` while its run of the trial waits. */
async function tryAndRepair(play: Play, repairedMs: number): Promise<void> {
  play.world.targets.findOverride = (nominalAt) => (Date.parse(nominalAt) % HOUR_MS === 0 ? undefined : 'slow');
  assertAccepted(await play.ask('POST', `${pathOf('a')}/run`, { chain: true }), 'the trial');
  const repair = { chain: true, failed: true, from: toTimestamp(repairedMs) };
  assertAccepted(await play.ask('POST', `${pathOf('b')}/backfill`, repair), 'the repair');
}

test('U12: a due time waits for a trial, although a newer repair of the step has ended', () =>
  afterFailures({ overlap: 'skip' }, async (play, dueAtMs) => {
    await play.world.passUntil(dueAtMs - 70_000);
    await tryAndRepair(play, dueAtMs - HOUR_MS);
    await play.world.passUntil(dueAtMs + 2 * MINUTE_MS);
    const runs = await play.listNewestRuns('b', 3);
    assert.deepEqual(
      runs.map(({ trigger, state }) => `${trigger} ${state}`),
      ['schedule succeeded', 'backfill succeeded', 'manual succeeded'],
    );
  }));

for (const overlap of ['skip', 'queue', 'replace'])
  test(`with overlap: ${overlap}, the step of a trial waits for a repair that may start at any moment`, () =>
    afterFailures({ overlap, limit: 'slow' }, async (play, dueAtMs) => {
      // The rate holds the repair's run for several more minutes.
      await tryAndRepair(play, dueAtMs - HOUR_MS);
      await play.world.passUntil(play.world.nowMs + 2 * MINUTE_MS);
      const runs = await play.listNewestRuns('b', 2);
      assert.deepEqual(
        runs.map(({ trigger, state, next_attempt_at }) => [trigger, state, next_attempt_at !== null]),
        [
          ['backfill', 'waiting', true],
          ['manual', 'waiting', false],
        ],
      );
    }));
