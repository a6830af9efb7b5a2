import assert from 'node:assert/strict';
import { test } from 'node:test';
import type { Target } from '../../src/ui/api/responses.ts';
import { describeOutage, formatTargetName } from '../../src/ui/cluster/target-labels.ts';
import { setDisplayZone } from '../../src/ui/components/time-zone.ts';

const DOWN: Target = {
  target: 'https://api.example/billing/*',
  state: 'down',
  since: '2027-01-01T00:48:10.000Z',
  reason: '502',
  waiting: 329,
  oldest_scheduled_at: '2027-01-01T00:48:10.000Z',
  concurrency: null,
};
const RECOVERING: Target = { ...DOWN, state: 'returning' };

test('a down target’s label gives the start and the reason of the outage', (t) => {
  t.after(() => setDisplayZone('local'));
  setDisplayZone('utc');
  const nowMs = Date.UTC(2027, 0, 1, 1);
  assert.equal(formatTargetName(DOWN), 'api.example/billing/*');
  assert.equal(describeOutage(DOWN, nowMs), 'has been down since 00:48 (502)');
  const refused = { ...DOWN, reason: 'connect_refused' };
  assert.equal(describeOutage(refused, nowMs), 'has been down since 00:48 (the connection was refused)');
  assert.equal(describeOutage(RECOVERING, nowMs), 'is recovering');
});
