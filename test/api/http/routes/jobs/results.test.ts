import assert from 'node:assert/strict';
import { type TestContext, test } from 'node:test';
import { parseJsonBody } from '../../../../../src/api/http/requests/json-body.ts';
import { awaitJobsRoute } from '../../../../../src/api/http/routes/jobs/results.ts';
import { startPolledCluster } from '../../../../node/service/polled-cluster.ts';

async function start(t: TestContext, count: number, names = ['n1']) {
  const served = await startPolledCluster(t, names);
  async function enqueue(length: number) {
    const json = { jobs: Array.from({ length }, () => ({ app: 'mail', job: 'send' })) };
    return (await served.request('POST', '/v1/jobs', { json })).json.items.map(({ id, run }) => ({ id, run }));
  }
  const jobs = await enqueue(count);
  const leader = served.cluster.leader();
  const reads = { jobs: 0 };
  /** Calls the route directly, so that the test moves the clock. */
  function send(awaited: object[], { at = leader, isAdmitted = true } = {}) {
    const read = (name, params, options) => {
      reads.jobs += params.jobs.length;
      return at.node.read(name, params, options);
    };
    const node = { read, watchTask: at.node.watchTask };
    const runWaiting = async (wait) => isAdmitted && wait(new AbortController().signal).then(() => true);
    const { isBulk, bodyLimits } = awaitJobsRoute;
    const body = parseJsonBody(Buffer.from(JSON.stringify({ jobs: awaited })), { isBulk, bodyLimits });
    assert.ok(body.ok);
    const request = { params: {}, query: { wait: '20s' }, headers: {}, json: body.value, runWaiting };
    const pending = { response: undefined };
    void awaitJobsRoute.handle(request, { node, clock: served.clock }).then((response) => {
      pending.response = response.body === undefined ? response : JSON.parse(response.body);
    });
    return pending;
  }
  const cancel = ({ id }) => served.request('DELETE', `/v1/tasks/${id}`);
  return { ...served, jobs, reads, enqueue, send, cancel };
}

test('the response has only the jobs that have ended, and no job of another namespace', async (t) => {
  const { request, jobs, take, poll, toResult, cancel } = await start(t, 3);
  await poll({ results: [{ ...toResult(await take(), 200), output: '{"n":1}' }] });
  await cancel(jobs[2]);
  const json = { jobs: [...jobs, { id: '9'.repeat(19), run: 1 }] };
  const { items } = (await request('POST', '/v1/jobs/results', { json })).json;
  assert.deepEqual(
    items.map(({ index, outcome, result, task }) => [index, outcome, result ?? task?.state]),
    [
      [0, 'succeeded', { n: 1 }],
      [2, 'failed', 'cancelled'],
      [3, 'not_found', undefined],
    ],
  );
  const hidden = (await request('POST', '/v1/namespaces/other/jobs/results?wait=20s', { json })).json.items;
  assert.deepEqual(
    hidden,
    [0, 1, 2, 3].map((index) => ({ index, outcome: 'not_found' })),
  );
});

test('a waiting request reads each job once, and then only the jobs that change', async (t) => {
  const { jobs, reads, send, cancel, clock } = await start(t, 100);
  const pending = send(jobs);
  await clock.advance(10_000);
  assert.deepEqual([pending.response, reads.jobs], [undefined, 100]);
  await cancel(jobs[7]);
  await clock.advance(1);
  assert.deepEqual([pending.response.items.map(({ index }) => index), reads.jobs], [[7], 101]);
});

test('the response to many jobs is delayed in proportion to their number', async (t) => {
  const { jobs, send, cancel, clock } = await start(t, 100);
  await cancel(jobs[0]);
  const many = send(jobs);
  const one = send(jobs.slice(0, 1));
  await clock.advance(9);
  assert.deepEqual([many.response, one.response.items.length], [undefined, 1]);
  await clock.advance(2);
  assert.equal(many.response.items.length, 1);
});

test('a node that cannot wait returns the jobs that have ended, and a delay', async (t) => {
  const { jobs, send, cancel, clock } = await start(t, 2);
  await cancel(jobs[1]);
  const pending = send(jobs, { isAdmitted: false });
  await clock.advance(1);
  assert.deepEqual([pending.response.items.length, pending.response.retry_after_ms], [1, 500]);
});

test('a follower that has not applied the creation of a job does not report it as deleted', async (t) => {
  const { cluster, enqueue, send, clock } = await start(t, 1, ['n1', 'n2', 'n3']);
  const follower = cluster.nodes().find((node) => node !== cluster.leader());
  cluster.network.cut(cluster.leader().self, follower.self);
  const pending = send(await enqueue(1), { at: follower });
  while (pending.response === undefined) await clock.advance(100);
  assert.equal(pending.response.code, 'no_leader');
});
