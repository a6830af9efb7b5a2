import assert from 'node:assert/strict';
import { describe, test } from 'node:test';
import { listFires, mustParseSchedule } from '../schedule-fixtures.ts';

interface Case {
  readonly title: string;
  readonly expression: string;
  readonly timezone: string;
  readonly from: string;
  readonly fires: readonly string[];
}

/** In New York, 02:00 becomes 03:00 on 2027-03-14 (07:00Z), and 02:00 becomes 01:00 on 2027-11-07 (06:00Z). */
const CASES: readonly Case[] = [
  {
    title: 'several fixed times in one DST gap fire once, right after the gap',
    expression: '0,15,30 2 * * *',
    timezone: 'America/New_York',
    from: '2027-03-14T06:00:00Z',
    fires: ['2027-03-14T07:00:00Z', '2027-03-15T06:00:00Z'],
  },
  {
    title: 'a fixed time in the DST gap and one right after it fire once together',
    expression: '0 2,3 * * *',
    timezone: 'America/New_York',
    from: '2027-03-14T06:00:00Z',
    fires: ['2027-03-14T07:00:00Z', '2027-03-15T06:00:00Z', '2027-03-15T07:00:00Z'],
  },
  {
    title: 'a range of hours counts as fixed times and fires once in a repeated hour',
    expression: '30 0-3 * * *',
    timezone: 'America/New_York',
    from: '2027-11-07T04:00:00Z',
    fires: ['2027-11-07T04:30:00Z', '2027-11-07T05:30:00Z', '2027-11-07T07:30:00Z', '2027-11-07T08:30:00Z'],
  },
  {
    title: 'a wildcard minute step with a fixed hour does not fire in the DST gap',
    expression: '*/30 2 * * *',
    timezone: 'America/New_York',
    from: '2027-03-14T06:00:00Z',
    fires: ['2027-03-15T06:00:00Z', '2027-03-15T06:30:00Z'],
  },
  {
    title: 'a wildcard minute step with a fixed hour fires in both passes of a repeated hour',
    expression: '*/30 1 * * *',
    timezone: 'America/New_York',
    from: '2027-11-07T04:00:00Z',
    fires: [
      '2027-11-07T05:00:00Z',
      '2027-11-07T05:30:00Z',
      '2027-11-07T06:00:00Z',
      '2027-11-07T06:30:00Z',
      '2027-11-08T06:00:00Z',
    ],
  },
  {
    title: 'an open step from 0 counts as a wildcard step',
    expression: '0/30 1 * * *',
    timezone: 'America/New_York',
    from: '2027-11-07T05:30:00Z',
    fires: ['2027-11-07T06:00:00Z'],
  },
  {
    title: 'a wildcard in the seconds field also skips the DST gap',
    expression: '*/30 0 2 * * *',
    timezone: 'America/New_York',
    from: '2027-03-14T06:00:00Z',
    fires: ['2027-03-15T06:00:00Z'],
  },
  {
    title: 'a list of seconds counts as fixed times and fires after the DST gap',
    expression: '0,30 0 2 * * *',
    timezone: 'America/New_York',
    from: '2027-03-14T06:00:00Z',
    fires: ['2027-03-14T07:00:00Z', '2027-03-15T06:00:00Z'],
  },
  {
    title: 'an hourly expression fires one real hour apart through a repeated hour',
    expression: '17 * * * *',
    timezone: 'America/New_York',
    from: '2027-11-07T05:00:00Z',
    fires: ['2027-11-07T05:17:00Z', '2027-11-07T06:17:00Z', '2027-11-07T07:17:00Z'],
  },
  {
    title: 'a fixed time in a half-hour DST gap fires right after it (Lord Howe, 02:00 becomes 02:30)',
    expression: '15 2 * * *',
    timezone: 'Australia/Lord_Howe',
    from: '2027-10-02T00:00:00Z',
    fires: ['2027-10-02T15:30:00Z', '2027-10-03T15:15:00Z'],
  },
  {
    title: 'a fixed time in a repeated half hour fires once (Lord Howe, 02:00 becomes 01:30)',
    expression: '45 1 * * *',
    timezone: 'Australia/Lord_Howe',
    from: '2027-04-03T00:00:00Z',
    fires: ['2027-04-03T14:45:00Z', '2027-04-04T15:15:00Z'],
  },
  {
    title: 'midnight in a DST gap fires right after the gap (São Paulo, 2018-11-04)',
    expression: '0 0 * * *',
    timezone: 'America/Sao_Paulo',
    from: '2018-11-03T12:00:00Z',
    fires: ['2018-11-04T03:00:00Z', '2018-11-05T02:00:00Z'],
  },
  {
    title: 'a time in a repeated hour before midnight fires once, on its own day (São Paulo, 2019-02-17)',
    expression: '30 23 * * 6',
    timezone: 'America/Sao_Paulo',
    from: '2019-02-16T12:00:00Z',
    fires: ['2019-02-17T01:30:00Z', '2019-02-24T02:30:00Z'],
  },
  {
    title: 'a run on a skipped calendar day fires when the next one begins (Apia, 2011-12-30)',
    expression: '0 9 30 12 *',
    timezone: 'Pacific/Apia',
    from: '2011-01-01T00:00:00Z',
    fires: ['2011-12-30T10:00:00Z', '2012-12-29T19:00:00Z'],
  },
  {
    title: 'a leap day on a Sunday is found after the longest possible wait of forty years',
    expression: '0 0 29 2 */7',
    timezone: 'Europe/Berlin',
    from: '2088-03-01T00:00:00Z',
    fires: ['2128-02-28T23:00:00Z'],
  },
];

describe('fire times across clock changes', () => {
  for (const { title, expression, timezone, from, fires } of CASES) {
    test(`${title}: ${expression}`, () =>
      assert.deepEqual(listFires(mustParseSchedule(expression, timezone, from), from, fires.length), fires));
  }
});
