import assert from 'node:assert/strict';
import { test } from 'node:test';
import { formatTarget } from '../../src/tasks/callbacks/target-filter.ts';
import { describeExpiry, findNextDay, parseDayRange } from '../../src/ui/resources/calendar-days.ts';
import { describeCondition } from '../../src/ui/resources/resource-labels.ts';

const SINCE = '2027-01-04T21:50:00.000Z';

test('a target is shown as up only if there is evidence for it', () => {
  const target = 'https://api.example';
  const up = {
    target,
    state: 'up',
    outages: [],
    queued: 0,
    queues: [],
    in_flight: 0,
    requests: 1,
    connected_since: null,
  } as const;
  const outage = { target, state: 'down', since: SINCE, reason: '502' } as const;
  const worker = { ...up, target: 'xcron://mail' };
  const paused = {
    namespace: null,
    target: worker.target,
    limit: null,
    depth: 2,
    oldest_scheduled_at: SINCE,
    blocked_by: 'no_sender',
    job: 'send',
    hold: 'paused',
  } as const;
  const cases = [
    { usage: up, shown: ['up', 'good', null] },
    { usage: { ...up, requests: 0 }, shown: ['no requests', 'idle', null] },
    { usage: { ...up, requests: 0, in_flight: 2 }, shown: ['no response yet', 'idle', null] },
    { usage: { ...up, state: null }, shown: ['unknown', 'idle', null] },
    { usage: { ...up, state: 'down', outages: [outage] }, shown: ['down', 'bad', SINCE] },
    { usage: { ...up, outages: [{ ...outage, target: `${target}/users/*` }] }, shown: ['1 path down', 'bad', SINCE] },
    { usage: worker, shown: ['not connected', 'idle', null] },
    { usage: { ...worker, queued: 2 }, shown: ['disconnected', 'bad', null] },
    { usage: { ...worker, connected_since: SINCE }, shown: ['connected', 'good', null] },
    { usage: { ...worker, queued: 2, queues: [paused] }, shown: ['not connected', 'idle', null] },
    { usage: { ...worker, in_flight: 1 }, shown: ['disconnected', 'bad', null] },
  ] as const;
  for (const { usage, shown } of cases) {
    assert.deepEqual(Object.values(describeCondition(usage)), shown, JSON.stringify(usage));
  }
});

test('a worker is named with its namespace, and an HTTP origin keeps its scheme', () => {
  assert.deepEqual(
    ['xcron://mail', 'xcron://mail.eu.shop', 'https://a.example', 'http://a.example'].map(formatTarget),
    ['mail', 'eu.shop/mail', 'a.example', 'http://a.example'],
  );
});

test('a calendar expires after its last day, with a warning in the 60 days before', () => {
  assert.deepEqual(
    ['2026-12-31', '2027-01-01', '2027-03-02', '2027-03-03'].map((last) => describeExpiry(last, '2027-01-01').label),
    ['expired', 'expires today', 'expires in 60 days', 'valid'],
  );
});

test('the next excluded day is today within a range', () => {
  const ranges = ['2027-05-01', '2027-12-24/2027-12-26'].map(parseDayRange);
  assert.deepEqual(
    ['2027-05-02', '2027-12-25', '2027-12-27'].map((today) => findNextDay(ranges, today)),
    ['2027-12-24', '2027-12-25', null],
  );
});
