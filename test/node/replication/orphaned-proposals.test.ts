import assert from 'node:assert/strict';
import { test } from 'node:test';
import { NO_LEADER_WAIT_MS } from '../../../src/node/replication/limits.ts';
import { OrphanedProposals } from '../../../src/node/replication/proposal-queue.ts';
import type { ApplyResult } from '../../../src/tasks/log/entry.ts';
import { decodeCreatedTasks } from '../../../src/tasks/log/entry-codec.ts';
import { committedTaskIdOf, leaderOf, submitCreateTask } from '../../harness/cluster-actions.ts';
import type { ClusterNode, MemoryCluster } from '../../harness/memory-cluster.ts';
import { type VirtualTime, withSteppedCluster } from '../../harness/stepped-cluster.ts';

const APPLIED: ApplyResult = { applied: true };
const FAILED: ApplyResult = { applied: false, failed: { type: 'key-is-free', key: 'k' } };
const OUTCOME_NAMES = { applied: 'done', 'not-applied': 'a no-op', refused: 'never', unknown: 'unknown' };

/** Two decisions in entry 7 of term 3, and one in entry 8. */
function createOrphans(): { readonly orphans: OrphanedProposals; readonly outcomes: string[] } {
  const orphans = new OrphanedProposals();
  const outcomes: string[] = [];
  for (const [index, at] of [
    [7, 0],
    [7, 1],
    [8, 0],
  ] as const) {
    const name = `${index}.${at}`;
    orphans.add({ index, term: 3, at, settle: ({ kind }) => outcomes.push(`${name} ${OUTCOME_NAMES[kind]}`) });
  }
  return { orphans, outcomes };
}

test('a proposal of a deposed leader gets its result when its entry commits at the same index and term', () => {
  const { orphans, outcomes } = createOrphans();
  orphans.onCommitted(6, 3, []);
  assert.deepEqual(outcomes, []);
  orphans.onCommitted(7, 3, [APPLIED, FAILED]);
  assert.deepEqual(outcomes, ['7.0 done', '7.1 a no-op']);
  orphans.onCommitted(8, 3, [APPLIED]);
  assert.deepEqual(outcomes, ['7.0 done', '7.1 a no-op', '8.0 done']);
  assert.ok(orphans.isEmpty);
});

test('known bug 22: a deposed leader’s proposal is discarded if another entry commits at its index, or a later term before it', () => {
  const replaced = createOrphans();
  replaced.orphans.onCommitted(7, 2, [APPLIED, APPLIED]);
  // An entry of an earlier term does not yet determine the outcome of the entries after it.
  assert.deepEqual(replaced.outcomes, ['7.0 never', '7.1 never']);
  const cut = createOrphans();
  cut.orphans.onCommitted(6, 4, []);
  assert.deepEqual(cut.outcomes, ['7.0 never', '7.1 never', '8.0 never']);
  assert.ok(cut.orphans.isEmpty);
});

test('pending proposals of a deposed leader resolve as unknown after NO_LEADER_WAIT_MS without a leader', () => {
  const { orphans, outcomes } = createOrphans();
  orphans.poll(false, 1_000);
  orphans.poll(true, 2_000);
  orphans.poll(false, 3_000);
  orphans.poll(false, 3_000 + NO_LEADER_WAIT_MS - 1);
  assert.deepEqual(outcomes, []);
  orphans.poll(false, 3_000 + NO_LEADER_WAIT_MS);
  assert.deepEqual(outcomes, ['7.0 unknown', '7.1 unknown', '8.0 unknown']);
  assert.ok(orphans.isEmpty);
});

test('pending proposals of a deposed leader resolve as unknown when a snapshot replaces the log', () => {
  const { orphans, outcomes } = createOrphans();
  orphans.resolveAllUnknown();
  assert.deepEqual(outcomes, ['7.0 unknown', '7.1 unknown', '8.0 unknown']);
  assert.ok(orphans.isEmpty);
});

const othersOf = (cluster: MemoryCluster, { nodeId }: ClusterNode): readonly ClusterNode[] =>
  cluster.nodes().filter((one) => one.nodeId !== nodeId);

const countCreations = (node: ClusterNode): number =>
  node.entries().flatMap((text) => [...decodeCreatedTasks(text, 0)]).length;

const waitForNewLeader = (cluster: MemoryCluster, time: VirtualTime, oldLeader: ClusterNode): Promise<void> =>
  time.until(
    () => othersOf(cluster, oldLeader).some(({ node }) => node.status().role === 'leader'),
    () => 'no new leader',
  );

test('a deposed leader acknowledges a replicated write once the next leader commits it, without a duplicate', () =>
  withSteppedCluster(async (cluster, time) => {
    const oldLeader = leaderOf(cluster);
    // One-way partition: the old leader can send but not receive.
    for (const other of othersOf(cluster, oldLeader)) cluster.network.cut(other.self, oldLeader.self);
    const response = submitCreateTask(oldLeader, '0 0 1 1 *');
    await time.until(
      () => othersOf(cluster, oldLeader).every((other) => countCreations(other) === 1),
      () => 'the followers do not have the entry',
    );
    await waitForNewLeader(cluster, time, oldLeader);
    cluster.network.heal();
    committedTaskIdOf(await response);
    for (const node of cluster.nodes()) assert.equal(countCreations(node), 1);
  }));

test('a write that only the deposed leader had is retried with the next leader and applied once', () =>
  withSteppedCluster(async (cluster, time) => {
    const oldLeader = leaderOf(cluster);
    for (const other of othersOf(cluster, oldLeader)) {
      cluster.network.cut(other.self, oldLeader.self);
      cluster.network.cut(oldLeader.self, other.self);
    }
    const response = submitCreateTask(oldLeader, '0 0 1 1 *');
    await time.until(
      () => countCreations(oldLeader) === 1,
      () => 'the entry is not in the log',
    );
    await waitForNewLeader(cluster, time, oldLeader);
    cluster.network.heal();
    const taskId = committedTaskIdOf(await response);
    await time.until(
      () => cluster.nodes().every((node) => countCreations(node) === 1),
      () => JSON.stringify(cluster.nodes().map(countCreations)),
    );
    const read = await oldLeader.node.read('task', taskId);
    assert.ok(read.ok && read.value?.taskId === taskId);
  }));
