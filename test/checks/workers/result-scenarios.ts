import assert from 'node:assert/strict';
import { type FakeResponse, problemResponse, type RecordedRequest, startFakeNode } from '../../cli/cli-harness.ts';
import { waitFor } from '../../harness/wait.ts';
import type { Scenario } from './job-scenarios.ts';

const JOB_COUNT = 40;

function forward(nodeUrl: string | undefined, { method, url, body }: RecordedRequest): Promise<FakeResponse | null> {
  const headers = { 'content-type': 'application/json' };
  return fetch(`${nodeUrl}${url}`, { method, ...(body !== '' && { body, headers }) })
    .then(async (response) => ({ status: response.status, body: await response.text() }))
    .catch(() => null);
}

/** Awaits the jobs through a proxy that sends each request to the next node, and fails the first poll. */
const testAwaitedResults: Scenario = async (t, testbed, command) => {
  const awaited = new Set<string>();
  let requestCount = 0;
  let pollCount = 0;
  const proxy = await startFakeNode(t, async (request) => {
    const { url, body } = request;
    const { machines } = testbed.cluster;
    requestCount += 1;
    const at = requestCount % machines.length;
    if (url.includes('/jobs/results')) {
      pollCount += 1;
      if (pollCount === 1) return { status: 502 };
      for (const { id } of JSON.parse(body).jobs) awaited.add(id);
    }
    return forward(machines[at]?.node.url, request);
  });
  const queue = testbed.createQueue(t, command);
  const producer = queue.startApp({ url: proxy.url });
  const payloads = Array.from({ length: JOB_COUNT }, (_, at) => at);
  await producer.enqueueMany(
    'echo',
    payloads.map((data) => ({ data })),
  );
  const results = producer.results();
  await waitFor(
    () => awaited.size === JOB_COUNT,
    () => `${awaited.size} jobs are awaited`,
  );
  await queue.startApp().work();
  assert.deepEqual(await results, payloads);
  assert.equal(
    proxy.requests.some(({ method }) => method === 'GET'),
    false,
  );
};

/** Awaits a key by its id while it runs and has a follow-up. */
const testReplacedResult: Scenario = async (t, testbed, command) => {
  const proxy = await startFakeNode(t, (request) => forward(testbed.cluster.machines[0]?.node.url, request));
  const queue = testbed.createQueue(t, command);
  const worker = await queue.startApp().work();
  await worker.enqueue('act', { action: 'hold', text: 'old cart' }, { key: 'cart' });
  const running = await worker.process.waitForEvent('start');
  const { id } = await worker.enqueue('act', { action: 'return', text: 'new cart' }, { key: 'cart' });
  const result = queue.startApp({ url: proxy.url }).resultById('act', id);
  await waitFor(
    () => proxy.requests.some(({ url }) => url.includes('/jobs/results')),
    () => 'the job is not awaited',
  );
  assert.partialDeepStrictEqual(await testbed.request('GET', `/v1/jobs/${id}`), { run: 1, state: 'running' });
  worker.process.finish(running);
  assert.equal(await result, 'new cart');
};

/** The node executes every request, but the first response of each route is replaced by a 408. */
const testRequestTimeouts: Scenario = async (t, testbed, command) => {
  const timedOut = new Set<string>();
  const proxy = await startFakeNode(t, async (request) => {
    const response = await forward(testbed.cluster.machines[0]?.node.url, request);
    const [path = ''] = request.url.split('?');
    if (timedOut.has(path)) return response;
    timedOut.add(path);
    return problemResponse(408, 'request_timeout', 'the request was not fully received before the timeout');
  });
  const queue = testbed.createQueue(t, command);
  const worker = await queue.startApp().work();
  const producer = queue.startApp({ url: proxy.url });
  const job = await producer.enqueue('act', { action: 'return', text: 'once' });
  assert.equal(await producer.resultById('act', job.id), 'once');
  assert.deepEqual([...timedOut], ['/v1/jobs', `/v1/jobs/${job.id}`, '/v1/jobs/results']);
  const [first, retry] = proxy.requests;
  assert.ok(first?.headers['xcron-request-id']);
  assert.equal(retry?.headers['xcron-request-id'], first.headers['xcron-request-id']);
  assert.equal(retry?.headers['xcron-request-retry'], 'true');
  await worker.stop();
  assert.deepEqual(worker.starts, ['once 1']);
};

/** The scenarios in which a process awaits results, by title. */
export const RESULT_SCENARIOS: Readonly<Record<string, Scenario>> = {
  'concurrent calls await their results in shared polls': testAwaitedResults,
  'the result by id is that of the newest payload of a running key': testReplacedResult,
  'an enqueue and a wait for its result are repeated after a 408': testRequestTimeouts,
};
