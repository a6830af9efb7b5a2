import assert from 'node:assert/strict';
import { test } from 'node:test';
import type { SchedulerNode } from '../../../src/node/api.ts';
import type { TargetStatusList } from '../../../src/node/rpc/target-status.ts';
import { by, followerOf, leaderOf, withCluster } from '../../harness/cluster-actions.ts';
import { until } from '../../harness/wait.ts';
import { draft } from '../../tasks/scenario.ts';

const listTargets = async (node: SchedulerNode): Promise<TargetStatusList> => {
  const read = await node.view('targets');
  assert.ok(read.ok, JSON.stringify(read));
  return read.value;
};

test('a follower lists targets with an open circuit breaker and their backlog, and can trigger a probe', () =>
  withCluster(async (cluster) => {
    const leader = leaderOf(cluster).node;
    const follower = followerOf(cluster).node;
    assert.deepEqual(await listTargets(follower), { targets: [], isCut: false });
    cluster.setTargetStatus(502);
    const callback = { url: 'https://api.example/billing', method: 'POST', headers: {}, body: null } as const;
    const tasks = Array.from({ length: 20 }, () => draft({ schedule: String(Date.now()), callback }));
    await leader.submitMany(
      tasks.map((task) => ({ type: 'CreateTask', draft: task, idempotency: null })),
      by,
    );
    await until(
      async () => (await listTargets(follower)).targets[0]?.waiting === tasks.length,
      async () => JSON.stringify(await listTargets(leader)),
    );
    const [seen] = (await listTargets(follower)).targets;
    assert.deepEqual([seen?.target, seen?.state, seen?.reason], ['https://api.example/billing', 'down', '502']);

    const none = await follower.retryTarget('https://api.example/mail');
    assert.deepEqual(none, { ok: true, value: { targets: [], isCut: false } });
    cluster.setTargetStatus(200);
    const tried = await follower.retryTarget('https://api.example');
    assert.deepEqual(tried.ok && tried.value.targets.map(({ target }) => target), ['https://api.example/billing']);
    await until(
      async () => (await listTargets(follower)).targets.length === 0,
      async () => JSON.stringify(await listTargets(leader)),
    );
  }));
