/** How the report counts the times that a dependent task drops when its upstream task catches up. */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import type { Fields } from './fields.ts';
import { assertAccepted, Trial } from './law.ts';
import { PLAIN_TASK } from './scenario.ts';
import { pathOf } from './world/api.ts';
import { callbackOf } from './world/http-targets.ts';

const HOUR_MS = 3_600_000;

for (const fields of [
  { overlap: 'replace' },
  { overlap: 'skip' },
  { overlap: 'queue' },
  { overlap: 'queue', misfire: 'all', misfire_max: 1 },
] satisfies Fields[])
  test(`with ${JSON.stringify(fields)}, the dropped times of a downtime are missed`, () => {
    const a = { ...PLAIN_TASK, fields: { misfire: 'all' } };
    const b = { ...PLAIN_TASK, fields, schedule: 'inherited' } as const;
    return new Trial({ startDate: '2027-02-24', cadence: 'hourly', a, b, steps: [] }).play({}, async (play) => {
      const { world } = play;
      const hourMs = Math.ceil(world.nowMs / HOUR_MS) * HOUR_MS;
      await world.passUntil(hourMs + HOUR_MS / 2);
      await world.kill();
      await world.passUntil(hourMs + 5.5 * HOUR_MS);
      await world.start();
      await world.passUntil(hourMs + 5.9 * HOUR_MS);
      const report = await play.readReport('b');
      assert.deepEqual([report?.missed, report?.skipped], [4, 0]);
    });
  });

test('runs that only waited for their upstream task are skipped, even across a downtime', () =>
  new Trial({ startDate: '2027-02-24', cadence: 'nightly', a: PLAIN_TASK, b: null, steps: [] }).play(
    {},
    async (play) => {
      const { world } = play;
      const dayMs = Math.ceil(world.nowMs / (24 * HOUR_MS)) * 24 * HOUR_MS;
      await world.passUntil(dayMs + 2.4 * HOUR_MS);
      // The upstream run of 02:30 outlasts three due times and the downtime.
      world.targets.findOverride = (nominalAt) => (nominalAt.includes('T02:30') ? 'slower' : undefined);
      const fields = { schedule: '31-33 2 * * *', after: ['a'], overlap: 'replace', callback: callbackOf('b') };
      assertAccepted(await play.ask('PATCH', pathOf('a'), { timeout: '9m' }), 'the timeout');
      assertAccepted(await play.ask('PUT', pathOf('b'), { ...fields, variables: 'off' }), 'the dependent task');
      await world.passUntil(dayMs + 2.6 * HOUR_MS);
      await world.kill();
      await world.passUntil(dayMs + 3 * HOUR_MS);
      await world.start();
      await world.passUntil(dayMs + 4 * HOUR_MS);
      const report = await play.readReport('b');
      assert.deepEqual([report?.succeeded, report?.missed, report?.skipped], [1, 0, 2]);
    },
  ));
