import assert from 'node:assert/strict';
import { test } from 'node:test';
import { BREAKERS_MAX, CLAIMS_PER_SLOT, DETOUR_MS } from '../../../../src/node/scheduler/limits.ts';
import type { TargetQueueKey } from '../../../../src/node/scheduler/queues/queue-key.ts';
import { SenderAssigner } from '../../../../src/node/scheduler/senders/sender-assigner.ts';
import { SenderPool } from '../../../../src/node/scheduler/senders/sender-pool.ts';
import type { RaftCore } from '../../../../src/raft/core.ts';
import { SENDER_NODE } from '../../../../src/raft/types.ts';
import { EMPTY_META } from '../../../../src/tasks/entities.ts';
import { createSteppedClock } from '../../../support/stepped-clock.ts';

const VOTERS = ['n1', 'n2', 'n3'];
const SLOTS = 10;
const TARGET = 'https://api.example';
const HOSTS = Array.from({ length: 1_200 }, (_, index) => `https://host-${index}.example`);
const PORTS = HOSTS.map((_, index) => `http://127.0.0.1:${9_000 + index}`);

const keyOf = (target: string, limit: string | null = null) => ({ target, app: null, limit }) as TargetQueueKey;

/** Creates the assigner of a leader whose peers all respond. Only the limit `paced` has a rate. */
function createAssigner(senderNodes: readonly string[] = [], leader = 'n1') {
  const names = [...VOTERS, ...senderNodes];
  const members = names.map((nodeId) => ({
    nodeId,
    instance: 'i',
    kind: VOTERS.includes(nodeId) ? 'voter' : SENDER_NODE,
  }));
  const nodes = Object.fromEntries(names.map((nodeId) => [nodeId, { instance: 'i', incarnation: 1, startedAtMs: 0 }]));
  const peers = new Map(
    names.map((nodeId) => [`${nodeId}/i`, { hasResponded: true, lastContactAtMs: 0, appliedIndex: 0 }]),
  );
  const core = { self: `${leader}/i`, configuration: { members }, leading: { peers }, monotonicMs: 0, appliedIndex: 0 };
  const drained: string[] = [];
  const openClaims: Record<string, number> = {};
  const failingNodes = new Set<string | undefined>();
  const clock = createSteppedClock(0);
  const senders = new SenderPool({
    core: core as unknown as RaftCore,
    meta: () => ({ ...EMPTY_META, nodes, drained }),
    openClaimsOf: (nodeId) => openClaims[nodeId] ?? 0,
    isDraining: () => false,
    reportedIncarnationOf: () => undefined,
    checkAbsent: () => false,
    maxInFlightOf: () => SLOTS,
  });
  const assigner = new SenderAssigner({
    self: { nodeId: leader, incarnation: 1, instance: 'i' },
    senders,
    limits: {
      hasRate: (limit) => limit === 'paced',
      isFailing: (_, nodeId) => failingNodes.has(nodeId),
    },
    clock,
  });
  function senderOf(target: string, limit: string | null = null): string | undefined {
    senders.refresh();
    return assigner.assign(keyOf(target, limit))?.nodeId;
  }
  const place = (targets = HOSTS, limit: string | null = null) => targets.map((target) => senderOf(target, limit));
  return { assigner, clock, drained, openClaims, failingNodes, senderOf, place };
}

function assertEven(placed: readonly (string | undefined)[], nodeIds: readonly string[]): void {
  assert.deepEqual(new Set(placed), new Set(nodeIds));
  for (const [nodeId, { length }] of Map.groupBy(placed, (one) => one))
    assert.ok(
      Math.abs((length * nodeIds.length) / placed.length - 1) < 0.25,
      `${nodeId} has ${length} of ${placed.length} targets among ${nodeIds}`,
    );
}

test('without sender nodes the leader gets every target, and one other voter does while it is drained', () => {
  const { place, drained } = createAssigner([], 'n2');
  assertEven(place(), ['n2']);
  drained.push('n2');
  assertEven(place(), ['n1']);
});

test('the leader and the sender nodes share the targets evenly, even if all names are similar', () => {
  for (const prefix of ['w', 'xcron-worker-'])
    for (const length of [1, 2, 3, 7]) {
      const senderNodes = Array.from({ length }, (_, index) => prefix + index);
      for (const targets of [HOSTS, PORTS])
        assertEven(createAssigner(senderNodes).place(targets), ['n1', ...senderNodes]);
    }
});

test('an election moves no target to or from a sender node', () => {
  const before = createAssigner(['w1', 'w2'], 'n1').place();
  const after = createAssigner(['w1', 'w2'], 'n3').place();
  assert.deepEqual(
    after,
    before.map((nodeId) => (nodeId === 'n1' ? 'n3' : nodeId)),
  );
});

test('only the targets of an ineligible sender node move, evenly to the others, and they return with it', () => {
  const { place, drained } = createAssigner(['w1', 'w2', 'w3']);
  const before = place();
  drained.push('w2');
  const moved = place().filter((nodeId, index) => nodeId !== before[index]);
  assert.equal(moved.length, before.filter((nodeId) => nodeId === 'w2').length);
  assertEven(moved, ['n1', 'w1', 'w3']);
  drained.pop();
  assert.deepEqual(place(), before);
});

test('the targets of a full node overflow to one with free slots, but never to a follower', () => {
  const { place, openClaims, senderOf } = createAssigner(['w1']);
  openClaims.w1 = SLOTS;
  assertEven(place(), ['n1']);
  openClaims.n1 = SLOTS;
  assertEven(place(), ['n1', 'w1']);
  openClaims.n1 = CLAIMS_PER_SLOT * SLOTS;
  openClaims.w1 = CLAIMS_PER_SLOT * SLOTS;
  assert.equal(senderOf(TARGET), undefined);
});

test('the leader sends for a rate limit even when it is full, and a limit without a rate moves no target', () => {
  const { place, openClaims } = createAssigner(['w1']);
  assert.deepEqual(place(HOSTS, 'unpaced'), place());
  openClaims.n1 = CLAIMS_PER_SLOT * SLOTS;
  assertEven(place(HOSTS, 'paced'), ['n1']);
});

test('only a connection failure of the current sender moves a target, to each node in turn', () => {
  const { assigner, senderOf } = createAssigner();
  function fail(nodeId: string, isUnreachable = true): string | undefined {
    assigner.onFailure(keyOf(TARGET), nodeId, isUnreachable);
    return senderOf(TARGET);
  }
  assert.deepEqual([fail('n1', false), fail('n2'), fail('n1')], ['n1', 'n1', 'n2']);
  assert.equal(senderOf('https://other.example'), 'n1');
  assert.deepEqual([fail('n2'), fail('n1'), fail('n3')], ['n3', 'n3', 'n1']);
});

test('a detour expires, and is not taken while its node is ineligible', () => {
  const { assigner, senderOf, clock, drained } = createAssigner();
  assigner.onFailure(keyOf(TARGET), 'n1', true);
  drained.push('n2');
  assert.equal(senderOf(TARGET), 'n1');
  drained.pop();
  clock.pass(DETOUR_MS - 1);
  assert.equal(senderOf(TARGET), 'n2');
  clock.pass(1);
  assert.equal(senderOf(TARGET), 'n1');
});

test('a successful probe leads a detour to the leader, but moves no target that has none', () => {
  const { assigner, senderOf, place } = createAssigner(['w1', 'w2']);
  const target = HOSTS[place().indexOf('w1')] ?? '';
  assigner.onProbeSucceeded(target);
  assert.equal(senderOf(target), 'w1');
  assigner.onFailure(keyOf(target), 'w1', true);
  assert.equal(senderOf(target), 'w2');
  assigner.onProbeSucceeded(target);
  assert.equal(senderOf(target), 'n1');
});

test('a rate limit takes a detour as a whole, and only when none of its targets responds', () => {
  const { assigner, senderOf, place, failingNodes } = createAssigner();
  assigner.onFailure(keyOf(TARGET, 'paced'), 'n1', true);
  assert.equal(senderOf(TARGET, 'paced'), 'n1');
  failingNodes.add('n1');
  assigner.onFailure(keyOf(TARGET, 'paced'), 'n1', true);
  assertEven(place(HOSTS, 'paced'), ['n2']);
  assert.equal(senderOf(TARGET), 'n1');
});

test('the number of detours is bounded, and the oldest is dropped first (I10)', () => {
  const { assigner, place } = createAssigner();
  const targets = Array.from({ length: BREAKERS_MAX + 1 }, (_, index) => `https://down-${index}.example`);
  for (const target of targets) assigner.onFailure(keyOf(target), 'n1', true);
  assert.deepEqual(place(targets.slice(0, 2)), ['n1', 'n2']);
});
