import assert from 'node:assert/strict';
import { test } from 'node:test';
import { connect, type Execution } from '../../src/client/client.ts';
import { createTask, sendJson } from '../harness/client.ts';
import type { NatsCluster } from '../harness/nats-cluster.ts';
import { DISTANT_CRON } from '../harness/schedules.ts';
import { openSink } from '../harness/sink.ts';
import { until, waitFor } from '../harness/wait.ts';

/** The nodes of the cluster need this environment. */
export const CRASH_ON_EVENT = { NODE_OPTIONS: `--import=${new URL('../harness/crash-on-event.ts', import.meta.url)}` };

/** The two decisions between the success of an upstream run and the request of the dependent run. */
const RELEASE = '"isReleased":true';
const CLAIM = '"AttemptClaimed"';
const CRASH_POINTS = [RELEASE, CLAIM, RELEASE, CLAIM, RELEASE];

/** No due time is skipped or deleted, however slow the machine is. */
const KEEP_EVERY_RUN = { misfire: 'all', misfire_max: 1_000, overlap: 'allow', history: { runs: 1_000 } };

interface Crash {
  readonly point: string;
  /** The run of the dependent task that the lost decision was about. */
  readonly run: number;
  readonly crashedAtMs: number;
}

/** Kills the leader when it makes this decision about the task, and restarts it. `cause` gets the URL of a follower. */
async function crashLeader(
  cluster: NatsCluster,
  point: string,
  taskId: string,
  cause?: (url: string) => Promise<unknown>,
): Promise<Crash> {
  const nodeId = await cluster.leader();
  const { process: child, output } = cluster.node(nodeId);
  child.send(`"taskId":"${taskId}".*${point}`);
  await cause?.(cluster.node(nodeId === 'n1' ? 'n2' : 'n1').url);
  const [, atMs, run] = await waitFor(
    () => /^crashed at (\d+) before proposing .*?"run":(\d+)/m.exec(output()),
    output,
  );
  await cluster.kill(nodeId, 'SIGKILL');
  await cluster.start(nodeId);
  return { point, run: Number(run), crashedAtMs: Number(atMs) };
}

/** Resolves to the runs of a task, oldest first. */
const listRuns = async (url: string, taskId: string): Promise<readonly Execution[]> =>
  (await Array.fromAsync(connect({ url }).executions(taskId))).toReversed();

export function dependencyFailoverTests(getCluster: () => NatsCluster): void {
  test('a trial runs each step once, although the leader dies between two steps', async (t) => {
    const cluster = getCluster();
    const sink = await openSink();
    t.after(() => sink.close());
    const getUrl = (): string => cluster.node('n1').url;
    const create = async (key: string, fields: object): Promise<string> =>
      (await createTask(getUrl(), { key, callback: { url: `${sink.url}/${key}` }, ...fields })).taskId;
    const extract = await create('extract', { schedule: DISTANT_CRON });
    const load = await create('load', { after: ['extract'] });
    const report = await create('report', { after: ['extract', 'load'] });
    const startTrial = (url: string) => sendJson('POST', `${url}/v1/tasks/${extract}/run`, { chain: true });

    for (const [at, [point, taskId]] of (
      [
        [RELEASE, load],
        [CLAIM, report],
      ] as const
    ).entries()) {
      await crashLeader(cluster, point, taskId, startTrial);
      await until(
        async () => (await listRuns(getUrl(), report))[at]?.state === 'succeeded',
        async () => JSON.stringify(await listRuns(getUrl(), report)),
      );
    }
    const trial = ['/extract', '/load', '/report'];
    assert.deepEqual(
      sink.received.map(({ path }) => path),
      [...trial, ...trial],
    );
    for (const taskId of [report, load, extract]) {
      assert.equal((await listRuns(getUrl(), taskId)).length, 2);
      await sendJson('DELETE', `${getUrl()}/v1/tasks/${taskId}`);
    }
  });

  test('each due time has one dependent run, although five leaders die between the upstream success and its start', async (t) => {
    const cluster = getCluster();
    const sink = await openSink();
    t.after(() => sink.close());
    const getUrl = (): string => cluster.node('n1').url;
    const settings = { ...KEEP_EVERY_RUN, callback: { url: sink.url } };
    const dump = await createTask(getUrl(), { ...settings, key: 'dump', schedule: '* * * * * *' });
    const upload = await createTask(getUrl(), { ...settings, key: 'upload', after: ['dump'] });

    const crashes: Crash[] = [];
    for (const point of CRASH_POINTS) crashes.push(await crashLeader(cluster, point, upload.taskId));
    const lastRun = Math.max(...crashes.map(({ run }) => run)) + 1;
    const listUploads = async () => (await listRuns(getUrl(), upload.taskId)).filter(({ run }) => run <= lastRun);
    await until(
      async () => (await listUploads()).filter(({ state }) => state === 'succeeded').length === lastRun,
      async () => JSON.stringify(await listUploads()),
    );
    const uploads = await listUploads();
    const dumps = new Map((await listRuns(getUrl(), dump.taskId)).map((run) => [run.id, run]));
    for (const { taskId } of [upload, dump]) await sendJson('DELETE', `${getUrl()}/v1/tasks/${taskId}`);

    const firstDueAtMs = Date.parse(uploads[0]?.scheduled_at ?? '');
    for (const [at, { id, scheduled_at, released_at, upstream }] of uploads.entries()) {
      const dueAtMs = firstDueAtMs + at * 1_000;
      assert.equal(Date.parse(scheduled_at), dueAtMs);
      const deliveries = sink.byIdentity.get(`${upload.taskId}@${dueAtMs}`) ?? [];
      assert.deepEqual(new Set(deliveries.map(({ executionId }) => executionId)), new Set([id]));
      const success = dumps.get(upstream?.[0]?.execution_id ?? '');
      assert.partialDeepStrictEqual(success, { state: 'succeeded', scheduled_at });
      const succeededAtMs = Date.parse(success?.ended_at ?? '');
      const releasedAtMs = Date.parse(released_at ?? '');
      assert.ok(succeededAtMs <= releasedAtMs);
      for (const { point, crashedAtMs } of crashes.filter(({ run }) => run === at + 1)) {
        assert.ok(succeededAtMs <= crashedAtMs, 'the upstream run had succeeded before the crash');
        assert.equal(releasedAtMs > crashedAtMs, point === RELEASE, `released at ${released_at}`);
        assert.ok(
          deliveries.every(({ receivedAtMs }) => receivedAtMs > crashedAtMs),
          'it had not started',
        );
      }
    }
  });
}
