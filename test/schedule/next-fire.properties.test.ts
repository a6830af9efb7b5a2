import assert from 'node:assert/strict';
import { describe } from 'node:test';
import * as fc from 'fast-check';
import { compileZonedCron, computeNextFireMs, latestFireMs, nextFireMs } from '../../src/schedule/next-fire.ts';
import type { CronSchedule } from '../../src/schedule/types.ts';
import { randomizedTest } from '../support/randomized.ts';
import { mustParseSchedule } from './schedule-fixtures.ts';
import {
  clockChangeDays,
  formatOracleCron,
  type OracleCron,
  type OracleField,
  walkFires,
} from './zones/wall-clock-oracle.ts';

const DAY_MS = 86_400_000;

/**
 * Zones with half-hour shifts, a skipped day, changes for Ramadan or at midnight, one that abolished DST, and one that
 * never had it.
 */
const ZONES = [
  'Europe/Berlin',
  'America/New_York',
  'Australia/Lord_Howe',
  'Asia/Tehran',
  'Africa/Cairo',
  'Pacific/Apia',
  'America/Sao_Paulo',
  'Africa/Casablanca',
  'Asia/Kolkata',
  'UTC',
];

function field(min: number, max: number): fc.Arbitrary<OracleField> {
  const every = star(min, max);
  const steps = fc.integer({ min: 1, max: max - min + 1 }).map((step) => ({
    text: `*/${step}`,
    values: every.values.filter((value) => (value - min) % step === 0),
    star: true,
  }));
  return fc.oneof(fc.constant(every), steps, named(min, max));
}

function named(min: number, max: number): fc.Arbitrary<OracleField> {
  const value = fc.integer({ min, max });
  const step = fc.integer({ min: 1, max: max - min + 1 });
  const ranges = fc.tuple(value, value, step).map(([one, other, n]) => {
    const first = Math.min(one, other);
    const last = Math.max(one, other);
    const values = star(first, last).values.filter((each) => (each - first) % n === 0);
    return { text: `${first}-${last}/${n}`, values, star: false };
  });
  const lists = fc.array(value, { minLength: 1, maxLength: 4 });
  return fc.oneof(
    ranges,
    lists.map((values) => ({ text: values.join(','), values, star: false })),
  );
}

/** Hours and dates near clock changes, so that most expressions encounter one. */
const lines: fc.Arbitrary<OracleCron> = fc.record({
  minute: field(0, 59),
  hour: fc.oneof(field(0, 23), named(0, 3)),
  dayOfMonth: fc.oneof({ weight: 3, arbitrary: fc.constant(star(1, 31)) }, { weight: 1, arbitrary: field(1, 31) }),
  month: fc.constant(star(1, 12)),
  dayOfWeek: fc.oneof({ weight: 3, arbitrary: fc.constant(star(0, 6)) }, { weight: 1, arbitrary: field(0, 6) }),
});

/** Days that occur only once or a few times a month. */
const sparse = {
  dayOfMonth: fc.integer({ min: 1, max: 31 }).map((day) => ({ text: `${day}`, values: [day], star: false })),
  month: fc.constant(star(1, 12)),
  dayOfWeek: fc.constant(star(0, 6)),
};

function star(min: number, max: number): OracleField {
  return { text: '*', values: Array.from({ length: max - min + 1 }, (_, index) => min + index), star: true };
}

const changes = new Map(ZONES.map((timezone) => [timezone, clockChangeDays(timezone, 2005, 2030)]));
const zones = fc.constantFrom(...ZONES);
/** A midnight within a day of a clock change, if the zone has any. */
const moments = zones.chain((timezone) => {
  const days = changes.get(timezone) ?? [];
  const anyDay = fc.integer({ min: 12_800, max: 22_000 }).map((day) => day * DAY_MS);
  const nearChange = fc.tuple(fc.constantFrom(...(days.length > 0 ? days : [0])), fc.integer({ min: -1, max: 1 }));
  const day = days.length > 0 ? nearChange.map(([changeMs, shift]) => changeMs + shift * DAY_MS) : anyDay;
  return fc.tuple(fc.constant(timezone), day);
});

/** Returns null for expressions that can never fire. Another test covers them. */
function cronOf(format: string, timezone: string): CronSchedule | null {
  const years = { from: '2005-01-01T00:00:00Z' };
  try {
    const schedule = mustParseSchedule(format, timezone, years.from);
    return schedule.kind === 'cron' ? schedule : null;
  } catch {
    return null;
  }
}

/** Returns a next-fire function that bypasses the cache. */
function createUncachedNext(schedule: CronSchedule): (afterMs: number) => number | null {
  const compiled = compileZonedCron(schedule);
  assert.ok(compiled !== null);
  return (afterMs) => computeNextFireMs(compiled.line, compiled.zone, afterMs);
}

describe('next fire properties', () => {
  randomizedTest(
    'next fires match a minute-by-minute walk of the wall clock around every kind of clock change',
    async () => {
      let compared = 0;
      await fc.assert(
        fc.property(lines, moments, (line, [timezone, fromMs]) => {
          const schedule = cronOf(formatOracleCron(line), timezone);
          if (schedule === null) return;
          const uncachedNextMs = createUncachedNext(schedule);
          const throughMs = fromMs + 2 * DAY_MS;
          const expected = walkFires(line, timezone, fromMs, throughMs);
          const found: number[] = [];
          for (
            let atMs = nextFireMs(schedule, fromMs);
            atMs !== null && atMs <= throughMs;
            atMs = nextFireMs(schedule, atMs)
          ) {
            found.push(atMs);
          }
          assert.deepEqual(
            found,
            expected,
            `${formatOracleCron(line)} ${timezone} from ${new Date(fromMs).toISOString()}`,
          );
          compared += found.length;
          // Query from arbitrary times in these days, including the repeated hour, and not only from fires.
          for (let afterMs = fromMs; afterMs < (expected.at(-1) ?? fromMs); afterMs += 29 * 60_000 + 7) {
            const next = expected.find((atMs) => atMs > afterMs);
            assert.equal(uncachedNextMs(afterMs), next, `${formatOracleCron(line)} ${timezone} after ${afterMs}`);
          }
        }),
      );
      assert.ok(compared > 500, `${compared} fires were compared`);
    },
  );

  randomizedTest(
    'next fires are strictly increasing, and an uncached search from any instant agrees with iteration',
    async () => {
      await fc.assert(
        fc.property(
          lines,
          moments,
          fc.array(fc.nat({ max: 999_999 }), { maxLength: 5 }),
          (line, [timezone, fromMs], parts) => {
            const schedule = cronOf(formatOracleCron(line), timezone);
            if (schedule === null) return;
            const uncachedNextMs = createUncachedNext(schedule);
            const fires = [fromMs];
            for (let count = 0; count < 12; count += 1) {
              const previousMs = fires.at(-1) ?? 0;
              const nextMs = nextFireMs(schedule, previousMs);
              if (nextMs === null) break;
              assert.ok(nextMs > previousMs);
              assert.equal(nextMs % 1_000, 0);
              fires.push(nextMs);
            }
            const lastMs = fires.at(-1) ?? 0;
            const instants = [
              ...fires,
              ...parts.map((part) => fromMs + Math.floor(((lastMs - fromMs) * part) / 1_000_000)),
            ];
            for (const afterMs of instants) {
              const expected = fires.slice(1).find((atMs) => atMs > afterMs);
              if (expected !== undefined) assert.equal(uncachedNextMs(afterMs), expected);
            }
          },
        ),
      );
    },
  );

  randomizedTest('the next-fire search finds a rare fire time when it starts weeks earlier', async () => {
    await fc.assert(
      fc.property(
        fc.record({ ...sparse, minute: field(0, 59), hour: field(0, 23) }),
        moments,
        fc.integer({ min: 1, max: 60 * DAY_MS }),
        (line, [timezone, fromMs], waitedMs) => {
          const schedule = cronOf(formatOracleCron(line), timezone);
          const [fireMs] = walkFires(line, timezone, fromMs, fromMs + 2 * DAY_MS);
          if (schedule === null || fireMs === undefined) return;
          const uncachedNextMs = createUncachedNext(schedule);
          let atMs = uncachedNextMs(fireMs - waitedMs);
          for (let count = 0; count < 10_000 && atMs !== null && atMs < fireMs; count += 1) atMs = uncachedNextMs(atMs);
          assert.equal(atMs, fireMs, `${formatOracleCron(line)} ${timezone} after ${fireMs - waitedMs}`);
        },
      ),
    );
  });

  randomizedTest('a later start time never makes nextFireMs return an earlier fire time', async () => {
    await fc.assert(
      fc.property(
        lines,
        moments,
        fc.nat({ max: 3 * DAY_MS }),
        fc.nat({ max: DAY_MS }),
        (line, [timezone, dayMs], part, more) => {
          const schedule = cronOf(formatOracleCron(line), timezone);
          if (schedule === null) return;
          const uncachedNextMs = createUncachedNext(schedule);
          const earlier = uncachedNextMs(dayMs + part);
          const later = uncachedNextMs(dayMs + part + more);
          assert.ok(earlier !== null && later !== null && earlier <= later);
        },
      ),
    );
  });

  randomizedTest('latestFireMs returns the last fire that iteration finds', async () => {
    await fc.assert(
      fc.property(lines, moments, fc.nat({ max: 2 * DAY_MS }), (line, [timezone, fromMs], lengthMs) => {
        const schedule = cronOf(formatOracleCron(line), timezone);
        if (schedule === null) return;
        const knownMs = nextFireMs(schedule, fromMs);
        assert.ok(knownMs !== null);
        let expected = knownMs;
        for (
          let atMs = nextFireMs(schedule, knownMs);
          atMs !== null && atMs <= knownMs + lengthMs;
          atMs = nextFireMs(schedule, atMs)
        ) {
          expected = atMs;
        }
        assert.equal(latestFireMs(schedule, knownMs, knownMs + lengthMs), expected);
      }),
    );
  });
});
