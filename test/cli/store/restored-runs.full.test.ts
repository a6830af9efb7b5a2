import assert from 'node:assert/strict';
import { join } from 'node:path';
import { test } from 'node:test';
import { movableClock, startNode } from '../../../src/embedded/embedded.ts';
import { createTask, readJson, sendJson } from '../../harness/client.ts';
import { openInProcessCluster } from '../../harness/nats-cluster.ts';
import { openSink } from '../../harness/sink.ts';
import { until } from '../../harness/wait.ts';
import { createTemporaryDirectory, runCliInProcess } from '../cli-harness.ts';

for (const [flags, state, sent] of [
  [[], 'unknown', 0],
  [['--nothing-ran-since-backup'], 'succeeded', 1],
] as const)
  test(`with [${flags}], the second leader of a restored cluster ends an overdue payment as ${state}`, async (t) => {
    const root = createTemporaryDirectory(t);
    const dataDir = join(root, 'data');
    const backup = join(root, 'backup');
    const sink = await openSink(() => ({ status: 200, delayMs: 0 }));
    t.after(() => sink.close());
    const old = await startNode({ clock: movableClock(new Date(Date.now() - 3_600_000)), dataDir });
    const payment = { schedule: 'in 10m', delivery: 'at_most_once', callback: { url: sink.url } };
    const { taskId } = await createTask(old.url, payment).finally(old.stop);
    assert.equal((await runCliInProcess(['store', 'backup', backup, '--data-dir', dataDir])).code, 0);

    const cluster = await openInProcessCluster([]);
    t.after(() => cluster.close());
    const restore = ['store', 'restore', backup, '--paused', '--data-dir', cluster.directoryOf('n1'), ...flags];
    assert.equal((await runCliInProcess(restore)).code, 0);
    await cluster.start('n1');
    const { url } = await cluster.start('n2', { join: true });
    await until(
      async () => (await runCliInProcess(['cluster', 'transfer', 'n2', '--server', url])).code === 0,
      () => 'n2 does not become the leader',
    );
    assert.equal(await cluster.leader(), 'n2');
    await sendJson('POST', `${url}/v1/cluster/resume`, {});
    await until(
      async () => JSON.stringify(await readJson(`${url}/v1/tasks/${taskId}/executions`)).includes(`"state":"${state}"`),
      () => `the run does not end as ${state}`,
    );
    assert.equal(sink.received.length, sent);
  });
