import assert from 'node:assert/strict';
import { test } from 'node:test';
import { parseCalendarDays } from '../../../../src/schedule/calendars/calendar-content.ts';
import { parseCalendar } from '../../../../src/schedule/calendars/formats/parse-calendar.ts';

const parse = (text: string) => parseCalendar(Buffer.from(text), Date.parse('2026-12-22T12:00:00Z'));

function assertDays(text: string, days: string) {
  const parsed = parse(text);
  assert.ok(parsed.ok, `${text}: ${JSON.stringify(parsed)}`);
  assert.deepEqual(parsed.value.daysOff, parseCalendarDays(days), text);
  return parsed.value;
}

const FORMS = [
  '25.12.2027',
  '12/25/2027',
  '25-12-2027',
  '25. 12. 2027',
  'Dec 25, 2027',
  '25-Dec-2027',
  'Saturday, December 25th, 2027',
  '2027-DEC-25',
  '2027年12月25日',
  '20271225',
  '12/25/2027 12:00:00 AM',
];
for (const date of FORMS)
  test(`${date} is read in a list, a table and JSON`, () => {
    for (const text of [`${date} Closed`, `name,date\nClosed,"${date}"`, `Closed;${date}`, `["${date} Closed"]`])
      assert.equal(assertDays(text, '2027-12-25').events[0]?.name, 'Closed');
  });

test('one date decides the order for the whole file, and the result states it', () => {
  assert.deepEqual(assertDays('1/5/2027\n25/12/2027', '2027-05-01,2027-12-25').warnings, [
    'dates were read with the day first, as in 25/12/2027',
  ]);
  assert.deepEqual(assertDays('{"days":["1/5/2027"],"workdays":["12/25/2027"]}', '2027-01-05').warnings, [
    'dates were read with the month first, as in 12/25/2027',
  ]);
  assert.deepEqual(assertDays('01.01.2027', '2027-01-01').warnings, []);
});

test('written dates form ranges', () => {
  for (const text of [
    'Dec 24, 2027 – Dec 31, 2027',
    'Closed;24.12.2027-31.12.2027',
    'start,end\n12/24/2027,12/31/2027',
  ])
    assertDays(text, '2027-12-24/2027-12-31');
});

test('a written date is a label in a file of year-first dates', () => {
  assertDays('2027-12-24,Observed,"Dec 25, 2027"', '2027-12-24');
});

test('a name that begins with a number is not the end of a range', () => {
  assertDays('Jul 4, 2027 - 4th of July\n26.12.2027 - 2. Weihnachtstag', '2027-07-04,2027-12-26');
});

test('a quoted cell can span lines', () => {
  assert.equal(assertDays('date,name\n2027-12-26,"Boxing\nDay"', '2027-12-26').events[0]?.name, 'Boxing Day');
});

const REFUSED: readonly (readonly [string, RegExp])[] = [
  ['# as of 12/31/2026\n01.05.2027', /line 2 is ambiguous/],
  ['25/12/2027\n12/26/2027', /line 2 has the month first, but 25\/12\/2027 has the day first/],
  ['Dec 25, 2027\nLast updated January 5, 2027', /^line 2 has no date/],
  ['Last updated Tuesday, January 5, 2027', /has no date/],
  ['24.12.2027 bis Silvester', /does not end with a date/],
  ['24-26 Dec 2027', /has no date/],
  ['Dec 24, 2027 - Dec 31', /ends without a year/],
  ['24.12.2027 - 31.12. Closed', /ends without a year/],
  ['24.12.2027 - 31.12.27', /ends without a year/],
  ['Dec 24, 2027 - Fri, Dec 31', /ends without a year/],
  ['Dec 24, 2027  -  Dec 31', /ends without a year/],
  ['Dec 24, 2027 thru Dec 31', /ends without a year/],
  ['Dec 24, 2027 & Dec 31', /ends without a year/],
  ['24, 25, 26 Dec 2027', /has no year/],
  ['start,end\nDec 24,"Dec 31, 2027"', /has no year/],
  ['24 Dec 2027 - 31st of December', /ends without a year/],
  ['Dec 24, 2027 1pm', /time of day/],
  ['Dec 24, 2027 at 13:00', /time of day/],
  ['Dec 24, 2027 - 31st', /ends without a year/],
  ['Last updated Tuesday,  January 5, 2027', /has no date/],
  ['Dec 24, 2027 and Dec 31, 2027', /more than one day/],
  ['Dec 24, 2027 12:00 PM', /time of day/],
  ['2027-01-01,"New\nYear"\n\nFeb 30, 2027', /^Feb 30, 2027 in line 4 does not exist/],
];
for (const [text, message] of REFUSED)
  test(`${JSON.stringify(text)} is refused`, () => {
    const parsed = parse(text);
    assert.match(parsed.ok ? '' : parsed.error.message, message);
  });
