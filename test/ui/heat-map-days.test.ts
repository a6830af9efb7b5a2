import assert from 'node:assert/strict';
import { test } from 'node:test';
import { buildHeatMapDays, describeCounts, hasWeeksToShow } from '../../src/ui/tasks/heat-map-days.ts';

const NONE = { due: 0, succeeded: 0, failed: 0, skipped: 0, missed: 0, pending: 0, outcomes: {}, counts_only: false };

const days = buildHeatMapDays({
  today: '2027-03-10',
  createdAtMs: Date.parse('2027-03-02T12:00:00Z'),
  startOfDayMs: (date) => Date.parse(date),
  report: {
    unknown_period: { from: '2027-03-02T12:00:00Z', to: '2027-03-04T12:00:00Z' },
    days: [
      { ...NONE, date: '2027-03-04', succeeded: 2 },
      { ...NONE, date: '2027-03-06', succeeded: 1_439, failed: 1 },
      { ...NONE, date: '2027-03-07', failed: 3, counts_only: true },
      { ...NONE, date: '2027-03-08', succeeded: 1, missed: 1 },
      { ...NONE, date: '2027-03-09', skipped: 1 },
    ],
  },
});

test('the heat map distinguishes missing data, days without due times, and the worst outcome of a day', () => {
  assert.deepEqual(
    days.slice(-10).map(({ kind, summary }) => `${kind} | ${summary}`),
    [
      'no-data | No data: the task did not exist yet',
      'no-data | No data: outcomes were not recorded',
      'no-data | No data: outcomes were not recorded',
      'succeeded | 2 succeeded; no data for a part of the day',
      'idle | Nothing was due',
      'some-failed | 1 failed, 1,439 succeeded',
      'failed | 3 failed (approximate)',
      'missed | 1 missed, 1 succeeded',
      'skipped | 1 skipped',
      'idle | Nothing was due so far',
    ],
  );
});

test('the heat map has 53 weeks that begin on Monday', () => {
  assert.deepEqual(
    [days[0], days.at(-4), days.at(-3), days.at(-1)].map((day) => [day?.date, day?.week, day?.weekday]),
    [
      ['2026-03-11', 0, 2],
      ['2027-03-07', 51, 6],
      ['2027-03-08', 52, 0],
      ['2027-03-10', 52, 2],
    ],
  );
});

test('the heat map is shown once an outcome is two weeks old', () => {
  const withOutcome = (daysAgo: number) => days.with(-1 - daysAgo, { ...days[0], kind: 'succeeded' });
  assert.deepEqual([days, withOutcome(13), withOutcome(14)].map(hasWeeksToShow), [false, false, true]);
});

test('a due time that an overlap prevented is missed, not skipped', () => {
  assert.equal(describeCounts({ ...NONE, skipped: 3, outcomes: { overlap: 2, manual: 1 } }), '2 missed, 1 skipped');
});
