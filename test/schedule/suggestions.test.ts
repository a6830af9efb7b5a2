import assert from 'node:assert/strict';
import { test } from 'node:test';
import * as fc from 'fast-check';
import { parseSchedule } from '../../src/schedule/parse.ts';
import { randomizedTest } from '../support/randomized.ts';
import { type NaiveCron, parseNaiveCron } from './cron/naive-cron.ts';
import { createScheduleContext, mustRejectSchedule } from './schedule-fixtures.ts';

/**
 * Every expression that an error suggests must be accepted, and must mean what the user intended. The lenient reference
 * in naive-cron.ts computes the intended meaning, once with Sunday as 0 and once as 1.
 */

/** Each day until February 2028, which has 29 days. */
const DATES = Array.from({ length: 425 }, (_, day) => {
  const date = new Date(Date.UTC(2027, 0, 1 + day));
  return [date.getUTCFullYear(), date.getUTCMonth() + 1, date.getUTCDate()] as const;
});

const fingerprint = ({ seconds, minutes, hours, isDay }: NaiveCron): string =>
  JSON.stringify([seconds, minutes, hours, DATES.map((date) => (isDay(...date) ? 1 : 0)).join('')]);

/**
 * Whether the expression could have this meaning in cron, in Quartz, or with L as the last Saturday. A comment or
 * command after the fields is ignored.
 */
function mayMean(line: string, found: string): boolean {
  const words = line.replace(/ [#/][a-z ].*$/, '').split(' ');
  const fields = words.length === 7 ? words.slice(0, 6) : words;
  const lastSaturday = fields.with(-1, fields.at(-1) === 'L' ? 'SATL' : (fields.at(-1) ?? ''));
  const meanings = [
    () => parseNaiveCron(fields, 0),
    () => parseNaiveCron(fields, 1),
    () => parseNaiveCron(lastSaturday),
  ];
  return meanings.some((meaning) => fingerprint(meaning()) === found);
}

const number = (from: number, through: number) => fc.integer({ min: from, max: through }).map(String);

/** Generates a field with typical user mistakes. */
function field(from: number, through: number, names: readonly string[] = []): fc.Arbitrary<string> {
  const value = names.length === 0 ? number(from, through) : fc.oneof(number(from, through), fc.constantFrom(...names));
  const range = fc.tuple(value, value).map(([first, last]) => `${first}-${last}`);
  const step = fc.integer({ min: 1, max: 2 * through });
  const stepped = fc.tuple(fc.oneof(fc.constantFrom('*', ''), range), step).map(([base, by]) => `${base}/${by}`);
  const item = fc.oneof(value, range, stepped);
  return fc.oneof(
    { weight: 3, arbitrary: fc.constant('*') },
    { weight: 2, arbitrary: item },
    { weight: 1, arbitrary: fc.tuple(item, item).map(([one, other]) => `${one},${other}`) },
  );
}

const MONTHS = ['Jan', 'JUNE', 'September', 'dec'];
const DAYS = ['MON', 'Tues', 'friday', 'SAT', 'SUN'];
const lines = fc
  .record({
    second: fc.option(field(0, 59), { nil: '' }),
    times: fc.tuple(field(0, 59), field(0, 23)),
    date: fc.oneof(field(1, 31), fc.constantFrom('?', 'L', '15W')),
    month: field(1, 12, MONTHS),
    weekday: fc.oneof(field(1, 7, DAYS), fc.constantFrom('?', '*', '5L', '2#3', 'L')),
    rest: fc.constantFrom('', '', ' # every day', ' /usr/bin/backup --all'),
  })
  .map(({ second, times, date, month, weekday, rest }) =>
    `${second} ${times.join(' ')} ${date} ${month} ${weekday}`.trim().concat(second === '' ? rest : ''),
  );

randomizedTest('every suggested cron expression is valid and means what the user wrote', async () => {
  let checked = 0;
  await fc.assert(
    fc.property(lines, (line) => {
      const parsed = parseSchedule(line, createScheduleContext('UTC'));
      if (parsed.ok || parsed.error.instead === undefined) return;
      for (const suggested of parsed.error.instead) {
        const reparsed = parseSchedule(suggested, createScheduleContext('UTC'));
        assert.ok(reparsed.ok && reparsed.value.kind === 'cron', `${line}: ${suggested}`);
        const found = fingerprint(parseNaiveCron(reparsed.value.fields.split(' ')));
        assert.ok(mayMean(line, found), `${line}: ${suggested} means something else`);
        checked += 1;
      }
    }),
    { numRuns: 300 },
  );
  assert.ok(checked > 50, `${checked} suggestions were checked against the input`);
});

/** Schedules that are not cron expressions, with their expected suggestions. */
const NON_CRON_CASES: readonly (readonly [string, readonly string[]])[] = [
  ['9:05', ['05 9 * * *']],
  ['TZ=Asia/Tokyo 23:59:30', ['TZ=Asia/Tokyo 30 59 23 * * *']],
  ['25:00', []],
  ['daily', ['@daily']],
  ['5m', ['@every 5m']],
  ['every 5 minutes', ['@every 5 minutes']],
  ['@every 90', ['@every 90s', '@every 90m']],
  ['@every 1 30s', ['@every 1s 30s', '@every 1m 30s']],
  ['@daily /usr/bin/backup', ['@daily']],
  ['cron(0 9 ? * MON *', ['cron(0 9 ? * MON *)']],
  ['2027-07-01', ['2027-07-01T00:00:00+02:00']],
  ['2027-07-01 12:30', ['2027-07-01T12:30:00+02:00']],
  ['0 0 12 1 7 ? 2027', ['2027-07-01T12:00:00+02:00']],
  ['30 12 5 1 ? 2027', ['2027-01-05T12:30:00+01:00']],
  ['TZ=Asia/Tokyo 1805007600', ['1805007600']],
  ['TZ=Asia/Tokyo 0 9 * * MONDAY', ['TZ=Asia/Tokyo 0 9 * * MON']],
  ['1, 2 * * * *', ['1,2 * * * *']],
  ['H(5) * * * *', ['5 * * * *']],
  ['0 9 * * Mon, Wed', ['0 9 * * Mon,Wed']],
  ['0 9 * * Mon - Fri', ['0 9 * * Mon-Fri']],
  ['0 9 * * 1,3 ,5', ['0 9 * * 1,3,5']],
  ['0 8 ,9 1 * MONDAY', ['0 8,9 1 * MON']],
  ['0 8 ,9 * * * UTC', ['0 8,9 * * *', 'CRON_TZ=UTC 0 8,9 * * *']],
  ['*/ 5 * * * *', ['*/5 * * * *']],
  ['34 12 * * SAT *', ['34 12 * * SAT']],
  ['0 9 * * mon-fri *', ['0 9 * * mon-fri']],
  ['5 9 24 * * *', []],
  ['2027-01-01 09:00:00.123456 UTC', ['2027-01-01T09:00:00.123456Z']],
  ['20270101T090000Z', ['2027-01-01T09:00:00Z']],
  ['20270701T0900', ['2027-07-01T09:00:00+02:00']],
  ['2027-01-01T09:00:00+01:00[Europe/Berlin]', ['2027-01-01T09:00:00+01:00']],
  ['2027-07-01T09:00[Asia/Tokyo]', ['2027-07-01T09:00:00+09:00']],
  ['2027-07-01T09:00+01:00[Europe/Berlin]', []],
  ['1.7.2027 09:00', ['2027-07-01T09:00:00+02:00']],
  ['24.12.2027, 18:30 Uhr', []],
  ['Fri, 01 Jan 2027 09:00:00 GMT', ['2027-01-01T09:00:00Z']],
  ['Thu, 01 Jan 2027 09:00:00 GMT', []],
  ['1 July 2027 09:00 +0900', ['2027-07-01T09:00:00+09:00']],
  ['Fri Jan 01 2027 09:00:00 GMT+0100 (CET)', ['2027-01-01T09:00:00+01:00']],
  ['Fri Jan  1 09:00:00 UTC 2027', ['2027-01-01T09:00:00Z']],
  ['Thu Jul  1 09:00:00 2027', ['2027-07-01T09:00:00+02:00']],
  ['TZ=Asia/Tokyo 2027-07-01 12:30', ['2027-07-01T12:30:00+09:00']],
  ['1805007600.123', ['1805007600']],
  ['1805007600123456', ['1805007600123']],
];

test('malformed instants, intervals and macros get the expected valid suggestions', () => {
  for (const [line, instead] of NON_CRON_CASES) {
    const refusal = mustRejectSchedule(line, createScheduleContext('Europe/Berlin'));
    assert.deepEqual(refusal.instead ?? [], instead, refusal.message);
    for (const suggested of instead)
      assert.ok(parseSchedule(suggested, createScheduleContext('Europe/Berlin')).ok, suggested);
    if (instead.length === 0) continue;
    assert.ok(refusal.message.endsWith(` Write ${instead.map((each) => `"${each}"`).join(' or ')}.`), refusal.message);
  }
});
