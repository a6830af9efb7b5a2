import assert from 'node:assert/strict';
import { test } from 'node:test';
import type { BulkItemOutcome, WriteCommand } from '../../../src/node/rpc/outcomes.ts';
import { RPC_BATCH_TASKS_MAX } from '../../../src/node/service/limits.ts';
import type { CreateTask } from '../../../src/tasks/decide/command.ts';
import {
  by,
  committedTaskIdOf,
  followerOf,
  leaderOf,
  submitCreateTask,
  withCluster,
} from '../../harness/cluster-actions.ts';
import type { ClusterNode, MemoryCluster } from '../../harness/memory-cluster.ts';
import { NEVER_DUE } from '../../harness/schedules.ts';
import { until } from '../../harness/wait.ts';
import { draft } from '../../tasks/scenario.ts';

/** Bulk writes that are submitted to a follower. */

const createCommand = (name: string, more = {}): CreateTask => ({
  type: 'CreateTask',
  draft: draft({ schedule: NEVER_DUE, name, ...more }),
  idempotency: null,
});
const put = (key: string): WriteCommand => ({
  type: 'PutTask',
  draft: { ...draft({ schedule: NEVER_DUE, name: key }), key },
  version: null,
});
const namesFrom = (count: number): readonly string[] => Array.from({ length: count }, (_, at) => `t${at}`);

/** A follower learns from the leader's first response that the leader supports bulk RPCs. */
async function getBulkReadyFollower(cluster: MemoryCluster): Promise<ClusterNode> {
  const follower = followerOf(cluster);
  committedTaskIdOf(await submitCreateTask(follower, NEVER_DUE));
  return follower;
}

/** Lists the task names in id order, without the task that `getBulkReadyFollower` created. */
async function namesOn({ node }: ClusterNode): Promise<readonly string[]> {
  const read = await node.read('tasks', { filter: {}, after: null, limit: 1_000 });
  assert.ok(read.ok);
  return read.value.flatMap(({ definition: { name } }) => (name === null ? [] : [name]));
}

async function namesOf({ node }: ClusterNode, outcomes: readonly BulkItemOutcome[]): Promise<readonly unknown[]> {
  const names = outcomes.map(async (one) => {
    if (one.outcome !== 'committed') return one.outcome;
    const read = await node.read('task', one.taskId);
    return read.ok ? read.value?.definition.name : read;
  });
  return Promise.all(names);
}

const countStoredResults = (cluster: MemoryCluster): number =>
  leaderOf(cluster).entries().join().split('"CommandDone"').length - 1;

test('a follower forwards a bulk write to the leader as one ordered batch, and the log stores one result for it', () =>
  withCluster(async (cluster) => {
    const follower = await getBulkReadyFollower(cluster);
    const names = namesFrom(RPC_BATCH_TASKS_MAX);
    const before = countStoredResults(cluster);
    const outcomes = await follower.node.submitMany(
      names.map((name) => createCommand(name)),
      by,
    );
    assert.deepEqual(await namesOf(follower, outcomes), names);
    assert.deepEqual(await namesOn(follower), names);
    assert.equal(countStoredResults(cluster) - before, 1);
  }));

test('the outcome of a creation has its due time on every node, although the run is claimed at once', () =>
  withCluster(async (cluster) => {
    const schedule = new Date(Date.now() - 1_000).toISOString();
    for (const { node } of [await getBulkReadyFollower(cluster), leaderOf(cluster)]) {
      const due = createCommand('due', { schedule });
      const withKey = { ...due, idempotency: { key: crypto.randomUUID(), fingerprint: 'f' } };
      const paused = createCommand('paused', { initial: { paused: true } });
      const outcomes = await node.submitMany([due, withKey, paused], by);
      assert.deepEqual(
        outcomes.map((one) => (one.outcome === 'committed' ? one.firstAtMs : one)),
        [Date.parse(schedule), Date.parse(schedule), undefined],
      );
    }
  }));

test('a bulk write returns one outcome per task, and is split if it exceeds one message', () =>
  withCluster(async (cluster) => {
    const follower = await getBulkReadyFollower(cluster);
    committedTaskIdOf(await follower.node.submit(put('known'), by));
    const body = 'x'.repeat(60_000);
    const large = ['l1', 'l2', 'l3'].map((name) => createCommand(name, { callback: { ...draft().callback, body } }));
    const commands = [
      createCommand('a'),
      createCommand('b', { limit: 'nobody' }),
      put('known'),
      put('new'),
      ...large,
      createCommand('c'),
    ];
    const outcomes = await follower.node.submitMany(commands, by);
    assert.deepEqual(await namesOf(follower, outcomes), ['a', 'refused', 'known', 'new', 'l1', 'l2', 'l3', 'c']);
    assert.deepEqual(
      outcomes.map((one) => (one.outcome === 'committed' ? (one.put?.result ?? one.created) : one.outcome)),
      [true, 'refused', 'unchanged', 'created', true, true, true, true],
    );
  }));

test('a bulk write retried after a lost response and a failover creates no task twice', () =>
  withCluster(async (cluster) => {
    const follower = await getBulkReadyFollower(cluster);
    const leader = leaderOf(cluster);
    const names = namesFrom(10);
    // The requests reach the leader, but its responses are lost. The third node still reaches both.
    cluster.network.cut(leader.self, follower.self);
    const pending = follower.node.submitMany(
      names.map((name) => {
        const command = createCommand(name, name === 't7' ? { limit: 'nobody' } : {});
        return name === 't5' ? { ...command, idempotency: { key: name, fingerprint: name } } : command;
      }),
      by,
    );
    await until(
      async () => (await namesOn(leader)).length === names.length - 1,
      () => 'the tasks are not created',
    );
    leader.kill();
    cluster.network.heal();
    const outcomes = await pending;
    const expected = names.map((name) => (name === 't7' ? 'refused' : name));
    assert.deepEqual(await namesOf(follower, outcomes), expected);
    assert.deepEqual((await namesOn(follower)).toSorted(), names.filter((name) => name !== 't7').toSorted());
  }));
