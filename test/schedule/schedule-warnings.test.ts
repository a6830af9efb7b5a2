import assert from 'node:assert/strict';
import { test } from 'node:test';
import { parseSchedule } from '../../src/schedule/parse.ts';
import { listScheduleWarnings, mayHaveScheduleWarnings } from '../../src/schedule/schedule-warnings.ts';
import { createScheduleContext } from './schedule-fixtures.ts';

function listWarnings(text: string): readonly string[] {
  const parsed = parseSchedule(text, createScheduleContext('UTC'));
  return parsed.ok ? listScheduleWarnings(parsed.value) : assert.fail(parsed.error.message);
}

for (const [text, intended] of [
  ['* */6 * * *', '0 */6 * * *'],
  ['* */1 * * *', '0 */1 * * *'],
  ['* 9-17/2 * * MON-FRI', '0 9-17/2 * * MON-FRI'],
  ['* H/4 * * *', '0 H/4 * * *'],
  ['* */15 * * * *', '0 */15 * * * *'],
  ['* 0/5 * ? * MON *', '0 0/5 * ? * MON *'],
  ['* * */2 * * *', '0 0 */2 * * *'],
  ['30 * */2 * * *', '30 0 */2 * * *'],
  ['* * */3 * *', '0 0 */3 * *'],
  ['15 4 * */3 *', '15 4 1 */3 *'],
  ['"＊  */6 * * *"', '0 */6 * * *'],
  ['* */6 * * * Europe/Berlin', 'CRON_TZ=Europe/Berlin 0 */6 * * *'],
  ['* */6 ? * * *', '0 */6 ? * * *'],
  ['cron(* 0/6 * * ? *)', 'cron(0 0/6 * * ? *)'],
] as const)
  test(`the warning for ${text} suggests ${intended}`, () => {
    assert.deepEqual(
      listWarnings(text).map((warning) => warning.split('write ')[1]),
      [`"${intended}"`],
    );
    assert.equal(mayHaveScheduleWarnings(text), true);
    assert.deepEqual(listWarnings(intended), []);
  });

test('schedules that alternate keep their own warnings, even if only their spelling differs', () => {
  const texts = ['* */6 * * *', '0 */6 * * *', 'cron(* */6 * * ? *)'];
  const schedules = texts.flatMap((text) => {
    const parsed = parseSchedule(text, createScheduleContext('UTC'));
    return parsed.ok ? parsed.value : [];
  });
  const suggestions = [['"0 */6 * * *"'], [], ['"cron(0 */6 * * ? *)"']];
  assert.deepEqual(
    [...schedules, ...schedules].map((one) => listScheduleWarnings(one).map((warning) => warning.split('write ')[1])),
    [...suggestions, ...suggestions],
  );
});

test('the warning for a star before a step names both units', () => {
  assert.match(String(listWarnings('* * */2 * * *')), /in every second of the hours/);
  assert.match(String(listWarnings('15 4 * */3 *')), /runs on every day of the months/);
  assert.match(String(listWarnings('* */6 * * *')), /every minute of the hours that "\*\/6" selects/);
  assert.match(String(listWarnings('* */15 * * * *')), /every second of the minutes that "\*\/15" selects/);
});

test('other stars and steps get no warning', () => {
  const withoutStep = ['* 9-17 * * *', '* * * * *', '* 3 * * *', '* 9,17 * * *', '@minutely', '@every 6h'];
  const repeated = ['0-59 */6 * * *', '*/5 */6 * * *', '*/5 * */2 * *', '* 9-17 * */2 *', '*/15 * * * * *'];
  const days = ['0 0 * 1/1 * ? *', '0 9 * */1 *', '0 9 * */3 MON', '0 9 ? */3 * *', '0 9 * * */2'];
  for (const text of [...withoutStep, ...repeated, ...days]) assert.deepEqual(listWarnings(text), [], text);
});
