import assert from 'node:assert/strict';
import { test } from 'node:test';
import { CLUSTER_HISTORY_RECORDS_MAX } from '../../../src/tasks/limits.ts';
import { Scenario } from '../scenario.ts';

test('a crash-looping node does not evict other nodes’ records or the record of its own first start from the cluster history', () => {
  const scenario = new Scenario();
  const start = (nodeId: string, incarnation: number): void => {
    const event = { type: 'NodeStarted', nodeId, instance: 'i', incarnation, isRecorded: true } as const;
    scenario.after(1_000).apply({ requires: [], events: [event], by: '' });
  };
  start('n1', 1);
  for (let count = 1; count <= 3 * CLUSTER_HISTORY_RECORDS_MAX; count += 1) start('n2', count);
  const { history = [] } = scenario.state.meta();
  assert.equal(history.length, CLUSTER_HISTORY_RECORDS_MAX);
  const [first, second, third] = history;
  assert.deepEqual([first?.nodeId, second?.nodeId], ['n1', 'n2']);
  assert.equal((second?.atMs ?? 0) - (first?.atMs ?? 0), 1_000);
  assert.ok((third?.atMs ?? 0) - (second?.atMs ?? 0) > 1_000 * CLUSTER_HISTORY_RECORDS_MAX);
});
