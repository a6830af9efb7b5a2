import assert from 'node:assert/strict';
import { test } from 'node:test';
import { by, createShiftableClock, withNode } from '../../../harness/running-node.ts';
import { openSink } from '../../../harness/sink.ts';
import { until } from '../../../harness/wait.ts';

test('the watchdog pings its monitor once a minute, except while scheduling is paused', async (t) => {
  const clock = createShiftableClock();
  const sink = await openSink();
  t.after(() => sink.close());
  await withNode(
    async (node) => {
      const waitForPings = (count: number) =>
        until(
          () => sink.received.length === count,
          () => `${sink.received.length} calls`,
        );
      await waitForPings(1);
      clock.pass(61_000);
      await waitForPings(2);
      await node.operate({ type: 'pause-scheduling' }, by, null);
      clock.pass(300_000);
      // This operation takes several turns, and each turn checks the ping timer. A ping would arrive before it
      // completes.
      await node.operate({ type: 'set-limit', name: 'any', limit: { concurrency: 1 } }, by, null);
      assert.equal(sink.received.length, 2);
      await node.operate({ type: 'resume-scheduling' }, by, null);
      await waitForPings(3);
      assert.deepEqual([sink.received[0]?.path, sink.received[0]?.taskId ?? ''], ['/alive', '']);
    },
    clock,
    { heartbeatUrl: `${sink.url}/alive` },
  );
});
