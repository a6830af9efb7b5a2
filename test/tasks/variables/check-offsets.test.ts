import assert from 'node:assert/strict';
import { test } from 'node:test';
import { checkVariables } from '../../../src/api/http/requests/variable-checks.ts';
import type { TaskDefinition } from '../../../src/tasks/task.ts';

/** `<year-1m>` stands for that variable. */
const toCallback = (path: string) => ({
  url: `https://shop.example/${path.replace(/<(.*?)>/g, (_, expression) => `\${run.${expression}}`)}`,
  method: 'POST' as const,
  headers: {},
  body: null,
});
const check = (path: string) => checkVariables(toCallback(path), 'url', { schedule: '@daily' });

for (const [path, message] of [
  ['<year-1m>-<month-1m>', /run\.year-1m\}, in which m means minutes: write mo/],
  ['<month+24m>', /write mo/],
  ['<month-1m>?at=<time-1m>', /write mo/],
  ['<month-1m>?hour=<hour-2m>', /write mo/],
  ['<year>/<month+1mo>', /run\.year\} and \$\{run\.month\+1mo\} in one date/],
  ['<year>%2F<month>%2F<day-1d>', /same offset/],
  ['<month-1d>/<day-1d>/<year>', /same offset/],
  ['<year>/<previous.month>', /in one date/],
  ['<year-1d><month-1mo>', /same offset/],
  ['<month-7d><day-7d>-<month><day-1d>', /same offset/],
] as const)
  test(`${path} is refused`, () => assert.match(JSON.stringify(check(path)), message));

for (const path of [
  '<time-5m>',
  '<month-25m>',
  '<year+1mo>/<month+1mo>',
  '<year-15m>/<month-15m>/<day-15m>/<hour-15m>',
  '<month-7d><day-7d>-<month><day>',
  '<year-1d>/<month-1d>/<day-1d>/<hour>',
  '<date-7d>_<date>',
  '?year=<year>&month=<month-1mo>',
])
  test(`${path} is accepted`, () => assert.equal(check(path), null));

test('a stored task with such an offset is refused only when its callback or its scope is written', () => {
  const callback = toCallback('<month-1m>');
  const before = { callback, variables: 'url', schedule: { kind: 'cron' } } as TaskDefinition;
  assert.equal(checkVariables(callback, 'url', {}, before), null);
  assert.notEqual(checkVariables({ ...callback }, 'url', {}, before), null);
  assert.notEqual(checkVariables(callback, 'all', {}, before), null);
});
