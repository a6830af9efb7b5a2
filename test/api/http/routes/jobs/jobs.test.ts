import assert from 'node:assert/strict';
import { type TestContext, test } from 'node:test';
import { PAYLOAD_BYTES_MAX } from '../../../../../src/api/http/limits.ts';
import { createJobParser } from '../../../../../src/api/http/requests/job-request.ts';
import { ok } from '../../../../../src/lib/base/result.ts';
import { startPolledCluster } from '../../../../node/service/polled-cluster.ts';
import { createTestServer } from '../../test-server.ts';

async function start(t: TestContext) {
  const served = await startPolledCluster(t, ['n1']);
  async function post(jobs: object[], headers = {}) {
    const json = { jobs: jobs.map((job) => ({ app: 'mail', job: 'send', ...job })) };
    const response = await served.request('POST', '/v1/jobs', { json, headers });
    assert.equal(response.status, 200, response.text);
    return response.json.items;
  }
  const read = async (id: string) => (await served.request('GET', `/v1/tasks/${id}`)).json;
  return { ...served, post, read };
}

test('a later request skips the validation of the same settings, unless their validity can differ', (t) => {
  for (const [settings, validations] of [
    [{}, 1],
    [{ key: 'a', delay: '1m', options: { retry: { attempts: 2 } } }, 1],
    [{ url: 'https://example.com/' }, 2],
    [{ options: { signature: 'key' } }, 2],
    [{ options: { on_failure: { url: 'https://example.com/' } } }, 2],
    [{ options: { on_success: { url: 'https://example.com/' } } }, 2],
    [{ options: { timeout: null } }, 2],
    [{ options: { tags: ['x'.repeat(2_000)] } }, 2],
  ] as const) {
    const parseTask = t.mock.fn(() => ok({ draft: {} }));
    const cache = new Map();
    for (const data of [1, 2]) {
      const value = { app: 'mail', job: 'send', data, ...settings };
      createJobParser(parseTask, { cache })({ value, text: JSON.stringify(value) });
    }
    assert.equal(parseTask.mock.callCount(), validations, JSON.stringify(settings));
  }
});

test('a job takes no namespace, trace, key, group or payload from an earlier request', async () => {
  const shared = createTestServer();
  const traced = { traceparent: `00-${'a'.repeat(32)}-${'b'.repeat(16)}-01` };
  for (const [path, headers, name] of [
    ['/v1/namespaces/acme/jobs', traced, 'a'],
    ['/v1/jobs', {}, 'b'],
    ['/v1/namespaces/other/jobs', traced, 'c'],
  ] as const) {
    const fresh = createTestServer();
    const json = { jobs: [{ app: 'mail', job: 'send', data: name, key: name, group: name }] };
    for (const server of [shared, fresh]) await server.inject('POST', path, { json, headers });
    assert.deepEqual(shared.node.submitted.at(-1).draft, fresh.node.submitted[0].draft);
  }
});

test('jobs that share their settings keep their own payloads and keys, and are each validated', async (t) => {
  const { post, read } = await start(t);
  const items = await post([
    { data: 1, key: 'a' },
    { data: 2, key: 'b' },
    { data: 3 },
    { key: 'é' },
    { data: 4, key: 'c', options: { tags: ['x'] } },
    { key: 'line\nbreak' },
    { key: 'half \ud800' },
    { key: 'd', data: 'é'.repeat(PAYLOAD_BYTES_MAX / 2) },
  ]);
  const tasks = await Promise.all(items.slice(0, 5).map(({ id }) => read(id)));
  assert.deepEqual(
    tasks.map(({ key, tags, callback }) => [key, tags, callback.body.data]),
    [
      ['mail:send:a', [], 1],
      ['mail:send:b', [], 2],
      [null, [], 3],
      ['mail:send:é', [], undefined],
      ['mail:send:c', ['x'], 4],
    ],
  );
  assert.deepEqual(
    items.slice(5).map(({ error }) => error.errors[0].path),
    ['/key', '/key', '/data'],
  );
});

for (const [name, idOf] of [
  ['a request id for each job', (data: number) => ({ request_id: `id-${data}` })],
  ['one request id', () => ({})],
] as const)
  test(`a copy of a request with ${name} does not undo the last job of a key`, async (t) => {
    const { post, read, clock } = await start(t);
    const job = { key: 'k', at: new Date(clock.nowMs() + 60_000).toISOString() };
    const [{ id }] = await post([{ ...job, data: 1 }]);
    const jobs = [1, 2].map((data) => ({ ...job, data, ...idOf(data) }));
    await post(jobs, { 'xcron-request-id': 'r' });
    await post(jobs, { 'xcron-request-id': 'r', 'xcron-request-retry': 'true' });
    assert.equal((await read(id)).callback.body.data, 2);
  });
