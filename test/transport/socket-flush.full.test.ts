import assert from 'node:assert/strict';
import { test } from 'node:test';
import { Worker } from 'node:worker_threads';
import type { MemberId } from '../../src/raft/types.ts';
import { batchOf } from '../contract/transport.ts';
import { openNatsNetwork } from './nats-network.ts';

const SUBSCRIBED = 1;
const RECEIVED = 2;

test('a written message reaches the peer while the sender’s thread is blocked, as by a disk write', async () => {
  const network = await openNatsNetwork();
  const transport = await network.join('n1');
  const heard = new Int32Array(new SharedArrayBuffer(4));
  const peer = new Worker(new URL('./subscriber-process.ts', import.meta.url), {
    workerData: { url: network.server.url, subject: 'xcron.demo.raft.0.n2.n1', heard },
  });
  try {
    assert.notEqual(Atomics.wait(heard, 0, 0, 20_000), 'timed-out');
    assert.equal(heard[0], SUBSCRIBED);
    transport.send('n2/i-n2' as MemberId, batchOf([], ['now']));
    const written = transport.whenWritten();
    assert.notEqual(written, null);
    await written;
    // This thread is blocked until the wait ends, so data that is not in the socket yet cannot get there.
    Atomics.wait(heard, 0, SUBSCRIBED, 20_000);
    assert.equal(heard[0], RECEIVED);
  } finally {
    await peer.terminate();
    await network.close();
  }
});
