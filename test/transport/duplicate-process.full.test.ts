import assert from 'node:assert/strict';
import { after, before, describe, test } from 'node:test';
import { connect } from 'nats';
import { type NatsServer, startNatsServer } from '../../ops/tools/nats-server.ts';
import { systemClock } from '../../src/lib/base/clock.ts';
import type { Incarnation, MemberId } from '../../src/raft/types.ts';
import type { Transport } from '../../src/transport/transport.ts';
import { batchOf, recordTransport } from '../contract/transport.ts';
import { until } from '../harness/wait.ts';
import { openNatsNetwork } from './nats-network.ts';

const N1 = 'n1/i-n1' as MemberId;
const N2 = 'n2/i-n2' as MemberId;
const incarnation = (start: number) => ({ incarnation: start as Incarnation });

/** A clock whose timers never fire, so that a result can only come from a response. */
const withoutTimers = { clock: { ...systemClock, setTimer: () => ({ cancel() {} }) } };

let server: NatsServer;
before(async () => {
  server = await startNatsServer();
});
after(() => server.kill('SIGTERM'));

describe('duplicate process detection', () => {
  test('duplicate process detection returns without waiting for a timeout if there is no duplicate, even before NATS connects', async () => {
    const network = await openNatsNetwork(server);
    try {
      await network.join('n1');
      assert.equal(await network.open('n2', withoutTimers).detectDuplicateProcess(), false);
    } finally {
      await network.close();
    }
  });

  test('duplicate process detection finds and notifies a process with the same instance id, but ignores other instance ids', async () => {
    const network = await openNatsNetwork(server);
    try {
      const first = await network.join('n2');
      assert.equal(await network.open('n2', withoutTimers).detectDuplicateProcess(), true);
      assert.ok(network.events.includes('n2 met another process'));
      assert.equal(await network.open('n2', { instance: 'i-wiped' as never }).detectDuplicateProcess(), false);
      await first.close();
    } finally {
      await network.close();
    }
  });

  test('of two duplicate processes that check for each other at the same time, exactly one may run', async () => {
    const network = await openNatsNetwork(server);
    try {
      const both = [await network.join('n2'), await network.join('n2')];
      const results = await Promise.all(both.map((one) => one.detectDuplicateProcess()));
      assert.deepEqual(results.toSorted(), [false, true]);
      assert.equal(
        await both[results.indexOf(false)]?.detectDuplicateProcess(),
        false,
        'the waiting process must not respond to probes',
      );
    } finally {
      await network.close();
    }
  });
});

describe('fencing of a process whose messages are stale because of a duplicate process', () => {
  /** Collects the incarnations that `transport` reports when it is fenced. */
  function collectFencings(transport: Transport): number[] {
    const fencings: number[] = [];
    transport.listen({
      received() {},
      unreachable() {},
      absent() {},
      onDiscovery() {},
      onFenced: (start) => fencings.push(start),
    });
    return fencings;
  }

  for (const [label, ownIncarnation] of [
    ['with a later incarnation', 6],
    ['with the same incarnation, as from a copy of a stopped node', 7],
  ] as const) {
    test(`a node process is fenced because of a second process with the same identity ${label}`, async () => {
      const network = await openNatsNetwork(server);
      try {
        const n1 = recordTransport(await network.join('n1'), N1);
        const other = await network.join('n2', incarnation(7));
        for (let count = 0; count < 50; count += 1) other.send(N1, batchOf([], ['of the other process']));
        await until(
          () => n1.batches.length === 50,
          () => 'nothing arrived',
        );
        await other.close();
        const fenced = await network.join('n2', incarnation(ownIncarnation));
        const fencings = collectFencings(fenced);
        fenced.send(N1, batchOf([], ['ignored']));
        await until(
          () => fencings.length > 0,
          () => 'the process was not fenced',
        );
        assert.deepEqual(fencings, [7]);
        assert.equal(n1.batches.length, 50);
      } finally {
        await network.close();
      }
    });
  }

  test('a message that NATS delivers twice is not mistaken for a duplicate process, so its sender is not fenced', async () => {
    const network = await openNatsNetwork(server);
    const wire = await connect({ servers: server.url });
    try {
      const n1 = recordTransport(await network.join('n1'), N1);
      const second = await network.join('n2', incarnation(7));
      const fencings = collectFencings(second);
      const captured: { readonly subject: string; readonly data: Uint8Array }[] = [];
      wire.subscribe('xcron.demo.raft.0.n1.n2', { callback: (_, message) => captured.push(message) });
      await wire.flush();
      for (const note of ['first', 'second']) second.send(N1, batchOf([], [note]));
      await until(
        () => captured.length === 2 && n1.batches.length === 2,
        () => 'nothing arrived',
      );
      const frames: string[] = [];
      wire.subscribe('xcron.demo.raft.0.n2.n1', {
        callback: (_, { data }) => frames.push(Buffer.from(data).toString()),
      });
      await wire.flush();
      wire.publish(captured[0]?.subject ?? '', captured[0]?.data);
      await until(
        () => frames.some((frame) => frame.includes('"heard"')),
        () => `${network.events}`,
      );
      // n1's next message arrives after its position report.
      const later = recordTransport(second, N2);
      n1.transport.send(N2, batchOf([], ['next']));
      await until(
        () => later.batches.length > 0,
        () => 'nothing arrived',
      );
      assert.deepEqual(fencings, []);
    } finally {
      await wire.close();
      await network.close();
    }
  });
});
