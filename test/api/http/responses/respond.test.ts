import assert from 'node:assert/strict';
import { test } from 'node:test';
import { StorageFailed } from '../../../../src/store/log/log-store.ts';
import { assertProblem, createTestServer } from '../test-server.ts';

const TASK = { schedule: '@daily', callback: { url: 'https://example.com/hook' } };
const CLOSED = new StorageFailed('the projection worker', new Error('the thread exited with code 0'));

const CASES = [
  { method: 'GET', state: 'stopped', error: CLOSED, code: 'stopping' },
  { method: 'POST', state: 'stopped', error: CLOSED, code: 'outcome_unknown' },
  { method: 'GET', state: 'draining', error: CLOSED, code: 'internal_error' },
  { method: 'POST', state: 'stopped', error: new TypeError('a bug'), code: 'internal_error' },
] as const;

for (const { method, state, error, code } of CASES)
  test(`a ${method} that fails with ${error.name} once its node is ${state} gets ${code}`, async (t) => {
    const { inject, node, log } = createTestServer();
    const interrupt = () => {
      node.setHealth({ state, ready: false, reason: state });
      throw error;
    };
    node.beforeSubmit(interrupt);
    t.mock.method(node, 'read', async () => interrupt());
    assertProblem(await inject(method, '/v1/tasks', method === 'POST' ? { json: TASK } : {}), code);
    assert.equal(log.length, code === 'internal_error' ? 1 : 0);
  });
