import assert from 'node:assert/strict';
import { test } from 'node:test';
import { formatDaySpan } from '../../../src/schedule/calendars/calendar-content.ts';
import { parseCalendar } from '../../../src/schedule/calendars/formats/parse-calendar.ts';
import type { EventFilters } from '../../../src/schedule/calendars/formats/select-events.ts';

const NOW_MS = Date.parse('2026-12-22T12:00:00Z');
const HOLIDAY = ['SUMMARY:Spring holiday', 'DESCRIPTION:Public holiday', 'DTSTART;VALUE=DATE:20270503'];
const SATURDAY = 'DTSTART;VALUE=DATE:20270508';

const feed = (...events: readonly (readonly string[])[]): string =>
  ['BEGIN:VCALENDAR', ...events.flatMap((lines) => ['BEGIN:VEVENT', ...lines, 'END:VEVENT']), 'END:VCALENDAR'].join(
    '\r\n',
  );

const parse = (text: string | Buffer, filters: Partial<EventFilters> = {}) =>
  parseCalendar(Buffer.from(text), NOW_MS, { include: [], exclude: [], ...filters });

function read(text: string | Buffer, filters: Partial<EventFilters> = {}) {
  const result = parse(text, filters);
  if (!result.ok) assert.fail(result.error.message);
  const { daysOff, workdays } = result.value;
  return { ...result.value, daysOff: daysOff.map(formatDaySpan), workdays: workdays.map(formatDaySpan) };
}

function errorOf(text: string, filters: Partial<EventFilters> = {}): string {
  const result = parse(text, filters);
  return result.ok ? 'accepted' : result.error.message;
}

const MARKERS = {
  omitted: [
    ['DESCRIPTION:Observance'],
    ['DESCRIPTION:State Observance - Kites are flown.'],
    ['DESCRIPTION:Merkkipäivä\\nPiilota merkkipäivät: Google Kalenterin asetukset > Juhlapäivät'],
    ['DESCRIPTION;LANGUAGE=de:Gedenktag'],
    ['CATEGORIES:Holidays,OBSERVANCE'],
    ['DESCRIPTION:lühendatud tööpäev'],
  ],
  workday: [
    ['X-APPLE-SPECIAL-DAY:ALTERNATE-WORKDAY'],
    ['SUMMARY:劳动节（班）'],
    ['SUMMARY:劳动节补班'],
    ['SUMMARY:上班(补劳动节假期)'],
    ['SUMMARY:Make-up workday (Labour Day)'],
    ['SUMMARY:* Сокращённый день (Праздник)'],
  ],
  day_off: [
    ['SUMMARY:Day of Observance'],
    ['SUMMARY:Work Day'],
    ['SUMMARY:Special non-working day'],
    ['SUMMARY:Нерабочий день'],
    ['SUMMARY:Выходной день — рабочий день перенесён'],
    ['SUMMARY:元旦 不补班'],
    ['SUMMARY:劳动节 假期', 'DESCRIPTION:5月9日补班'],
    ['DESCRIPTION:Observance of the founding of the town'],
    ['DESCRIPTION:Public holiday in Saxony'],
    ['DESCRIPTION:Office closed\\nSee Google Calendar > Team'],
    ['CATEGORIES:Public Holiday,Observance'],
  ],
};

for (const [kind, cases] of Object.entries(MARKERS))
  for (const lines of cases)
    test(`an event with ${lines.join(' ')} is ${kind}`, () => {
      const { daysOff, workdays } = read(feed(HOLIDAY, [SATURDAY, ...lines]));
      assert.deepEqual(daysOff, kind === 'day_off' ? ['2027-05-03', '2027-05-08'] : ['2027-05-03']);
      assert.deepEqual(workdays, kind === 'workday' ? ['2027-05-08'] : []);
    });

test('a make-up workday may have office hours, and a fold inside its marker', () => {
  const text = feed(HOLIDAY, ['SUMMARY:补班', 'DTSTART:20270508T090000', 'DTEND:20270508T180000']);
  const bytes = Buffer.from(text);
  const at = bytes.indexOf('班') + 1;
  const folded = Buffer.concat([bytes.subarray(0, at), Buffer.from('\r\n '), bytes.subarray(at)]);
  assert.deepEqual(read(folded).workdays, ['2027-05-08']);
});

test('empty rules, folds after the name and whole days in UTC are read', () => {
  for (const [day, ...lines] of [
    ['2027-05-03', 'DTSTART:20270503', 'RRULE:'],
    ['2027-05-03', 'DTSTART:20270503', 'rrule: ', 'EXDATE;VALUE=DATE:'],
    ['2027-05-03', 'DTSTART', ' ;VALUE=DATE', ' :20270503'],
    ['2027-05-03', 'DTSTART;VALUE=DATE:20270503', 'DTEND:20270503T050001Z'],
    ['2027-05-03', 'DTST', '\tART:20270503'],
    ['2027-05-03', 'DTSTART:20270502T220000Z', 'DTEND:20270503T220000Z'],
    ['2027-05-03', 'DTSTART:20270503T040000Z', 'DTEND:20270504T035959Z'],
    ['2027-05-03', 'DTSTART:20270502T183000Z', 'DURATION:P1D'],
    ['2027-03-28', 'DTSTART:20270327T230000Z', 'DTEND:20270328T220000Z'],
    ['2027-05-03,2027-05-10', 'DTSTART:20270502T220000Z', 'DURATION:P1D', 'RRULE:FREQ=WEEKLY;BYDAY=SU;COUNT=2'],
    ['2027-05-03,2027-05-10', 'DTSTART:20270502T220000Z', 'DURATION:P1D', 'RRULE:FREQ=WEEKLY;BYDAY=MO;COUNT=2'],
  ])
    assert.equal(read(feed(lines)).daysOff.join(), day, lines.join(' '));
});

test('unreadable events are ignored if they are over, and otherwise reported together', () => {
  const past = [
    ['DTSTART:20120624T120000', 'DTEND:20120624T130000'],
    ['DTSTART:20141340'],
    ['DTSTART:20120624T120000', 'RRULE:FREQ=YEARLY;COUNT=3'],
  ];
  assert.deepEqual(read(feed(HOLIDAY, ...past)).daysOff, ['2027-05-03']);
  const text = feed(
    HOLIDAY,
    ['SUMMARY:Parade', 'DTSTART:20120624T120000', 'RRULE:FREQ=YEARLY'],
    ['SUMMARY:Typo', 'DTSTART:20270230'],
    ['SUMMARY:Lunch', 'DTSTART:20270601T100000Z', 'DTEND:20270601T110000Z'],
  );
  assert.match(errorOf(text), /^3 events cannot be read: \(1\) "Parade".*\(2\) "Typo".*\(3\) "Lunch"/);
  assert.deepEqual(read(text, { exclude: ['parade', 'typo', 'lunch'] }).daysOff, ['2027-05-03']);
});

test('patterns choose events by name, description or category', () => {
  const text = feed(
    HOLIDAY,
    ['SUMMARY:Town day', 'CATEGORIES:Local', 'DTSTART:20270601'],
    ['SUMMARY:Kite Day', 'DESCRIPTION:Observance', 'CATEGORIES:Holidays', 'DTSTART:20270511'],
    ['SUMMARY:补班', SATURDAY],
  );
  assert.deepEqual(read(text, { exclude: ['LOCAL'] }).daysOff, ['2027-05-03']);
  assert.deepEqual(read(text, { include: ['holiday'] }).daysOff, ['2027-05-03']);
  const chosen = read(text, { include: ['public', 'kite', 'Easter'] });
  assert.deepEqual([chosen.daysOff, chosen.workdays], [['2027-05-03', '2027-05-11'], ['2027-05-08']]);
  assert.deepEqual(chosen.warnings, ['the include pattern "Easter" matches no event']);
  assert.match(errorOf(feed(HOLIDAY), { include: ['x'] }), /all future events are omitted.*"x" matches no event/);
});

test('lists and JSON can name extra workdays', () => {
  for (const text of [
    '2027-05-03\n2027-05-08 workday',
    '2027-05-03\nworkday 2027-05-08  # Bridge',
    'Date;Name;Kind\n2027-05-03;Spring;holiday\n2027-05-08;"Bridge";Workday',
    '{"days": ["2027-05-03"], "workdays": ["2027-05-08"]}',
  ]) {
    const { daysOff, workdays } = read(text);
    assert.deepEqual([daysOff, workdays], [['2027-05-03'], ['2027-05-08']], text);
  }
});

test('in JSON, an event adds no day that the lists lack', () => {
  const events = [{ name: 'Removed', kind: 'day_off', days: ['2027-06-01'] }];
  const calendar = read(JSON.stringify({ days: ['2027-05-03'], events }));
  assert.deepEqual([calendar.daysOff, calendar.events], [['2027-05-03'], []]);
});

test('a name in CSV can contain a comma', () => {
  for (const text of ['"2027-12-24","Eve, closed"', '2027-12-24;Eve, closed', 'Eve, closed\t2027-12-24'])
    assert.equal(read(text).events[0]?.name, 'Eve, closed', text);
});

test('CSV flags and ranges select the days', () => {
  for (const [text, daysOff, workdays] of [
    ['date,is_holiday\n2027-05-03,1\n2027-05-04,0\n2027-05-08,0', ['2027-05-03'], []],
    ['Plan\nIsWorkday;Date\nFALSE;2027-05-03\nTRUE;2027-05-04\nTRUE;2027-05-08', ['2027-05-03'], ['2027-05-08']],
    ['Date,Holiday,Fixed\n2027-05-03,Spring,true\n2027-05-04,Kites,false', ['2027-05-03/2027-05-04'], []],
    [
      'end_date,name,start_date\n2027-05-05,"A, B",2027-05-03\n,workday,2027-05-08',
      ['2027-05-03/2027-05-05'],
      ['2027-05-08'],
    ],
  ] as const)
    assert.deepEqual([read(text).daysOff, read(text).workdays], [daysOff, workdays], text);
  assert.match(errorOf('date,is_holiday\n2027-05-03,2'), /"is_holiday" has "2" in line 2/);
  assert.match(errorOf('date,moved_to\n2027-05-03,2027-05-07'), /more than one day/);
  const week = [1, 2, 3, 4, 5, 6, 7].map((day) => `2027-05-0${day},${day % 2}`).join('\n');
  assert.match(errorOf(`date,status\n${week}`), /^column "status" looks like a flag/);
  assert.match(errorOf(week), /^column 2 looks like a flag/);
});

test('a CSV row that lacks its flag column is rejected', () => {
  for (const row of ['2027-12-24 Eve', '2027-12-24,Eve', '2027-12-24,5" of snow,1'])
    assert.match(errorOf(`date,name,is_holiday\n2027-05-03,Spring,1\n${row}`), /line 3 has no column "is_holiday"/);
  assert.deepEqual(read('date,is_holiday\n2027-05-03,1\n2027-05-04,').daysOff, ['2027-05-03']);
});

test('the end of a reporting period, or an exclusive end, does not extend a day off', () => {
  for (const heading of ['date,fiscal_year_end', 'Date,MonthEnd', 'start,end_exclusive'])
    assert.match(errorOf(`${heading}\n2027-05-03,2027-05-31`), /more than one day/, heading);
});

test('a Japanese workday label marks an extra workday', () => {
  for (const label of ['出勤日', '振替出勤日', '休日出勤', '営業日']) {
    const { daysOff, workdays } = read(`2027/5/3,振替休日\n2027/5/8,${label}`);
    assert.deepEqual([daysOff, workdays], [['2027-05-03'], ['2027-05-08']], label);
  }
});

test('a holiday is named after the name column, and never after its row number or weekday', () => {
  for (const [text, name] of [
    ['no,date,name\n1,2027-05-03,Spring', 'Spring'],
    ['1,2027-05-03,Spring', 'Spring'],
    ['#;Date;Day;Holiday\n1.;2027-05-03;Monday;Spring', 'Spring'],
    ['Holiday\n1,2027-05-03,Spring', 'Spring'],
    ['Country Name,Date,Day Name,Description,HolidayName\nPeru,2027-05-03,lunes,Closed,Spring', 'Spring'],
    ['Nr;Land;Datum;Feiertag\nall offices\n1;BY;2027-05-03;Frühling, früh', 'Frühling, früh'],
    ['region,start,end,title\nNorth,2027-05-03,2027-05-04,"King\'s ""Day"", observed"', 'King\'s "Day", observed'],
    ['site,date,holiday,reason\nLima,2027-05-03,yes,Spring # moved', 'Spring'],
    ['no,date,name\n1,2027-05-03,\n2027-05-04 Kites', 'Kites'],
    ['2027-05-03,228', '228'],
  ] as const)
    assert.deepEqual(
      read(text).events?.map((event) => event.name),
      [name],
      text,
    );
  assert.deepEqual(read('no,date,name\n1,2027-05-03,Spring\n2,2027-05-08,Spring (workday)').workdays, ['2027-05-08']);
});
