import assert from 'node:assert/strict';
import { test } from 'node:test';
import { JoinHandler } from '../../../src/node/cluster/join.ts';
import type { DiscoveryMessage } from '../../../src/raft/bootstrap.ts';
import { memberId } from '../../../src/raft/types.ts';
import { EMPTY_META } from '../../../src/tasks/entities.ts';

const LEADER = { nodeId: 'n1' as never, instance: 'i1' as never, kind: 'voter' as const };

/** Creates the join handler of a cluster's only member, or of a node that wants to join it as a sender node. */
function createNode(nodeId: string, incarnation: number, meta = EMPTY_META) {
  const self = memberId(nodeId as never, 'i1' as never);
  const sent: DiscoveryMessage[] = [];
  const admitted: string[] = [];
  const refused: string[] = [];
  const timers: (() => void)[] = [];
  const configuration = { members: [LEADER] };
  const configurations = [{ index: 1, configuration }];
  const core = { self, configuration, configurations, commitIndex: 1, leading: { peers: new Map() }, monotonicMs: 0 };
  const handler = new JoinHandler({
    identity: {
      clusterId: 'c' as never,
      nodeId: nodeId as never,
      instance: 'i1' as never,
      incarnation: incarnation as never,
    },
    meta: () => meta,
    transport: { broadcast: (hail: DiscoveryMessage) => sent.push(structuredClone(hail)) } as never,
    replica: {
      core,
      changeMembers: async ({ member }: { readonly member: { readonly nodeId: string; readonly kind: string } }) => {
        admitted.push(`${member.nodeId} as a ${member.kind}`);
        return { kind: 'done' };
      },
    } as never,
    leadership: { mayDecide: true } as never,
    clock: {
      setTimer: (_delayMs: number, run: () => void) => {
        timers.push(run);
        return { cancel() {} };
      },
    } as never,
    wants: 'worker',
    events: { memberAdmitted() {}, joinRejected: (_nodeId, reason) => refused.push(reason) },
  });
  /** Appends a configuration with these members, and commits it unless `isCommitted` is false. It replaces an uncommitted one. */
  const setMembers = (members: readonly (typeof LEADER)[], isCommitted = true): void => {
    core.configuration = { members: [...members] };
    configurations.length = core.commitIndex;
    configurations.push({ index: configurations.length + 1, configuration: core.configuration });
    if (isCommitted) core.commitIndex = configurations.length;
    handler.afterTurn();
  };
  /** Fires the timers, so that the node checks its membership again. */
  const runTimers = (): void => {
    for (const run of timers.splice(0)) run();
  };
  return { handler, sent, memberAdmitted: admitted, refused, setMembers, runTimers };
}

/** Delivers the messages of one node to the other. */
function deliver(from: ReturnType<typeof createNode>, to: ReturnType<typeof createNode>): readonly DiscoveryMessage[] {
  const sent = from.sent.splice(0);
  for (const message of sent) to.handler.handleDiscovery(message);
  return sent;
}

test('the leader admits a joining node once it echoes the leader’s challenge', () => {
  const leader = createNode('n1', 3);
  const senderNode = createNode('w1', 1);
  senderNode.handler.start();
  deliver(senderNode, leader);
  assert.deepEqual(leader.memberAdmitted, [], 'the first request has no challenge');
  deliver(leader, senderNode);
  deliver(senderNode, leader);
  assert.deepEqual(leader.memberAdmitted, ['w1 as a worker']);
  assert.deepEqual(leader.refused, []);
});

test('a replayed join request is not admitted by a leader that has restarted since', () => {
  const leader = createNode('n1', 3);
  const senderNode = createNode('w1', 1);
  senderNode.handler.start();
  const recorded = [...deliver(senderNode, leader)];
  deliver(leader, senderNode);
  recorded.push(...deliver(senderNode, leader));
  assert.deepEqual(leader.memberAdmitted, ['w1 as a worker'], 'the original requests are admitted');

  const later = createNode('n1', 4);
  for (const message of recorded) later.handler.handleDiscovery(message);
  assert.deepEqual(later.memberAdmitted, []);
});

test('a node that was removed while running does not request to join again', () => {
  const senderNode = createNode('w1', 1);
  senderNode.setMembers([LEADER, { ...LEADER, nodeId: 'w1' as never }]);
  senderNode.setMembers([LEADER]);
  senderNode.handler.start();
  senderNode.handler.handleDiscovery({
    state: 'member',
    nodeId: 'n1',
    instance: 'i1',
    clusterId: 'c',
    greeting: 'i1.4',
  });
  assert.deepEqual(senderNode.sent, []);
});

test('a node requests to join again if the membership change that admitted it was lost before it committed', () => {
  const senderNode = createNode('w1', 1);
  senderNode.setMembers([LEADER, { ...LEADER, nodeId: 'w1' as never }], false);
  senderNode.handler.start();
  assert.equal(senderNode.sent.length, 0);
  senderNode.setMembers([LEADER]);
  senderNode.runTimers();
  assert.equal(senderNode.sent.length, 1);
});

test('a removed node does not request to join after a restart, even if its log no longer shows its membership', () => {
  const nodes = { w1: { instance: 'i1', incarnation: 1, startedAtMs: 0 } } as never;
  const senderNode = createNode('w1', 2, { ...EMPTY_META, nodes });
  senderNode.handler.start();
  senderNode.handler.handleDiscovery({
    state: 'member',
    nodeId: 'n1',
    instance: 'i1',
    clusterId: 'c',
    greeting: 'i1.4',
  });
  assert.deepEqual(senderNode.sent, []);
});
