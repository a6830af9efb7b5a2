import assert from 'node:assert/strict';
import { test } from 'node:test';
import { measureBacklog } from './backlogs.ts';
import { testBacklogs } from './matrix-tests.ts';

testBacklogs(({ isVariation = false }) => !isVariation);

test('a batch that passes its window for over an hour causes no backlog alert', async () => {
  const url = 'http://alerts.test/hook';
  let alerts: readonly unknown[] | null = null;
  const { delayS } = await measureBacklog({
    title: 'a long batch',
    workers: 2,
    stall: [0, 90],
    groups: [{ tasks: 1_050, workS: [6, 6], fields: { timeout: '29s', on_failure: { url, waiting: true } } }],
    async setUp(cluster) {
      alerts = cluster.hosts.serve(url, () => ({ status: 200, afterMs: 1 }));
    },
    steps: [[5_400, async () => {}]],
  });
  assert.ok(delayS > 3_700 && delayS < 5_400, `${delayS} s`);
  assert.deepEqual(alerts, []);
});
