import assert from 'node:assert/strict';
import { describe, test } from 'node:test';
import { parseCalendarDays } from '../../../src/schedule/calendars/calendar-content.ts';
import { inlineCalendars } from '../../../src/schedule/calendars/calendars.ts';
import { describeSchedule } from '../../../src/schedule/describe.ts';
import { findScheduleDaysOffEndMs, nextFireMs } from '../../../src/schedule/next-fire.ts';
import { parseSchedule } from '../../../src/schedule/parse.ts';
import { describeRestrictions, previewFires } from '../../../src/schedule/preview.ts';
import type { Calendars, Schedule, ScheduleRestrictionsInput, WorkdayMove } from '../../../src/schedule/types.ts';
import { parseNaiveCron } from '../cron/naive-cron.ts';
import { createScheduleContext } from '../schedule-fixtures.ts';

const DAY_MS = 86_400_000;

/** Computes Gregorian Easter, on which several of the public holidays below depend. */
function easter(year: number): number {
  const a = year % 19;
  const b = Math.floor(year / 100);
  const c = year % 100;
  const h = (19 * a + b - Math.floor(b / 4) - Math.floor((8 * b + 13) / 25) + 15) % 30;
  const l = (32 + 2 * (b % 4) + 2 * Math.floor(c / 4) - h - (c % 4)) % 7;
  const m = Math.floor((a + 11 * h + 19 * l) / 433);
  const month = Math.floor((h + l - 7 * m + 90) / 25);
  return Date.UTC(year, month - 1, (h + l - 7 * m + 33 * month + 19) % 32) / DAY_MS;
}
const dayOf = (year: number, month: number, day: number): number => Date.UTC(year, month - 1, day) / DAY_MS;
const weekdayOf = (day: number): number => (((day + 4) % 7) + 7) % 7;
/** The nth weekday of a month; -1 is the last one. */
function nth(year: number, month: number, weekday: number, which: number): number {
  const days = Array.from({ length: 31 }, (_, at) => dayOf(year, month, at + 1)).filter(
    (day) => new Date(day * DAY_MS).getUTCMonth() === month - 1 && weekdayOf(day) === weekday,
  );
  return days.at(which < 0 ? which : which - 1) ?? 0;
}

const COUNTRIES = {
  de: {
    timezone: 'Europe/Berlin',
    workdays: [1, 2, 3, 4, 5],
    holidays: (year: number) => [
      ...[-2, 1, 39, 50].map((after) => easter(year) + after),
      ...[[1, 1] as const, [5, 1] as const, [10, 3] as const, [12, 25] as const, [12, 26] as const].map(
        ([month, day]) => dayOf(year, month, day),
      ),
    ],
  },
  us: {
    timezone: 'America/New_York',
    workdays: [1, 2, 3, 4, 5],
    holidays: (year: number) => [
      ...[[1, 1] as const, [6, 19] as const, [7, 4] as const, [11, 11] as const, [12, 25] as const].map(
        ([month, day]) => {
          const date = dayOf(year, month, day);
          return date + (weekdayOf(date) === 6 ? -1 : weekdayOf(date) === 0 ? 1 : 0);
        },
      ),
      ...[nth(year, 1, 1, 3), nth(year, 2, 1, 3), nth(year, 5, 1, -1), nth(year, 9, 1, 1), nth(year, 11, 4, 4)],
    ],
  },
  sa: {
    timezone: 'Asia/Riyadh',
    workdays: [0, 1, 2, 3, 4],
    // The feasts recur about every 354 days, and last several days.
    holidays: (year: number) => [
      dayOf(year, 2, 22),
      dayOf(year, 9, 23),
      ...[0, 1].flatMap((feast) => {
        const first = dayOf(2027, 3, 9) + feast * 68 + Math.round((year - 2027) * 354.37);
        return [0, 1, 2, 3].map((later) => first + later);
      }),
    ],
  },
} as const;

type Country = keyof typeof COUNTRIES;
const YEARS = Array.from({ length: 11 }, (_, at) => 2027 + at);
const dateOf = (day: number): string => new Date(day * DAY_MS).toISOString().slice(0, 10);
const CALENDARS: Calendars = Object.fromEntries(
  Object.entries(COUNTRIES).map(([name, { holidays }]) => [
    name,
    [...new Set(YEARS.flatMap((year) => holidays(year)))]
      .sort((one, other) => one - other)
      .map(dateOf)
      .join(),
  ]),
);

function parseWithCalendars(
  format: string,
  within: ScheduleRestrictionsInput,
  timezone: string,
  calendars = CALENDARS,
): Schedule {
  const parsed = parseSchedule(format, { ...createScheduleContext(timezone), within, calendars });
  assert.ok(parsed.ok, JSON.stringify(parsed));
  return inlineCalendars(parsed.value, calendars);
}

function timesOf(schedule: Schedule, untilMs: number): readonly string[] {
  const local = new Intl.DateTimeFormat('sv-SE', {
    timeZone: schedule.kind === 'cron' ? schedule.timezone : 'UTC',
    dateStyle: 'short',
    timeStyle: 'short',
  });
  const times: string[] = [];
  for (
    let at = nextFireMs(schedule, Date.UTC(2027, 0, 1) - 1);
    at !== null && at < untilMs;
    at = nextFireMs(schedule, at)
  )
    times.push(local.format(at));
  return times;
}

/**
 * The brute-force reference: checks each day of ten years for whether it matches, whether it is a day off, and where
 * its run moves.
 */
function bruteForceTimes(expression: string, country: Country, otherwise: WorkdayMove | 'skip'): readonly string[] {
  const { workdays, holidays } = COUNTRIES[country];
  const off = new Set<number>(YEARS.flatMap((year): readonly number[] => holidays(year)));
  const meaning = parseNaiveCron(expression.split(' '));
  const isDay = (day: number): boolean => {
    const date = new Date(day * DAY_MS);
    return meaning.isDay(date.getUTCFullYear(), date.getUTCMonth() + 1, date.getUTCDate());
  };
  const isOff = (day: number): boolean =>
    off.has(day) || (otherwise !== 'skip' && !(workdays as readonly number[]).includes(weekdayOf(day)));
  const fires = new Set<number>();
  for (let day = dayOf(2026, 12, 20); day < dayOf(2037, 1, 20); day += 1) {
    if (!isDay(day)) continue;
    if (!isOff(day)) fires.add(day);
    if (!isOff(day) || otherwise === 'skip') continue;
    let to = day;
    while (isOff(to)) to += otherwise === 'next_workday' ? 1 : -1;
    if (!isDay(to)) fires.add(to);
  }
  const times = meaning.hours.flatMap((hour) =>
    meaning.minutes.map((minute) => [hour, minute].map((part) => String(part).padStart(2, '0')).join(':')),
  );
  return [...fires]
    .filter((day) => day >= dayOf(2027, 1, 1) && day < dayOf(2037, 1, 1))
    .sort((one, other) => one - other)
    .flatMap((day) => times.map((time) => `${dateOf(day)} ${time}`));
}

describe('ten years of work weeks with public holidays', () => {
  const expressions = [
    '0 17 L * *',
    '0 9 1 * *',
    '30 8 15 * *',
    '0 9 * * *',
    '0 9,15 * * 1',
    '0 12 * * 5',
    '0 6 24,31 12 *',
  ];
  for (const country of Object.keys(COUNTRIES) as readonly Country[])
    for (const otherwise of ['skip', 'next_workday', 'previous_workday'] as const)
      test(`${country}, ${otherwise}: fire days match a brute-force computation`, () => {
        const { timezone, workdays } = COUNTRIES[country];
        for (const expression of expressions) {
          const moving = otherwise === 'skip' ? {} : { otherwise, workdays };
          const schedule = parseWithCalendars(expression, { except: [country], ...moving }, timezone);
          const untilMs = Date.UTC(2037, 0, 1) - (timezone === 'America/New_York' ? -5 : 1) * 3_600_000;
          const expected = bruteForceTimes(expression, country, otherwise);
          assert.ok(expected.length >= 10, expression);
          assert.deepEqual(timesOf(schedule, untilMs + 3_600_000).slice(0, expected.length), expected, expression);
        }
      });
});

describe('runs that move to a workday', () => {
  const ONE = { off: '2027-03-28/2027-03-29' };
  const first = (
    format: string,
    within: ScheduleRestrictionsInput,
    timezone: string,
    calendars: Calendars,
    afterMs: number,
  ) =>
    previewFires(parseWithCalendars(format, within, timezone, calendars), afterMs, 2).map(({ local, note }) => [
      local,
      note,
    ]);

  test('a moved run keeps its local time and follows the DST rules of its new day', () => {
    const within = { except: ['off'], otherwise: 'next_workday' } as const;
    // Sunday the 28th, when the clocks change, and Easter Monday.
    assert.deepEqual(first('30 2 28 * *', within, 'Europe/Berlin', ONE, Date.parse('2027-03-02T00:00:00Z')), [
      ['2027-03-30T02:30:00+02:00', 'otherwise: moved from 2027-03-28'],
      ['2027-04-28T02:30:00+02:00', undefined],
    ]);
    // DST skips 02:30 on the Sunday to which the run moves.
    const sunday = { except: ['off'], otherwise: 'next_workday', workdays: [0] } as const;
    const off = { off: '2027-03-27' };
    assert.deepEqual(first('30 2 27 * *', sunday, 'Europe/Berlin', off, Date.parse('2027-03-01T00:00:00Z'))[0], [
      '2027-03-28T03:00:00+02:00',
      'the clock jumps from 02:00 to 03:00: a time in between fires right after the gap; otherwise: moved from 2027-03-27',
    ]);
  });

  test('a run moved from an excluded day to a workday is skipped if that workday has its own runs or has already passed', () => {
    const within = { otherwise: 'previous_workday' } as const;
    // The 31st of January is a Sunday, so its run would have been on Friday the 29th.
    const friday = Date.parse('2027-01-29T18:00:00Z');
    assert.deepEqual(first('0 17 L * *', within, 'UTC', {}, friday), [
      [
        '2027-02-26T17:00:00+00:00',
        'otherwise: moved from 2027-02-28; otherwise: the run moved from 2027-01-31 is already in the past',
      ],
      ['2027-03-31T17:00:00+00:00', undefined],
    ]);
    assert.deepEqual(first('0 9 * * *', within, 'UTC', {}, Date.parse('2027-01-29T08:00:00Z')), [
      ['2027-01-29T09:00:00+00:00', undefined],
      ['2027-02-01T09:00:00+00:00', 'except: not on 2027-01-30 to 2027-01-31'],
    ]);
  });

  test('starts_at, ends_at and jitter apply to a run’s new time after it is moved from an excluded day to a workday', () => {
    const sunday = { otherwise: 'next_workday' } as const;
    const monday = parseWithCalendars(
      '0 9 31 1 *',
      { ...sunday, startsAtMs: Date.parse('2027-02-01T00:00:00Z') },
      'UTC',
    );
    assert.equal(nextFireMs(monday, Date.parse('2027-01-01T00:00:00Z')), Date.parse('2027-02-01T09:00:00Z'));
    const ended = {
      ...createScheduleContext('UTC'),
      within: { ...sunday, endsAtMs: Date.parse('2027-01-31T23:00:00Z') },
    };
    assert.equal(parseSchedule('0 9 31 * *', ended).ok, false);
    for (const seed of ['a', 'b', 'c', 'd', 'e', 'f']) {
      const context = {
        ...createScheduleContext('UTC'),
        seed,
        within: { otherwise: 'previous_workday', jitterMs: DAY_MS } as const,
      };
      const parsed = parseSchedule('0 20 31 1 *', context);
      const atMs = parsed.ok ? (nextFireMs(parsed.value, Date.parse('2027-01-01T00:00:00Z')) ?? 0) : 0;
      // Friday evening, and not on Saturday.
      assert.match(new Date(atMs).toISOString(), /^2027-01-29T2[0-3]/);
    }
  });
});

describe('day intervals in a time zone', () => {
  test('a day interval starts at starts_at and keeps its local time across DST', () => {
    const startsAtMs = Date.parse('2027-03-01T09:00:00+01:00');
    const parsed = parseSchedule('@every 2w', { ...createScheduleContext('Europe/Berlin'), within: { startsAtMs } });
    assert.ok(parsed.ok);
    assert.deepEqual(
      previewFires(parsed.value, startsAtMs - DAY_MS, 4).map(({ local }) => local),
      [
        '2027-03-01T09:00:00+01:00',
        '2027-03-15T09:00:00+01:00',
        '2027-03-29T09:00:00+02:00',
        '2027-04-12T09:00:00+02:00',
      ],
    );
    assert.equal(describeSchedule(parsed.value), 'Every 2 weeks on Monday at 09:00 (Europe/Berlin)');
  });

  test('a run of a day interval that falls on an excluded day moves to the next workday', () => {
    const startsAtMs = Date.parse('2027-03-01T09:00:00+01:00');
    const within = { startsAtMs, except: ['de'], otherwise: 'next_workday' } as const;
    const schedule = parseWithCalendars('@every 2w', within, 'Europe/Berlin');
    // The 29th is Easter Monday.
    const fires = previewFires(schedule, Date.parse('2027-03-16T00:00:00Z'), 2, 'Europe/Berlin');
    assert.deepEqual(
      fires.map(({ local }) => local),
      ['2027-03-30T09:00:00+02:00', '2027-04-12T09:00:00+02:00'],
    );
  });

  test('an interval of 24h has no time zone, so it stays exactly 24 hours', () => {
    const parsed = parseSchedule('@every 24h', createScheduleContext('Europe/Berlin'));
    assert.deepEqual(parsed.ok && parsed.value.kind === 'every' && parsed.value.timezone, undefined);
  });
});

describe('days off', () => {
  test('findScheduleDaysOffEndMs extends a range of excluded days over the weekend only if the schedule moves runs to workdays', () => {
    const within = { except: parseCalendarDays('2027-12-24/2027-12-26') };
    const at = Date.parse('2027-12-25T12:00:00Z');
    assert.equal(
      findScheduleDaysOffEndMs(parseWithCalendars('0 9 * * *', within, 'UTC'), at),
      Date.parse('2027-12-27T00:00:00Z'),
    );
    assert.equal(
      findScheduleDaysOffEndMs(parseWithCalendars('0 9 * * *', within, 'UTC'), Date.parse('2027-12-27T00:00:00Z')),
      null,
    );
    const moving = parseWithCalendars('0 9 * * *', { otherwise: 'next_workday' }, 'UTC');
    assert.equal(
      findScheduleDaysOffEndMs(moving, Date.parse('2027-01-02T12:00:00Z')),
      Date.parse('2027-01-04T00:00:00Z'),
    );
  });

  test('the description of a schedule’s restrictions lists its days off and workdays', () => {
    const within = {
      except: ['de', ...parseCalendarDays('2027-12-31')],
      otherwise: 'next_workday',
      workdays: [0, 1, 2, 3, 4],
    } as const;
    const parsed = parseSchedule('0 9 1 * *', { ...createScheduleContext('UTC'), within, calendars: CALENDARS });
    assert.equal(
      parsed.ok && describeRestrictions(parsed.value),
      ', not on the days of de and 2027-12-31, otherwise on the next workday (Sunday to Thursday)',
    );
  });

  const refused = (format: string, within: ScheduleRestrictionsInput, timezone = 'UTC') => {
    const parsed = parseSchedule(format, { ...createScheduleContext(timezone), within, calendars: CALENDARS });
    return parsed.ok ? null : [parsed.error.part, parsed.error.message];
  };

  test('invalid days-off settings are rejected with a reason', () => {
    assert.deepEqual(refused('0 9 * * *', { except: ['shop/dd'] }), [
      'except',
      'Calendar "dd" does not exist: create it first ("xcron calendar set dd FILE").',
    ]);
    assert.match(
      String(refused('@every 90s', { otherwise: 'next_workday' })),
      /^otherwise,.*a cron expression, or "@every" with/,
    );
    assert.match(String(refused('0 9 * * *', { workdays: [1] })), /^workdays,.*"otherwise" moves a run/);
    assert.match(String(refused('0 9 1 1 *', { except: ['de'], endsAtMs: Date.UTC(2028, 0, 1) })), /never fires with/);
    assert.equal(refused('0 9 * * *', { except: ['shop/de'] }), null);
  });
});
