import assert from 'node:assert/strict';
import { test } from 'node:test';
import { detectReinterpretedSchedule } from '../../src/schedule/legacy-parse.ts';
import type { CronSchedule } from '../../src/schedule/types.ts';

/** A schedule as an earlier version stored it. */
const stored = (format: string, fields: string): CronSchedule => ({
  kind: 'cron',
  format,
  fields,
  timezone: 'UTC',
  dst: 'once',
});
const detect = (format: string, fields: string) => detectReinterpretedSchedule(stored(format, fields), 'task-1', 0);

test('a stored cron expression that this version parses differently is reported with its old and new meaning', () => {
  assert.deepEqual(detect('*/5 * * * ? *', '*/5 * * * * *'), {
    schedule: '*/5 * * * ? *',
    firesAs: 'Every 5 seconds (UTC)',
    isNow: 'Every 5 minutes (UTC)',
  });
  const ambiguous = detect('0 0 9 ? * 2-6', '0 0 9 * * 2-6');
  assert.equal(ambiguous?.firesAs, 'At 09:00 on Tuesday to Saturday (UTC)');
  assert.match(ambiguous?.isNow ?? '', /Write "0 0 9 \? \* MON-FRI" or "0 0 9 \? \* TUE-SAT"\.$/);
});

test('a stored expression whose meaning is unchanged is not reported', () => {
  assert.equal(detect('0 0 9 ? * MON-FRI', '0 0 9 * * 1-5'), null);
  assert.equal(detect('0 9 ? * 1', '0 0 9 * * 1'), null);
  assert.equal(detect('0 0 12 * * ?', '0 0 12 * * *'), null);
  assert.equal(detect('*/5 * * * *', '0 */5 * * * *'), null);
  assert.equal(
    detectReinterpretedSchedule({ kind: 'every', format: '@every 5m', everyMs: 300_000, anchorMs: 0 }, 'x', 0),
    null,
  );
});
