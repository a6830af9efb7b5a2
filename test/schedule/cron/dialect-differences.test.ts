import assert from 'node:assert/strict';
import { test } from 'node:test';
import {
  createDstComparer,
  SCHEDULER_DIALECTS,
  type SchedulerDialect,
  translateDayFields,
} from '../../../src/schedule/cron/dialect-differences.ts';
import { parseSchedule } from '../../../src/schedule/parse.ts';

const NOW_MS = Date.parse('2027-01-01T00:00:00Z');

function describeDifference(system: SchedulerDialect, line: string, timezone = 'Europe/Berlin'): string | null {
  const { dst } = SCHEDULER_DIALECTS[system];
  const parsed = parseSchedule(line, { timezone, dst, nowMs: NOW_MS, seed: '' });
  assert.ok(parsed.ok, line);
  return createDstComparer(system, NOW_MS)(parsed.value);
}

test('the DST comparison with another scheduler describes the first clock change at which its fire times differ from xcron’s', () => {
  const autumn = 'on 2027-10-31, when 02:00 to 03:00 occurs twice, it ran';
  const cases = [
    ['kubernetes', '30 2 * * *', `${autumn} both times in the source scheduler, and runs the first time in xcron`],
    ['busybox', '0 2 * * 0', `${autumn} both times in the source scheduler, and runs the first time in xcron`],
    ['systemd', '*/30 * * * *', `${autumn} the first time in the source scheduler, and runs both times in xcron`],
    ['supercronic', '*/30 * * * *', `${autumn} the second time in the source scheduler, and runs both times in xcron`],
    [
      ...(['supercronic', '30 2 * * *'] as const),
      'on 2027-03-28, when the clock jumps from 02:00 to 03:00, it ran at 03:30 in the source scheduler, and runs at 03:00 in xcron',
    ],
  ] as const;
  for (const [system, line, expected] of cases)
    assert.equal(describeDifference(system, line), expected, `${system} ${line}`);
});

test('the DST comparison reports nothing for expressions that fire at the same times', () => {
  for (const line of ['*/30 * * * *', '30 3 * * *', '30 2 * * 1-5'])
    assert.equal(describeDifference('kubernetes', line), null, line);
  for (const line of ['30 2 * * *', '0 9 * * 1']) assert.equal(describeDifference('systemd', line), null, line);
  assert.equal(describeDifference('kubernetes', '30 2 * * *', 'UTC'), null);
  assert.equal(describeDifference('kubernetes', '@every 1h'), null);
});

test('another scheduler’s day-of-month and weekday fields are translated so that xcron fires on the same days', () => {
  const lines = ['0 0 */2 * 1', '0 0 */2 * *', '0 0 1,*/5 * 3', '0 0 */1 * 1', '@daily'];
  assert.deepEqual(
    lines.map((line) => translateDayFields('kubernetes', line)),
    ['0 0 1-31/2 * 1', '0 0 */2 * *', '0 0 1,1-31/5 * 3', '0 0 */1 * 1', '@daily'],
  );
  assert.deepEqual(
    lines.map((line) => translateDayFields('busybox', line)),
    ['0 0 2-31/2 * 1', '0 0 2-31/2 * *', '0 0 1,5-31/5 * 3', '0 0 */1 * 1', '@daily'],
  );
  assert.deepEqual(
    lines.map((line) => translateDayFields('freebsd', line)),
    lines,
  );
});
