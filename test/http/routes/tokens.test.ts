import assert from 'node:assert/strict';
import { test } from 'node:test';
import { roleFor } from '../../../src/http/permissions.ts';
import type { SchedulerNode } from '../../../src/node/api.ts';
import { UNAVAILABLE_TOKEN_VERIFIER } from '../../../src/node/token-checks.ts';
import { hasRole, ROLES, type Role } from '../../../src/tasks/grant.ts';
import type { TaskId } from '../../../src/tasks/task.ts';
import { assertEnvelope, assertProblem, fieldsOf, type Serving, serving } from '../serving.ts';

const ADMIN = { authorization: 'Bearer the-token-of-the-node' };
const TASK = { schedule: '@daily', callback: { url: 'https://example.com/hook' } };
const guarded = (): Serving => serving({ token: 'the-token-of-the-node' });

async function tokenOf({ ask }: Serving, grant: Readonly<Record<string, unknown>>) {
  const name = String(grant.name ?? grant.role);
  const told = await ask('POST', '/v1/tokens', { headers: ADMIN, json: { name, ...grant } });
  assert.equal(told.status, 201, told.text);
  return { authorization: `Bearer ${fieldsOf(told).token}` };
}

async function createdBy({ ask }: Serving, headers: Readonly<Record<string, string>>, fields = {}) {
  const told = await ask('POST', '/v1/tasks', { headers, json: { ...TASK, ...fields } });
  assert.equal(told.status, 201, told.text);
  return fieldsOf(told) as { readonly id: string; readonly tags: readonly string[] };
}

test('each role may do what it says, and no more', async () => {
  const served = guarded();
  for (const role of ROLES) {
    const headers = await tokenOf(served, role === 'receiver' ? { role, receivers: ['billing'] } : { role });
    for (const operation of served.http.operations.filter(({ open }) => open !== true)) {
      const { method, path } = operation;
      // The answer of this path never ends.
      if (path === '/v1/events') continue;
      // No operation accepts this body. So callers without the right get that answer, and for all others nothing
      // happens either.
      const json = method === 'GET' ? {} : { json: { nothing: 'of this' } };
      const url = path.replace('{run}', '1').replace(/\{\w+\}/g, '1');
      const told = await served.ask(method, url, { headers, ...json });
      const isForbidden = told.status === 403 && told.text.includes(path.startsWith('/xcron') ? '1036' : 'forbidden');
      assert.equal(isForbidden, !hasRole(role, roleFor(operation)), `${role} ${method} ${path}: ${told.text}`);
    }
  }
});

test('what needs which role', () => {
  const needed = (role: Role) =>
    guarded()
      .http.operations.filter((operation) => operation.open !== true && roleFor(operation) === role)
      .map(({ id }) => id);
  assert.deepEqual(needed('admin'), ['createToken', 'listTokens', 'revokeToken']);
  assert.ok(needed('operator').every((id) => id.endsWith('Cluster') || id === 'setTarget'));
  for (const id of ['runTaskCluster', 'retryTarget']) assert.ok(needed('editor').includes(id), id);
  assert.ok(needed('viewer').includes('listTargets'));
});

test('a token is shown once, named in events, and gone when it is revoked', async () => {
  const served = guarded();
  const { ask, log } = served;
  const headers = await tokenOf(served, { name: 'ci', role: 'editor' });
  const { id } = await createdBy(served, headers);
  const events = await ask('GET', `/v1/tasks/${id}/events`, { headers });
  assert.match(events.text, /"by":"token:ci"/);
  assertProblem(
    await ask('POST', '/v1/tokens', { headers: ADMIN, json: { name: 'ci', role: 'viewer' } }),
    'token_exists',
  );
  const audit = await ask('GET', '/v1/cluster/audit', { headers });
  const listed = await ask('GET', '/v1/tokens', { headers: ADMIN });
  assert.match(
    listed.text,
    /"name":"ci","role":"editor","tags":null,"namespace":null,"receivers":null,"expires_at":null,"expired":false/,
  );
  const secret = headers.authorization.slice('Bearer '.length);
  for (const { text } of [audit, listed, events]) assert.ok(!text.includes(secret) && !text.includes('"hash"'));
  assert.ok(!log.join('').includes(secret));

  assert.equal((await ask('DELETE', '/v1/tokens/ci', { headers: ADMIN })).status, 200);
  assertProblem(await ask('GET', '/v1/tasks', { headers }), 'unauthorized');
  assertProblem(await ask('DELETE', '/v1/tokens/ci', { headers: ADMIN }), 'token_not_found');
  assertProblem(await ask('DELETE', '/v1/tokens/toString', { headers: ADMIN }), 'token_not_found');
});

test('on a node without a token of its own, revoked tokens are refused as well', async () => {
  const served = serving();
  const headers = await tokenOf(served, { role: 'viewer' });
  assertProblem(await served.ask('POST', '/v1/tasks', { headers, json: TASK }), 'forbidden');
  await served.ask('DELETE', '/v1/tokens/viewer');
  assertProblem(await served.ask('GET', '/v1/tasks', { headers }), 'unauthorized');
  assert.equal((await served.ask('GET', '/v1/tasks')).status, 200);
  // A node that needs no token ignores one that is sent to it.
  assert.equal((await served.ask('GET', '/v1/tasks', { headers: ADMIN })).status, 200);
});

test('a node that found its cluster after it began to listen checks tokens', async () => {
  const one = guarded();
  const headers = await tokenOf(one, { role: 'viewer' });
  let hasFound = false;
  const node: SchedulerNode = Object.defineProperty({ ...one.node }, 'tokens', {
    get: () => (hasFound ? one.node.tokens : UNAVAILABLE_TOKEN_VERIFIER),
  });
  const { ask } = serving({ node });
  assertProblem(await ask('GET', '/v1/tasks', { headers }), 'no_leader');
  hasFound = true;
  assert.equal((await ask('GET', '/v1/tasks', { headers })).status, 200);
});

test('a token expires', async () => {
  const served = guarded();
  const expires_at = new Date(served.clock.nowMs() + 60_000).toISOString();
  const headers = await tokenOf(served, { role: 'viewer', expires_at });
  assert.equal(fieldsOf(await served.ask('GET', '/v1/whoami', { headers })).expires_at, expires_at);
  served.clock.advance(60_000);
  const told = await served.ask('GET', '/v1/tasks', { headers });
  assertProblem(told, 'unauthorized');
  assert.match(told.text, /expired/);
  // The name can be used again.
  await tokenOf(served, { role: 'viewer' });
});

test('bad tokens are not created', async () => {
  const { ask } = guarded();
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
    assertProblem(await ask('POST', '/v1/tokens', { headers: ADMIN, json }), 'validation_failed', path);
});

test('somebody restricted to tags sees and changes only tasks with one of them', async () => {
  const served = guarded();
  const { ask, node } = served;
  const mail = await tokenOf(served, { role: 'editor', tags: ['mail'] });
  const other = await createdBy(served, ADMIN, {
    ...{ key: 'report', tags: ['billing'], schedule: '@every 10s' },
    retry: { attempts: 1 },
  });
  const untagged = await createdBy(served, ADMIN);
  const own = await createdBy(served, mail, { name: 'newsletter' });
  assert.deepEqual(own.tags, ['mail']);
  served.clock.advance(10_000);
  const atMs = served.clock.nowMs();
  const failed = { kind: 'response', status: 500, retryAfterMs: null, excerpt: null } as const;
  node.fire(other.id as TaskId, { ...failed, startedAtMs: atMs, endedAtMs: atMs });

  for (const { id } of [other, untagged, { id: 'key:report' }]) {
    for (const rest of ['', '/executions', '/events'])
      assertProblem(await ask('GET', `/v1/tasks/${id}${rest}`, { headers: mail }), 'task_not_found');
    for (const rest of ['/pause', '/resume', '/run'])
      assertProblem(await ask('POST', `/v1/tasks/${id}${rest}`, { headers: mail }), 'task_not_found');
    assertProblem(await ask('DELETE', `/v1/tasks/${id}`, { headers: mail }), 'task_not_found');
    const json = { tags: ['mail'] };
    assertProblem(await ask('PATCH', `/v1/tasks/${id}`, { headers: mail, json }), 'task_not_found');
  }
  const listed = fieldsOf(await ask('GET', '/v1/tasks', { headers: mail })).items as readonly { id: string }[];
  assert.deepEqual(
    listed.map(({ id }) => id),
    [own.id],
  );
  for (const query of ['tag=billing', 'key=report', 'name=e&state=scheduled&tag=billing'])
    assert.match((await ask('GET', `/v1/tasks?${query}`, { headers: mail })).text, /"items":\[\]/);
  for (const path of [
    '/v1/stats',
    '/metrics',
    '/v1/schedule/forecast',
    '/v1/debug/trace',
    '/v1/cluster/read-trace',
    '/v1/targets',
  ])
    assertProblem(await ask('GET', path, { headers: mail }), 'forbidden');

  assert.match((await ask('GET', '/v1/dead-letters', { headers: ADMIN })).text, /"run":1/);
  assert.match((await ask('GET', '/v1/dead-letters', { headers: mail })).text, /"items":\[\]/);
  const seen = (path: string) => ask('GET', path, { headers: mail }).then(({ text }) => text.includes(other.id));
  for (const path of [
    '/v1/dead-letters/groups',
    '/v1/running',
    '/v1/missed',
    '/v1/tasks?failing=true',
    '/v1/tasks?order=next',
  ])
    assert.equal(await seen(path), false, path);
  const retried = await ask('POST', '/v1/dead-letters/retry', { headers: mail, json: { filter: { all: true } } });
  assert.equal(fieldsOf(retried).matched, 0);
  assertProblem(await ask('GET', `/v1/tasks/${other.id}/executions/1`, { headers: mail }), 'execution_not_found');

  // An answer about a taken key or Idempotency-Key must not reveal whose task has it.
  for (const [method, path, json] of [
    ['POST', '/v1/tasks', { ...TASK, key: 'report' }],
    ['PUT', '/v1/tasks/key:report', TASK],
  ] as const) {
    const told = await ask(method, path, { headers: mail, json });
    assertProblem(told, 'key_taken');
    assert.ok(!told.text.includes(other.id), told.text);
  }
  const once = { 'idempotency-key': 'k1' };
  await ask('POST', '/v1/tasks', { headers: { ...ADMIN, ...once }, json: TASK });
  const replayed = await ask('POST', '/v1/tasks', { headers: { ...mail, ...once }, json: TASK });
  assertProblem(replayed, 'idempotency_key_reused');

  // There is no way to remove the token's own tag from a task.
  const off = await ask('PATCH', `/v1/tasks/${own.id}`, { headers: mail, json: { tags: ['billing'] } });
  assertProblem(off, 'tags_refused', '/tags');
  assertProblem(await ask('PATCH', `/v1/tasks/${own.id}`, { headers: mail, json: { tags: [] } }), 'tags_refused');
  const more = await ask('PATCH', `/v1/tasks/${own.id}`, { headers: mail, json: { tags: ['mail', 'weekly'] } });
  assert.equal(more.status, 200);

  // The original API adds the tag as well.
  const data = { type: 1, format: '@daily', callback: { url: 'https://example.com/hook' } };
  const original = await ask('POST', '/xcron/createTask', { headers: mail, json: data });
  const { task_id } = fieldsOf(original).data as { readonly task_id: string };
  assert.deepEqual(node.tasks.get(task_id as TaskId)?.definition.tags, ['mail']);
  assertEnvelope(await ask('GET', `/xcron/queryTask?task_id=${other.id}`, { headers: mail }), 1006);
  assertEnvelope(await ask('POST', '/xcron/deleteTask', { headers: mail, json: { task_id: other.id } }), 1006);
  assertEnvelope(await ask('POST', '/xcron/deleteTask', { headers: mail, json: { task_id } }), 0);

  const all = { filter: { all: true } };
  const cancelled = await ask('POST', '/v1/tasks/bulk/cancel', { headers: mail, json: all });
  assert.deepEqual(fieldsOf(cancelled).matched, 1);
  assert.equal(node.tasks.get(other.id as TaskId)?.state, 'scheduled');
});
