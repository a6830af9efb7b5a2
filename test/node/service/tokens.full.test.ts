import assert from 'node:assert/strict';
import { test } from 'node:test';
import { toFeedEvents } from '../../../src/node/observability/events/feed-event.ts';
import { createScopedNode } from '../../../src/node/scoped-node.ts';
import { READS } from '../../../src/node/service/reads/dispatcher.ts';
import type { TokenCheckResult } from '../../../src/node/service/token-authenticator.ts';
import type { DeadLetter } from '../../../src/store/state/queries/failures.ts';
import type { TaskFilter } from '../../../src/store/state/task-filter.ts';
import { NOTIFICATION_TAG } from '../../../src/tasks/notifications/notification-tag.ts';
import { by, committedTaskIdOf, followerOf, leaderOf, withCluster } from '../../harness/cluster-actions.ts';
import type { ClusterNode, MemoryCluster } from '../../harness/memory-cluster.ts';
import { createTaskOn as createTask, withNode } from '../../harness/running-node.ts';
import { withSteppedCluster } from '../../harness/stepped-cluster.ts';
import { draft, Scenario } from '../../tasks/scenario.ts';

const createToken = ({ node }: ClusterNode, name: string) =>
  node.operate({ type: 'create-token', name, hash: `hash of ${name}`, role: 'editor' }, by, null);
const revokeToken = ({ node }: ClusterNode, name: string) => node.operate({ type: 'revoke-token', name }, by, null);
const checkToken = async ({ node }: ClusterNode, name: string): Promise<TokenCheckResult['kind']> =>
  (await node.tokens.check(`hash of ${name}`)).kind;
const checkOnAllNodes = (cluster: MemoryCluster, name: string) =>
  Promise.all(cluster.nodes().map((node) => checkToken(node, name)));

test('a token is valid on every node once its creation returns, and on none once its revocation returns', () =>
  withCluster(async (cluster) => {
    for (const at of [leaderOf(cluster), followerOf(cluster)]) {
      assert.deepEqual(await createToken(at, 'ci'), { outcome: 'done', changed: true });
      assert.deepEqual(await checkOnAllNodes(cluster, 'ci'), ['good', 'good', 'good']);
      const open = cluster.nodes().map(({ node }) => node.tokens);
      assert.deepEqual(await revokeToken(at, 'ci'), { outcome: 'done', changed: true });
      // This check is local, as for a request on the HTTP fast path.
      assert.deepEqual(
        open.map((tokens) => tokens.isValid('hash of ci')),
        [false, false, false],
      );
      assert.deepEqual(await checkOnAllNodes(cluster, 'ci'), ['unknown', 'unknown', 'unknown']);
    }
    assert.deepEqual(await revokeToken(leaderOf(cluster), 'ci'), { outcome: 'done', changed: false });
  }));

test('a partitioned node stops accepting a token by the time its revocation is acknowledged', () =>
  withSteppedCluster(async (cluster, time) => {
    const leader = leaderOf(cluster);
    const isolated = followerOf(cluster);
    await createToken(leader, 'ci');
    assert.equal(await checkToken(isolated, 'ci'), 'good');
    for (const { self } of cluster.nodes()) if (self !== isolated.self) cluster.network.cut(self, isolated.self);
    // The node has not detected the partition yet, and still accepts the token for a while.
    assert.ok(isolated.node.tokens.isValid('hash of ci'));
    assert.deepEqual(await revokeToken(leader, 'ci'), { outcome: 'done', changed: true });
    assert.equal(isolated.node.tokens.isValid('hash of ci'), false);
    assert.equal(await checkToken(isolated, 'ci'), 'unsure');
    assert.deepEqual(isolated.node.tokens.list().length, 1, 'the node has heard of it, so this tests nothing');
    cluster.network.heal();
    await time.until(
      async () => (await checkToken(isolated, 'ci')) === 'unknown',
      () => 'the token works again',
    );
  }));

test('a tag-scoped client cannot take the key of an out-of-scope task or change it, on any node', () =>
  withCluster(async (cluster) => {
    const key = 'report';
    const hidden = { ...draft({ schedule: '@daily' }), key, tags: ['billing'] };
    const hiddenId = committedTaskIdOf(
      await leaderOf(cluster).node.submit({ type: 'PutTask', draft: hidden, version: null }, by),
    );
    for (const { node } of cluster.nodes()) {
      const scoped = createScopedNode(node, { within: ['mail'] });
      const own = committedTaskIdOf(
        await scoped.submit({ type: 'CreateTask', draft: draft({ schedule: '@daily' }), idempotency: null }, by),
      );
      const attempts = [
        scoped.submit({ type: 'PutTask', draft: { ...hidden, tags: [] }, version: null }, by),
        scoped.submit({ type: 'UpdateTask', taskId: own, version: null, changes: { key } }, by),
        scoped.submit({ type: 'CreateTask', draft: { ...hidden, tags: [] }, idempotency: null }, by),
        scoped.submit({ type: 'EnqueueJob', draft: { ...hidden, tags: [] }, idempotency: null, isRecurring: true }, by),
      ];
      for (const result of await Promise.all(attempts)) {
        assert.ok(result.outcome === 'refused' && result.refusal.code === 'key_taken', JSON.stringify(result));
        assert.ok(!JSON.stringify(result).includes(hiddenId));
      }
      const cancelled = await scoped.submit({ type: 'CancelTask', taskId: hiddenId, version: null }, by);
      assert.ok(cancelled.outcome === 'refused' && cancelled.refusal.code === 'task_not_found');
    }
  }));

test('a dead letter list for a scoped token scans a bounded number of inaccessible rows per page, and returns a cursor', async () => {
  const given = new Scenario();
  const [other, own] = ['billing', 'mail'].map((tag) => given.create({ tags: [tag] }).task);
  const FAILED = 120_000;
  let reads = 0;
  const projection = {
    /** Only the very last dead letter has the tag that is in the token's scope. */
    async newestDeadLetters(below, limit) {
      reads += 1;
      const from = below === null ? FAILED : below.run - 1;
      const runs = Array.from({ length: Math.min(limit, from) }, (_, at) => from - at);
      return runs.map((run) => ({ taskId: (run === 1 ? own : other).taskId, run, endedAtMs: run }));
    },
    findTasksInScope: async () => new Set([own.taskId]),
    readTaskSummary: async (taskId) => given.state.tasks.get(taskId),
    readExecution: async () => ({}),
  };
  const listDeadLetters = (params) => READS.deadLetters.query(params, { projection, yieldSlot: async () => {} });
  const found: number[] = [];
  let pages = 0;
  for (let below: DeadLetter | null = null; ; pages += 1) {
    const before = reads;
    const read = await READS.deadLetters.scope({ after: below, limit: 2 }, { within: ['mail'] }, listDeadLetters);
    assert.ok(reads - before <= 50, `${reads - before} reads for one page`);
    found.push(...read.rows.map(({ row }) => row.run));
    below = read.through;
    if (below === null) break;
  }
  assert.deepEqual(found, [1]);
  assert.ok(pages > 1);
});

test('a tag-scoped client cannot see token operations in the audit log', () =>
  withCluster(async (cluster) => {
    const { node } = leaderOf(cluster);
    await createToken(leaderOf(cluster), 'ci');
    await revokeToken(leaderOf(cluster), 'ci');
    assert.equal(node.view('operations').length, 2);
    assert.deepEqual(createScopedNode(node, { within: ['mail'] }).view('operations'), []);
  }));

test('a tag-scoped token can read the notifications of its tasks and list them by the notification tag', () =>
  withNode(async (node) => {
    const notification = await createTask(node, { tags: [NOTIFICATION_TAG, 'mail'] });
    await createTask(node, { tags: [NOTIFICATION_TAG, 'billing'] });
    const own = await createTask(node, { tags: ['mail'] });
    for (const tags of [['mail'], ['mail', 'shop']]) {
      const scoped = createScopedNode(node, { within: tags });
      const listed = async (filter: TaskFilter) => {
        const read = await scoped.read('tasks', { filter, after: null, limit: 10 });
        return read.ok && read.value.map(({ taskId }) => taskId);
      };
      assert.deepEqual([await listed({}), await listed({ tag: NOTIFICATION_TAG })], [[own], [notification]]);
      const read = await scoped.read('task', notification);
      assert.ok(read.ok && read.value !== undefined);
    }
  }));

test('the event feed shows neither the hash nor the cursor key of a new token', () => {
  const operation = { type: 'create-token', name: 'ci', role: 'viewer', hash: 'secret', cursorKey: 'secret' };
  const pairs = [{ by: 'token', events: [{ type: 'OperationEnded', operation, end: { kind: 'done' } }] }];
  const [event] = toFeedEvents('c1', {
    index: 1,
    term: 1,
    body: { kind: 'events', content: { atMs: 1, pairs }, refused: [] },
  });
  assert.match(event.text, /"name":"ci"/);
  assert.doesNotMatch(event.text, /secret/);
});
