import assert from 'node:assert/strict';
import { test } from 'node:test';
import { latestFireMs, nextFireMs } from '../../src/schedule/next-fire.ts';
import { parseSchedule } from '../../src/schedule/parse.ts';
import { setZoneData } from '../../src/schedule/time-zone.ts';
import type { ScheduleRestrictionsInput } from '../../src/schedule/types.ts';
import { createScheduleContext, NEW_YEAR_2027 } from './schedule-fixtures.ts';

/**
 * How long a schedule may block the event loop, as a multiple of the cost of a daily expression. That takes about 0.2
 * ms with empty caches on a fast machine.
 */
const COST_RATIO_MAX = 40;

const DAY_MS = 86_400_000;
const NOW_MS = Date.parse(NEW_YEAR_2027);

/** Returns the CPU time of the slowest operation on a schedule, in microseconds. */
function costOf(format: string, dst = 'once', within?: ScheduleRestrictionsInput): number {
  const context = { ...createScheduleContext('America/New_York'), dst, ...(within === undefined ? {} : { within }) };
  const parsed = parseSchedule(format, context);
  const knownMs = parsed.ok ? nextFireMs(parsed.value, NOW_MS) : null;
  const operations = [() => parseSchedule(format, context)];
  if (parsed.ok) {
    operations.push(() => nextFireMs(parsed.value, NOW_MS + 300 * DAY_MS));
    if (knownMs !== null) operations.push(() => latestFireMs(parsed.value, knownMs, knownMs + 2_000 * DAY_MS));
  }
  return Math.max(...operations.map(minCpuTimeOf));
}

function minCpuTimeOf(work: () => unknown): number {
  const times = Array.from({ length: 5 }, () => {
    setZoneData(null);
    const before = process.cpuUsage();
    work();
    const { user, system } = process.cpuUsage(before);
    return user + system;
  });
  return Math.min(...times);
}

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

const EXPENSIVE_SCHEDULES: readonly (readonly [format: string, dst?: string, within?: ScheduleRestrictionsInput])[] = [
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

test('computing fire times for pathological schedules does not block the event loop', () => {
  const baseline = costOf('0 9 * * *');
  for (const [format, dst, within] of EXPENSIVE_SCHEDULES) {
    const times = costOf(format, dst, within) / baseline;
    assert.ok(times < COST_RATIO_MAX, `${format.slice(0, 50)}: ${times.toFixed()} times a daily expression`);
  }
});
