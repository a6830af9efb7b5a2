import assert from 'node:assert/strict';
import { describe, test } from 'node:test';
import { latestFireMs } from '../../../src/schedule/next-fire.ts';
import { parseSchedule } from '../../../src/schedule/parse.ts';
import { previewFires } from '../../../src/schedule/preview.ts';
import type { DstPolicy, Schedule } from '../../../src/schedule/types.ts';
import { createScheduleContext, listFires } from '../schedule-fixtures.ts';

/**
 * Parses a schedule in New York, where the clock jumps from 02:00 to 03:00 on 14 March 2027 and repeats 01:00 to 02:00
 * on 7 November.
 */
function scheduleWith(dst: DstPolicy, format: string): Schedule {
  const parsed = parseSchedule(format, { ...createScheduleContext('America/New_York'), dst });
  assert.ok(parsed.ok);
  return parsed.value;
}

describe('DST policies for fixed times', () => {
  const cases: readonly (readonly [format: string, from: string, expected: Readonly<Record<DstPolicy, string[]>>])[] = [
    [
      '30 2 * * *',
      '2027-03-13T08:00:00Z',
      {
        once: ['2027-03-14T07:00:00Z', '2027-03-15T06:30:00Z'],
        skip: ['2027-03-15T06:30:00Z', '2027-03-16T06:30:00Z'],
        both: ['2027-03-14T07:00:00Z', '2027-03-15T06:30:00Z'],
      },
    ],
    [
      '30 1 * * *',
      '2027-11-07T00:00:00Z',
      {
        once: ['2027-11-07T05:30:00Z', '2027-11-08T06:30:00Z'],
        skip: ['2027-11-07T05:30:00Z', '2027-11-08T06:30:00Z'],
        both: ['2027-11-07T05:30:00Z', '2027-11-07T06:30:00Z'],
      },
    ],
    [
      // The expression includes 03:00, which exists right after the gap, so that time is not skipped.
      '0,30 2,3 * * *',
      '2027-03-14T05:00:00Z',
      {
        once: ['2027-03-14T07:00:00Z', '2027-03-14T07:30:00Z'],
        skip: ['2027-03-14T07:00:00Z', '2027-03-14T07:30:00Z'],
        both: ['2027-03-14T07:00:00Z', '2027-03-14T07:30:00Z'],
      },
    ],
  ];
  for (const [format, from, expected] of cases)
    for (const dst of ['once', 'skip', 'both'] as const)
      test(`${format} from ${from} fires at the expected times with the DST policy ${dst}`, () => {
        const schedule = scheduleWith(dst, format);
        assert.deepEqual(listFires(schedule, from, 2), expected[dst]);
        // The search for the last fire before an instant is a separate code path.
        const [first = '', second = ''] = expected[dst].map((at) => Date.parse(at));
        assert.equal(latestFireMs(schedule, Number(first), Number(second)), second);
      });

  test('a wildcard expression follows the wall clock under every DST policy', () => {
    for (const dst of ['once', 'skip', 'both'] as const)
      assert.deepEqual(listFires(scheduleWith(dst, '*/30 * * * *'), '2027-11-07T05:00:00Z', 4), [
        '2027-11-07T05:30:00Z',
        '2027-11-07T06:00:00Z',
        '2027-11-07T06:30:00Z',
        '2027-11-07T07:00:00Z',
      ]);
  });

  test('with the DST policy skip, an expression whose time is always in a DST gap is rejected', () => {
    // On the second Sunday of March the clock always skips 02:30, so this expression never fires.
    const parsed = parseSchedule('30 2 * 3 0#2', { ...createScheduleContext('America/New_York'), dst: 'skip' });
    assert.equal(parsed.ok ? '' : parsed.error.code, 'schedule_never_fires');
    assert.ok(parseSchedule('30 2 * 3 0#2', createScheduleContext('America/New_York')).ok);
  });

  test('a preview explains how the DST policy affects a fire', () => {
    const note = (dst: DstPolicy, format: string, from: string) =>
      previewFires(scheduleWith(dst, format), Date.parse(from), 1)[0]?.note ?? '';
    assert.match(note('once', '30 2 * * *', '2027-03-13T08:00:00Z'), /fires right after the gap/);
    assert.match(note('skip', '30 2 * * *', '2027-03-13T08:00:00Z'), /the times in between do not occur/);
    assert.match(note('both', '30 1 * * *', '2027-11-07T00:00:00Z'), /this is the first/);
  });
});
