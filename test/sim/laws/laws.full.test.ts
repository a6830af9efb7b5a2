import assert from 'node:assert/strict';
import { test } from 'node:test';
import { TASK_FIELDS } from '../../../src/tasks/fields/task-fields.ts';
import { randomizedTest, seedsOfSuite } from '../../support/randomized.ts';
import { drawCase, formatReplayCommand, judgeCase, LAW_NAMES } from './cases.ts';
import { FIELDS } from './fields.ts';
import { Trial } from './law.ts';
import { PLAIN_TASK, type Scenario } from './scenario.ts';

const QUICK_SEEDS = 1;
const THOROUGH_SEEDS = 100;

test('every task field has a generator', () => {
  // A scenario's shape generates `after`.
  const lacking = Object.keys(TASK_FIELDS).filter((name) => name !== 'after' && !(name in FIELDS));
  assert.deepEqual(lacking, [], 'add a row to FIELDS in test/sim/laws/fields.ts');
  const withoutValues = Object.entries(FIELDS).filter(([, { values }]) => values.length === 0);
  assert.deepEqual(withoutValues, []);
});

const HOURLY: Scenario = { startDate: '2027-02-24', cadence: 'hourly', a: PLAIN_TASK, b: null, steps: [] };

test('a world delays no run when it skips the idle time', async () => {
  const scenario: Scenario = { ...HOURLY, b: { ...PLAIN_TASK, isJob: true, schedule: 'inherited' } };
  const calls = await new Trial(scenario).play({}, async ({ world }) => world.targets.calls);
  const areOnTime = calls.map(({ atMs, nominalAt }) => atMs - Date.parse(nominalAt) < 100);
  assert.deepEqual(areOnTime, [true, true, true, true]);
});

test('the time that a test clock skips is no downtime, so a run that waits for its limit is no misfire', async () => {
  const a = { ...PLAIN_TASK, fields: { limit: 'slow', misfire: 'skip' } };
  const scenario: Scenario = { ...HOURLY, a, b: { ...a, schedule: 'inherited' } };
  const withoutAfter = ({ after, ...task }: Record<string, unknown>) => ({ ...task, schedule: '@hourly' });
  const calls = await new Trial(scenario).play({ define: withoutAfter }, async ({ world }) => world.targets.calls);
  const sentAt = calls.map(({ atMs }) => new Date(atMs).toISOString().slice(11, 16));
  assert.deepEqual(sentAt, ['01:00', '01:30', '02:00']);
});

test('a variation that matters is reported as a difference', async () => {
  const delayed = new Trial(HOURLY).assertNoEffect({ define: (task) => ({ ...task, schedule: '1 * * * *' }) });
  await assert.rejects(delayed, /the worlds differ\n- call a for 2027-02-24T01:00/);
});

for (const law of LAW_NAMES)
  randomizedTest(`the law ${law} holds`, async () => {
    for (const seed of seedsOfSuite(QUICK_SEEDS, THOROUGH_SEEDS)) {
      const drawn = await drawCase(law, seed);
      const verdict = await judgeCase(drawn);
      if (verdict.kind !== 'broken') continue;
      const shrink = `npm run sim -- --laws --law ${law} --seed ${seed}`;
      assert.fail(`${verdict.message}\nshrink: ${shrink}\nreplay: ${formatReplayCommand(drawn)}`);
    }
  });
