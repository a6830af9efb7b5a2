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
    const inTwoMinutes = new Date(clock.nowMs() + 120_000).toISOString();
    await createTaskOn(node, { schedule: inTwoMinutes, callback });
    const forecast = async (): Promise<number> => {
      const read = await node.read('forecast');
      assert.ok(read.ok);
      return read.value.minutes.reduce((sum, runs) => sum + runs, 0);
    };
    clock.pass(119_000);
    assert.equal(await forecast(), 1);
    clock.pass(5_000);
    await until(
      () => sink.received.length === 1,
      () => 'nothing was sent',
    );
    assert.equal(await forecast(), 0);
  }, clock);
});
