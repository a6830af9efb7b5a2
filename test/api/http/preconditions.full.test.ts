import assert from 'node:assert/strict';
import type { OutgoingHttpHeaders } from 'node:http';
import { test } from 'node:test';
import { assertProblem, createTestServer, jsonBodyOf, type TestResponse, type TestServer } from './test-server.ts';

const TASK = { schedule: '*/5 * * * *', callback: { url: 'https://example.com/hook' } };
const PATH = '/v1/tasks/key:a';

const put = (server: TestServer, name: string, headers: OutgoingHttpHeaders = {}): Promise<TestResponse> =>
  server.inject('PUT', PATH, { json: { ...TASK, name }, headers });
const idOf = (response: TestResponse): string => String(jsonBodyOf(response).id);
const etagOf = ({ headers }: TestResponse): string => String(headers.etag);

const CHANGES = [
  ['PATCH', ''],
  ['PUT', ''],
  ['POST', '/pause'],
  ['POST', '/run'],
  ['DELETE', ''],
  ['POST', '/skip'],
  ['POST', '/backfill'],
  ['DELETE', '/backfill'],
] as const;

function bodyFor(method: string, action: string): object {
  if (method === 'PUT') return { ...TASK, name: 'second' };
  return method === 'POST' && action === '/backfill' ? { from: '2020-01-01T00:00:00Z', limit: 1 } : {};
}

/** Applies each change to a fresh task, and returns the statuses or error codes. */
async function applyEachChange(
  headersFor: (response: TestResponse) => OutgoingHttpHeaders,
): Promise<readonly unknown[]> {
  const results: unknown[] = [];
  for (const [method, action] of CHANGES) {
    const server = createTestServer();
    const headers = headersFor(await put(server, 'first'));
    const json = bodyFor(method, action);
    const response = await server.inject(method, `${PATH}${action}`, { json, headers });
    results.push(jsonBodyOf(response).code ?? response.status);
    if (response.status >= 400) assert.equal(jsonBodyOf(await server.inject('GET', PATH)).name, 'first');
  }
  return results;
}

const DONE = [200, 200, 200, 202, 200, 200, 200, 200];
const all = (code: string) => CHANGES.map(() => code);

test('every task mutation honors If-Match and If-None-Match, with one or several ETags', async () => {
  const conditions: readonly (readonly [(etag: string, id: string) => OutgoingHttpHeaders, readonly unknown[]])[] = [
    [(etag) => ({ 'if-match': etag }), DONE],
    [(_, id) => ({ 'if-match': `"${id}-1"` }), DONE],
    [() => ({ 'if-match': '"1"' }), DONE],
    [() => ({ 'if-match': '*' }), DONE],
    [(etag) => ({ 'if-match': `"other, one" , "7",${etag}` }), DONE],
    [(_, id) => ({ 'if-match': `"${id}-2"` }), all('version_mismatch')],
    [() => ({ 'if-match': '"2", "3"' }), all('version_mismatch')],
    [() => ({ 'if-match': '"other"' }), all('version_mismatch')],
    // A compressing proxy weakens the ETag, or appends the encoding.
    [(etag) => ({ 'if-match': `W/${etag}` }), DONE],
    [(etag) => ({ 'if-match': etag.replace(/"$/, '-gzip"') }), DONE],
    [(etag) => ({ 'if-match': `W/${etag.replace(/"$/, ';gzip"')}` }), DONE],
    [() => ({ 'if-match': '"2-gzip"' }), all('version_mismatch')],
    [() => ({ 'if-match': '1' }), all('if_match_refused')],
    [() => ({ 'if-none-match': '"1' }), all('if_match_refused')],
    [() => ({ 'if-none-match': '*' }), all('version_mismatch')],
    [(etag) => ({ 'if-none-match': `"7", W/${etag}` }), all('version_mismatch')],
    [() => ({ 'if-none-match': '"2"' }), DONE],
    [(etag) => ({ 'if-match': etag, 'if-none-match': '*' }), all('version_mismatch')],
  ];
  for (const [headersOf, expected] of conditions) {
    const headersFor = (response: TestResponse) => headersOf(etagOf(response), idOf(response));
    assert.deepEqual(await applyEachChange(headersFor), expected, JSON.stringify(headersOf('ETAG', 'ID')));
  }
});

test('resume and retry evaluate the conditions before the state of the task', async () => {
  const server = createTestServer();
  const etag = etagOf(await put(server, 'first'));
  for (const [action, code] of [
    ['/resume', 'task_not_paused'],
    ['/executions/1/retry', 'run_not_failed'],
  ] as const) {
    const send = (match: string) => server.inject('POST', `${PATH}${action}`, { headers: { 'if-match': match } });
    assertProblem(await send('"2"'), 'version_mismatch');
    assertProblem(await send(etag), code);
  }
});

test('PUT with If-None-Match: * fails for a key in use and succeeds for the key of a cancelled task', async () => {
  const server = createTestServer();
  const createOnly = { 'if-none-match': '*' };
  const first = await put(server, 'first', createOnly);
  assert.equal(first.status, 201);
  assertProblem(await put(server, 'second', createOnly), 'version_mismatch');
  assert.equal(jsonBodyOf(await server.inject('GET', PATH)).name, 'first');
  await server.inject('DELETE', PATH);
  const second = await put(server, 'second', createOnly);
  assert.equal(second.status, 201);
  assert.notEqual(idOf(second), idOf(first));
});

test('the ETag of a deleted task does not match a new task with the same key', async () => {
  for (const [method, action] of CHANGES) {
    const server = createTestServer();
    const headers = { 'if-match': etagOf(await put(server, 'mine')) };
    await server.inject('DELETE', PATH);
    const theirs = await put(server, 'theirs');
    const json = bodyFor(method, action);
    assertProblem(await server.inject(method, `${PATH}${action}`, { json, headers }), 'version_mismatch');
    assert.equal((await server.inject('GET', PATH)).text, theirs.text);
  }
});

test('GET with a matching If-None-Match returns 304 until the task changes or runs', async () => {
  const server = createTestServer();
  const created = await put(server, 'a');
  const read = (etag: string, method: 'GET' | 'HEAD' = 'GET') =>
    server.inject(method, PATH, { headers: { 'if-none-match': etag } });
  const marked = ['-gzip', '--gzip', ';gzip', '-br', '-zstd'].map((mark) => etagOf(created).replace(/"$/, `${mark}"`));
  for (const ifNoneMatch of [etagOf(created), `"x", W/${etagOf(created)}`, '*', ...marked]) {
    const response = await read(ifNoneMatch);
    assert.deepEqual([response.status, response.text, etagOf(response)], [304, '', etagOf(created)], ifNoneMatch);
    assert.deepEqual([response.headers['content-type'], response.headers['content-length']], [undefined, undefined]);
    assert.equal((await read(ifNoneMatch, 'HEAD')).status, 304);
  }
  await server.inject('POST', `${PATH}/run`);
  const ran = await read(etagOf(created));
  assert.deepEqual([ran.status, jsonBodyOf(ran).run_count, jsonBodyOf(ran).version], [200, 1, 1]);
  assert.equal((await read(etagOf(ran))).status, 304);
  assert.equal((await read('nonsense')).status, 200);
});
