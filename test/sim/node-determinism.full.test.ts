import assert from 'node:assert/strict';
import { test } from 'node:test';
import { simulateNodes } from './nodes/simulate-nodes.ts';

test('the node simulation is deterministic for a given seed', async () => {
  const run = () => simulateNodes({ seed: 1, steps: 1_500 });
  assert.equal((await run()).traceHash, (await run()).traceHash);
});
