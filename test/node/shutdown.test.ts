import assert from 'node:assert/strict';
import { test } from 'node:test';
import type { Clock } from '../../src/lib/base/clock.ts';
import { createRandom } from '../../src/sim/random.ts';
import { leaderOf, submitCreateTask } from '../harness/cluster-actions.ts';
import { startMemoryCluster } from '../harness/memory-cluster.ts';
import { createManualClock } from '../sim/year/manual-clock.ts';

for (const names of [['n1'], ['n1', 'n2', 'n3']])
  test(`a cluster of ${names.length} that stops while it claims runs leaves no timer running`, async () => {
    for (let turns = 0; turns < 6; turns += 1) {
      const manual = createManualClock(Date.UTC(2027, 0, 1));
      let timerCount = 0;
      const clock: Clock = {
        ...manual,
        setTimer(delayMs, run) {
          timerCount += 1;
          return manual.setTimer(delayMs, run);
        },
      };
      const cluster = startMemoryCluster(names, clock, undefined, undefined, undefined, {
        random: createRandom(1, 'node').next,
        deliver: (run) => void manual.setTimer(1, run),
      });
      await manual.advance(4_000);
      for (let count = 0; count <= turns; count += 1) void submitCreateTask(leaderOf(cluster), 'now');
      const stopAfter = (remaining: number): void =>
        remaining === 0 ? void cluster.stop() : manual.nextTurn(() => stopAfter(remaining - 1));
      stopAfter(turns);
      await manual.advance(30_000);
      for (const { node } of cluster.nodes()) assert.equal(node.health().state, 'stopped');
      timerCount = 0;
      await manual.advance(10_000);
      assert.deepEqual([timerCount, cluster.failures], [0, []], `stopped after ${turns} turns`);
    }
  });
