import assert from 'node:assert/strict';
import { test } from 'node:test';
import { diffTaskFields } from '../../../../../src/cli/apply/diff.ts';
import { createTestServer, jsonBodyOf } from '../../test-server.ts';

const taskWith = (method: unknown) => ({ schedule: '@daily', callback: { url: 'https://example.com/', method } });

test('every write accepts a method in any letter case, and stores it in uppercase', async () => {
  const { inject, node } = createTestServer();
  const storedMethods = () => [...node.tasks.values()].map(({ definition }) => definition.callback.method);
  const { id } = jsonBodyOf(await inject('POST', '/v1/tasks', { json: taskWith('get') }));
  assert.deepEqual(storedMethods(), ['GET']);
  await inject('PATCH', `/v1/tasks/${id}`, { json: { callback: { method: 'Put' } } });
  await inject('PUT', '/v1/tasks/key:a', { json: taskWith('dELETE') });
  await inject('POST', '/v1/tasks/bulk', { json: { tasks: [taskWith('patch')] } });
  assert.deepEqual(storedMethods(), ['PUT', 'DELETE', 'PATCH']);
});

test('any other method is refused with the list of methods', async () => {
  const { inject } = createTestServer();
  for (const method of ['head', '', 7, null, ['get']]) {
    const response = await inject('POST', '/v1/tasks', { json: taskWith(method) });
    assert.equal(response.status, 400);
    assert.match(String(jsonBodyOf(response).detail), /callback\/method.* must be one of "POST", "PUT"/);
  }
});

test('a plan does not show the letter case of a method as a change', () => {
  assert.deepEqual(diffTaskFields(['callback'], JSON.stringify(taskWith('GET')), JSON.stringify(taskWith('get'))), []);
});
