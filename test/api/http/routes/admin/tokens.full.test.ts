import assert from 'node:assert/strict';
import { test } from 'node:test';
import { getRequiredRole } from '../../../../../src/api/http/auth/authorize.ts';
import type { SchedulerNode } from '../../../../../src/node/api.ts';
import { UNAVAILABLE_TOKEN_VERIFIER } from '../../../../../src/node/service/token-authenticator.ts';
import { hasRole, ROLES, type Role } from '../../../../../src/tasks/access/grant.ts';
import type { TaskId } from '../../../../../src/tasks/task.ts';
import { assertEnvelope, assertProblem, createTestServer, jsonBodyOf, type TestServer } from '../../test-server.ts';

const ADMIN = { authorization: 'Bearer the-token-of-the-node' };
const TASK = { schedule: '@daily', callback: { url: 'https://example.com/hook' } };
const createServerWithToken = (): TestServer => createTestServer({ token: 'the-token-of-the-node' });

async function createToken({ inject }: TestServer, grant: Readonly<Record<string, unknown>>) {
  const name = String(grant.name ?? grant.role);
  const response = await inject('POST', '/v1/tokens', { headers: ADMIN, json: { name, ...grant } });
  assert.equal(response.status, 201, response.text);
  return { authorization: `Bearer ${jsonBodyOf(response).token}` };
}

async function createTaskAs({ inject }: TestServer, headers: Readonly<Record<string, string>>, fields = {}) {
  const response = await inject('POST', '/v1/tasks', { headers, json: { ...TASK, ...fields } });
  assert.equal(response.status, 201, response.text);
  return jsonBodyOf(response) as { readonly id: string; readonly tags: readonly string[] };
}

test('each role can use exactly the routes that it is permitted to use', async () => {
  const server = createServerWithToken();
  for (const role of ROLES) {
    const headers = await createToken(server, role === 'receiver' ? { role, receivers: ['billing'] } : { role });
    for (const route of server.http.routes.filter(({ isPublic }) => isPublic !== true)) {
      const { method, path } = route;
      // This route streams forever.
      if (path === '/v1/events') continue;
      // No route accepts this body, so unauthorized callers get a 403 and authorized callers cause no side effects.
      const json = method === 'GET' ? {} : { json: { nothing: 'of this' } };
      const url = path.replace('{run}', '1').replace(/\{\w+\}/g, '1');
      const response = await server.inject(method, url, { headers, ...json });
      const isForbidden =
        response.status === 403 && response.text.includes(path.startsWith('/xcron') ? '1036' : 'forbidden');
      assert.equal(isForbidden, !hasRole(role, getRequiredRole(route)), `${role} ${method} ${path}: ${response.text}`);
    }
  }
});

test('token routes and backup downloads require the admin role, cluster changes the operator role, and running a task the editor role', () => {
  const needed = (role: Role) =>
    createServerWithToken()
      .http.routes.filter((route) => route.isPublic !== true && getRequiredRole(route) === role)
      .map(({ id }) => id);
  assert.deepEqual(needed('admin'), ['downloadBackup', 'createToken', 'listTokens', 'revokeToken']);
  assert.ok(needed('operator').every((id) => id.endsWith('Cluster') || id === 'setTarget'));
  for (const id of ['runTaskCluster', 'retryTarget']) assert.ok(needed('editor').includes(id), id);
  assert.ok(needed('viewer').includes('listTargets'));
});

test('an API token’s value is returned only at creation, events show the token’s name, and a revoked token is rejected', async () => {
  const server = createServerWithToken();
  const { inject, log } = server;
  const headers = await createToken(server, { name: 'ci', role: 'editor' });
  const { id } = await createTaskAs(server, headers);
  const events = await inject('GET', `/v1/tasks/${id}/events`, { headers });
  assert.match(events.text, /"by":"token:ci"/);
  assertProblem(
    await inject('POST', '/v1/tokens', { headers: ADMIN, json: { name: 'ci', role: 'viewer' } }),
    'token_exists',
  );
  const audit = await inject('GET', '/v1/cluster/audit', { headers });
  const listed = await inject('GET', '/v1/tokens', { headers: ADMIN });
  assert.match(
    listed.text,
    /"name":"ci","role":"editor","tags":null,"namespace":null,"receivers":null,"expires_at":null,"expired":false/,
  );
  const secret = headers.authorization.slice('Bearer '.length);
  for (const { text } of [audit, listed, events]) assert.ok(!text.includes(secret) && !text.includes('"hash"'));
  assert.ok(!log.join('').includes(secret));

  assert.equal((await inject('DELETE', '/v1/tokens/ci', { headers: ADMIN })).status, 200);
  assertProblem(await inject('GET', '/v1/tasks', { headers }), 'unauthorized');
  assertProblem(await inject('DELETE', '/v1/tokens/ci', { headers: ADMIN }), 'token_not_found');
  assertProblem(await inject('DELETE', '/v1/tokens/toString', { headers: ADMIN }), 'token_not_found');
});

test('a node that has no API token of its own still rejects revoked cluster tokens', async () => {
  const server = createTestServer();
  const headers = await createToken(server, { role: 'viewer' });
  assertProblem(await server.inject('POST', '/v1/tasks', { headers, json: TASK }), 'forbidden');
  await server.inject('DELETE', '/v1/tokens/viewer');
  assertProblem(await server.inject('GET', '/v1/tasks', { headers }), 'unauthorized');
  assert.equal((await server.inject('GET', '/v1/tasks')).status, 200);
  // A node that needs no token ignores one that is sent to it.
  assert.equal((await server.inject('GET', '/v1/tasks', { headers: ADMIN })).status, 200);
});

test('a node verifies cluster tokens even if it joined its cluster after its HTTP server started', async () => {
  const one = createServerWithToken();
  const headers = await createToken(one, { role: 'viewer' });
  let hasJoined = false;
  const node: SchedulerNode = Object.defineProperty({ ...one.node }, 'tokens', {
    get: () => (hasJoined ? one.node.tokens : UNAVAILABLE_TOKEN_VERIFIER),
  });
  const { inject } = createTestServer({ node });
  assertProblem(await inject('GET', '/v1/tasks', { headers }), 'no_leader');
  hasJoined = true;
  assert.equal((await inject('GET', '/v1/tasks', { headers })).status, 200);
});

test('a token is rejected after its expiry time', async () => {
  const server = createServerWithToken();
  const expires_at = new Date(server.clock.nowMs() + 60_000).toISOString();
  const headers = await createToken(server, { role: 'viewer', expires_at });
  assert.equal(jsonBodyOf(await server.inject('GET', '/v1/whoami', { headers })).expires_at, expires_at);
  server.clock.advance(60_000);
  const response = await server.inject('GET', '/v1/tasks', { headers });
  assertProblem(response, 'unauthorized');
  assert.match(response.text, /expired/);
  // The name can be used again.
  await createToken(server, { role: 'viewer' });
});

test('POST /v1/tokens rejects invalid names, roles, expiry times and tags', async () => {
  const { inject } = createServerWithToken();
  const refusals: readonly (readonly [object, string])[] = [
    [{ role: 'viewer' }, '/name'],
    [{ name: 'a b', role: 'viewer' }, '/name'],
    [{ name: 'a', role: 'root' }, '/role'],
    [{ name: 'a', role: 'viewer', expires_at: 'tomorrow' }, '/expires_at'],
    [{ name: 'a', role: 'viewer', expires_at: '2001-01-01T00:00:00Z' }, '/expires_at'],
    [{ name: 'a', role: 'viewer', tags: [] }, '/tags'],
    [{ name: 'a', role: 'admin', tags: ['mail'] }, '/tags'],
  ];
  for (const [json, path] of refusals)
    assertProblem(await inject('POST', '/v1/tokens', { headers: ADMIN, json }), 'validation_failed', path);
});

test('a tag-scoped token can read and change only tasks with one of its tags', async () => {
  const server = createServerWithToken();
  const { inject, node } = server;
  const mail = await createToken(server, { role: 'editor', tags: ['mail'] });
  const other = await createTaskAs(server, ADMIN, {
    ...{ key: 'report', tags: ['billing'], schedule: '@every 10s' },
    retry: { attempts: 1 },
  });
  const untagged = await createTaskAs(server, ADMIN);
  const own = await createTaskAs(server, mail, { name: 'newsletter' });
  assert.deepEqual(own.tags, ['mail']);
  server.clock.advance(10_000);
  const atMs = server.clock.nowMs();
  const failed = { kind: 'response', status: 500, retryAfterMs: null, excerpt: null } as const;
  node.fire(other.id as TaskId, { ...failed, startedAtMs: atMs, endedAtMs: atMs });

  for (const { id } of [other, untagged, { id: 'key:report' }]) {
    for (const rest of ['', '/executions', '/events'])
      assertProblem(await inject('GET', `/v1/tasks/${id}${rest}`, { headers: mail }), 'task_not_found');
    for (const rest of ['/pause', '/resume', '/run'])
      assertProblem(await inject('POST', `/v1/tasks/${id}${rest}`, { headers: mail }), 'task_not_found');
    assertProblem(await inject('DELETE', `/v1/tasks/${id}`, { headers: mail }), 'task_not_found');
    const json = { tags: ['mail'] };
    assertProblem(await inject('PATCH', `/v1/tasks/${id}`, { headers: mail, json }), 'task_not_found');
  }
  const listed = jsonBodyOf(await inject('GET', '/v1/tasks', { headers: mail })).items as readonly { id: string }[];
  assert.deepEqual(
    listed.map(({ id }) => id),
    [own.id],
  );
  for (const query of ['tag=billing', 'key=report', 'name=e&state=scheduled&tag=billing'])
    assert.match((await inject('GET', `/v1/tasks?${query}`, { headers: mail })).text, /"items":\[\]/);
  for (const path of [
    '/v1/stats',
    '/metrics',
    '/v1/schedule/forecast',
    '/v1/debug/trace',
    '/v1/cluster/read-trace',
    '/v1/targets',
  ])
    assertProblem(await inject('GET', path, { headers: mail }), 'forbidden');

  assert.match((await inject('GET', '/v1/dead-letters', { headers: ADMIN })).text, /"run":1/);
  assert.match((await inject('GET', '/v1/dead-letters', { headers: mail })).text, /"items":\[\]/);
  const exposesOtherTask = (path: string) =>
    inject('GET', path, { headers: mail }).then(({ text }) => text.includes(other.id));
  for (const path of [
    '/v1/dead-letters/groups',
    '/v1/running',
    '/v1/missed',
    '/v1/executions',
    '/v1/tasks?failing=true',
    '/v1/tasks?order=next',
  ])
    assert.equal(await exposesOtherTask(path), false, path);
  const retried = await inject('POST', '/v1/dead-letters/retry', { headers: mail, json: { filter: { all: true } } });
  assert.equal(jsonBodyOf(retried).matched, 0);
  assertProblem(await inject('GET', `/v1/tasks/${other.id}/executions/1`, { headers: mail }), 'execution_not_found');

  // The error for a key or Idempotency-Key that is in use must not reveal the other task.
  for (const [method, path, json] of [
    ['POST', '/v1/tasks', { ...TASK, key: 'report' }],
    ['PUT', '/v1/tasks/key:report', TASK],
  ] as const) {
    const response = await inject(method, path, { headers: mail, json });
    assertProblem(response, 'key_taken');
    assert.ok(!response.text.includes(other.id), response.text);
  }
  const once = { 'idempotency-key': 'k1' };
  await inject('POST', '/v1/tasks', { headers: { ...ADMIN, ...once }, json: TASK });
  const replayed = await inject('POST', '/v1/tasks', { headers: { ...mail, ...once }, json: TASK });
  assertProblem(replayed, 'idempotency_key_reused');

  // The token cannot remove its own tag from a task.
  const off = await inject('PATCH', `/v1/tasks/${own.id}`, { headers: mail, json: { tags: ['billing'] } });
  assertProblem(off, 'tags_refused', '/tags');
  assertProblem(await inject('PATCH', `/v1/tasks/${own.id}`, { headers: mail, json: { tags: [] } }), 'tags_refused');
  const more = await inject('PATCH', `/v1/tasks/${own.id}`, { headers: mail, json: { tags: ['mail', 'weekly'] } });
  assert.equal(more.status, 200);

  // The original API adds the tag as well.
  const data = { type: 1, format: '@daily', callback: { url: 'https://example.com/hook' } };
  const original = await inject('POST', '/xcron/createTask', { headers: mail, json: data });
  const { task_id } = jsonBodyOf(original).data as { readonly task_id: string };
  assert.deepEqual(node.tasks.get(task_id as TaskId)?.definition.tags, ['mail']);
  assertEnvelope(await inject('GET', `/xcron/queryTask?task_id=${other.id}`, { headers: mail }), 1006);
  assertEnvelope(await inject('POST', '/xcron/deleteTask', { headers: mail, json: { task_id: other.id } }), 1006);
  assertEnvelope(await inject('POST', '/xcron/deleteTask', { headers: mail, json: { task_id } }), 0);

  const all = { filter: { all: true } };
  const cancelled = await inject('POST', '/v1/tasks/bulk/cancel', { headers: mail, json: all });
  assert.deepEqual(jsonBodyOf(cancelled).matched, 1);
  assert.equal(node.tasks.get(other.id as TaskId)?.state, 'scheduled');
});
