import assert from 'node:assert/strict';
import { test } from 'node:test';
import { encodeCalendar } from '../../../src/schedule/calendars/calendar-content.ts';
import { inlineCalendars } from '../../../src/schedule/calendars/calendars.ts';
import { nextDayOffMs } from '../../../src/schedule/calendars/days-off.ts';
import { latestFireMs } from '../../../src/schedule/next-fire.ts';
import { firstFireFromNominalMs, listOccurrences, nominalTimeMs } from '../../../src/schedule/occurrences.ts';
import { parseSchedule } from '../../../src/schedule/parse.ts';
import { previewFires } from '../../../src/schedule/preview.ts';
import { type DaySpan, WORKDAY_MOVES } from '../../../src/schedule/types.ts';
import { createRandom } from '../../../src/sim/random.ts';
import { createScheduleContext } from '../schedule-fixtures.ts';

const DAY_MS = 86_400_000;
const FIRST_DAY = Date.UTC(2027, 0, 1) / DAY_MS;
const DAYS = Array.from({ length: 90 }, (_, at) => FIRST_DAY + at);
const dateOf = (day: number): Date => new Date(day * DAY_MS);
const nineOClock = (day: number): number => day * DAY_MS + 9 * 3_600_000;
const toSpans = (days: readonly number[]): DaySpan[] => days.map((day) => ({ fromDay: day, throughDay: day }));

const EXPRESSIONS: readonly (readonly [string, (date: Date) => boolean])[] = [
  ['0 9 * * *', () => true],
  ['0 9 * * 1-5', (date) => date.getUTCDay() % 6 !== 0],
  ['0 9 * * 6', (date) => date.getUTCDay() === 6],
  ['0 9 * * 1', (date) => date.getUTCDay() === 1],
  ['0 9 1,15 * *', (date) => [1, 15].includes(date.getUTCDate())],
];

test('fires, nominal times and counts with extra workdays equal a day-by-day oracle', () => {
  let runsOnExtraWorkdays = 0;
  for (let seed = 1; seed <= 300; seed += 1) {
    const random = createRandom(seed, 'extra-workdays');
    const pickDays = (chance: number) => DAYS.filter(() => random.chance(chance));
    const contents = ['a', 'b'].map((name) => ({
      name,
      off: pickDays(0.1),
      work: pickDays(random.pick([0, 0.2, 0.9])),
    }));
    const dates = pickDays(0.05);
    const [format, matches] = random.pick(EXPRESSIONS);
    const otherwise = WORKDAY_MOVES[random.below(3)];
    const week = random.pick([[1, 2, 3, 4, 5], [0, 1, 2, 3, 4], [3], [0, 1, 2, 3, 4, 5, 6]]);

    const isOff = (day: number): boolean => {
      if (dates.includes(day) || contents.some(({ off }) => off.includes(day))) return true;
      if (otherwise === undefined || contents.some(({ work }) => work.includes(day))) return false;
      return !week.includes(dateOf(day).getUTCDay());
    };
    const step = otherwise === 'next_workday' ? 1 : -1;
    const sourceByDay = new Map<number, number>();
    for (let source = FIRST_DAY - 60; source < FIRST_DAY + 150; source += 1) {
      if (!matches(dateOf(source)) || (otherwise === undefined && isOff(source))) continue;
      let day = source;
      while (isOff(day)) day += step;
      // If several runs reach one day, the nearest one fires.
      if (Math.abs(source - day) < Math.abs((sourceByDay.get(day) ?? Infinity) - day)) sourceByDay.set(day, source);
    }
    const runDays = DAYS.filter((day) => sourceByDay.has(day));
    if (otherwise !== undefined)
      runsOnExtraWorkdays += runDays.filter((day) => !week.includes(dateOf(day).getUTCDay())).length;

    const calendars = Object.fromEntries(
      contents.map(({ name, off, work }) => [
        name,
        encodeCalendar({ daysOff: toSpans(off), workdays: toSpans(work), events: [] }),
      ]),
    );
    const within = {
      except: ['a', 'b', ...toSpans(dates)],
      ...(otherwise === undefined ? {} : { otherwise, workdays: week }),
    };
    const parsed = parseSchedule(format, { ...createScheduleContext('UTC'), within, calendars });
    assert.ok(parsed.ok);
    const schedule = inlineCalendars(parsed.value, calendars);
    assert.ok(schedule.kind === 'cron' && schedule.within !== undefined);
    const label = `seed ${seed}`;
    const fromMs = FIRST_DAY * DAY_MS;
    const throughMs = (FIRST_DAY + DAYS.length) * DAY_MS;
    const fires = previewFires(schedule, fromMs, runDays.length + 1).filter(({ atMs }) => atMs < throughMs);
    assert.deepEqual(
      fires.map(({ atMs }) => atMs),
      runDays.map(nineOClock),
      label,
    );
    const counted = listOccurrences(schedule, fromMs, throughMs).reduce((sum, { count }) => sum + count, 0);
    assert.equal(counted, runDays.length, label);
    for (const [at, day] of runDays.entries()) {
      const nominalMs = nineOClock(sourceByDay.get(day) ?? 0);
      assert.equal(nominalTimeMs(schedule, nineOClock(day)), nominalMs, label);
      assert.equal(firstFireFromNominalMs(schedule, nominalMs), nineOClock(day), label);
      assert.equal(latestFireMs(schedule, nineOClock(day), throughMs), fires.at(-1)?.atMs, label);
      const isExtra = otherwise !== undefined && !week.includes(dateOf(day).getUTCDay());
      assert.equal(fires[at]?.note?.includes('is an extra workday') ?? false, isExtra, label);
      // Jitter ends before the next day off.
      const nextOff = DAYS.find((later) => later > day && isOff(later));
      if (nextOff !== undefined) assert.equal(nextDayOffMs(schedule.within, nineOClock(day)), nextOff * DAY_MS, label);
    }
  }
  assert.ok(runsOnExtraWorkdays > 500, `${runsOnExtraWorkdays}`);
});
