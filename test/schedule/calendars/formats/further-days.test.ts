import assert from 'node:assert/strict';
import { test } from 'node:test';
import { formatDaySpan } from '../../../../src/schedule/calendars/calendar-content.ts';
import { parseCalendar } from '../../../../src/schedule/calendars/formats/parse-calendar.ts';

const parse = (text: string) => parseCalendar(Buffer.from(text), Date.parse('2037-01-01T12:00:00Z'));

function read(text: string) {
  const parsed = parse(text);
  assert.ok(parsed.ok, JSON.stringify(parsed));
  const warnings = parsed.value.warnings.filter((warning) => !warning.startsWith('dates were read'));
  return { days: parsed.value.daysOff.map(formatDaySpan).join(), warnings };
}

function readRefusal(text: string): string {
  const parsed = parse(text);
  return parsed.ok ? '' : parsed.error.message;
}

for (const [text, days] of [
  ['24.12.2038;Heiligabend;1/2', '2038-12-24'],
  ['7/5/2038 # July 4 Holiday\n12/24/2038,Eve', '2038-07-05,2038-12-24'],
  ['2038-12-24 # Dec 25 observed', '2038-12-24'],
  ['2038-02-02 - 29 Tết', '2038-02-02'],
  ['2038-09-28 至聖先師誕辰', '2038-09-28'],
  ['2038-05-04 - 5·4 청년절', '2038-05-04'],
  ['2038-12-24 - 12 pm', '2038-12-24'],
  ['2038-12-06 - 14 Uhr', '2038-12-06'],
  ['[{"start":"2038-12-24","name":"Shutdown #2","end":"2038-12-31"}]', '2038-12-24/2038-12-31'],
  ['[{"start":"2038-12-24","end":null,"allDay":true}]', '2038-12-24'],
  ['5 May 2038 # Eid Day 2', '2038-05-05'],
] as const)
  test(`${JSON.stringify(text)} is ${days}`, () => assert.equal(read(text).days, days));

for (const text of [
  '24 Dec 2038 (5 days)',
  '24 Dec 2038 (eight days)',
  '2038-12-24 - Dec 25 observed',
  'Day 2, 24 Dec 2038',
  '24 Dec 2038 (fortnight)',
  'Winter Week - 23,24 Dec 2038',
  'Office;23,24 Dec 2038',
  '2038-12-24; 25; 26',
  'ID: 7, 24 Dec 2038',
  '2038-12-24 - 2 am Standort Köln',
  '24 Dec 2038 for two weeks',
  '24 Dec 2038 to New Year',
  '2038年12月24日起放假7天',
  '2038-12-24 and the day after',
  '2038-12-24 Closed, also Dec 27',
  '2038-12-24, 27',
  '2038-12-24 Christmas (24-26 Dec)',
  '2038-12-24 Closed until 31st',
  '2038-12-24 - 2 gennaio',
  '27 Dec 2038 (moved from 2038-12-24)',
  '2038-12-24 - 25 Jahre Firma',
  '24/12/2038 a 31 dezembro',
  '24/12/2038 (sexta-feira) até o dia 2 de janeiro',
  '24.12.2038 do 31 grudnia',
  '20 a 2038-12-24',
  '20 de dezembro a 2038-12-24',
  'date,days\n2038-12-24,5',
  '["2038-12-24 (5 days)"]',
  '{"days": ["2038-12-24, 27"], "events": []}',
])
  test(`${JSON.stringify(text)} is refused, because it could mean further days`, () =>
    assert.match(readRefusal(text), /^".+" in line \d could mean days besides 2038-12-24: /));

test('ordinary labels, comments and dropped days are accepted without a warning', () => {
  for (const text of [
    '2038-12-24 (1 day)',
    '2038-12-24 1/2 day',
    '24/12/2038 a véspera de Natal',
    '[{"title":"A","start":"2038-06-01","end":"2038-06-01"}]',
    '[{"name":"A","start":"2038-06-01","end":"2038-06-02"}]',
    '2038-12-24 # 5 days',
    '2038-12-24/2038-12-28 (5 days)',
    '23,24 Dec 2038,Eve',
    '26.12.2038 - 2. Weihnachtstag',
    '2030-12-24 (5 days)\n2038-12-24',
  ])
    assert.deepEqual(read(text).warnings, [], text);
});

test('one refusal names the ambiguous lines, up to a limit', () => {
  assert.match(readRefusal('2038-12-24 (5 days)\n'.repeat(100)), /in line 50 could mean [^(]*; and 50 more$/);
});

test('a list or a shortened range is refused, also after a label', () => {
  for (const label of ['', 'Closed: ', 'Closed ', 'Closed;', 'Spring break, '])
    for (const days of [
      '3, 4, 5 May 2038',
      '30, 31, 1 June 2038',
      '3, 10, 17 May 2038',
      '13., 14., 15.5.2038',
      '30 Apr, 3 May 2038',
      '2038-05-03, 4, 5',
      '3 May 2038, 7 May',
      '3 May 2038 - 7 Closed',
    ])
      assert.equal(parse(label + days).ok, false, label + days);
  for (const text of [
    'Closed: 3; 4; 5 May 2038',
    'Closed: 7, 24 Dec 2038',
    'Office: 4, 5 May 2038',
    'Closed: 4, 5 May 2038',
    'Closed: 3,4,5 May 2038',
    '24 Dec 2038 Christmas to 31 Dec',
  ])
    assert.equal(parse(text).ok, false, text);
});

test('a JSON list of objects is read like the rows of a CSV file', () => {
  const csv = parse('name,start,end,isOffDay\n"A, ""B""",24.12.2038,26.12.2038,1\nC,8.5.2038,,0');
  const days = [
    { name: 'A, "B"', start: '24.12.2038', end: '26.12.2038', isOffDay: true },
    { isOffDay: false, start: '8.5.2038', name: 'C' },
  ];
  assert.ok(csv.ok);
  for (const value of [days, { days }]) assert.deepEqual(parse(JSON.stringify(value)), csv);
  assert.equal(read('["2038-01-01", {"date": "2038-05-01", "iso3": ["DEU"]}]').days, '2038-01-01,2038-05-01');
});

test('a # in a field is part of its text', () => {
  assert.match(JSON.stringify(parse('[{"name":"Day #1","date":"2038-12-24"}]')), /"name":"Day #1"/);
});

test('only fields with a meaning widen a wide table, up to a limit', () => {
  const withFields = (prefix: string): string => {
    const extra = Object.fromEntries(Array.from({ length: 190 }, (_, index) => [prefix + index, 'text']));
    return JSON.stringify([
      { ...extra, when: '2038-01-01' },
      { end: '2038-12-31', start: '2038-12-24' },
    ]);
  };
  assert.equal(read(withFields('note')).days, '2038-01-01,2038-12-24/2038-12-31');
  assert.match(JSON.stringify(parse(withFields('name'))), /too many different fields/);
});

for (const [text, message] of [
  ['2038-12-24 - 31 am Standort Köln', /without a year/],
  ['24 Dec 2038 - 31 Betriebsruhe', /without a year/],
  ['24 Dec 2038 Christmas, 27 Dec Boxing Day', /without a year/],
  ['[{"date":null,"name":"TBD","updated":"2038-01-05"}]', /has no date/],
  ['[{"start":"2038-12-24","end":"2038-12-25","allDay":true}]', /may be exclusive/],
  ['[{\n"date": "2038-01-01"\n},\n{"date": "2038-02-30"}]', /^2038-02-30 in line 4 does not exist/],
  ['[{"name": "Eve"}, {"date": "2038-01-01"}]', /line 1 has no date/],
  ['[{"date": "2038-01-01", "is_holiday": true},\n{"date": "2038-01-06"}]', /line 2 has no "is_holiday"/],
  [
    '[{"title":"A","start":"2038-05-01"},\n{"title":"B","start":"2038-06-01","end":"2038-06-02"}]',
    /line 2 may be exclusive/,
  ],
  ['[{"start": {"date": "2038-01-01"}, "end": {"date": "2038-01-02"}}]', /more than one day/],
  ['[{"start": "2038-01-01"}, {"date": "2038-05-01", "end": "2038-05-03"}]', /more than one day/],
] as const)
  test(`${JSON.stringify(text)} is refused`, () => assert.match(readRefusal(text), message));
