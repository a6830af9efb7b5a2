import assert from 'node:assert/strict';
import { test } from 'node:test';
import * as fc from 'fast-check';
import { findZone } from '../../../src/schedule/zones/time-zone.ts';
import { expandText } from '../../../src/tasks/variables/expand.ts';
import { randomizedTest } from '../../support/randomized.ts';

const MINUTE_MS = 60_000;
const HOUR_MS = 60 * MINUTE_MS;

function evaluate(expression: string, nominalMs: number, zoneName: string): string {
  const zone = findZone(zoneName);
  assert.ok(zone !== null);
  return expandText(`\${run.${expression}}`, { id: '7-1', nominalMs, zone });
}

for (const [time, zone, expression, expected] of [
  ['2027-01-03T23:30Z', 'Europe/Berlin', 'date', '2027-01-04'],
  ['2027-03-28T22:30Z', 'Europe/Berlin', 'date-1d', '2027-03-28'],
  ['2027-03-28T22:30Z', 'Europe/Berlin', 'date-24h', '2027-03-27'],
  ['2027-03-29T00:30Z', 'Europe/Berlin', 'time-1d', '2027-03-28T01:00:00Z'],
  ['2027-03-29T00:00Z', 'Europe/Berlin', 'time-1d', '2027-03-28T01:00:00Z'],
  ['2027-03-29T00:59:59.500Z', 'Europe/Berlin', 'time-1d', '2027-03-28T01:00:00Z'],
  ['2027-10-31T22:30Z', 'Europe/Berlin', 'date-1d', '2027-10-30'],
  ['2027-11-01T01:30Z', 'Europe/Berlin', 'time-1d', '2027-10-31T00:30:00Z'],
  ['2027-10-31T01:30Z', 'Europe/Berlin', 'time+0d', '2027-10-31T01:30:00Z'],
  ['2027-03-29T00:30Z', 'America/Nuuk', 'date-1d', '2027-03-27'],
  ['2027-03-31T12:00Z', 'UTC', 'date-1mo', '2027-02-28'],
  ['2028-01-31T12:00Z', 'UTC', 'date+1mo', '2028-02-29'],
  ['2027-01-04T05:00Z', 'Europe/Berlin', 'date-9999mo', '1193-10-04'],
  ['2027-01-04T05:00:00.999Z', 'UTC', 'unix', '1799038800'],
  ['2027-01-04T05:00Z', 'UTC', 'unix_ms%2B1m', '1799038860000'],
  ['2027-01-04T05:00Z', 'UTC', 'id', '7-1'],
] as const)
  test(`${expression} at ${time} in ${zone} is ${expected}`, () =>
    assert.equal(evaluate(expression, Date.parse(time), zone), expected));

/** The reference implementation reads clocks with Intl, walks the calendar, and searches for instants. */
function createReference(timeZone: string) {
  const format = new Intl.DateTimeFormat('sv-SE', { timeZone, dateStyle: 'short', timeStyle: 'short' });
  const pad = (value: number): string => String(value).padStart(2, '0');
  const countDays = (year: number, month: number): number =>
    [31, year % 4 === 0 ? 29 : 28, 31, 30, 31, 30, 31, 31, 30, 31, 30, 31][month - 1] ?? 0;

  function walk(local: string, amount: number, unit: string): string {
    let [year = 0, month = 0, day = 0] = local.slice(0, 10).split('-').map(Number);
    const step = Math.sign(amount);
    for (let done = 0; done !== amount; done += step) {
      if (unit === 'd') day += step;
      if (unit === 'd' && day >= 1 && day <= countDays(year, month)) continue;
      month += step;
      if (month < 1 || month > 12) [year, month] = [year + step, month - 12 * step];
      if (unit === 'd') day = step > 0 ? 1 : countDays(year, month);
    }
    return `${year}-${pad(month)}-${pad(Math.min(day, countDays(year, month)))}${local.slice(10)}`;
  }

  /** Returns undefined for a skipped time. */
  function findFirstInstant(local: string): number | undefined {
    const earliestMs = Date.parse(`${local.replace(' ', 'T')}Z`) - 14 * HOUR_MS;
    const candidates = Array.from({ length: 26 * 4 }, (_, quarter) => earliestMs + quarter * 15 * MINUTE_MS);
    return candidates.find((atMs) => format.format(atMs) === local);
  }

  return (fromMs: number, amount: number, unit: string) => {
    if (unit === 'm' || unit === 'h') {
      const atMs = fromMs + amount * (unit === 'm' ? MINUTE_MS : HOUR_MS);
      return { atMs, local: format.format(atMs) };
    }
    const local = walk(format.format(fromMs), amount, unit);
    return { atMs: findFirstInstant(local), local };
  };
}

/** Both clock changes of each zone in 2027, and ends of months. */
const ANCHORS = [
  ['Europe/Berlin', '03-28', '10-31', '01-31'],
  ['America/New_York', '03-14', '11-07', '12-31'],
  ['America/Havana', '03-14', '11-07', '05-31'],
  ['America/Nuuk', '03-28', '10-31'],
  ['Australia/Lord_Howe', '04-04', '10-03', '02-28'],
  ['Asia/Kathmandu', '03-31'],
] as const;

randomizedTest(
  'dates and times agree with a reference implementation around clock changes and ends of months',
  async () => {
    for (const [zone, ...days] of ANCHORS) {
      const reference = createReference(zone);
      const amounts = fc.oneof(
        fc.constantFrom(-1, 1),
        fc.integer({ min: 2, max: 400 }),
        fc.integer({ min: -400, max: -2 }),
      );
      const halfHours = fc.integer({ min: -96, max: 96 });
      await fc.assert(
        fc.property(
          fc.constantFrom(...days),
          halfHours,
          amounts,
          fc.constantFrom('m', 'h', 'd', 'mo'),
          (day, halfHour, amount, unit) => {
            const fromMs = Date.parse(`2027-${day}T00:00Z`) + halfHour * 30 * MINUTE_MS;
            const value = (name: string) => evaluate(`${name}${amount > 0 ? '+' : ''}${amount}${unit}`, fromMs, zone);
            const { atMs, local } = reference(fromMs, amount, unit);
            assert.equal(`${value('date')} ${value('hour')}:${value('minute')}`, local);
            assert.equal(['year', 'month', 'day'].map(value).join('-'), local.slice(0, 10));
            if (atMs !== undefined) assert.deepEqual([Date.parse(value('time')), +value('unix_ms')], [atMs, atMs]);
          },
        ),
      );
    }
  },
);
