import assert from 'node:assert/strict';
import { test } from 'node:test';
import { describeSchedule } from '../../../src/schedule/describe.ts';
import { parseSchedule } from '../../../src/schedule/parse.ts';
import { previewFires } from '../../../src/schedule/preview.ts';
import { listScheduleWarnings, mayHaveScheduleWarnings } from '../../../src/schedule/schedule-warnings.ts';
import { createScheduleContext, NEW_YEAR_2027 } from '../schedule-fixtures.ts';

const parse = (text) => parseSchedule(text, createScheduleContext('UTC'));
const accept = (text) => parse(text).value ?? assert.fail(parse(text).error.message);
const refuse = (text) => parse(text).error ?? assert.fail(`${text} was accepted`);
const listDays = (text, count) =>
  previewFires(accept(text), Date.parse(NEW_YEAR_2027), count).map(({ local }) => local.slice(0, 10));

test('"+" requires both day fields', () => {
  assert.deepEqual(listDays('0 9 12-18 * +SAT', 3), ['2027-01-16', '2027-02-13', '2027-03-13']);
  assert.deepEqual(listDays('0 9 29 2 +MON', 2), ['2044-02-29', '2072-02-29']);
  assert.deepEqual(listDays('0 9 L * +SAT,SUN', 2), ['2027-01-31', '2027-02-28']);
  assert.equal(
    describeSchedule(accept('0 9 12-18 * +SAT')),
    'At 09:00 on days 12 to 18 of the month if it is Saturday (UTC)',
  );
});

for (const [text, fields] of [
  ['0 9 12-18 * +sat', '0 0 9 12-18 * +6'],
  ['0 9 12-18 * ＋６', '0 0 9 12-18 * +6'],
  ['0 0 9 1-7 * +WED', '0 0 9 1-7 * +3'],
  ['0 19 1-7 * +3 Europe/Berlin', '0 0 19 1-7 * +3'],
  ['0 0 9 13 * +5', '0 0 9 13 * +5'],
  ['0 9 12-18 * +SAT Europe/Berlin', '0 0 9 12-18 * +6'],
  ['cron(0 9 12-18 * +7 *)', '0 0 9 12-18 * +6'],
  ['0 9 * * +MON', '0 0 9 * * 1'],
  ['0 9 1 * +*', '0 0 9 1 * *'],
  ['0 9 * * FRI#L', '0 0 9 * * 5L'],
  ['0 9 * * 7#l,1#1', '0 0 9 * * 0L,1#1'],
  ['0 0 9 ? * 6#L *', '0 0 9 * * 5L'],
])
  test(`${text} has the fields ${fields}`, () => assert.equal(accept(text).fields, fields));

for (const text of ['0 9 1-7 * +FRI#2', '0 9 30 2 +MON', '0 9 1W * +SAT', '0 9 1-21 * +5L', '* * * 31 4 +*'])
  test(`${text} never fires`, () => assert.equal(refuse(text).code, 'schedule_never_fires'));

for (const [text, position] of [
  ['0 9 1-7 * +', 10],
  ['0 9 1-7 * ++MON', 11],
  ['0 9 1-7 * MON+', 13],
  ['0 9 1-7 * +MON,+WED', 15],
])
  test(`the refusal of ${text} explains "+"`, () => {
    assert.match(refuse(text).message, /"\+" stands once, directly before the days of the week/);
    assert.equal(refuse(text).position, position);
  });

test('five fields and a UTC offset are not read as six fields with "+"', () => {
  for (const text of ['0 9 * * * +2', '0 9 * * 1-5 +1', '0 9 1 1 * +2', '0 9 * 4-10 * +02', '0 9 * * * +0000'])
    assert.match(refuse(text).message, /^Unknown time zone "\+\d+"/, text);
  assert.match(refuse('0 0 9 1 * +1').message, /write its name after the "\+"/);
});

test('suggestions keep "+"', () => {
  assert.deepEqual(refuse('0 0 9 12-18 * +6 *').instead, ['0 0 9 12-18 * +FRI *', '0 0 9 12-18 * +SAT *']);
  assert.deepEqual(refuse('0 9 12-18 * +Saturday').instead, ['0 9 12-18 * +SAT']);
});

for (const [text, suggested] of [
  ['0 19 1-7 * 3', '0 19 1-7 * +3'],
  ['0 9 12-18 * SAT', '0 9 12-18 * +SAT'],
  ['0 9 1-7,15-21 1,7 MON', '0 9 1-7,15-21 1,7 +MON'],
  ['0 9 1-7,8-14 * 0,7', '0 9 1-7,8-14 * +0,7'],
  ['0 9 1-7,15-21,29-31 * 1', '0 9 1-7,15-21,29-31 * +1'],
  ['0 9 1,2,3,4,5,6,7 * 1', '0 9 1,2,3,4,5,6,7 * +1'],
  ['30 0 9 22–28 * FRI *', '30 0 9 22-28 * +FRI *'],
  ['0 19 1-7 * 3 Europe/Berlin', 'CRON_TZ=Europe/Berlin 0 19 1-7 * +WED'],
  ['0 0 9 1-7 * 1', '0 0 9 1-7 * +MON'],
  ['0 9 1-7/1 * 1', '0 9 1-7/1 * +1'],
  ['cron(0 19 1-7 * WED *)', 'cron(0 19 1-7 * +WED *)'],
])
  test(`the warning for ${text} names ${suggested}`, () => {
    const [warning, ...others] = listScheduleWarnings(accept(text));
    assert.ok(warning.endsWith(`write "${suggested}"`), warning);
    assert.deepEqual([others, mayHaveScheduleWarnings(text)], [[], true]);
    assert.deepEqual(listScheduleWarnings(accept(suggested)), []);
  });

test('the warning for days 25 to 31 also names the last weekday of the month', () =>
  assert.match(listScheduleWarnings(accept('0 9 25-31 * 5'))[0], /"0 9 25-31 \* \+5"\. For the last Friday.* FRI#L /));

test('other uses of the two day fields get no warning', () => {
  const lists = ['0 4 1,15 * 5', '0 4 1-6 * 5', '0 4 1-8 * 5', '0 4 1-7,15 * 5', '0 4 29-31 * 5', '0 4 1-7,L * 5'];
  const weekdays = ['0 4 1-7 * *', '0 4 1-7 * 1-5', '0 4 1-7 * 1,3', '0 4 1-7 * 5L', '0 4 1-7 * */7', '0 4 * * 5'];
  for (const text of [...lists, ...weekdays, '@weekly', '@every 7d', '2038-01-07T09:00:00+01:00'])
    assert.deepEqual(listScheduleWarnings(accept(text)), [], text);
});

test('the refusal of an RRULE names it, and points to intervals and "#"', () => {
  for (const text of [
    'RRULE:FREQ=WEEKLY;INTERVAL=2;BYDAY=MO',
    'freq=monthly;byday=2tu',
    'DTSTART;TZID=Europe/Berlin:20270104T090000\nRRULE:FREQ=DAILY',
  ])
    assert.match(refuse(text).message, /^A schedule cannot be an RRULE.*"@every 2w".*"0 9 \* \* TUE#2"/, text);
});
