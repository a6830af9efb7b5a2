import assert from 'node:assert/strict';
import { test } from 'node:test';
import type { SubmitOutcome } from '../../../src/node/rpc/outcomes.ts';
import type { PutTask, TaskDraft } from '../../../src/tasks/decide/command.ts';
import { by, committedTaskIdOf, followerOf, leaderOf, withCluster } from '../../harness/cluster-actions.ts';
import type { ClusterNode } from '../../harness/memory-cluster.ts';
import { NEVER_DUE } from '../../harness/schedules.ts';
import { draft } from '../../tasks/scenario.ts';

const put = (
  { node }: ClusterNode,
  changes: Partial<TaskDraft> = {},
  version: PutTask['version'] = null,
): Promise<SubmitOutcome> =>
  node.submit({ type: 'PutTask', draft: { ...draft({ schedule: NEVER_DUE, ...changes }), key: 'k' }, version }, by);
const resultOf = (outcome: SubmitOutcome) =>
  outcome.outcome === 'committed' ? outcome.put?.result : JSON.stringify(outcome);

async function tasksOf({ node }: ClusterNode) {
  const read = await node.read('tasks', { filter: { key: { key: 'k' } }, after: null, limit: 100 });
  assert.ok(read.ok);
  return read.value;
}

test('concurrent puts of one key on all nodes create a single task', () =>
  withCluster(async (cluster) => {
    const callers = Array.from({ length: 30 }, (_, at) => cluster.nodes()[at % 3] as ClusterNode);
    const outcomes = await Promise.all(callers.map((one) => put(one)));
    assert.equal(new Set(outcomes.map(committedTaskIdOf)).size, 1);
    assert.deepEqual(outcomes.map(resultOf).toSorted(), ['created', ...Array.from({ length: 29 }, () => 'unchanged')]);
    assert.equal((await tasksOf(followerOf(cluster))).length, 1);
  }));

test('exactly one of several create-only puts of a key succeeds, even during a failover', () =>
  withCluster(async (cluster) => {
    const create = (one: ClusterNode, at: number) => put(one, { name: `caller ${at}` }, { noneMatch: 'any' });
    const leader = leaderOf(cluster);
    const followers = cluster.nodes().filter((one) => one !== leader);
    const creations = [...followers, ...followers, ...followers].map(create);
    leader.kill();
    const outcomes = await Promise.all(creations);
    const results = outcomes.map((one) => (one.outcome === 'refused' ? one.refusal.code : resultOf(one)));
    assert.deepEqual(results.toSorted(), ['created', ...Array.from({ length: 5 }, () => 'version_mismatch')]);
    const [task] = await tasksOf(followers[0] as ClusterNode);
    assert.equal(task?.definition.name, `caller ${results.indexOf('created')}`);
  }));

test('a put that changes nothing appends no log entry, on any node', () =>
  withCluster(async (cluster) => {
    const follower = followerOf(cluster);
    await put(follower);
    const before = leaderOf(cluster).entries().length;
    for (const one of cluster.nodes()) assert.equal(resultOf(await put(one)), 'unchanged');
    assert.equal(leaderOf(cluster).entries().length, before);
    const changed = await put(follower, { name: 'n' });
    assert.ok(changed.outcome === 'committed');
    assert.deepEqual(changed.put, { result: 'changed', changed: ['name'] });
  }));

test('concurrent puts of one key during a failover create a single task', () =>
  withCluster(async (cluster) => {
    const leader = leaderOf(cluster);
    const followers = cluster.nodes().filter((one) => one !== leader);
    const puts = [...followers, ...followers].map((one) => put(one));
    leader.kill();
    const outcomes = await Promise.all(puts);
    assert.equal(new Set(outcomes.map(committedTaskIdOf)).size, 1, JSON.stringify(outcomes));
    assert.equal((await tasksOf(followers[0] as ClusterNode)).length, 1);
  }));

test('creating or renaming a task with a key in use is rejected with the holder’s task id, until that task is cancelled', () =>
  withCluster(async (cluster) => {
    const { node } = followerOf(cluster);
    const create = (changes: Partial<TaskDraft>) =>
      node.submit({ type: 'CreateTask', draft: draft({ schedule: NEVER_DUE, ...changes }), idempotency: null }, by);
    const keyed = committedTaskIdOf(await create({ key: 'k' }));
    const other = committedTaskIdOf(await create({ key: 'other' }));
    const change = { type: 'UpdateTask', taskId: other, version: null, changes: { key: 'k' } } as const;
    for (const outcome of [await create({ key: 'k' }), await node.submit(change, by)]) {
      assert.ok(outcome.outcome === 'refused', JSON.stringify(outcome));
      assert.deepEqual([outcome.refusal.code, outcome.refusal.taskId], ['key_taken', keyed]);
    }
    await node.submit({ type: 'CancelTask', taskId: keyed, version: null }, by);
    assert.equal((await node.submit(change, by)).outcome, 'committed');
    const found = await node.read('task', { key: 'k' });
    assert.ok(found.ok && found.value?.taskId === other);
    const former = await node.read('task', { key: 'other' });
    assert.ok(former.ok && former.value === undefined);
  }));
