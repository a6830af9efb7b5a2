import assert from 'node:assert/strict';
import { test } from 'node:test';
import { Senders } from '../../../src/node/due/senders.ts';
import { CLAIM_LAG_MS_MAX, LAG_SAMPLE_MS, NODE_LOST_MS, PLAN_B_LOOK_MS } from '../../../src/node/limits.ts';
import type { RaftCore } from '../../../src/raft/core.ts';
import { createProgress, type Progress } from '../../../src/raft/progress.ts';
import { type InstanceId, type MemberId, memberId, type NodeId } from '../../../src/raft/types.ts';
import { isFromEarlierIncarnation } from '../../../src/tasks/claim.ts';
import type { StateMeta } from '../../../src/tasks/entities.ts';
import type { Attempt } from '../../../src/tasks/execution.ts';

const members = ['n1', 'n2'].map((name) => ({
  nodeId: name as NodeId,
  instance: 'i' as InstanceId,
  kind: 'voter' as const,
}));

/** n1 leads, and n2 is always heard from. */
function leading(limits?: Readonly<Record<string, number>>) {
  const progress: Progress = createProgress(1, 1_000);
  progress.state = 'replicate';
  progress.hasResponded = true;
  const core = {
    self: memberId('n1' as NodeId, 'i' as InstanceId),
    configuration: { members, featureLevel: 3 },
    monotonicMs: 1_000,
    responsiveSinceMs: 0,
    appliedIndex: 100,
    leading: { peers: new Map<MemberId, Progress>([[memberId('n2' as NodeId, 'i' as InstanceId), progress]]) },
  };
  const nodes = Object.fromEntries(
    members.map(({ nodeId }) => [nodeId, { instance: 'i', incarnation: 1, startedAtMs: 0 }]),
  );
  const heard: { start: number | undefined } = { start: 1 };
  const open: Record<string, number> = {};
  const senders = new Senders({
    core: core as unknown as RaftCore,
    meta: () => ({ nodes }) as unknown as StateMeta,
    openOf: (nodeId) => open[nodeId] ?? 0,
    ...(limits === undefined ? {} : { maxInFlightOf: (member: MemberId) => limits[member] ?? 0 }),
    isRetired: () => false,
    startOf: () => heard.start,
  });
  /** The nodes that are given claims after some time in which n2 applied this many entries. */
  function given(passedMs = 0, entries = 0): string {
    for (let passed = 0; passed < passedMs; passed += LAG_SAMPLE_MS) {
      core.monotonicMs += LAG_SAMPLE_MS;
      core.appliedIndex += entries;
      progress.lastContactAtMs = core.monotonicMs;
      senders.look();
    }
    senders.look();
    return [...new Set([senders.next()?.nodeId, senders.next()?.nodeId])].sort().join(' ');
  }
  /** Assigns claims until `choose` finds no node, and returns the chosen nodes in order. */
  function fill(choose: () => { readonly nodeId: string } | null): string[] {
    const chosen: string[] = [];
    for (let holder = choose(); holder !== null; holder = choose()) {
      open[holder.nodeId] = (open[holder.nodeId] ?? 0) + 1;
      chosen.push(holder.nodeId);
    }
    return chosen;
  }
  return { core, progress, given, senders, heard, open, fill };
}

test('nodes take turns, and who may not have one is passed over', () => {
  const { senders } = leading();
  senders.look();
  const next = (mayHave?: (nodeId: string) => boolean) => senders.next(mayHave)?.nodeId;
  assert.deepEqual([next(), next()].sort(), ['n1', 'n2']);
  const isOther = (nodeId: string): boolean => nodeId === 'n2';
  assert.deepEqual([next(isOther), next(isOther)], ['n2', 'n2']);
  assert.equal(
    next(() => false),
    undefined,
  );
  assert.deepEqual([senders.there, senders.count], [2, 2]);
});

test('a node that has restarted gets no claims until its new start is known', () => {
  const { given, heard } = leading();
  assert.equal(given(), 'n1 n2');
  heard.start = 2;
  assert.equal(given(), 'n1');
  heard.start = undefined;
  assert.equal(given(), 'n1 n2', 'a transport may not tell');
});

test('a node that is behind for longer than a moment gets no claims, until it has caught up', () => {
  const { core, progress, given } = leading();
  progress.appliedIndex = 100;
  assert.equal(given(), 'n1 n2');
  // Nothing happens in the cluster. A node that has applied everything is not behind, however long ago that was.
  assert.equal(given(10 * CLAIM_LAG_MS_MAX), 'n1 n2');
  assert.equal(given(CLAIM_LAG_MS_MAX / 2, 7), 'n1 n2', 'a moment');
  assert.equal(given(CLAIM_LAG_MS_MAX, 7), 'n1');
  assert.equal(given(20 * CLAIM_LAG_MS_MAX, 7), 'n1');
  progress.appliedIndex = core.appliedIndex - 7;
  assert.equal(given(), 'n1 n2');
  // It applies entries, but stays behind.
  progress.appliedIndex = core.appliedIndex;
  given(2 * CLAIM_LAG_MS_MAX, 1);
  progress.appliedIndex += 5;
  assert.equal(given(), 'n1');
});

test('a node that has not answered this leader yet is not lost, and gets no claims', () => {
  const { progress, given, senders } = leading();
  const held = { nodeId: 'n2', incarnation: 1, instance: 'i' };
  progress.hasResponded = false;
  assert.equal(given(), 'n1');
  assert.equal(senders.isLost(held), false);
  progress.hasResponded = true;
  assert.equal(given(), 'n1 n2');
});

test('a node that was silent before this one led is lost, and its start is not over', () => {
  const { core, progress, given, senders } = leading();
  const held = { nodeId: 'n2', incarnation: 1, instance: 'i' };
  progress.hasResponded = false;
  progress.lastContactAtMs = core.monotonicMs - NODE_LOST_MS;
  assert.deepEqual([senders.isLost(held), senders.isOver(held)], [true, false]);
  assert.deepEqual(
    [senders.isLost({ ...held, incarnation: 0 }), senders.isOver({ ...held, incarnation: 0 })],
    [true, true],
  );
  assert.equal(given(), 'n1');
});

test('after a stall of its own, a leader takes nobody for lost before it has read what they said meanwhile', () => {
  const { core, progress, senders } = leading();
  const held = { nodeId: 'n2', incarnation: 1, instance: 'i' };
  const stalls = (ms: number): void => {
    core.monotonicMs += ms;
    core.responsiveSinceMs = core.monotonicMs;
  };
  stalls(2 * NODE_LOST_MS);
  assert.equal(senders.isLost(held), false);
  assert.equal(senders.isLost({ ...held, incarnation: 0 }), true, 'of a start that is over there is nothing to hear');
  core.monotonicMs += PLAN_B_LOOK_MS - 1;
  assert.equal(senders.isLost(held), false);
  core.monotonicMs += 1;
  assert.equal(senders.isLost(held), true, 'there was nothing to read');
  progress.lastContactAtMs = core.monotonicMs;
  stalls(2 * NODE_LOST_MS);
  progress.lastContactAtMs = core.monotonicMs;
  core.monotonicMs += PLAN_B_LOOK_MS;
  assert.equal(senders.isLost(held), false);
});

test('a node that takes a snapshot gets no claims', () => {
  const { core, progress, given } = leading();
  progress.appliedIndex = core.appliedIndex;
  progress.state = 'snapshot';
  assert.equal(given(), 'n1');
  progress.state = 'replicate';
  assert.equal(given(), 'n1 n2');
});

test('a claim of another instance under the same name and number is lost, though its node is there', () => {
  const { senders } = leading();
  const held = { nodeId: 'n2', incarnation: 1 };
  assert.equal(senders.isLost({ ...held, instance: 'i' }), false);
  assert.equal(senders.isLost({ ...held, instance: 'j' }), true);
  assert.equal(senders.isLost({ ...held, incarnation: 2, instance: 'i' }), true);
  // A claim from before entry version 3, which does not name the instance.
  assert.equal(senders.isLost(held), false);
});

test('a claim names the instance of its node', () => {
  const { senders } = leading();
  assert.deepEqual(senders.next(), { nodeId: 'n2', incarnation: 1, instance: 'i' });
});

test('an open claim that names no instance is of an earlier start when it is older than the one that is known', () => {
  const meta = { nodes: { n2: { instance: 'i', incarnation: 1, startedAtMs: 500 } } } as unknown as StateMeta;
  const made = (claimedAtMs: number, instance?: string): Attempt =>
    ({ nodeId: 'n2', incarnation: 1, claimedAtMs, ...(instance === undefined ? {} : { instance }) }) as Attempt;
  assert.equal(isFromEarlierIncarnation(made(499), meta), true);
  assert.equal(isFromEarlierIncarnation(made(500), meta), false);
  assert.equal(isFromEarlierIncarnation(made(499, 'i'), meta), false);
});

test('a limit with a rate stays with its node as long as that is fit and has answers, and goes to the leader last', () => {
  const { senders, progress } = leading();
  const steady = (before?: string, isFailing = false) => {
    senders.look();
    return senders.steady('mail', before, isFailing)?.nodeId;
  };
  assert.deepEqual([steady(), steady('n2'), steady('n1')], ['n2', 'n2', 'n1']);
  assert.deepEqual([steady('n2', true), steady('n1', true)], ['n1', 'n2']);
  progress.hasResponded = false;
  assert.deepEqual([steady(), steady('n2'), steady('n1', true)], ['n1', 'n1', 'n1']);
});

test('a node gets two claims per slot, and nodes with a free slot come first', () => {
  const { senders, open, fill } = leading({ 'n1/i': 4, 'n2/i': 20 });
  const chosen = fill(() => senders.next());
  assert.deepEqual(open, { n1: 8, n2: 40 });
  assert.equal(chosen.slice(0, 24).filter((nodeId) => nodeId === 'n1').length, 4);
  fill(() => senders.steady('limit', undefined, false));
  assert.deepEqual(open, { n1: 16, n2: 80 }, 'a rate limit stays with its node for longer');
});

test('a node gets one claim ahead of time per slot', () => {
  const { senders, open, fill } = leading({ 'n1/i': 4, 'n2/i': 20 });
  fill(() => senders.nextAhead());
  assert.deepEqual(open, { n1: 4, n2: 20 });
});

test('slots is the sum of the limits of the nodes that get claims', () => {
  assert.equal(leading().senders.slots, 1_024);
  const { senders, heard } = leading({ 'n1/i': 4, 'n2/i': 20 });
  assert.equal(senders.slots, 24);
  heard.start = 2;
  senders.look();
  assert.equal(senders.slots, 4);
});
