import assert from 'node:assert/strict';
import { test } from 'node:test';
import { createShiftableClock, createTaskOn, withNode } from '../../harness/running-node.ts';
import { openSink } from '../../harness/sink.ts';
import { until } from '../../harness/wait.ts';

test('the forecast drops a run soon after it has been delivered', async (t) => {
  const clock = createShiftableClock();
  const sink = await openSink();
  t.after(() => sink.close());
  await withNode(async (node) => {
    const callback = { url: sink.url, method: 'POST', headers: {}, body: null } as const;
    const dueMs = clock.nowMs() + 120_000;
    await createTaskOn(node, { schedule: new Date(dueMs).toISOString(), callback });
    const forecast = async (): Promise<number> => {
      const read = await node.read('forecast');
      assert.ok(read.ok);
      return read.value.minutes.reduce((sum, runs) => sum + runs, 0);
    };
    clock.pass(dueMs - 5_000 - clock.nowMs());
    const readAtMs = clock.monotonicMs();
    assert.equal(await forecast(), 1);
    // A forecast is cached for twenty times as long as it took, which can be longer on a busy machine.
    clock.pass(Math.max(5_000, 20 * (clock.monotonicMs() - readAtMs)));
    await until(
      () => sink.received.length === 1,
      () => 'nothing was sent',
    );
    assert.equal(await forecast(), 0);
  }, clock);
});
