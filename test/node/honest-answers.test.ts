import assert from 'node:assert/strict';
import { test } from 'node:test';
import { systemClock } from '../../src/clock.ts';
import { schedulePlanner } from '../../src/node/due/schedule-planner.ts';
import { creationWithoutAnswer } from '../../src/node/requests/writing.ts';
import { appendEntry, createRaftLog } from '../../src/raft/raft-log.ts';
import type { CommandId } from '../../src/tasks/command.ts';
import { decideCreate, decideUpdate } from '../../src/tasks/decide.ts';
import { applyEntry, type EntryContent } from '../../src/tasks/entry.ts';
import { encodeEntry } from '../../src/tasks/entry-text.ts';
import { ENTRY_VERSION, RUNS_LEVEL } from '../../src/tasks/entry-version.ts';
import type { TaskId } from '../../src/tasks/task.ts';
import { openMemoryProjection } from '../sim/memory/memory-projection.ts';
import { draft, START_MS } from '../tasks/scenario.ts';
import { until } from '../whole/serving.ts';
import { by, create, followerOf, leaderOf, ready, taskIdOf, withCluster } from './cluster-steps.ts';
import { startMemoryCluster } from './memory-cluster.ts';

test('a change that is answered late is told its own version, and not that of somebody else', () =>
  withCluster(async (cluster) => {
    const leader = leaderOf(cluster);
    const follower = followerOf(cluster);
    const taskId = taskIdOf(await create(leader, '0 0 1 1 *'));
    const rename = (name: string) => ({ type: 'UpdateTask', taskId, version: null, changes: { name } }) as const;
    const versionThere = async () => {
      const read = await leader.node.readTask(taskId);
      return read.ok ? read.value?.version : undefined;
    };
    // The follower's question arrives at the leader, but the answer does not come back.
    cluster.network.cut(leader.self, follower.self);
    const late = follower.node.submit(rename('mine'), by);
    await until(
      async () => (await versionThere()) === 2,
      () => 'the first change is not made',
    );
    const other = leader.node.submit(rename('theirs'), by);
    await until(
      async () => (await versionThere()) === 3,
      () => 'the second change is not made',
    );
    // The leader answers once the follower has heard of the change, and the follower does not wait for a leader for ever.
    cluster.network.heal();
    const theirs = await other;
    assert.ok(theirs.outcome === 'committed' && theirs.task.version === 3);
    const told = await late;
    assert.equal(told.outcome, 'committed', JSON.stringify(told));
    assert.ok(told.outcome === 'committed');
    assert.deepEqual([told.task.version, told.task.definition.name], [2, 'mine']);
    const next = await follower.node.submit({ ...rename('again'), version: told.task.version }, by);
    assert.ok(next.outcome === 'refused' && next.refusal.code === 'version_mismatch', JSON.stringify(next));
  }));

test('a change whose outcome is not known names its task, though nobody is left to ask', async () => {
  const cluster = startMemoryCluster(['n1', 'n2', 'n3']);
  try {
    await ready(cluster);
    const leader = leaderOf(cluster);
    const follower = followerOf(cluster);
    const taskId = taskIdOf(await create(leader, '0 0 1 1 *'));
    cluster.network.cut(leader.self, follower.self);
    const asked = follower.node.submit({ type: 'PauseTask', taskId, version: null }, by);
    await until(
      async () => {
        const read = await leader.node.readTask(taskId);
        return read.ok && read.value?.state === 'paused';
      },
      () => 'it is not paused',
    );
    for (const node of cluster.nodes()) if (node !== follower) node.kill();
    assert.deepEqual(await asked, { outcome: 'unknown', taskId });
  } finally {
    await cluster.stop();
  }
});

test('a creation that nobody answered is found in the log of the node that was asked, or in its state', async () => {
  const commandId = 'n2/1/7' as CommandId;
  const taskId = '127434563994517504' as TaskId;
  const context = { nowMs: START_MS, logTimeMs: 0, planner: schedulePlanner, by: 'test', level: ENTRY_VERSION };
  const command = { type: 'CreateTask', draft: draft({ name: 'mine' }), idempotency: null } as const;
  const decided = decideCreate(command, taskId, context);
  assert.ok(decided.ok);
  const { requires, events } = decided.value;
  const pair = { requires, events: [...events, { type: 'CommandDone', commandId, taskId } as const], by: 'test' };
  const content: EntryContent = { v: ENTRY_VERSION, atMs: START_MS, pairs: [pair] };
  const log = createRaftLog({
    log: { read: () => [], termAt: () => undefined },
    base: { index: 0, term: 0 },
    lastIndex: 0,
    lastTerm: 0,
  });
  const projection = openMemoryProjection();
  const about = { projection, replica: { core: { log }, appliedIndex: 0 } } as never;
  const found = (id = commandId) => creationWithoutAnswer(id, command, context, about);
  assert.equal(await found(), null);
  appendEntry(log, { index: 1, term: 1, kind: 'events', data: encodeEntry(content) });
  assert.deepEqual(await found(), { outcome: 'unknown', taskId });
  assert.equal(await found('n2/1/8' as CommandId), null);
  applyEntry(projection.entities, content);
  projection.markApplied(1);
  const known = await found();
  assert.ok(known?.outcome === 'committed' && known.task.taskId === taskId);

  const created = await projection.readTask(taskId);
  assert.ok(created !== undefined);
  const rename = { type: 'UpdateTask', taskId, version: null, changes: { name: 'theirs' } } as const;
  const renamed = decideUpdate(rename, created, [], context);
  assert.ok(renamed.ok);
  applyEntry(projection.entities, { ...content, pairs: [{ requires: [], events: [renamed.value], by: 'other' }] });
  projection.markApplied(2);
  assert.equal((await projection.readTask(taskId))?.version, 2);
  // With the version of somebody else's change, the next If-Match would overwrite that change.
  const late = await found();
  assert.ok(late?.outcome === 'committed');
  assert.deepEqual([late.task.version, late.task.definition.name], [1, 'mine']);
});

test('while a member is older, timeouts are refused and strings are sent as that member would', async () => {
  const cluster = startMemoryCluster(['n1', 'n2', 'n3'], systemClock, 0, RUNS_LEVEL - 1);
  try {
    await ready(cluster);
    const callback = { ...draft().callback, body: '"hello"', isText: true } as const;
    for (const { node } of cluster.nodes()) {
      const asked = (changes: Parameters<typeof draft>[0]) =>
        node.submit({ type: 'CreateTask', draft: draft({ schedule: '0 0 1 1 *', ...changes }), idempotency: null }, by);
      const refused = await asked({ timeoutMs: 120_000 });
      assert.ok(refused.outcome === 'refused' && refused.refusal.code === 'feature_level_too_low');
      const made = await asked({ callback, timeoutMs: 30_000 });
      assert.ok(made.outcome === 'committed');
      assert.deepEqual(made.task.definition.callback, { ...draft().callback, body: '"hello"' });
    }
    for (const text of leaderOf(cluster).entries()) assert.doesNotMatch(text, /isText|timeoutMs|"v":8/);
  } finally {
    await cluster.stop();
  }
});
