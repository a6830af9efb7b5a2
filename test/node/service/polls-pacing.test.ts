import assert from 'node:assert/strict';
import { test } from 'node:test';
import { sleep } from '../../../src/lib/base/clock.ts';
import { PollQueue } from '../../../src/node/delivery/polling/poll-queue.ts';
import { Replica } from '../../../src/node/replication/replica.ts';
import type { PollOutcome } from '../../../src/node/service/poll-relay.ts';
import { startPolledCluster } from './polled-cluster.ts';

test('a heartbeat that is ended early returns normally on any node, and has renewed its lease', async (t) => {
  const { clock, cluster, create, take, readRun } = await startPolledCluster(t);
  const taskId = await create();
  const { lease } = await take();
  for (const [at, { node }] of [...cluster.nodes(), ...cluster.nodes()].entries()) {
    const lists = { running: [lease], results: [], released: [], lost: [] };
    const poll = { receiver: 'mail', id: `heartbeat-${at}`, worker: 'w', concurrency: 1, take: 0, waitMs: 10_000 };
    const client = { isAllowed: () => true, onGone() {}, onHurry: (run: () => void) => void clock.setTimer(800, run) };
    let outcome: PollOutcome | undefined;
    void node.poll({ ...poll, ...lists }, client).then((polled) => (outcome = polled));
    await clock.advance(900);
    assert.deepEqual(outcome, { outcome: 'polled', jobs: [], stop: [] });
  }
  assert.equal((await readRun(taskId)).state, 'running');
});

test('a heartbeat that is overtaken by the report of its loss returns at once, and still renews its lease', async (t) => {
  const { clock, create, take, poll, readRun } = await startPolledCluster(t);
  const taskId = await create();
  const { lease } = await take();
  for (const id of ['a', 'b', 'c', 'd', 'e']) {
    await poll({ lost: [id] });
    const sentAtMs = clock.nowMs();
    assert.deepEqual((await poll({ id, running: [lease], waitMs: 10_000 })).stop, []);
    assert.ok(clock.nowMs() - sentAtMs < 1_000);
    await clock.advance(900);
  }
  const { state, attempts } = await readRun(taskId);
  assert.deepEqual([state, attempts.length], ['running', 1]);
});

for (const [leader, roundTripMs, limit] of [
  ['a fast', 0, 500],
  ['a slow', 200, 200],
] as const)
  test(`after a leader change, a node passes its idle polls to ${leader} leader gradually`, async (t) => {
    const { clock, cluster, request } = await startPolledCluster(t);
    const relay = cluster.leader();
    assert.ok(relay);
    const client = { isAllowed: () => true, onGone() {} };
    const idle = { receiver: 'mail', concurrency: 1, take: 1, running: [], results: [], released: [], lost: [] };
    for (let at = 0; at < 900; at += 1)
      void relay.node.poll({ ...idle, id: `idle-${at}`, worker: `w${at}`, waitMs: 25_000 }, client);
    await clock.advance(100);
    const { mock } = t.mock.method(PollQueue.prototype, 'wait');
    t.mock.method(Replica.prototype, 'readBarrier', () => sleep(clock, roundTripMs).then(() => true));
    const transferred = request('POST', '/v1/cluster/transfer', { json: {} });
    let arrivalsMax = 0;
    for (let step = 0; step < 30; step += 1) {
      const before = mock.callCount();
      await clock.advance(100);
      arrivalsMax = Math.max(arrivalsMax, mock.callCount() - before);
    }
    assert.equal((await transferred).status, 200);
    assert.equal(mock.callCount(), 900);
    assert.ok(arrivalsMax <= limit, `${arrivalsMax} polls arrived within 100 ms`);
  });
