import assert from 'node:assert/strict';
import { test } from 'node:test';
import { assertProblem, createTestServer, jsonBodyOf } from './test-server.ts';

const TASK = { schedule: '@daily', callback: { url: 'https://example.com/hook' } };
const TOKEN = 'a-long-random-token';

test('a node with a token requires it on every route except the health probes', async () => {
  const { inject, http, node, log } = createTestServer({ token: TOKEN });
  const bad: readonly (string | undefined)[] = [
    undefined,
    '',
    'Bearer',
    `Basic ${TOKEN}`,
    TOKEN,
    `Bearer ${TOKEN}x`,
    `Bearer ${TOKEN.slice(1)}`,
    `Bearer ${TOKEN} ${TOKEN}`,
  ];
  for (const authorization of bad) {
    const headers = authorization === undefined ? {} : { authorization };
    for (const { method, path, isPublic, usesReportToken } of http.routes) {
      const url = path.replace(/\{\w+\}/g, '1');
      const json = usesReportToken === true ? { status: 'running' } : TASK;
      const response = await inject(method, url, { headers, ...(method === 'GET' ? {} : { json }) });
      if (usesReportToken === true) assert.equal(response.status, 401, url);
      else if (isPublic === true) assert.equal(response.status, 200, url);
      else
        assert.deepEqual([response.status, response.headers['www-authenticate']], [401, 'Bearer realm="xcron"'], url);
      assert.ok(!response.text.includes(TOKEN));
    }
    assert.equal((await inject('GET', '/nothing', { headers })).status, 401);
  }
  assert.equal(node.tasks.size, 0);
  for (const scheme of ['Bearer', 'bearer']) {
    const headers = { authorization: `${scheme} ${TOKEN}`, host: 'any.example', origin: 'https://other.example' };
    assert.equal((await inject('POST', '/v1/tasks', { json: TASK, headers })).status, 201);
  }
  assert.ok(!log.join('').includes(TOKEN));
});

test('the legacy createTask API responds to a missing API token with status 401 in its own error format', async () => {
  const { inject } = createTestServer({ token: TOKEN });
  const response = await inject('POST', '/xcron/createTask', { json: {} });
  assert.deepEqual([response.status, jsonBodyOf(response).code], [401, 1035]);
  const { uuid } = jsonBodyOf(response);
  assert.equal(typeof uuid, 'string');
});

test('a node without a token accepts only loopback and configured names in the Host header', async () => {
  const { inject, node } = createTestServer({ hostNames: ['xcron.internal'] });
  const good = [
    'localhost',
    'LOCALHOST:8000',
    'a.localhost',
    '127.0.0.1',
    '127.9.9.9:1',
    '[::1]:8000',
    'xcron.internal:80',
  ];
  const bad = [
    'evil.example',
    'evil.example:8000',
    '127.0.0.1.evil.example',
    'localhost.evil.example',
    '10.0.0.1',
    '0.0.0.0:8000',
    '[::2]',
    '2130706433',
    'localhost:x',
    'user@localhost',
  ];
  for (const host of good) assert.equal((await inject('GET', '/v1/tasks', { headers: { host } })).status, 200, host);
  for (const host of bad) {
    assertProblem(await inject('GET', '/v1/tasks', { headers: { host } }), 'host_refused');
    assertProblem(await inject('POST', '/v1/tasks', { json: TASK, headers: { host } }), 'host_refused');
    assertProblem(await inject('GET', '/nothing', { headers: { host } }), 'host_refused');
    assert.equal((await inject('GET', '/livez', { headers: { host } })).status, 200);
  }
  assert.equal(node.tasks.size, 0);
});

test('a node without a token rejects cross-site requests', async () => {
  const { inject, node } = createTestServer();
  const host = '127.0.0.1:8000';
  const origins = [
    'http://evil.example',
    'null',
    'http://localhost:8000',
    'http://127.0.0.1',
    'http://127.0.0.1:3000',
    '',
  ];
  for (const origin of origins) {
    assertProblem(await inject('POST', '/v1/tasks', { json: TASK, headers: { host, origin } }), 'origin_refused');
    assertProblem(await inject('DELETE', '/v1/tasks/1', { headers: { host, origin } }), 'origin_refused');
  }
  for (const site of ['cross-site', 'same-site']) {
    const image = { host, 'sec-fetch-site': site, 'sec-fetch-mode': 'no-cors' };
    assertProblem(await inject('GET', '/v1/tasks', { headers: image }), 'origin_refused');
    const link = { host, 'sec-fetch-site': site, 'sec-fetch-mode': 'navigate' };
    assert.equal((await inject('GET', '/v1/tasks', { headers: link })).status, 200);
    assertProblem(await inject('GET', '/v1/debug/trace', { headers: link }), 'origin_refused');
  }
  const own = { host, origin: 'http://127.0.0.1:8000' };
  assert.equal((await inject('POST', '/v1/tasks', { json: TASK, headers: own })).status, 201);
  // A form on any web page can send these types without a CORS preflight.
  for (const type of ['text/plain', 'application/x-www-form-urlencoded', 'multipart/form-data; boundary=x']) {
    const text = JSON.stringify(TASK);
    for (const url of ['/v1/tasks', '/xcron/createTask', '/v1/tasks/1/pause']) {
      const response = await inject('POST', url, { text, headers: { host, 'content-type': type } });
      assert.notEqual(response.status, 201);
      assert.ok([415, 200].includes(response.status));
    }
  }
  assert.equal(node.submitted.length, 1);
});

test('the server rejects a URL that is too long and a request with too many headers', async () => {
  const { inject } = createTestServer();
  assertProblem(await inject('GET', `/v1/tasks?name=${'x'.repeat(4_100)}`), 'url_too_long');
  const many = Object.fromEntries(Array.from({ length: 101 }, (_, n) => [`x-${n}`, '1']));
  assertProblem(await inject('GET', '/v1/tasks', { headers: many }), 'head_too_large');
});

test('task secrets are not logged when a handler throws', async () => {
  const { inject, node, log } = createTestServer();
  node.beforeSubmit(() => {
    throw new Error('broken on purpose');
  });
  const callback = { url: 'https://example.com/?key=s3cret', headers: { authorization: 's3cret' }, body: 's3cret' };
  const response = await inject('POST', '/v1/tasks', {
    json: { ...TASK, callback },
    headers: { 'x-secret': 's3cret' },
  });
  assertProblem(response, 'internal_error');
  assert.ok(!response.text.includes('broken on purpose'));
  assert.equal(log.length, 1);
  assert.match(log[0] ?? '', /broken on purpose/);
  assert.ok(!log.join('').includes('s3cret'));
});
