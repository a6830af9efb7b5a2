import assert from 'node:assert/strict';
import { readFileSync } from 'node:fs';
import { describe, test } from 'node:test';
import { CronExpressionParser } from 'cron-parser';
import { Cron } from 'croner';
import { nextFireMs } from '../../../src/schedule/next-fire.ts';
import { parseSchedule } from '../../../src/schedule/parse.ts';
import type { CronSchedule } from '../../../src/schedule/types.ts';
import { createScheduleContext, formatIsoSeconds, NEW_YEAR_2027 } from '../schedule-fixtures.ts';
import { type NaiveOffsetPeriod, naiveFires, parseNaiveCron, sampleOffsetPeriods } from './naive-cron.ts';

/**
 * Differential test: compares fire times in ten zones with unusual clock changes against a naive reference
 * implementation, croner and cron-parser. To check other expressions, put them in a file, one per line, and set
 * `TEST_CRON_LINES=FILE`.
 */
const ZONES = [
  'Africa/Cairo', // Changes on a Thursday at 24:00.
  'America/Havana', // Midnight is skipped or repeated.
  'America/Nuuk', // Changes on a Saturday evening.
  'America/Santiago', // DST begins in September.
  'America/St_Johns',
  'Antarctica/Troll', // Shifts by two hours.
  'Asia/Beirut',
  'Australia/Lord_Howe', // Shifts by half an hour.
  'Europe/Dublin', // Legally, winter time is the exception here (negative DST).
  'Pacific/Chatham', // Changes at 02:45.
];

const BUILT_IN_TEXT = `
* * * * *
*/7 * * * *
5/20 * * * *
*/20 0-3 * * *
30 0 * * *
0,30 0,1,2,3 * * *
15 2 * * *
45 1-3 * * 0
0 */5 * * *
0 23-2 * * *
0 17-2/3 * * FRI-MON
30 2 28-3/2 * *
0 0 1 */2 *
59 23 L * *
0 3 L-2 3,10 *
30 2 1W * *
0 1 LW * *
0 0 * * 6L
30 0 * * SUN#1,SUN#5
0 2 13 * FRI
0 0 */3 * 0
0 0 29 2 *
0 9 12-18 * +SAT
30 2 25-31 3,10 +SUN
0 0 13 * +5
*/20 0-3 1-7,22-31 * +FRI-SUN
0 9 1-20 * +MON#3
0 0 * * FRI#L
30 2 * * SUN#L
0 1 25-28 * +6#L
*/30 30 1,2,3 * * *
0 0 2 ? * SAT *
cron(30 1 ? * 1 *)
`;
const BUILT_IN_EXPRESSIONS = BUILT_IN_TEXT.split('\n').filter(Boolean);
const FILE = process.env.TEST_CRON_LINES;
const LINES = FILE === undefined ? BUILT_IN_EXPRESSIONS : readFileSync(FILE, 'utf8').split('\n').filter(Boolean);

const HOUR_MS = 3_600_000;
const DAY_MS = 24 * HOUR_MS;
const FROM_MS = Date.parse(NEW_YEAR_2027);
const YEARS = FILE === undefined ? 2 : 5;
const THROUGH_MS = Date.UTC(2027 + YEARS, 0, 1);
/** Expressions that fire more often are only compared around clock changes and on the first day. */
const FIRES_A_DAY_MAX = 4;

/** Returns the fields for the reference implementation, without the tokens that only identify the dialect. */
function fieldsOf(line: string): readonly [readonly string[], 0 | 1] {
  const words = line
    .replace(/^(?:CRON_)?TZ=\S+ /, '')
    .replace(/^cron\((.*)\)$/, '$1')
    .split(/\s+/);
  const isMinuteFirst = line.startsWith('cron(') || (words.length === 6 && [words[2], words[4]].includes('?'));
  if (isMinuteFirst) return [words.slice(0, 5), 1];
  return [words.slice(0, 6), words.length === 7 ? 1 : 0];
}

/** Returns the time ranges to compare. For frequent expressions, these are the first day and the clock changes. */
function spansOf(perDay: number, periods: readonly NaiveOffsetPeriod[]): readonly (readonly [number, number])[] {
  if (perDay <= FIRES_A_DAY_MAX) return [[FROM_MS, THROUGH_MS]];
  const hours = perDay > 2_000 ? 1 : 12;
  const changes = periods.slice(0, -1).map(({ endMs }) => endMs);
  return [FROM_MS, ...changes.slice(0, perDay > 2_000 ? 2 : 10)].map((atMs) => [
    atMs - hours * HOUR_MS,
    atMs + 2 * hours * HOUR_MS,
  ]);
}

function firesIn(fromMs: number, throughMs: number, next: (afterMs: number) => number | null): readonly number[] {
  const fires: number[] = [];
  for (let atMs = next(fromMs); atMs !== null && atMs <= throughMs; atMs = next(atMs)) fires.push(atMs);
  return fires;
}

/** Fails at the first fire that differs. */
function assertSameFires(line: string, found: readonly number[], expected: readonly number[], oracle: string): void {
  if (found.join() === expected.join()) return;
  const at = [...found, 0].findIndex((atMs, index) => atMs !== expected[index]);
  const [ours, theirs] = [found[at], expected[at]].map((atMs) =>
    atMs === undefined ? 'none' : formatIsoSeconds(atMs),
  );
  assert.fail(`${line}: ${ours}, and by ${oracle} ${theirs}`);
}

const parseCronInZone = (line: string, timezone: string): CronSchedule | null => {
  const parsed = parseSchedule(line, createScheduleContext(timezone));
  // An expression with its own zone is only compared in that zone.
  if (!parsed.ok || parsed.value.kind !== 'cron') return null;
  return parsed.value.timezone === timezone ? parsed.value : null;
};

/** Both libraries treat a star with a step as a restriction of the days, which crontab(5) does not. */
function hasStepBesideOtherDayField({ fields }: CronSchedule): boolean {
  const [, , , dates = '', , weekdays = ''] = fields.split(' ');
  return [dates, weekdays].some((field) => field.startsWith('*/')) && dates !== '*' && weekdays !== '*';
}

/** croner does not know `L-2`. */
const differsInCroner = (schedule: CronSchedule): boolean =>
  schedule.fields.includes('L-') || hasStepBesideOtherDayField(schedule);

/** Returns the next fires by cron-parser, or null if it rejects the expression. */
function firesByCronParser(fields: string, tz: string, afterMs: number, count: number): readonly number[] | null {
  try {
    const fires = CronExpressionParser.parse(fields, { tz, currentDate: new Date(afterMs) }).take(count);
    return fires.map((fire) => fire.getTime());
  } catch {
    return null;
  }
}

describe(`${LINES.length} cron expressions over ${YEARS} years`, () => {
  for (const timezone of ZONES) {
    const periods = sampleOffsetPeriods(timezone, FROM_MS - 5 * DAY_MS, THROUGH_MS + 5 * DAY_MS);
    const schedules = LINES.map((line) => [line, parseCronInZone(line, timezone)] as const);

    test(`${timezone}: fire times match the naive reference implementation`, () => {
      let compared = 0;
      for (const [line, schedule] of schedules) {
        if (schedule === null) continue;
        const [fields, sundayIs] = /[H~]/.test(line) ? [schedule.fields.split(' '), 0 as const] : fieldsOf(line);
        const reference = parseNaiveCron(fields, sundayIs);
        const perDay = reference.hours.length * reference.minutes.length * reference.seconds.length;
        for (const [fromMs, throughMs] of spansOf(perDay, periods)) {
          const found = firesIn(fromMs, throughMs, (afterMs) => nextFireMs(schedule, afterMs));
          assertSameFires(line, found, naiveFires(reference, periods, fromMs, throughMs), 'the calculation');
          compared += found.length;
        }
      }
      assert.ok(compared > 1_000, `${compared} fires were compared`);
    });

    test(`${timezone}: fire times match croner`, () => {
      let compared = 0;
      for (const [line, schedule] of schedules) {
        if (schedule === null || differsInCroner(schedule)) continue;
        // The fields have `5L` for `5#L`, so croner gets the original text of such an expression.
        const cron = new Cron(line.includes('#L') ? line : schedule.fields, {
          timezone,
          sloppyRanges: true,
          paused: true,
        });
        // If an expression has several hours, croner drops a fixed time that DST skips, and fires twice for a repeated
        // one. It also drops a time that is skipped right before midnight, as in Nuuk.
        const isFixed = !schedule.fields.split(' ', 3).some((field) => /^\*|^\d+\//.test(field));
        const hasHours = /[,-]|^23$/.test(schedule.fields.split(' ')[2] ?? '');
        const changes = isFixed && hasHours ? [] : periods.slice(0, 4).map(({ endMs }) => endMs - 3 * HOUR_MS);
        // croner is slow for expressions that fire several times a minute, and they add no coverage.
        const count = /^\d+ /.test(schedule.fields) ? 10 : 0;
        for (const fromMs of [FROM_MS, ...changes].filter((atMs) => atMs < THROUGH_MS).slice(0, count || 1)) {
          const expected = cron.nextRuns(count || 2, new Date(fromMs)).map((date) => date.getTime());
          const found = firesIn(fromMs, expected.at(-1) ?? fromMs, (afterMs) => nextFireMs(schedule, afterMs));
          assertSameFires(line, found, expected, 'croner');
          compared += found.length;
        }
      }
      assert.ok(compared > 100, `${compared} fires were compared`);
    });

    test(`${timezone}: fire times match cron-parser, except on the days of clock changes`, () => {
      const isRegularDay = (atMs: number): boolean => periods.every(({ endMs }) => Math.abs(atMs - endMs) > DAY_MS);
      let compared = 0;
      for (const [line, schedule] of schedules) {
        if (schedule === null || hasStepBesideOtherDayField(schedule)) continue;
        for (const fromMs of [FROM_MS, FROM_MS + 180 * DAY_MS]) {
          const expected = firesByCronParser(schedule.fields, timezone, fromMs, 4) ?? [];
          const found = firesIn(fromMs, expected.at(-1) ?? fromMs, (afterMs) => nextFireMs(schedule, afterMs));
          assertSameFires(line, found.filter(isRegularDay), expected.filter(isRegularDay), 'cron-parser');
          compared += found.length;
        }
      }
      assert.ok(compared > 100, `${compared} fires were compared`);
    });
  }
});

describe('the differences from cron-parser that decision 0001 lists', () => {
  const timezone = 'Europe/Berlin';
  const differences = [
    { line: '30 2 * * *', after: '2027-03-28T00:00Z', ours: '2027-03-28T01:00Z', theirs: '2027-03-28T01:30Z' },
    { line: '0 */2 * * *', after: '2027-03-28T00:00Z', ours: '2027-03-28T02:00Z', theirs: '2027-03-28T01:00Z' },
    { line: '0 0 */2 * 1', after: '2027-01-01T12:00Z', ours: '2027-01-10T23:00Z', theirs: '2027-01-02T23:00Z' },
    { line: '0 9 * * 1/2', after: '2027-01-02T00:00Z', ours: '2027-01-04T08:00Z', theirs: '2027-01-03T08:00Z' },
  ];
  for (const { line, after, ours, theirs } of differences)
    test(line, () => {
      const schedule = parseCronInZone(line, timezone) ?? assert.fail(line);
      assert.equal(nextFireMs(schedule, Date.parse(after)), Date.parse(ours));
      assert.deepEqual(firesByCronParser(line, timezone, Date.parse(after), 1), [Date.parse(theirs)]);
    });

  const rejected = [
    '0 22-2 * * *',
    '0 0 * * FRI-MON',
    '1-5,3 * * * *',
    '0 0 15W * *',
    '0 0 L-3 * *',
    '0 0 * * 1#1,1#3',
  ];
  for (const line of rejected)
    test(`only xcron accepts ${line}`, () => {
      assert.notEqual(parseCronInZone(line, timezone), null);
      assert.equal(firesByCronParser(line, timezone, FROM_MS, 1), null);
    });
});
