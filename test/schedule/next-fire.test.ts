import assert from 'node:assert/strict';
import { describe, test } from 'node:test';
import { CACHED_CRONS_MAX, CACHED_FIRES_PER_CRON_MAX } from '../../src/schedule/limits.ts';
import { createLruMap } from '../../src/schedule/lru-map.ts';
import {
  compileZonedCron,
  computeNextFireMs,
  getZonedCron,
  latestFireMs,
  nextFireMs,
} from '../../src/schedule/next-fire.ts';
import { parseSchedule } from '../../src/schedule/parse.ts';
import type { CronSchedule } from '../../src/schedule/types.ts';
import { STORED_TIMEOUT_RUNS } from '../../src/tasks/runs/attempt-timeout.ts';
import { countOffsetLookups, RARE_EXPRESSIONS } from './expensive-schedules.ts';
import { createScheduleContext, formatIsoSeconds, mustParseSchedule, NEW_YEAR_2027 } from './schedule-fixtures.ts';

const NOW_MS = Date.parse(NEW_YEAR_2027);

function cronOf(format: string, timezone = 'UTC'): CronSchedule {
  const schedule = mustParseSchedule(format, timezone);
  assert.ok(schedule.kind === 'cron');
  return schedule;
}

describe('nextFireMs never throws', () => {
  const extremes = [
    Number.NaN,
    Number.POSITIVE_INFINITY,
    Number.NEGATIVE_INFINITY,
    -1e18,
    1e18,
    Number.MAX_VALUE,
    0.5,
    -0.5,
  ];
  for (const format of ['* * * * *', '30 2 * * *', '0 0 29 2 *', '@every 90s', '1805007600']) {
    test(`${format}: nextFireMs returns a later fire or null for extreme instants`, () => {
      for (const timezone of ['UTC', 'Australia/Lord_Howe']) {
        for (const afterMs of extremes) {
          const fireMs = nextFireMs(mustParseSchedule(format, timezone), afterMs);
          assert.ok(fireMs === null || (Number.isSafeInteger(fireMs) && fireMs > afterMs), `${afterMs}: ${fireMs}`);
        }
      }
    });
  }

  test('nextFireMs returns null for a time zone that this process does not know', () => {
    const schedule: CronSchedule = { ...cronOf('0 9 * * *'), timezone: 'Mars/Olympus' };
    assert.equal(nextFireMs(schedule, NOW_MS), null);
  });

  test('nextFireMs ignores fractions of a second', () => {
    const schedule = mustParseSchedule('* * * * * *');
    assert.equal(nextFireMs(schedule, NOW_MS), NOW_MS + 1_000);
    assert.equal(nextFireMs(schedule, NOW_MS - 1), NOW_MS);
    assert.equal(nextFireMs(schedule, NOW_MS + 999), NOW_MS + 1_000);
  });

  test('nextFireMs returns null after the year 9999', () => {
    const schedule = mustParseSchedule('@yearly');
    assert.equal(nextFireMs(schedule, Date.parse('9998-06-01T00:00:00Z')), Date.parse('9999-01-01T00:00:00Z'));
    assert.equal(nextFireMs(schedule, Date.parse('9999-06-01T00:00:00Z')), null);
  });

  test('nextFireMs keeps advancing for years in zones with half-hour offsets or shifts', () => {
    for (const timezone of [
      'Australia/Lord_Howe',
      'Asia/Tehran',
      'Pacific/Chatham',
      'America/St_Johns',
      'Antarctica/Troll',
    ]) {
      for (const format of ['0 2 * * *', '15 2 * * *', '*/20 1-2 * * *', '0 0 * * 0']) {
        const schedule = mustParseSchedule(format, timezone, '2007-01-01T00:00:00Z');
        let atMs: number | null = Date.parse('2007-01-01T00:00:00Z');
        for (let count = 0; count < 400; count += 1) {
          const previousMs: number = atMs;
          atMs = nextFireMs(schedule, previousMs);
          assert.ok(atMs !== null && atMs > previousMs && atMs - previousMs < 9 * 86_400_000, `${format} ${timezone}`);
        }
      }
    }
  });
});

describe('schedule caches', () => {
  test('10,000 tasks with the same cron expression share one compiled expression', () => {
    const first = getZonedCron(cronOf('*/5 * * * *'));
    for (let task = 0; task < 10_000; task += 1) {
      const parsed = parseSchedule('*/5 * * * *', createScheduleContext('UTC', NEW_YEAR_2027, String(task)));
      assert.ok(parsed.ok && parsed.value.kind === 'cron');
      if (task % 1_000 === 0) assert.equal(getZonedCron(parsed.value), first);
    }
  });

  test('cached next fires equal the computed ones', () => {
    const schedule = cronOf('*/7 * * * *', 'Europe/Berlin');
    const compiled = compileZonedCron(schedule);
    assert.ok(compiled !== null);
    for (let step = 0; step < 500; step += 1) {
      // Jumps back and forth between more times than the cache holds.
      const afterMs = NOW_MS + ((step * 7_919) % (2 * CACHED_FIRES_PER_CRON_MAX)) * 420_000 + step;
      assert.equal(nextFireMs(schedule, afterMs), computeNextFireMs(compiled.line, compiled.zone, afterMs));
    }
  });

  test('the LRU map evicts the least recently used entry', () => {
    const map = createLruMap<string, number>(2);
    map.set('a', 1);
    map.set('b', 2);
    assert.equal(map.get('a'), 1);
    map.set('c', 3);
    assert.deepEqual([map.size, map.get('a'), map.get('b'), map.get('c')], [2, 1, undefined, 3]);
  });

  test('the cache limits allow at most 65,536 cached fires', () => {
    assert.ok(CACHED_CRONS_MAX * CACHED_FIRES_PER_CRON_MAX <= 1 << 16);
  });

  test('the cache holds all fires from which createTask computes a timeout', () => {
    assert.ok(CACHED_FIRES_PER_CRON_MAX > STORED_TIMEOUT_RUNS);
  });
});

describe('the cost of an uncached next fire', () => {
  for (const format of RARE_EXPRESSIONS) {
    test(`the search for the next fire of ${format} skips the days in between, in every zone`, () => {
      for (const timezone of ['UTC', 'America/New_York', 'Australia/Lord_Howe', 'Africa/Casablanca']) {
        const schedule = cronOf(format, timezone);
        for (const year of [2088, 2089, 2090]) {
          const lookups = countOffsetLookups(timezone, () => assert.ok(nextFireMs(schedule, Date.UTC(year, 2, 1))));
          assert.ok(lookups > 0 && lookups <= 20, `${timezone}, ${year}: ${lookups} lookups`);
        }
      }
    });
  }
});

const HOUR_MS = 3_600_000;

function latestOf(format: string, timezone: string, known: string, through: string): string {
  return formatIsoSeconds(latestFireMs(mustParseSchedule(format, timezone), Date.parse(known), Date.parse(through)));
}

describe('latestFireMs after a downtime', () => {
  test('the latest fire of a minutely schedule after a two-hour downtime is the last full minute', () => {
    assert.equal(latestOf('* * * * *', 'UTC', '2027-01-01T10:00:00Z', '2027-01-01T12:00:30Z'), '2027-01-01T12:00:00Z');
  });

  test('latestFireMs includes both ends of the search range, and returns the range’s start if no later fire time is due', () => {
    const known = '2027-01-01T00:00:00Z';
    assert.equal(latestOf('@daily', 'UTC', known, known), known);
    assert.equal(latestOf('@daily', 'UTC', known, '2027-01-01T23:59:59.999Z'), known);
    assert.equal(latestOf('@daily', 'UTC', known, '2027-01-02T00:00:00Z'), '2027-01-02T00:00:00Z');
    assert.equal(latestOf('@daily', 'UTC', known, '2026-12-31T00:00:00Z'), known);
  });

  test('latestFireMs finds a fire time that fell into a DST gap and was moved to the end of the gap', () => {
    const latest = latestOf('30 2 * * *', 'America/New_York', '2027-03-13T07:30:00Z', '2027-03-14T12:00:00Z');
    assert.equal(latest, '2027-03-14T07:00:00Z');
  });

  test('latestFireMs works for an interval and for an instant', () => {
    assert.equal(latestOf('@every 90s', 'UTC', '2027-01-01T00:01:30Z', '2027-01-01T01:00:00Z'), '2027-01-01T01:00:00Z');
    assert.equal(latestOf('@every 90s', 'UTC', '2027-01-01T00:01:30Z', '2027-01-01T00:02:59Z'), '2027-01-01T00:01:30Z');
    const instant = '2027-01-01T00:00:00Z';
    assert.equal(latestOf(instant, 'UTC', instant, '2029-01-01T00:00:00Z'), instant);
  });

  for (const downtimeHours of [2, 2 * 365 * 24]) {
    for (const timezone of ['UTC', 'America/New_York']) {
      test(`latestFireMs searches ${downtimeHours} hours of per-second fires in ${timezone} by bisection`, () => {
        const schedule = mustParseSchedule('* * * * * *', timezone);
        const knownMs = Date.parse('2027-01-01T00:00:00Z');
        const throughMs = knownMs + downtimeHours * HOUR_MS + 500;
        const lookups = countOffsetLookups(timezone, () =>
          assert.equal(latestFireMs(schedule, knownMs, throughMs), throughMs - 500),
        );
        // Each step halves the range, and looks up the three days that a search window touches.
        assert.ok(lookups > 0 && lookups <= 3 * Math.ceil(Math.log2(throughMs - knownMs)), `${lookups} lookups`);
      });
    }
  }
});
