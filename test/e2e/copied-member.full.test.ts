import assert from 'node:assert/strict';
import { cpSync, mkdtempSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { after, before, describe, test } from 'node:test';
import { removeOwn } from '../../ops/tools/remove-own.mjs';
import { readIdentity } from '../../src/store/data-directory.ts';
import { readJson } from '../harness/client.ts';
import { serveInProcess, type TestNode } from '../harness/in-process-node.ts';
import { fetchClusterStatus, type NatsCluster, openInProcessCluster } from '../harness/nats-cluster.ts';
import { until } from '../harness/wait.ts';

/** Tests of a duplicated member: its machine was cloned, or its data directory was restored from an older copy. */
describe('a copy of the data directory of a member', () => {
  let cluster: NatsCluster<TestNode>;
  let folder: string;
  before(async () => {
    folder = mkdtempSync(join(tmpdir(), 'xcron-copied-'));
    cluster = await openInProcessCluster(['n1', 'n2', 'n3']);
  });
  after(async () => {
    await cluster.close();
    removeOwn(folder);
  });

  /** Resolves when n2 is ready and n1 considers it alive. */
  const waitUntilHealthy = (n2: TestNode): Promise<void> =>
    until(async () => {
      const { members } = await fetchClusterStatus(cluster.node('n1'));
      const isAlive = members.some((member) => member.node_id === 'n2' && member.alive);
      // The port of n2 is closed while it restarts.
      const { status } = await readJson(`${n2.url}/readyz`).catch(() => ({ status: 0 }));
      return isAlive && status === 200;
    }, n2.output);

  test('a clone of a running member is rejected, and the original keeps running', async () => {
    const copy = join(folder, 'clone');
    cpSync(cluster.directoryOf('n2'), copy, { recursive: true, filter: (file) => !file.endsWith('journal.new') });
    const settings = { node_id: 'n2', cluster: 'demo', nats_url: cluster.nats.url };
    await assert.rejects(
      serveInProcess(copy, settings),
      /another process is running as node n2.*its own --node-id and data directory/s,
    );
    assert.match(cluster.node('n2').output(), /another process was started as this node/);
    await waitUntilHealthy(cluster.node('n2'));
  });

  test('a member restored from an older copy of its data directory takes a higher incarnation and becomes ready again', async () => {
    const directory = cluster.directoryOf('n2');
    const older = join(folder, 'older');
    await cluster.kill('n2', 'SIGTERM');
    cpSync(directory, older, { recursive: true });
    for (let starts = 0; starts < 2; starts += 1) {
      await cluster.start('n2');
      await cluster.kill('n2', 'SIGTERM');
    }
    const latest = readIdentity(directory)?.incarnation ?? 0;
    cluster.wipe('n2');
    cpSync(older, directory, { recursive: true });
    await cluster.startUntilListening('n2', {});
    const n2 = cluster.node('n2');
    await waitUntilHealthy(n2);
    assert.match(n2.output(), /another process has run as this node/);
    assert.ok((readIdentity(directory)?.incarnation ?? 0) > latest);
  });
});
