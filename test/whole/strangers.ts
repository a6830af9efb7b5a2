import assert from 'node:assert/strict';
import { randomBytes } from 'node:crypto';
import { test } from 'node:test';
import { connect, type Msg } from 'nats';
import type { ClusterId } from '../../src/raft/types.ts';
import { parseOrigin } from '../../src/transport/batch-codec.ts';
import { createFrameSigner, unpackFrame } from '../../src/transport/frame.ts';
import { batchOf } from '../contract/transport.ts';
import { buildFrame, SUBJECT } from '../transport/frames.ts';
import { createTask, readJson, YEARLY } from './client.ts';
import { clusterSeenBy, type NatsCluster } from './nats-cluster.ts';
import { type Serving, until } from './serving.ts';

export const SECRET = 'what-only-the-nodes-know';
const FORGED_TERM = 1_000;

async function droppedBy({ url }: Serving): Promise<Readonly<Record<string, number>>> {
  const text = await (await fetch(`${url}/metrics`)).text();
  const found = [...text.matchAll(/^xcron_transport_dropped_total\{cause="([\w-]+)"\} (\d+)$/gm)];
  return Object.fromEntries(found.map(([, cause = '', count]) => [cause, Number(count)]));
}

function instanceOf(nodeId: string, heard: readonly Msg[]): string {
  const said = heard.find(({ subject }) => subject.endsWith(`.${nodeId}`));
  assert.ok(said !== undefined, `${nodeId} says nothing`);
  const frame = unpackFrame(said.subject, said.data, createFrameSigner(SECRET));
  const origin = frame.ok ? parseOrigin(frame.parts.head) : null;
  assert.ok(origin !== null);
  return origin.instance;
}

export function strangers(given: () => NatsCluster): void {
  test('a stranger on the NATS server who listens, repeats, forges and floods changes nothing', async () => {
    const cluster = given();
    const stranger = await connect({ servers: cluster.nats.url });
    try {
      const leader = await cluster.leader();
      const before = await clusterSeenBy(cluster.node(leader));
      const { taskId } = await createTask(cluster.node(leader).url, YEARLY);
      const heard: Msg[] = [];
      stranger.subscribe('xcron.demo.raft.>', { callback: (_error, message) => void heard.push(message) });
      await until(
        () => heard.length > 60,
        () => 'the nodes are silent',
      );

      const [, victim = ''] = [...cluster.nodes.keys()].sort();
      const told = heard.filter(({ subject }) => subject.includes(`.${victim}.`));
      for (const { subject, data } of told) {
        stranger.publish(subject, data);
        stranger.publish(subject, data.subarray(0, data.length - 1));
        stranger.publish(subject.replace('.raft.', '.bulk.'), data);
        stranger.publish(subject.replace(/\.0\.\w+\./, '.0.all.'), data);
        for (const other of cluster.nodes.keys()) stranger.publish(`xcron.demo.raft.0.${victim}.${other}`, data);
      }
      // The messages contain the ids of their members in plain text. So this vote names them correctly, and only lacks
      // the secret.
      const names = { instance: instanceOf('n1', heard), toInstance: instanceOf('n2', heard) };
      const vote = { type: 'vote', term: FORGED_TERM, lastIndex: 9, lastTerm: 9, transfer: true };
      for (const [clusterId, secret] of [
        [before.cluster_id, null],
        [before.cluster_id, `${SECRET}?`],
        ['another', SECRET],
      ] as const) {
        const origin = { ...names, clusterId: clusterId as ClusterId, secret, incarnation: 2 ** 50 };
        const frame = buildFrame(batchOf([vote as never]), origin);
        for (const subject of [SUBJECT, 'xcron.demo.raft.0.n3.n1', 'xcron.demo.raft.0.all.n1'])
          stranger.publish(subject, frame);
      }
      for (const bytes of [0, 1, 40, 41, 1_000, 1_024 * 1_024]) {
        stranger.publish(`xcron.demo.raft.0.${victim}.n1`, randomBytes(bytes));
        stranger.publish(`xcron.demo.raft.0.${victim}.n9`, randomBytes(bytes));
      }
      await stranger.flush();

      const node = cluster.node(victim);
      await until(
        async () => {
          const { forged = 0, garbled = 0, stale = 0 } = await droppedBy(node);
          return forged >= 5 * told.length && garbled >= 8 && stale >= told.length / 2;
        },
        async () => JSON.stringify(await droppedBy(node)),
      );
      for (const one of cluster.nodes.values()) {
        const { term, cluster_id } = await clusterSeenBy(one);
        assert.equal(cluster_id, before.cluster_id);
        // On a busy machine, the nodes may elect a new leader themselves. That raises the term a little, but not to
        // that of the stranger.
        assert.ok(term < FORGED_TERM, `term ${term}`);
        assert.equal((await readJson(`${one.url}/v1/tasks/${taskId}`)).status, 200);
        assert.equal((await createTask(one.url, YEARLY)).status, 201);
        // It is logged once and not each time, and without the secret (I11).
        const said = one.output().match(/dropped an invalid message from NATS/g) ?? [];
        assert.ok(said.length < 40, `${said.length} lines`);
        assert.doesNotMatch(one.output(), new RegExp(SECRET));
      }
    } finally {
      await stranger.close();
    }
  });
}
