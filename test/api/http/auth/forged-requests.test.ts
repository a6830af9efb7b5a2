import assert from 'node:assert/strict';
import { test } from 'node:test';
import { assertEnvelope, assertProblem, createTestServer, jsonBodyOf } from '../test-server.ts';

const TOKEN = 'a-long-random-token';
/** What a login proxy adds to every request that has its cookie. */
const PROXY = { authorization: `Bearer ${TOKEN}`, host: 'xcron.example' };
const SIBLING = { origin: 'https://wiki.example', 'sec-fetch-site': 'same-site' };
const TASK = { schedule: '@daily', callback: { url: 'https://example.com/hook' } };

type Headers = Readonly<Record<string, string>>;

const FORGEABLE: readonly Headers[] = [
  SIBLING,
  { origin: 'http://wiki.example' },
  { origin: 'null' },
  { origin: 'http://xcron.example:8080' },
  { origin: 'http://xcron.example', 'sec-fetch-site': 'cross-site' },
  { origin: 'http://admin.example' },
  { 'sec-fetch-site': 'cross-site' },
  { ...SIBLING, 'xcron-token': TOKEN },
];

const GENUINE: readonly Headers[] = [
  {},
  { origin: 'https://proxy.example', 'sec-fetch-site': 'same-origin' },
  { origin: 'http://xcron.example' },
  { origin: 'http://proxy.example', 'x-forwarded-host': 'proxy.example' },
  { origin: 'http://proxy.example', 'xcron-token': TOKEN },
  { ...SIBLING, 'xcron-token': '' },
  { ...SIBLING, 'content-type': 'application/json' },
  { ...SIBLING, 'xcron-request-id': '1' },
  { ...SIBLING, 'idempotency-key': '1' },
  { ...SIBLING, origin: 'https://admin.example' },
];

test('a node with a token refuses a POST that another origin can send without a preflight', async () => {
  const { inject, node } = createTestServer({ token: TOKEN, trustedOrigins: ['https://Admin.example:443'] });
  const { id } = jsonBodyOf(await inject('POST', '/v1/tasks', { json: TASK, headers: PROXY }));
  const post = (path: string, headers: Headers) => inject('POST', path, { headers: { ...PROXY, ...headers } });
  for (const headers of FORGEABLE)
    for (const path of [`/v1/tasks/${id}/pause`, '/v1/cluster/pause'])
      assertProblem(await post(path, headers), 'origin_refused');
  for (const type of ['text/plain', 'application/json;a=b, text/plain'])
    assert.equal((await post('/v1/cluster/pause', { ...SIBLING, 'content-type': type })).status, 415);
  assert.equal(node.submitted.length, 1);
  for (const [at, headers] of GENUINE.entries()) {
    const action = at % 2 === 0 ? 'pause' : 'resume';
    assert.equal((await post(`/v1/tasks/${id}/${action}`, headers)).status, 200, JSON.stringify(headers));
  }
});

test('a forged createTask gets the error for its content type, or for its missing token', async () => {
  const { inject, node } = createTestServer({ token: TOKEN });
  const headers = { ...SIBLING, 'content-type': 'text/plain' };
  assertEnvelope(await inject('POST', '/xcron/createTask', { text: '{}', headers: { ...PROXY, ...headers } }), 1031);
  const anonymous = await inject('POST', '/xcron/createTask', { text: '{}', headers });
  assert.deepEqual([anonymous.status, jsonBodyOf(anonymous).code, node.tasks.size], [401, 1035, 0]);
});

test('a node without a token admits a trusted origin, but still checks the Host header', async () => {
  const { inject } = createTestServer({ trustedOrigins: [SIBLING.origin] });
  const create = (host: string) => inject('POST', '/v1/tasks', { json: TASK, headers: { ...SIBLING, host } });
  assert.equal((await create('localhost')).status, 201);
  assertProblem(await create('other.example'), 'host_refused');
});
