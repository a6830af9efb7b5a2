import assert from 'node:assert/strict';
import { describe, test } from 'node:test';
import * as fc from 'fast-check';
import { mergeDaySpans } from '../../src/schedule/calendars/days-off.ts';
import { latestFireMs, nextFireMs, plannedFireMs } from '../../src/schedule/next-fire.ts';
import { parseSchedule } from '../../src/schedule/parse.ts';
import type { Schedule, ScheduleRestrictionsInput } from '../../src/schedule/types.ts';
import { randomizedTest } from '../support/randomized.ts';
import { createScheduleContext, listFires } from './schedule-fixtures.ts';

const DAY_MS = 86_400_000;
const dayOf = (date: string): number => Date.parse(`${date}T00:00:00Z`) / DAY_MS;

function parseRestricted(format: string, within: ScheduleRestrictionsInput, timezone = 'UTC'): Schedule {
  const parsed = parseSchedule(format, { ...createScheduleContext(timezone), within });
  assert.ok(parsed.ok, JSON.stringify(parsed));
  return parsed.value;
}

function refusalOf(format: string, within: ScheduleRestrictionsInput) {
  const parsed = parseSchedule(format, { ...createScheduleContext('UTC'), within });
  assert.ok(!parsed.ok);
  return parsed.error;
}

describe('schedule restrictions', () => {
  test('a schedule fires from starts_at to ends_at, both inclusive', () => {
    const startsAtMs = Date.parse('2027-02-01T09:00:00Z');
    const endsAtMs = Date.parse('2027-02-03T09:00:00Z');
    const schedule = parseRestricted('0 9 * * *', { startsAtMs, endsAtMs });
    assert.deepEqual(listFires(schedule, '2027-01-01T00:00:00Z', 9), [
      '2027-02-01T09:00:00Z',
      '2027-02-02T09:00:00Z',
      '2027-02-03T09:00:00Z',
    ]);
  });

  test('an interval first fires at starts_at', () => {
    const schedule = parseRestricted('@every 90m', { startsAtMs: Date.parse('2027-02-01T09:00:00Z') });
    assert.deepEqual(listFires(schedule, '2027-01-01T00:00:00Z', 2), ['2027-02-01T09:00:00Z', '2027-02-01T10:30:00Z']);
  });

  test('a schedule does not fire on excluded days, in the calendar of its zone', () => {
    const except = [{ fromDay: dayOf('2027-03-14'), throughDay: dayOf('2027-03-15') }];
    const schedule = parseRestricted('0 */12 * * *', { except }, 'America/New_York');
    assert.deepEqual(listFires(schedule, '2027-03-13T12:00:00Z', 3), [
      '2027-03-13T17:00:00Z',
      '2027-03-16T04:00:00Z',
      '2027-03-16T16:00:00Z',
    ]);
  });

  test('a per-second expression skips a year of excluded days in one step', () => {
    const except = [{ fromDay: dayOf('2027-01-02'), throughDay: dayOf('2028-01-01') }];
    const schedule = parseRestricted('* * * * * *', { except });
    assert.equal(nextFireMs(schedule, Date.parse('2027-01-01T23:59:59Z')), Date.parse('2028-01-02T00:00:00Z'));
  });

  test('adjacent day ranges are merged, regardless of their order', () => {
    const days = [
      [5, 6],
      [1, 2],
      [3, 3],
      [6, 9],
    ].map(([fromDay = 0, throughDay = 0]) => ({ fromDay, throughDay }));
    assert.deepEqual(mergeDaySpans(days), [
      { fromDay: 1, throughDay: 3 },
      { fromDay: 5, throughDay: 9 },
    ]);
  });
});

describe('jitter', () => {
  const fromMs = Date.parse('2027-01-01T00:00:00Z');

  randomizedTest(
    'jitter delays each fire deterministically, by at most the maximum and never past the next fire',
    async () => {
      const lines = ['*/5 * * * *', '0 * * * *', '* * * * * *', '0 0 * * *'];
      const property = fc.property(
        fc.constantFrom(...lines),
        fc.integer({ min: 1, max: 86_400 }),
        fc.integer({ min: 0, max: 40 * 86_400 }),
        (line, jitterSec, afterSec) => {
          const unjittered = parseRestricted(line, {});
          const schedule = parseRestricted(line, { jitterMs: jitterSec * 1_000 });
          const afterMs = fromMs + afterSec * 1_000;
          const atMs = nextFireMs(schedule, afterMs) ?? 0;
          assert.ok(atMs > afterMs);
          // The nominal time is the last unjittered fire up to this instant, and the delay is within the maximum.
          const nominalMs = latestFireMs(unjittered, fromMs, atMs);
          assert.ok(atMs - nominalMs <= jitterSec * 1_000, `${atMs - nominalMs}`);
          assert.equal(plannedFireMs(schedule, atMs), nominalMs);
          // No fire is skipped: a search from just before this fire finds it.
          assert.equal(nextFireMs(schedule, atMs - 1), atMs);
          const followingMs = nextFireMs(schedule, atMs) ?? 0;
          assert.equal(latestFireMs(unjittered, fromMs, followingMs), nextFireMs(unjittered, nominalMs));
          assert.equal(latestFireMs(schedule, atMs, followingMs), followingMs);
        },
      );
      await fc.assert(property, { numRuns: 200 });
    },
  );

  test('jitter spreads different tasks over different times', () => {
    const first = (seed: string) => {
      const parsed = parseSchedule('0 0 * * *', {
        ...createScheduleContext('UTC'),
        seed,
        within: { jitterMs: 3_600_000 },
      });
      return parsed.ok ? nextFireMs(parsed.value, fromMs) : null;
    };
    assert.ok(new Set(Array.from({ length: 50 }, (_, task) => first(`task ${task}`))).size > 40);
  });

  test('jitter delays all fires of a task equally, so their spacing is unchanged', () => {
    const schedule = parseRestricted('0 * * * *', { jitterMs: 1_800_000 });
    const fires = [fromMs];
    while (fires.length < 50) fires.push(nextFireMs(schedule, fires.at(-1) ?? 0) ?? 0);
    const delays = new Set(fires.slice(1).map((atMs) => atMs % 3_600_000));
    assert.equal(delays.size, 1, [...delays].join());
  });

  test('jitter never delays a fire into an excluded day', () => {
    const except = [{ fromDay: dayOf('2027-01-02'), throughDay: dayOf('2027-01-02') }];
    for (let task = 0; task < 20; task += 1) {
      const within = { except, jitterMs: 3_600_000 };
      const parsed = parseSchedule('50 23 * * *', { ...createScheduleContext('UTC'), seed: String(task), within });
      assert.ok(parsed.ok && (nextFireMs(parsed.value, fromMs) ?? 0) < Date.parse('2027-01-02T00:00:00Z'));
    }
  });

  randomizedTest('latestFireMs and nextFireMs agree for a schedule with jitter', async () => {
    const property = fc.property(
      fc.constantFrom('*/5 * * * *', '0 * * * *', '* * * * * *'),
      fc.integer({ min: 1, max: 7_200 }),
      fc.integer({ min: 0, max: 20_000 }),
      (line, jitterSec, throughSec) => {
        const schedule = parseRestricted(line, { jitterMs: jitterSec * 1_000 });
        const firstMs = nextFireMs(schedule, fromMs) ?? 0;
        const throughMs = firstMs + throughSec * 1_000;
        const latestMs = latestFireMs(schedule, firstMs, throughMs);
        assert.ok(latestMs >= firstMs && latestMs <= throughMs);
        assert.ok((nextFireMs(schedule, latestMs) ?? 0) > throughMs);
      },
    );
    await fc.assert(property, { numRuns: 200 });
  });

  test('jitter never delays a fire past ends_at', () => {
    const endsAtMs = Date.parse('2027-01-02T00:10:00Z');
    for (let task = 0; task < 20; task += 1) {
      const within = { endsAtMs, jitterMs: 3_600_000 };
      const parsed = parseSchedule('0 0 * * *', { ...createScheduleContext('UTC'), seed: String(task), within });
      assert.ok(parsed.ok && (nextFireMs(parsed.value, fromMs) ?? 0) <= endsAtMs);
    }
  });
});

describe('invalid restrictions are rejected with the responsible field', () => {
  const past = Date.parse('2026-01-01T00:00:00Z');
  const cases: readonly (readonly [
    format: string,
    within: ScheduleRestrictionsInput,
    part: string,
    message: RegExp,
  ])[] = [
    ['0 9 * * *', { endsAtMs: past, jitterMs: 5_000 }, 'ends_at', /never fires with this ends_at\.$/],
    ['0 9 * * *', { startsAtMs: past + 5, endsAtMs: past }, 'ends_at', /before starts_at/],
    ['1805007600', { jitterMs: 5_000 }, 'jitter', /cannot be combined with a timestamp/],
    ['0 9 25 12 *', { except: [{ fromDay: 0, throughDay: dayOf('9999-12-31') }] }, 'except', /never fires/],
    ['0 9 * * *', { jitterMs: 25 * 3_600_000 }, 'jitter', /at most 24h/],
  ];
  for (const [format, within, part, message] of cases)
    test(`${format} ${JSON.stringify(within)}`, () => {
      const refusal = refusalOf(format, within);
      assert.equal(refusal.part, part);
      assert.match(refusal.message, message);
    });
});
