import assert from 'node:assert/strict';
import { test } from 'node:test';
import { parseSchedule } from '../../src/schedule/parse.ts';
import { createScheduleContext } from './schedule-fixtures.ts';

const FROM = '2027-03-27T12:00:00.250Z';

function instantOf(format: string, timezone = 'UTC', relativeToMs: number | undefined = Date.parse(FROM)) {
  const parsed = parseSchedule(format, {
    ...createScheduleContext(timezone),
    ...(relativeToMs === undefined ? {} : { relativeToMs }),
  });
  return parsed.ok ? parsed.value.format : parsed.error.message;
}

test('a relative schedule such as "in 5 minutes" is resolved to an instant', () => {
  assert.equal(instantOf('now'), FROM);
  assert.equal(instantOf('in 5 minutes'), '2027-03-27T12:05:00.250Z');
  assert.equal(instantOf(' In 1h30m '), '2027-03-27T13:30:00.250Z');
  assert.equal(instantOf('in 2 weeks'), '2027-04-10T12:00:00.250Z');
});

test('a relative schedule in days keeps the local time across DST, and one in hours does not', () => {
  assert.equal(instantOf('in 3 days', 'Europe/Berlin'), '2027-03-30T11:00:00.250Z');
  assert.equal(instantOf('in 72 hours', 'Europe/Berlin'), '2027-03-30T12:00:00.250Z');
});

test('a relative schedule is rejected if its duration is invalid or the request time is unknown', () => {
  assert.match(instantOf('in 5'), /"5" has no unit/);
  assert.match(instantOf('in a while'), /"a while" is not a duration/);
  assert.match(instantOf('in'), /The duration is missing/);
  const parsed = parseSchedule('in 5 minutes', createScheduleContext('UTC'));
  assert.match(
    parsed.ok ? '' : parsed.error.message,
    /relative to the time at which a task is submitted.*use a timestamp/,
  );
});
