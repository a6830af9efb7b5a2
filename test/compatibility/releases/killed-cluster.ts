import { cpSync } from 'node:fs';
import { join } from 'node:path';
import { createTask } from '../../harness/client.ts';
import { openNatsCluster } from '../../harness/nats-cluster.ts';
import { until } from '../../harness/wait.ts';
import type { Fixture } from './fixtures.ts';

export const MEMBERS = ['n1', 'n2', 'n3'] as const;
const CALLBACKS_BEFORE_KILL = 3;

/** The directories of three members, which were killed while a task ran every second. */
export const KILLED_CLUSTERS: readonly Fixture<{ readonly taskId: string }>[] = ['2226a6d', '78d94d6d'].map(
  (commit) => ({
    name: `cluster-${commit}`,
    commit,
    async write({ program, target, folder }) {
      await using cleanup = new AsyncDisposableStack();
      const cluster = cleanup.adopt(await openNatsCluster(MEMBERS, {}, [], program), (one) => one.close());
      const task = { schedule: '* * * * * *', callback: { url: target.url } };
      const { taskId } = await createTask(cluster.node('n1').url, task);
      await until(
        () => target.received.length >= CALLBACKS_BEFORE_KILL,
        () => 'the cluster sends no callbacks',
      );
      await Promise.all(MEMBERS.map((nodeId) => cluster.kill(nodeId, 'SIGKILL')));
      for (const nodeId of MEMBERS) cpSync(cluster.directoryOf(nodeId), join(folder, nodeId), { recursive: true });
      return { taskId };
    },
  }),
);
