import assert from 'node:assert/strict';
import { hostname } from 'node:os';
import { test } from 'node:test';
import { inspect, isDeepStrictEqual } from 'node:util';
import { connect, defineJob, NonRetryableError } from '../../src/client/client.ts';
import { sendJson } from '../harness/client.ts';
import { openInProcessCluster } from '../harness/nats-cluster.ts';
import { until } from '../harness/wait.ts';

test('every node lists the job types and worker processes of a namespace, also after a leader change', async (t) => {
  const cluster = await openInProcessCluster(['n1', 'n2', 'n3']);
  const gate = Promise.withResolvers<void>();
  const workers = [];
  t.after(async () => {
    gate.resolve();
    for (const worker of workers) await worker.stop();
    await cluster.close();
  });
  const leader = await cluster.leader();
  const { url } = cluster.node(leader === 'n1' ? 'n2' : 'n1');
  const client = connect({ url, namespace: 'eu.shop' });
  const mail = defineJob('mail', {
    run: ({ data }) => (data === 'bad' ? Promise.reject(new NonRetryableError('no address')) : gate.promise),
  });
  const app = client.app('app', { mail, report: defineJob('report', { run() {} }) });
  workers.push(await client.app('app', { mail }).work({ concurrency: 2, onError() {} }));
  await assert.rejects((await app.mail.enqueue('bad')).result());
  const running = await app.mail.enqueue('slow');
  await app.mail.schedule('later', { delay: '2 days' });
  const waiting = await app.report.enqueue();
  await connect({ url, namespace: 'other' }).app('app', { mail }).mail.enqueue('no worker');

  async function expectOnAllNodes(path: string, select: (item: never) => unknown, expected: unknown): Promise<void> {
    for (const node of cluster.nodes.values()) {
      const read = async () => (await fetch(`${node.url}/v1/namespaces/${path}`)).json();
      await until(
        async () => isDeepStrictEqual((await read()).items?.map(select), expected),
        async () => inspect(await read(), { depth: null }),
        20_000,
      );
    }
  }
  const none = { scheduled: 0, queued: 0, running: 0, paused: 0, completed: 0, cancelled: 0, failed: 0 };
  async function expectLists(isPaused: boolean): Promise<void> {
    await expectOnAllNodes(
      'eu.shop/job-types',
      (one) => [one.job, one.counts, one.oldest_queued_at, one.workers, one.paused],
      [
        ['mail', { ...none, scheduled: 1, running: 1, completed: 1, failed: 1 }, null, 1, false],
        ['report', { ...none, queued: 1 }, waiting.nextAt.toISOString(), 0, isPaused],
      ],
    );
    await expectOnAllNodes('other/job-types', (one) => [one.counts, one.workers], [[{ ...none, queued: 1 }, 0]]);
    await expectOnAllNodes(
      'eu.shop/workers',
      (one) => [one.namespace, one.host, one.pid, one.sdk, one.jobs, one.slots, one.runs.map((run) => run.task_id)],
      [['eu.shop', hostname(), process.pid, 'xcron-typescript', ['mail'], 2, [running.id]]],
    );
    for (const path of ['other/workers', 'eu.shop/workers?app=x', 'eu.shop/job-types?app=x'])
      await expectOnAllNodes(path, String, []);
  }
  await expectLists(false);
  await sendJson('POST', `${url}/v1/cluster/pause-jobs`, { namespace: 'eu.shop', app: 'app', job: 'report' });
  await cluster.kill(leader, 'SIGTERM');
  await expectLists(true);
  gate.resolve();
  await client.discardFailures({ all: true });
  await expectOnAllNodes('eu.shop/workers', (one) => [one.connected, one.running], [[true, 0]]);
  await expectOnAllNodes('eu.shop/job-types', (one) => one.counts, [
    { ...none, scheduled: 1, completed: 2 },
    { ...none, queued: 1 },
  ]);
});
