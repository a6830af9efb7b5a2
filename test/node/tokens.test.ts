import assert from 'node:assert/strict';
import { test } from 'node:test';
import type { DeadLetter, SchedulerNode, TaskFilter } from '../../src/node/api.ts';
import { restrictedNode } from '../../src/node/restricted-node.ts';
import type { TokenVerdict } from '../../src/node/token-checks.ts';
import type { Execution } from '../../src/tasks/execution.ts';
import { NOTIFICATION_TAG } from '../../src/tasks/notice.ts';
import { draft, Scenario } from '../tasks/scenario.ts';
import { until } from '../whole/serving.ts';
import { by, followerOf, leaderOf, taskIdOf, withCluster } from './cluster-steps.ts';
import type { ClusterNode, MemoryCluster } from './memory-cluster.ts';
import { create as createTask, withNode } from './running-node.ts';

const create = ({ node }: ClusterNode, name: string) =>
  node.operate({ type: 'create-token', name, hash: `hash of ${name}`, role: 'editor' }, by, null);
const revoke = ({ node }: ClusterNode, name: string) => node.operate({ type: 'revoke-token', name }, by, null);
const verdict = async ({ node }: ClusterNode, name: string): Promise<TokenVerdict['kind']> =>
  (await node.tokens.check(`hash of ${name}`)).kind;
const everywhere = (cluster: MemoryCluster, name: string) =>
  Promise.all(cluster.nodes().map((node) => verdict(node, name)));

test('a token works on every node as soon as it is created, and on none as soon as it is revoked', () =>
  withCluster(async (cluster) => {
    for (const at of [leaderOf(cluster), followerOf(cluster)]) {
      assert.deepEqual(await create(at, 'ci'), { outcome: 'done', changed: true });
      assert.deepEqual(await everywhere(cluster, 'ci'), ['good', 'good', 'good']);
      const open = cluster.nodes().map(({ node }) => node.tokens);
      assert.deepEqual(await revoke(at, 'ci'), { outcome: 'done', changed: true });
      // Answered without asking anybody, as for a request that is read directly from the socket.
      assert.deepEqual(
        open.map((tokens) => tokens.isGood('hash of ci')),
        [false, false, false],
      );
      assert.deepEqual(await everywhere(cluster, 'ci'), ['unknown', 'unknown', 'unknown']);
    }
    assert.deepEqual(await revoke(leaderOf(cluster), 'ci'), { outcome: 'done', changed: false });
  }));

test('a node that was cut off takes no token any more when its revocation is answered', () =>
  withCluster(async (cluster) => {
    const leader = leaderOf(cluster);
    const away = followerOf(cluster);
    await create(leader, 'ci');
    assert.equal(await verdict(away, 'ci'), 'good');
    for (const { self } of cluster.nodes()) if (self !== away.self) cluster.network.cut(self, away.self);
    // The node does not know yet that it was cut off, and accepts the token for a while.
    assert.ok(away.node.tokens.isGood('hash of ci'));
    assert.deepEqual(await revoke(leader, 'ci'), { outcome: 'done', changed: true });
    assert.equal(away.node.tokens.isGood('hash of ci'), false);
    assert.equal(await verdict(away, 'ci'), 'unsure');
    assert.deepEqual(away.node.tokens.list().length, 1, 'the node has heard of it, so this tests nothing');
    cluster.network.heal();
    await until(
      async () => (await verdict(away, 'ci')) === 'unknown',
      () => 'the token works again',
    );
  }));

test('who is restricted to tags cannot take the key of a task out of reach, nor change it, on any node', () =>
  withCluster(async (cluster) => {
    const key = 'report';
    const hidden = { ...draft({ schedule: '@daily' }), key, tags: ['billing'] };
    const there = taskIdOf(await leaderOf(cluster).node.submit({ type: 'PutTask', draft: hidden, version: null }, by));
    for (const { node } of cluster.nodes()) {
      const seen = restrictedNode(node, { within: ['mail'] });
      const own = taskIdOf(
        await seen.submit({ type: 'CreateTask', draft: draft({ schedule: '@daily' }), idempotency: null }, by),
      );
      const asked = [
        seen.submit({ type: 'PutTask', draft: { ...hidden, tags: [] }, version: null }, by),
        seen.submit({ type: 'UpdateTask', taskId: own, version: null, changes: { key } }, by),
        seen.submit({ type: 'CreateTask', draft: { ...hidden, tags: [] }, idempotency: null }, by),
      ];
      for (const told of await Promise.all(asked)) {
        assert.ok(told.outcome === 'refused' && told.refusal.code === 'key_taken', JSON.stringify(told));
        assert.ok(!JSON.stringify(told).includes(there));
      }
      const cancelled = await seen.submit({ type: 'CancelTask', taskId: there, version: null }, by);
      assert.ok(cancelled.outcome === 'refused' && cancelled.refusal.code === 'task_not_found');
    }
  }));

test('however many failed runs are out of reach, a list looks at a limited number of them, and leads on', async () => {
  const { task } = new Scenario().create({ tags: ['billing'] });
  const own = new Scenario().create({ tags: ['mail'] }).task;
  const FAILED = 10_000;
  let reads = 0;
  /** Only the very last dead letter has the tag that the token is restricted to. */
  const listDeadLetters: SchedulerNode['listDeadLetters'] = async (below, limit) => {
    reads += 1;
    const from = below === null ? FAILED : below.run - 1;
    const runs = Array.from({ length: Math.min(limit, from) }, (_, at) => from - at);
    const rows = runs.map((run) => {
      const at = run === 1 ? own : task;
      return { task: at, execution: { taskId: at.taskId, run, endedAtMs: run } as Execution };
    });
    const last = rows.at(-1)?.execution;
    const through = rows.length < limit || last === undefined ? null : { ...last, endedAtMs: last.run };
    return { ok: true, value: { rows, through } };
  };
  const seen = restrictedNode({ listDeadLetters } as SchedulerNode, { within: ['mail'] });
  const found: number[] = [];
  let pages = 0;
  for (let below: DeadLetter | null = null; ; pages += 1) {
    const before = reads;
    const read = await seen.listDeadLetters(below, 2);
    assert.ok(read.ok);
    assert.ok(reads - before <= 40, `${reads - before} reads for one page`);
    found.push(...read.value.rows.map(({ execution }) => execution.run));
    below = read.value.through;
    if (below === null) break;
  }
  assert.deepEqual(found, [1]);
  assert.ok(pages > 1);
});

test('who is restricted to tags does not learn from the audit which other tokens there are', () =>
  withCluster(async (cluster) => {
    const { node } = leaderOf(cluster);
    await create(leaderOf(cluster), 'ci');
    await revoke(leaderOf(cluster), 'ci');
    assert.equal(node.operations().length, 2);
    assert.deepEqual(restrictedNode(node, { within: ['mail'] }).operations(), []);
  }));

test('a token that is restricted to tags reaches the notices of its tasks, and lists them by the tag of notices', () =>
  withNode(async (node) => {
    const notice = await createTask(node, { tags: [NOTIFICATION_TAG, 'mail'] });
    await createTask(node, { tags: [NOTIFICATION_TAG, 'billing'] });
    const own = await createTask(node, { tags: ['mail'] });
    for (const tags of [['mail'], ['mail', 'shop']]) {
      const seen = restrictedNode(node, { within: tags });
      const listed = async (filter: TaskFilter) => {
        const read = await seen.listTasks(filter, null, 10);
        return read.ok && read.value.map(({ taskId }) => taskId);
      };
      assert.deepEqual([await listed({}), await listed({ tag: NOTIFICATION_TAG })], [[own], [notice]]);
      const read = await seen.readTask(notice);
      assert.ok(read.ok && read.value !== undefined);
    }
  }));
