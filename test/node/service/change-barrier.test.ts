import assert from 'node:assert/strict';
import { test } from 'node:test';
import { SEND_LEASE_EXPIRY_WAIT_MS } from '../../../src/node/scheduler/limits.ts';
import { ChangeBarrier } from '../../../src/node/service/change-barrier.ts';
import type { RaftCore } from '../../../src/raft/core.ts';
import { createProgress, type Progress } from '../../../src/raft/progress.ts';
import type { Configuration, InstanceId, NodeId } from '../../../src/raft/types.ts';
import { memberId } from '../../../src/raft/types.ts';

const member = (name: string) => ({ nodeId: name as NodeId, instance: 'i' as InstanceId, kind: 'voter' as const });
const idOf = (name: string, instance = 'i') => memberId(name as NodeId, instance as InstanceId);

interface FakeLeader {
  readonly core: RaftCore;
  readonly barrier: ChangeBarrier;
  peer(name: string): Progress;
  members(...names: string[]): void;
  advanceMs(ms: number): void;
  stepDown(): void;
}

/** Creates a leader whose term started more than one lease period ago. */
function createLeader(): FakeLeader {
  const configuration: Configuration = { members: ['n1', 'n2', 'n3'].map(member) };
  const peers = new Map(['n2', 'n3'].map((name) => [idOf(name), createProgress(1, 0)]));
  const core = { self: idOf('n1'), monotonicMs: 0, configuration, leading: { peers } } as unknown as RaftCore;
  const barrier = new ChangeBarrier(core);
  barrier.onTermStarted();
  core.monotonicMs = 10_000;
  const peer = (name: string): Progress => peers.get(idOf(name)) as Progress;
  return {
    core,
    barrier,
    peer,
    members(...names) {
      core.configuration = { members: names.map(member) };
      barrier.poll();
    },
    advanceMs(ms) {
      core.monotonicMs += ms;
      barrier.poll();
    },
    stepDown() {
      core.leading = null;
      barrier.poll();
    },
  };
}

/** Returns the promise's result if it has resolved, otherwise `waits`. */
async function peek(promise: Promise<boolean>): Promise<boolean | 'waits'> {
  return await Promise.race([promise, new Promise<'waits'>((resolve) => setImmediate(resolve, 'waits'))]);
}

test('the change barrier resolves when each node with a claimed run has applied the change or its lease has expired', async () => {
  const { barrier, peer, advanceMs } = createLeader();
  peer('n2').readConfirmedAtMs = 10_000;
  peer('n3').readConfirmedAtMs = 10_000;
  const both = barrier.waitForSenders(7, ['n2', 'n3']);
  peer('n2').appliedIndex = 7;
  advanceMs(SEND_LEASE_EXPIRY_WAIT_MS);
  assert.equal(await peek(both), 'waits');
  advanceMs(1);
  assert.equal(await peek(both), true);
});

test('the change barrier ignores later lease renewals by a node that has not applied the change yet (I6)', async () => {
  const { barrier, peer, advanceMs } = createLeader();
  peer('n2').appliedIndex = 7;
  peer('n3').readConfirmedAtMs = 10_000;
  const change = barrier.waitForSenders(7, null);
  for (let passed = 0; passed < SEND_LEASE_EXPIRY_WAIT_MS; passed += 100) {
    assert.equal(await peek(change), 'waits');
    advanceMs(100);
    // The peer gets this confirmation together with the earlier change, and sends under the new lease only after
    // applying both.
    peer('n3').readConfirmedAtMs = 10_000 + passed + 100;
  }
  advanceMs(1);
  assert.equal(await peek(change), true);
});

test('the change barrier resolves to false when the leader steps down (I6)', async () => {
  const { barrier, peer, stepDown } = createLeader();
  peer('n2').readConfirmedAtMs = 10_000;
  const waiting = barrier.waitForSenders(7, ['n2']);
  stepDown();
  assert.equal(await peek(waiting), false);
});

test('after stop(), the change barrier resolves to false, unless there is no node with a claimed run to wait for', async () => {
  const { barrier, peer } = createLeader();
  peer('n2').readConfirmedAtMs = 10_000;
  const waiting = barrier.waitForSenders(7, ['n2']);
  barrier.stop();
  assert.equal(await peek(waiting), false);
  assert.equal(await peek(barrier.waitForSenders(7, ['n2'])), false);
  assert.equal(await peek(barrier.waitForSenders(7, [])), true);
});

test('the change barrier waits for the lease of a node that has a claimed run but was removed from the cluster', async () => {
  const { barrier, peer, members, advanceMs } = createLeader();
  peer('n2').readConfirmedAtMs = 9_999;
  members('n1', 'n3');
  const waiting = barrier.waitForSenders(7, ['n2']);
  advanceMs(SEND_LEASE_EXPIRY_WAIT_MS);
  assert.equal(await peek(waiting), 'waits');
  advanceMs(1);
  assert.equal(await peek(waiting), true);
});

test('if the claiming nodes are unknown, the change barrier waits for a recently removed member but not for a new one', async () => {
  const { barrier, peer, members, advanceMs } = createLeader();
  for (const name of ['n2', 'n3']) peer(name).appliedIndex = 7;
  members('n1', 'n2');
  const unknown = barrier.waitForSenders(7, null);
  assert.equal(await peek(barrier.waitForSenders(7, ['n2'])), true);
  advanceMs(SEND_LEASE_EXPIRY_WAIT_MS);
  assert.equal(await peek(unknown), 'waits');
  advanceMs(1);
  assert.equal(await peek(unknown), true);
  members('n1', 'n2', 'n3');
  peer('n3').appliedIndex = 8;
  assert.equal(await peek(barrier.waitForSenders(7, null)), true);
});

test('the change barrier waits for a replaced node instance’s lease to expire, even if the new instance has applied the change', async () => {
  const { core, barrier, peer, advanceMs } = createLeader();
  peer('n2').readConfirmedAtMs = 10_000;
  const replacement = { ...member('n2'), instance: 'again' as InstanceId };
  core.leading?.peers.set(idOf('n2', 'again'), { ...createProgress(1, 0), appliedIndex: 7 });
  core.configuration = { members: [member('n1'), member('n3'), replacement] };
  barrier.poll();
  const waiting = barrier.waitForSenders(7, ['n2']);
  advanceMs(SEND_LEASE_EXPIRY_WAIT_MS);
  assert.equal(await peek(waiting), 'waits');
  advanceMs(1);
  assert.equal(await peek(waiting), true);
});

test('the change barrier waits for both the old and the new instance of a node while both are cluster members', async () => {
  const { core, barrier, peer, advanceMs } = createLeader();
  peer('n2').readConfirmedAtMs = 10_000;
  const replacement = { ...member('n2'), instance: 'again' as InstanceId, kind: 'learner' as const };
  core.leading?.peers.set(idOf('n2', 'again'), { ...createProgress(1, 0), appliedIndex: 7 });
  core.configuration = { members: [replacement, ...['n1', 'n2', 'n3'].map(member)] };
  barrier.poll();
  const waiting = barrier.waitForSenders(7, ['n2']);
  assert.equal(await peek(waiting), 'waits');
  peer('n2').appliedIndex = 7;
  advanceMs(1);
  assert.equal(await peek(waiting), true);
});
