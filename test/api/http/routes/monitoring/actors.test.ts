import assert from 'node:assert/strict';
import { test } from 'node:test';
import { Compile } from 'typebox/compile';
import { actorRoutes } from '../../../../../src/api/http/routes/monitoring/actors.ts';
import type { TaskId } from '../../../../../src/tasks/task.ts';
import { responseOutcome } from '../../../../tasks/scenario.ts';
import { assertProblem, createTestServer, jsonBodyOf } from '../../test-server.ts';

test('/v1/debug/actors matches its schema', async () => {
  const { inject, node } = createTestServer();
  const transitions = [{ atMs: 0, event: 'READY', from: 'recovering', to: 'serving' }];
  const actors = [{ machine: 'node', state: 'serving', isActive: true, context: {}, transitions }];
  node.view = async () => ({ status: 'ok', actors });
  const response = await inject('GET', '/v1/debug/actors');
  assert.ok(Compile(actorRoutes[0]?.success.schema ?? assert.fail()).Check(response.json), response.text);
  assert.match(response.text, /"state":"serving","active":true.*"at":"1970-01-01T00:00:00.000Z"/);
});

test('the attempt of a run is visible only within the scope of the token', async () => {
  const admin = { authorization: 'Bearer the-token-of-the-node' };
  const { inject, node, clock } = createTestServer({ token: 'the-token-of-the-node' });
  const json = { schedule: '@every 10s', callback: { url: 'https://example.com/hook' } };
  const { id } = jsonBodyOf(await inject('POST', '/v1/tasks', { headers: admin, json }));
  clock.advance(10_000);
  node.fire(id as TaskId, responseOutcome(200));
  const grant = { name: 'mail', role: 'viewer', namespace: 'mail' };
  const { token } = jsonBodyOf(await inject('POST', '/v1/tokens', { headers: admin, json: grant }));
  const get = (path: string, headers = admin) => inject('GET', `/v1/debug/actors/${path}`, { headers });
  assert.deepEqual((await get(`${id}/1`)).json, { items: [] });
  assertProblem(await get(`${id}/1`, { authorization: `Bearer ${token}` }), 'execution_not_found');
  for (const path of [`${id}/2`, `${id}/x`, '1/1']) assertProblem(await get(path), 'execution_not_found');
});
