import assert from 'node:assert/strict';
import { test } from 'node:test';
import { checkNewOffsets } from '../../../src/api/http/requests/variable-checks.ts';
import type { TaskDefinition } from '../../../src/tasks/task.ts';

/** `<year-1m>` stands for that variable. */
const toCallback = (path: string) => ({
  url: `https://shop.example/${path.replace(/<(.*?)>/g, (_, expression) => `\${run.${expression}}`)}`,
  method: 'POST' as const,
  headers: {},
  body: null,
});
const check = (path: string) => checkNewOffsets({ callback: toCallback(path), variables: 'url' });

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

test('a stored task can be written again with its offset, but gets no other one', () => {
  const before = { callback: toCallback('<month-1m>'), variables: 'url' } as TaskDefinition;
  const write = (path: string, stored = before) =>
    checkNewOffsets({ callback: toCallback(path), variables: 'url' }, stored);
  assert.equal(write('<month-1m>'), null);
  assert.equal(write('v2/<month-1m>'), null);
  assert.notEqual(write('<month-2m>'), null);
  assert.notEqual(write('<month-1m>', { callback: before.callback } as TaskDefinition), null);
});
