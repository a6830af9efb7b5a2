import assert from 'node:assert/strict';
import { test } from 'node:test';
import { TakingIn } from '../../../src/node/members/taking-in.ts';
import type { DiscoveryMessage } from '../../../src/raft/forming.ts';
import { memberId } from '../../../src/raft/types.ts';

const LEADER = { nodeId: 'n1' as never, instance: 'i1' as never, kind: 'voter' as const };

/** The only member of a cluster in its `incarnation`th start, or a node that wants to join it as a worker. */
function node(nodeId: string, incarnation: number) {
  const self = memberId(nodeId as never, 'i1' as never);
  const said: DiscoveryMessage[] = [];
  const takenIn: string[] = [];
  const refused: string[] = [];
  const timers: (() => void)[] = [];
  const configuration = { members: [LEADER] };
  const configurations = [{ index: 1, configuration }];
  const core = { self, configuration, configurations, commitIndex: 1, leading: { peers: new Map() }, monotonicMs: 0 };
  const own = new TakingIn({
    identity: {
      clusterId: 'c' as never,
      nodeId: nodeId as never,
      instance: 'i1' as never,
      incarnation: incarnation as never,
    },
    transport: { broadcast: (hail: DiscoveryMessage) => said.push(structuredClone(hail)) } as never,
    replica: {
      core,
      changeMembers: async ({ member }: { readonly member: { readonly nodeId: string; readonly kind: string } }) => {
        takenIn.push(`${member.nodeId} as a ${member.kind}`);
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
    events: { takenIn() {}, notTakenIn: (_nodeId, reason) => refused.push(reason) },
  });
  /** The members are these from now on, unless that is never committed. */
  const follow = (members: readonly (typeof LEADER)[], isCommitted = true): void => {
    core.configuration = { members: [...members] };
    configurations.push({ index: configurations.length + 1, configuration: core.configuration });
    if (isCommitted) core.commitIndex = configurations.length;
    own.turned();
  };
  /** Time passes until the node looks again whether it is a member. */
  const pass = (): void => {
    for (const run of timers.splice(0)) run();
  };
  return { own, said, takenIn, refused, follow, pass };
}

/** Delivers the messages of one node to the other. */
function tell(from: ReturnType<typeof node>, to: ReturnType<typeof node>): readonly DiscoveryMessage[] {
  const said = from.said.splice(0);
  for (const hail of said) to.own.hailed(hail);
  return said;
}

test('who calls hears who answers, calls that one, and is taken in', () => {
  const [leader, worker] = [node('n1', 3), node('w1', 1)];
  worker.own.begin();
  tell(worker, leader);
  assert.deepEqual(leader.takenIn, [], 'it has answered nobody yet');
  tell(leader, worker);
  tell(worker, leader);
  assert.deepEqual(leader.takenIn, ['w1 as a worker']);
  assert.deepEqual(leader.refused, []);
});

test('a call that somebody recorded takes nobody in with a leader that has started since', () => {
  const [leader, worker] = [node('n1', 3), node('w1', 1)];
  worker.own.begin();
  const recorded = [...tell(worker, leader)];
  tell(leader, worker);
  recorded.push(...tell(worker, leader));
  assert.deepEqual(leader.takenIn, ['w1 as a worker'], 'these are the calls that do it');

  const later = node('n1', 4);
  for (const hail of recorded) later.own.hailed(hail);
  assert.deepEqual(later.takenIn, []);
});

test('a call of an older version, which answers nobody, is refused with the reason', () => {
  const leader = node('n1', 3);
  leader.own.hailed({ state: 'empty', nodeId: 'w1', instance: 'i1', sees: {}, wants: 'worker' });
  assert.deepEqual(leader.takenIn, []);
  assert.match(leader.refused.join(), /not a reply to any member/);
});

test('a node that was removed while it runs stays away, whoever is started after that', () => {
  const worker = node('w1', 1);
  worker.follow([LEADER, { ...LEADER, nodeId: 'w1' as never }]);
  worker.follow([LEADER]);
  worker.own.begin();
  worker.own.hailed({ state: 'member', nodeId: 'n1', instance: 'i1', clusterId: 'c', greeting: 'i1.4' });
  assert.deepEqual(worker.said, []);
});

test('a node calls again if the leader that took it in was lost before that was committed', () => {
  const worker = node('w1', 1);
  worker.follow([LEADER, { ...LEADER, nodeId: 'w1' as never }], false);
  worker.own.begin();
  assert.equal(worker.said.length, 0);
  worker.follow([LEADER]);
  worker.pass();
  assert.equal(worker.said.length, 1);
});
