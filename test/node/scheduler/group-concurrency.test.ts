import assert from 'node:assert/strict';
import { type TestContext, test } from 'node:test';
import { startPolledCluster } from '../service/polled-cluster.ts';

/** The first letter of the payload is the job's group. */
const job = (data: string, options: object = {}) => ({
  app: 'mail',
  job: 'send',
  data,
  group: data[0],
  options: { group_concurrency: 1, ...options },
});

async function start(t: TestContext, names = ['n1']) {
  const served = await startPolledCluster(t, names);
  const { poll, toResult } = served;
  const running = new Map<string, ReturnType<typeof toResult>>();
  async function call(method: string, path: string, json?: object) {
    const response = await served.request(method, path, json && { json });
    assert.ok(response.status < 300, response.text);
    return response.json;
  }
  /** Returns the paths of the tasks. */
  async function enqueue(...jobs: object[]): Promise<string[]> {
    const { items } = await call('POST', '/v1/jobs', { jobs });
    return items.map((item: { task_id: string }) => `/v1/tasks/${item.task_id}`);
  }
  /** Starts every job that can start, and returns the sorted payloads. */
  async function takeAll(waitMs = 1_000): Promise<string> {
    const started: string[] = [];
    for (;;) {
      const { jobs } = await poll({ take: 10, waitMs });
      if (jobs.length === 0) return started.sort().join(' ');
      for (const taken of jobs) {
        const { data } = JSON.parse(taken.body ?? '{}');
        running.set(data, toResult(taken));
        started.push(data);
      }
    }
  }
  const finish = (data: string) => poll({ results: [running.get(data) ?? assert.fail(data)] });
  await poll({ waitMs: 10 });
  return { ...served, call, enqueue, takeAll, finish };
}

test('Q13: a full group blocks no other group, no other type and no job without a limit', async (t) => {
  const { enqueue, takeAll, finish } = await start(t);
  await enqueue(job('a1'), job('a2'), job('a3'), job('b1'), { ...job('a4'), job: 'alarm' });
  await enqueue({ ...job('a5'), options: {} });
  assert.equal(await takeAll(), 'a1 a4 a5 b1');
  await finish('a1');
  assert.equal(await takeAll(), 'a2');
});

test('Q13: each job of a group waits for its own limit', async (t) => {
  const { enqueue, takeAll, finish } = await start(t);
  await enqueue(job('a1'), job('a2'), job('a3', { group_concurrency: 2 }), job('a4', { group_concurrency: 2 }));
  assert.equal(await takeAll(), 'a1 a3');
  await finish('a1');
  assert.equal(await takeAll(), 'a4');
  await finish('a3');
  assert.equal(await takeAll(), '');
  await finish('a4');
  assert.equal(await takeAll(), 'a2');
});

test('Q13: a new leader counts the running jobs', async (t) => {
  const { enqueue, takeAll, finish, loseLeader } = await start(t, ['n1', 'n2', 'n3']);
  await enqueue(job('a1'), job('a2'));
  assert.equal(await takeAll(), 'a1');
  await loseLeader();
  assert.equal(await takeAll(), '');
  await finish('a1');
  assert.equal(await takeAll(), 'a2');
});
