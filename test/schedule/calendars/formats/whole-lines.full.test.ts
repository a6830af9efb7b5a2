import assert from 'node:assert/strict';
import { test } from 'node:test';
import * as fc from 'fast-check';
import { DAY_MS } from '../../../../src/lib/base/time-units.ts';
import { formatEpochDay, parseCalendarDays } from '../../../../src/schedule/calendars/calendar-content.ts';
import { parseCalendar } from '../../../../src/schedule/calendars/formats/parse-calendar.ts';
import { randomizedTest } from '../../../support/randomized.ts';

function read(text: string) {
  const parsed = parseCalendar(Buffer.from(text), Date.parse('2026-12-22T12:00:00Z'));
  return parsed.ok ? parsed.value.daysOff : parsed.error.message;
}

/** Formats a day with the codes of strftime. %e and %n are the day and the month without padding. */
function write(form: string, day: number): string {
  const [Y, m, d] = formatEpochDay(day).split('-');
  const [a, , b] = new Date(day * DAY_MS).toUTCString().split(/,? /);
  const values: Record<string, unknown> = { Y, m, d, a, b, e: Number(d), n: Number(m) };
  return form.replace(/%(\w)/g, (_, code: string) => String(values[code]));
}

const FULL =
  '%Y-%m-%d|%Y/%n/%e|%d.%m.%Y|%e/%n/%Y|%n/%e/%Y|%b %e, %Y|%a, %e %b %Y|%d-%b-%Y|%Y-%b-%d|%Y%m%d|%Y. %n. %e|%Y年%n月%e日|%Y년 %n월 %e일'.split(
    '|',
  );
const SHORT = '%d.%m.|Fr, %e.%n.|%n/%e|%m-%d|%b %e|%a, %e %b|%e %b (%a)|%n月%e日|%n월 %e일'.split('|');
const MARKS = [' - ', '–', '/', ' to ', ' bis ', '至', '～', ' ~ ', ' (Fri) - ', ' → ', ' au '];
const RANGES: readonly (readonly [string, string])[] = [
  ...FULL.map((form) => [`${form} - `, form] as const),
  ['%Y年%n月%e日至', '%n月%e日'],
  ['%Y年%n月%e日（金）～', '%n月%e日（木）'],
  ['%Y年%n月%e日から', '%Y年%n月%e日まで'],
  ['%Y년 %n월 %e일부터 ', '%n월 %e일까지'],
  ['Fr, %d.%m. - ', 'Fr, %d.%m.%Y'],
  ['%e.%n. bis ', '%e.%n.%Y'],
];
const spans = fc
  .tuple(fc.integer({ min: 20_830, max: 22_000 }), fc.integer({ min: 1, max: 45 }))
  .map(([fromDay, length]) => ({ fromDay, throughDay: fromDay + length }));
const layouts = fc.constantFrom('@', '@ Closed', 'Name;Date\nClosed;@', '7,"@",Closed', '["@"]');

randomizedTest('days and ranges in an accepted form give exactly their days', async () => {
  await fc.assert(
    fc.property(
      spans,
      layouts,
      fc.constantFrom(...FULL),
      fc.constantFrom(...RANGES),
      (span, layout, form, [from, to]) => {
        for (const [text, throughDay] of [
          [write(form, span.fromDay), span.fromDay],
          [write(from, span.fromDay) + write(to, span.throughDay), span.throughDay],
        ] as const) {
          const days = read(layout.replace('@', text));
          if (typeof days === 'string') assert.match(days, /is ambiguous: write \d/, text);
          else assert.deepEqual(days, [{ ...span, throughDay }], text);
        }
      },
    ),
    { numRuns: 1_000 },
  );
});

randomizedTest('a near miss of a range gives exactly its days, or is refused', async () => {
  const full = fc.constantFrom(...FULL);
  const short = fc.constantFrom(...SHORT);
  const forms = fc.oneof(
    fc.tuple(full, short),
    fc.tuple(short, full),
    full.map((form) => [form, form] as const),
  );
  await fc.assert(
    fc.property(spans, layouts, forms, fc.constantFrom(...MARKS), (span, layout, [from, to], mark) => {
      const text = layout.replace('@', write(from, span.fromDay) + mark + write(to, span.throughDay));
      const days = read(text);
      if (typeof days === 'string') assert.match(days, /line \d/, text);
      else assert.deepEqual(days, [span], text);
    }),
    { numRuns: 3_000 },
  );
});

for (const [text, days] of [
  ['2027年10月1日-7日 国庆节', '2027-10-01/2027-10-07'],
  ['Fr, 24.12. - So, 2.1.2028', '2027-12-24/2028-01-02'],
  ['12;25.12.2027;1. Weihnachtstag', '2027-12-25'],
  ['Jul 5, 2027 4th of July', '2027-07-05'],
  ['Dec 27, 2027 Christmas (moved from Dec 25)', '2027-12-27'],
  ['2027-06-05 - 15 Khordad Uprising', '2027-06-05'],
  ['2027-01-05 - 12th Night', '2027-01-05'],
  ['2027-03-01 - 24 hour strike', '2027-03-01'],
  ['2027-03-01 - 10th Annual Retreat', '2027-03-01'],
  ['2027-03-01 - 3.1절', '2027-03-01'],
  ['2037-07-03 - 4th of July', '2037-07-03'],
  ['3 - 2027-01-06 # 3 Kings', '2027-01-06'],
  ['start,end\n2027-12-24 00:00:00,2027-12-26 00:00:00', '2027-12-24/2027-12-26'],
  ['2027-11-26,Friday,Early Close\n2027-12-24,Eve,Early Close,Full Day', '2027-12-24'],
] as const)
  test(`${JSON.stringify(text)} is ${days}`, () => assert.deepEqual(read(text), parseCalendarDays(days)));

for (const [text, message] of [
  ['Name;Von;Bis\nFerien;24.12.;31.12.2027', /line 2 has no year/],
  ['Name;Von;Bis\nFerien;24.12.;2027-12-31', /line 2 has no year/],
  ['24 Dec 2027 (Fri) - 31 Dec (Fri)', /ends without a year \("31 Dec"\)/],
  ['2027-12-24 Closed until Dec 31', /ends without a year/],
  ['2027-12-24 - 31 Year-end closure', /ends without a year/],
  ['24 Dec 2027 - 31st Annual leave', /ends without a year/],
  ['2027-07-01 - July 4th', /ends without a year/],
  ['2027年10月1日、3日', /ends without a year/],
  ['2027年10月7日至9月1日', /runs backwards/],
  ['Start Date,Start Time,End Date,End Time\n25/12/2027,00:00:00,26/12/2027,00:00:00', /ends at midnight/],
  ['start,end\n12/25/2027 12:00 AM,12/26/2027 12:00 AM', /ends at midnight/],
] as const)
  test(`${JSON.stringify(text)} is refused`, () => assert.match(String(read(text)), message));
