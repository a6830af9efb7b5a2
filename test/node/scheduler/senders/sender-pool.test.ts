import assert from 'node:assert/strict';
import { test } from 'node:test';
import {
  CLAIM_LEASE_MS,
  FAILOVER_GRACE_MS,
  LAG_SAMPLE_INTERVAL_MS,
  NODE_LOST_TIMEOUT_MS,
  SENDER_REPLICATION_LAG_MAX_MS,
} from '../../../../src/node/scheduler/limits.ts';
import { SenderPool } from '../../../../src/node/scheduler/senders/sender-pool.ts';
import type { RaftCore } from '../../../../src/raft/core.ts';
import { createProgress, type Progress } from '../../../../src/raft/progress.ts';
import { type InstanceId, type MemberId, memberId, type NodeId } from '../../../../src/raft/types.ts';
import { EMPTY_META } from '../../../../src/tasks/entities.ts';
import type { Attempt } from '../../../../src/tasks/execution.ts';
import { isFromEarlierIncarnation } from '../../../../src/tasks/runs/claim.ts';

const members = ['n1', 'n2'].map((name) => ({
  nodeId: name as NodeId,
  instance: 'i' as InstanceId,
  kind: 'voter' as const,
}));

/** Creates the sender pool of leader n1, whose peer n2 always responds. */
function createPool(limits?: Readonly<Record<string, number>>) {
  const progress: Progress = createProgress(1, 1_000);
  progress.state = 'replicate';
  progress.hasResponded = true;
  const core = {
    self: memberId('n1' as NodeId, 'i' as InstanceId),
    configuration: { members },
    monotonicMs: 1_000,
    responsiveSinceMs: 0,
    appliedIndex: 100,
    leading: { peers: new Map<MemberId, Progress>([[memberId('n2' as NodeId, 'i' as InstanceId), progress]]) },
  };
  const nodes = Object.fromEntries(
    members.map(({ nodeId }) => [nodeId, { instance: 'i', incarnation: 1, startedAtMs: 0 }]),
  );
  const reported = { start: 1 as number | undefined, isAbsent: false };
  const open: Record<string, number> = {};
  const senders = new SenderPool({
    core: core as unknown as RaftCore,
    meta: () => ({ ...EMPTY_META, nodes }),
    openClaimsOf: (nodeId) => open[nodeId] ?? 0,
    ...(limits === undefined ? {} : { maxInFlightOf: (member: MemberId) => limits[member] ?? 0 }),
    checkAbsent: () => reported.isAbsent,
    isDraining: () => false,
    reportedIncarnationOf: () => reported.start,
  });
  /**
   * Advances the time, with the leader applying `entries` entries per sample, and returns the nodes that get claims.
   */
  function eligibleAfter(passedMs = 0, entries = 0): string {
    for (let passed = 0; passed < passedMs; passed += LAG_SAMPLE_INTERVAL_MS) {
      core.monotonicMs += LAG_SAMPLE_INTERVAL_MS;
      core.appliedIndex += entries;
      progress.lastContactAtMs = core.monotonicMs;
      senders.refresh();
    }
    senders.refresh();
    return senders.nodeIds.join(' ');
  }
  /** Assigns claims until `choose` finds no node, and returns the chosen nodes in order. */
  function fill(choose: () => { readonly nodeId: string } | undefined): string[] {
    const chosen: string[] = [];
    for (let holder = choose(); holder !== undefined; holder = choose()) {
      open[holder.nodeId] = (open[holder.nodeId] ?? 0) + 1;
      chosen.push(holder.nodeId);
    }
    return chosen;
  }
  return { core, progress, eligibleAfter, senders, reported, open, fill };
}

test('a silent node keeps its requests for a claim lease, which starts no earlier than the term', () => {
  const { senders, core } = createPool();
  const holder = { nodeId: 'n2', incarnation: 1, instance: 'i' };
  core.monotonicMs += CLAIM_LEASE_MS - 1;
  assert.equal(senders.statusOf(holder, Infinity), 'suspected');
  core.monotonicMs += 1;
  assert.equal(senders.statusOf(holder, Infinity), 'lost');
  assert.equal(senders.statusOf(holder, CLAIM_LEASE_MS - 1), 'suspected');
});

test('a node that reconnects to NATS counts as absent only once it is also silent', () => {
  const { senders, core, reported } = createPool();
  const holder = { nodeId: 'n2', incarnation: 1, instance: 'i' };
  reported.isAbsent = true;
  assert.equal(senders.statusOf(holder, 0), 'alive');
  core.monotonicMs += NODE_LOST_TIMEOUT_MS;
  assert.equal(senders.statusOf(holder, 0), 'absent');
});

test('a restarted node is assigned no runs until its restart is recorded in the log', () => {
  const { eligibleAfter, reported } = createPool();
  assert.equal(eligibleAfter(), 'n1 n2');
  reported.start = 2;
  assert.equal(eligibleAfter(), 'n1');
  reported.start = undefined;
  assert.equal(eligibleAfter(), 'n1 n2', 'a transport may not report incarnations');
});

test('a node with too much replication lag is assigned no runs until it has caught up', () => {
  const { core, progress, eligibleAfter } = createPool();
  progress.appliedIndex = 100;
  assert.equal(eligibleAfter(), 'n1 n2');
  // The cluster is idle. A node that has applied every entry has no lag, however long ago that was.
  assert.equal(eligibleAfter(10 * SENDER_REPLICATION_LAG_MAX_MS), 'n1 n2');
  assert.equal(eligibleAfter(SENDER_REPLICATION_LAG_MAX_MS / 2, 7), 'n1 n2', 'a short lag is tolerated');
  assert.equal(eligibleAfter(SENDER_REPLICATION_LAG_MAX_MS, 7), 'n1');
  assert.equal(eligibleAfter(20 * SENDER_REPLICATION_LAG_MAX_MS, 7), 'n1');
  progress.appliedIndex = core.appliedIndex - 7;
  assert.equal(eligibleAfter(), 'n1 n2');
  // The node applies entries, but keeps lagging.
  progress.appliedIndex = core.appliedIndex;
  eligibleAfter(2 * SENDER_REPLICATION_LAG_MAX_MS, 1);
  progress.appliedIndex += 5;
  assert.equal(eligibleAfter(), 'n1');
});

test('a node that has not responded to this leader yet is assigned no runs, but is not declared lost', () => {
  const { progress, eligibleAfter, senders } = createPool();
  const holder = { nodeId: 'n2', incarnation: 1, instance: 'i' };
  progress.hasResponded = false;
  assert.equal(eligibleAfter(), 'n1');
  assert.equal(senders.statusOf(holder, 0), 'alive');
  progress.hasResponded = true;
  assert.equal(eligibleAfter(), 'n1 n2');
});

test('a node that was unresponsive before the election is suspected, but is not assumed to have restarted', () => {
  const { core, progress, eligibleAfter, senders } = createPool();
  const holder = { nodeId: 'n2', incarnation: 1, instance: 'i' };
  progress.hasResponded = false;
  progress.lastContactAtMs = core.monotonicMs - NODE_LOST_TIMEOUT_MS;
  assert.deepEqual([senders.statusOf(holder, 0), senders.isDeadIncarnation(holder)], ['suspected', false]);
  assert.deepEqual(
    [senders.statusOf({ ...holder, incarnation: 0 }, 0), senders.isDeadIncarnation({ ...holder, incarnation: 0 })],
    ['lost', true],
  );
  assert.equal(eligibleAfter(), 'n1');
});

test('after its own process stalls, a leader declares no node lost until it has had time to read pending messages', () => {
  const { core, progress, senders } = createPool();
  const holder = { nodeId: 'n2', incarnation: 1, instance: 'i' };
  const stall = (ms: number): void => {
    core.monotonicMs += ms;
    core.responsiveSinceMs = core.monotonicMs;
  };
  stall(2 * NODE_LOST_TIMEOUT_MS);
  assert.equal(senders.statusOf(holder, 0), 'alive');
  assert.equal(senders.statusOf({ ...holder, incarnation: 0 }, 0), 'lost', 'a dead incarnation is lost immediately');
  core.monotonicMs += FAILOVER_GRACE_MS - 1;
  assert.equal(senders.statusOf(holder, 0), 'alive');
  core.monotonicMs += 1;
  assert.equal(senders.statusOf(holder, 0), 'suspected', 'no message was pending');
  progress.lastContactAtMs = core.monotonicMs;
  stall(2 * NODE_LOST_TIMEOUT_MS);
  progress.lastContactAtMs = core.monotonicMs;
  core.monotonicMs += FAILOVER_GRACE_MS;
  assert.equal(senders.statusOf(holder, 0), 'alive');
});

test('a node that is receiving a snapshot is assigned no runs', () => {
  const { core, progress, eligibleAfter } = createPool();
  progress.appliedIndex = core.appliedIndex;
  progress.state = 'snapshot';
  assert.equal(eligibleAfter(), 'n1');
  progress.state = 'replicate';
  assert.equal(eligibleAfter(), 'n1 n2');
});

test('a run claimed by another data directory instance counts as lost, even with the same node id and incarnation', () => {
  const { senders } = createPool();
  const holder = { nodeId: 'n2', incarnation: 1 };
  assert.equal(senders.statusOf({ ...holder, instance: 'i' }, 0), 'alive');
  assert.equal(senders.statusOf({ ...holder, instance: 'j' }, 0), 'lost');
  assert.equal(senders.statusOf({ ...holder, incarnation: 2, instance: 'i' }, 0), 'lost');
  // A claim from before entry version 3, which does not name the instance.
  assert.equal(senders.statusOf(holder, 0), 'alive');
});

test('a claim on a run records the data directory instance id of the claiming node', () => {
  const { senders } = createPool();
  assert.deepEqual(senders.firstWithRoom(), { nodeId: 'n1', incarnation: 1, instance: 'i' });
});

test('a claim without an instance id is attributed to an earlier process if it predates the node’s latest start', () => {
  const meta = { ...EMPTY_META, nodes: { n2: { instance: 'i', incarnation: 1, startedAtMs: 500 } } };
  const attemptAt = (claimedAtMs: number, instance?: string): Attempt =>
    ({ nodeId: 'n2', incarnation: 1, claimedAtMs, ...(instance === undefined ? {} : { instance }) }) as Attempt;
  assert.equal(isFromEarlierIncarnation(attemptAt(499), meta), true);
  assert.equal(isFromEarlierIncarnation(attemptAt(500), meta), false);
  assert.equal(isFromEarlierIncarnation(attemptAt(499, 'i'), meta), false);
});

test('the leader is assigned up to two runs per concurrency slot, and other voters add no slots', () => {
  const { senders, open, fill } = createPool({ 'n1/i': 4, 'n2/i': 20 });
  fill(() => senders.firstWithRoom());
  assert.deepEqual([open, senders.slots], [{ n1: 8 }, 4]);
});
