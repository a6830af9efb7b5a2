import { SCHEDULE_CHARS_MAX } from '../../src/schedule/limits.ts';
import { latestFireMs, nextFireMs } from '../../src/schedule/next-fire.ts';
import { parseSchedule } from '../../src/schedule/parse.ts';
import type { ScheduleRestrictionsInput } from '../../src/schedule/types.ts';
import { DAY_SEC, findZone, getZoneData, setZoneData } from '../../src/schedule/zones/time-zone.ts';
import { createScheduleContext, NEW_YEAR_2027 } from './schedule-fixtures.ts';

/** The most expensive known schedules. The tests count their work, and `npm run bench -- blocking` times them. */

const DAY_MS = 86_400_000;
const NOW_MS = Date.parse(NEW_YEAR_2027);
export const EXPENSIVE_ZONE = 'America/New_York';

export type ExpensiveSchedule = readonly [format: string, dst?: string, within?: ScheduleRestrictionsInput];

/**
 * Returns a hundred ranges of days off from April on, each followed by a gap. An expression that fires rarely misses
 * most of the gaps.
 */
const daysOff = (length: number, gap: number) =>
  Array.from({ length: 100 }, (_, index) => {
    const fromDay = NOW_MS / DAY_MS + 100 + index * (length + gap);
    return { fromDay, throughDay: fromDay + length - 1 };
  });

const list = (item: string, end: string): string => `${`${item},`.repeat(Math.floor(450 / (item.length + 1)))}${end}`;

export const EXPENSIVE_SCHEDULES: readonly ExpensiveSchedule[] = [
  // DST skips every fire of this expression for decades.
  ['*/5 2 8-14 3 */7'],
  ['0 2 8-14 3 */7', 'skip'],
  ['0 0 29 2 */7', 'both'],
  ['0 0 1 3 *', 'once', { except: daysOff(364, 1) }],
  ['0 0 1 3 *', 'both', { except: daysOff(364, 1), jitterMs: DAY_MS }],
  ['*/5 0 29 2 5L', 'once', { except: daysOff(398, 2) }],
  ['0 23 29 * */5', 'skip', { except: daysOff(398, 2) }],
  ['30 0 1W,15W,LW 2 SUN#1,SUN#5', 'skip', { except: daysOff(50, 10), jitterMs: DAY_MS }],
  ['30 1 1W,15W,LW 3,10 5L', 'both', { except: daysOff(360, 5), jitterMs: 1_000 }],
  ['0 0 29 2 *', 'once', { startsAtMs: Date.UTC(9_990, 0, 1), jitterMs: DAY_MS }],
  [Array.from({ length: 10 }, (_, second) => `${second} * * * * *`).join('; ')],
  ['0 0 29 2 *; 0 1 29 2 *; */5 2 8-14 3 0', 'both', { except: daysOff(398, 2), jitterMs: DAY_MS }],
  // These expressions are rejected, and their suggestions have to be parsed too.
  ['/5 FRIDAY,*/90 */90 FEBRUARY SUNDAY 2027-9999'],
  [`0 0 ? * ${list('6-2', '1,SUNDAY')} *`],
  [`${list('*/90', '/7')} * * * *`],
  [`0 9 * * ${list('L', 'L')}`],
  [`0 ${list('H(0-23)/5', '1')} * * *`],
  [`* * * * * ${'/x '.repeat(150)}`],
  [`@every ${list('1h', '').replaceAll(',', ' ')}`],
  ['#'.repeat(500)],
  [`${' '.repeat(250)}"${'`'.repeat(200)}`],
  ['\u200b '.repeat(250)],
];

const long = SCHEDULE_CHARS_MAX + 1;

/** Inputs that are meant to make a parser backtrack. */
export const PATHOLOGICAL_INPUTS: Readonly<Record<string, string>> = {
  '10,000 spaces': ' '.repeat(10_000),
  '10,000 stars': '*'.repeat(10_000),
  '10,000 digits': '1'.repeat(10_000),
  '10,000 list items': `${'1,'.repeat(10_000)}1 * * * *`,
  'one character too many': `${'0,'.repeat(long)}`.slice(0, long),
  'a field of commas': `${','.repeat(500)} * * * *`,
  'a field of steps': `${'*/'.repeat(250)} * * *`,
  'a field of ranges': `${'1-'.repeat(245)} * * * *`,
  'many separators': ';'.repeat(500),
  'many expressions': '@daily;'.repeat(70),
  'many fields': '* '.repeat(256),
  'nested brackets': `H${'('.repeat(400)} * * * *`,
  'a long zone': `TZ=${'A/'.repeat(240)} * * * * *`,
  'a long macro': `@${'y'.repeat(500)}`,
  'a long duration': `@every ${'1w'.repeat(240)}`,
  'a day that no month has': '0 0 */31 * 1#5',
  surrogates: '\ud800 \udfff * * *',
};

/** Expressions whose next fire can be years away. */
export const RARE_EXPRESSIONS = ['0 0 29 2 *', '0 0 29 2 */7', '* * 29 2 */7', '0-59 0-59 1 7 11 *', '*/5 2 8-14 3 0'];

/** Returns the operations that a node performs on a schedule: parsing, and the searches for the next and latest fire. */
export function operationsOf([format, dst = 'once', within]: ExpensiveSchedule): readonly (() => unknown)[] {
  const context = { ...createScheduleContext(EXPENSIVE_ZONE), dst, ...(within === undefined ? {} : { within }) };
  const parsed = parseSchedule(format, context);
  const operations: (() => unknown)[] = [() => parseSchedule(format, context)];
  if (!parsed.ok) return operations;
  operations.push(() => nextFireMs(parsed.value, NOW_MS + 300 * DAY_MS));
  const knownMs = nextFireMs(parsed.value, NOW_MS);
  if (knownMs !== null) operations.push(() => latestFireMs(parsed.value, knownMs, knownMs + 2_000 * DAY_MS));
  return operations;
}

/** Runs `work` without cached zones, expressions or fires. New zone data invalidates all of them. */
export function withEmptyCaches<T>(work: () => T): T {
  const data = getZoneData();
  setZoneData({ version: 'empty', zone: () => null });
  try {
    return work();
  } finally {
    setZoneData(data);
  }
}

/**
 * Returns the number of days for which `work` looks up the zone's offset, starting with empty caches. Every step of a
 * search for a fire makes such a lookup, and the lookups dominate its cost.
 */
export const countOffsetLookups = (timezone: string, work: () => unknown): number =>
  withEmptyCaches(() => {
    const zone = findZone(timezone);
    if (zone === null) throw new Error(`${timezone} is unknown`);
    const { offsetSecAt, offsetPeriods } = zone;
    let days = 0;
    zone.offsetSecAt = (instantSec) => {
      days += 1;
      return offsetSecAt(instantSec);
    };
    zone.offsetPeriods = (fromSec, throughSec) => {
      days += Math.ceil((throughSec + 1 - fromSec) / DAY_SEC);
      return offsetPeriods(fromSec, throughSec);
    };
    work();
    return days;
  });
