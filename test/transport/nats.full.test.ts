import assert from 'node:assert/strict';
import { after, before, describe, test } from 'node:test';
import { type NatsServer, startNatsServer } from '../../ops/tools/nats-server.ts';
import type { MemberId } from '../../src/raft/types.ts';
import { FRAME_BYTES_MAX, SEND_BUFFER_BYTES_MAX } from '../../src/transport/limits.ts';
import { batchOf, recordTransport, transportContract } from '../contract/transport.ts';
import { until } from '../harness/wait.ts';
import { openNatsNetwork, waitUntilConnected } from './nats-network.ts';

const N1 = 'n1/i-n1' as MemberId;
const N2 = 'n2/i-n2' as MemberId;

let server: NatsServer;
before(async () => {
  server = await startNatsServer();
});
after(() => server.kill('SIGTERM'));

transportContract('NATS', async () => {
  const network = await openNatsNetwork(server);
  return {
    join: (nodeId, instance) => network.join(nodeId, { instance }),
    async close() {
      await network.close();
      assert.deepEqual(
        network.events.filter((event) => !event.endsWith(' connected')),
        [],
      );
    },
  };
});

transportContract('NATS, signed', async () => {
  const network = await openNatsNetwork(server);
  return {
    join: (nodeId, instance) => network.join(nodeId, { instance, secret: 'of sixteen or more' }),
    close: network.close,
  };
});

describe('NATS server crash', () => {
  test('after a broker crash, peers are reported unreachable and sending resumes once it restarts', async () => {
    const crashing = await startNatsServer();
    const network = await openNatsNetwork(crashing);
    const first = await network.join('n1');
    const second = await network.join('n2');
    const n1 = recordTransport(first, N1);
    const n2 = recordTransport(second, N2);
    let restarted: NatsServer | null = null;
    try {
      first.send(N2, batchOf([], ['before']));
      await until(
        () => n2.batches.length === 1,
        () => 'nothing arrived',
      );
      await crashing.kill('SIGKILL');
      await until(
        () => first.connectionProblem() !== null && second.connectionProblem() !== null,
        () => 'the disconnect was not detected',
      );
      assert.deepEqual(n1.unreachable, [N2]);
      assert.match(
        first.connectionProblem() ?? '',
        /^no NATS server is connected \(nats:\S+: (?:the connection was lost|connection refused)\)$/,
      );
      first.send(N2, batchOf([], ['meanwhile']));
      assert.deepEqual(n1.unreachable, [N2, N2]);
      assert.equal(first.counts().lost.disconnected, 1);

      restarted = await startNatsServer({ port: crashing.port });
      await Promise.all([waitUntilConnected(first), waitUntilConnected(second)]);
      first.send(N2, batchOf([], ['after']));
      await until(
        () => n2.batches.length === 2,
        () => 'nothing arrived any more',
      );
      assert.deepEqual(
        n2.batches.map(({ batch }) => batch.notes),
        [['before'], ['after']],
      );
      assert.equal(first.counts().reconnects, 1);
    } finally {
      await network.close();
      await restarted?.kill('SIGKILL');
    }
  });

  test('a node that starts before its broker connects once the broker is up', async () => {
    const crashing = await startNatsServer();
    await crashing.kill('SIGKILL');
    const network = await openNatsNetwork(crashing);
    const joining = network.join('n1');
    const refused = `n1 disconnected: ${crashing.url}: connection refused`;
    await until(
      () => network.events.includes(refused),
      () => network.events.join(),
    );
    const restarted = await startNatsServer({ port: crashing.port });
    try {
      await joining;
      assert.deepEqual(network.events, [refused, 'n1 connected']);
    } finally {
      await network.close();
      await restarted.kill('SIGKILL');
    }
  });
});

describe('frames that cannot be sent', () => {
  test('an oversized frame is dropped, reported and counted, and the next frame is sent', async () => {
    const network = await openNatsNetwork(server);
    const first = await network.join('n1');
    const second = await network.join('n2');
    const n1 = recordTransport(first, N1);
    const n2 = recordTransport(second, N2);
    try {
      first.send(N2, batchOf([], ['x'.repeat(FRAME_BYTES_MAX)]));
      assert.deepEqual([n1.unreachable, first.counts().lost['too-large']], [[N2], 1]);
      first.send(N2, batchOf([], ['small']));
      await until(
        () => n2.batches.length === 1,
        () => 'nothing arrived',
      );
    } finally {
      await network.close();
    }
  });

  test('backpressure: frames are dropped while a hung server has too much unread data', async () => {
    const hung = await startNatsServer();
    const network = await openNatsNetwork(hung);
    const first = await network.join('n1');
    const second = await network.join('n2');
    const n1 = recordTransport(first, N1);
    const n2 = recordTransport(second, N2);
    const large = batchOf([], ['x'.repeat(512 * 1_024)]);
    try {
      process.kill(hung.pid, 'SIGSTOP');
      let sent = 0;
      while (n1.unreachable.length === 0) {
        first.send(N2, large);
        sent += 1;
        assert.ok(sent < 100, 'no frame was dropped');
      }
      assert.deepEqual([n1.unreachable, first.counts().lost.unread], [[N2], 1]);
      assert.ok((sent - 1) * 512 * 1_024 <= SEND_BUFFER_BYTES_MAX);
      process.kill(hung.pid, 'SIGCONT');
      // If that took seconds, the connection was closed in the meantime, and the unread frames are lost.
      await until(
        () => {
          first.send(N2, batchOf([], ['again']));
          return n2.batches.some(({ batch }) => batch.notes[0] === 'again');
        },
        () => 'sending did not resume',
      );
    } finally {
      await network.close();
      await hung.kill('SIGKILL');
    }
  });
});

test('an error thrown by a message listener is reported, and later messages are still delivered', async () => {
  const network = await openNatsNetwork(server);
  const first = await network.join('n1');
  const second = await network.join('n2');
  const receivedNotes: unknown[] = [];
  second.listen({
    received: (_from, { notes }) => {
      receivedNotes.push(notes[0]);
      if (notes[0] === 'bad') throw new Error('a broken invariant');
    },
    unreachable() {},
    absent() {},
    onDiscovery() {},
  });
  try {
    for (const note of ['bad', 'good']) first.send(N2, batchOf([], [note]));
    await until(
      () => receivedNotes.length === 2,
      () => network.events.join(),
    );
    assert.ok(network.events.includes('n2 failed: a broken invariant'));
  } finally {
    await network.close();
  }
});
