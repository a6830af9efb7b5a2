import assert from 'node:assert/strict';
import { randomBytes } from 'node:crypto';
import { test } from 'node:test';
import { connect, type Msg } from 'nats';
import type { ClusterId } from '../../src/raft/types.ts';
import { parseOrigin } from '../../src/transport/batch-codec.ts';
import { createFrameSigner, unpackFrame } from '../../src/transport/frame.ts';
import { batchOf } from '../contract/transport.ts';
import { createTask, readJson, YEARLY_TASK } from '../harness/client.ts';
import { fetchClusterStatus, type NatsCluster } from '../harness/nats-cluster.ts';
import type { NodeProcess } from '../harness/node-process.ts';
import { until } from '../harness/wait.ts';
import { buildFrame, SUBJECT } from '../transport/frames.ts';

export const CLUSTER_SECRET = 'what-only-the-nodes-know';
const FORGED_TERM = 1_000;

async function readDropCounts({ url }: NodeProcess): Promise<Readonly<Record<string, number>>> {
  const text = await (await fetch(`${url}/metrics`)).text();
  const found = [...text.matchAll(/^xcron_transport_dropped_total\{cause="([\w-]+)"\} (\d+)$/gm)];
  return Object.fromEntries(found.map(([, cause = '', count]) => [cause, Number(count)]));
}

function instanceOf(nodeId: string, captured: readonly Msg[]): string {
  const message = captured.find(({ subject }) => subject.endsWith(`.${nodeId}`));
  assert.ok(message !== undefined, `${nodeId} sent no message`);
  const frame = unpackFrame(message.subject, message.data, createFrameSigner(CLUSTER_SECRET));
  const origin = frame.ok ? parseOrigin(frame.parts.head) : null;
  assert.ok(origin !== null);
  return origin.instance;
}

export function unauthorizedClientTests(getCluster: () => NatsCluster): void {
  test('a NATS client without the cluster secret cannot affect the cluster by replay, forgery or flooding', async () => {
    const cluster = getCluster();
    const outsider = await connect({ servers: cluster.nats.url });
    try {
      const leader = await cluster.leader();
      const before = await fetchClusterStatus(cluster.node(leader));
      const { taskId } = await createTask(cluster.node(leader).url, YEARLY_TASK);
      const captured: Msg[] = [];
      outsider.subscribe('xcron.demo.raft.>', { callback: (_error, message) => void captured.push(message) });
      await until(
        () => captured.length > 60,
        () => 'the nodes are silent',
      );

      const [, victim = ''] = [...cluster.nodes.keys()].sort();
      const replayed = captured.filter(({ subject }) => subject.includes(`.${victim}.`));
      for (const { subject, data } of replayed) {
        outsider.publish(subject, data);
        outsider.publish(subject, data.subarray(0, data.length - 1));
        outsider.publish(subject.replace('.raft.', '.bulk.'), data);
        outsider.publish(subject.replace(/\.0\.\w+\./, '.0.all.'), data);
        for (const other of cluster.nodes.keys()) outsider.publish(`xcron.demo.raft.0.${victim}.${other}`, data);
      }
      // Messages carry the member ids in plain text, so this vote request has the correct ids and lacks only the
      // secret.
      const names = { instance: instanceOf('n1', captured), toInstance: instanceOf('n2', captured) };
      const vote = { type: 'vote', term: FORGED_TERM, lastIndex: 9, lastTerm: 9, transfer: true };
      for (const [clusterId, secret] of [
        [before.cluster_id, null],
        [before.cluster_id, `${CLUSTER_SECRET}?`],
        ['another', CLUSTER_SECRET],
      ] as const) {
        const origin = { ...names, clusterId: clusterId as ClusterId, secret, incarnation: 2 ** 50 };
        const frame = buildFrame(batchOf([vote as never]), origin);
        for (const subject of [SUBJECT, 'xcron.demo.raft.0.n3.n1', 'xcron.demo.raft.0.all.n1'])
          outsider.publish(subject, frame);
      }
      for (const bytes of [0, 1, 40, 41, 1_000, 1_024 * 1_024]) {
        outsider.publish(`xcron.demo.raft.0.${victim}.n1`, randomBytes(bytes));
        outsider.publish(`xcron.demo.raft.0.${victim}.n9`, randomBytes(bytes));
      }
      await outsider.flush();

      const node = cluster.node(victim);
      await until(
        async () => {
          const { forged = 0, garbled = 0, stale = 0 } = await readDropCounts(node);
          return forged >= 5 * replayed.length && garbled >= 8 && stale >= replayed.length / 2;
        },
        async () => JSON.stringify(await readDropCounts(node)),
      );
      for (const one of cluster.nodes.values()) {
        const { term, cluster_id } = await fetchClusterStatus(one);
        assert.equal(cluster_id, before.cluster_id);
        // On a busy machine, the nodes may hold an election of their own. That raises the term slightly, but not to the
        // forged term.
        assert.ok(term < FORGED_TERM, `term ${term}`);
        assert.equal((await readJson(`${one.url}/v1/tasks/${taskId}`)).status, 200);
        await createTask(one.url, YEARLY_TASK);
        // Dropped messages are logged once rather than each time, and without the secret (I11).
        const logLines = one.output().match(/dropped an invalid message from NATS/g) ?? [];
        assert.ok(logLines.length < 40, `${logLines.length} lines`);
        assert.doesNotMatch(one.output(), new RegExp(CLUSTER_SECRET));
      }
    } finally {
      await outsider.close();
    }
  });
}
