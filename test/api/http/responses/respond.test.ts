import assert from 'node:assert/strict';
import { test } from 'node:test';
import { refused } from '../../../../src/lib/base/result.ts';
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

const STORAGE_OPERATIONS = [
  { method: 'GET', path: '/v1/backup', operation: 'stageBackup', refusal: 'backup_refused' },
  { method: 'POST', path: '/v1/cluster/backup', operation: 'backUp', refusal: 'backup_refused' },
  { method: 'POST', path: '/v1/cluster/snapshot', operation: 'compactLog', refusal: 'compaction_refused' },
] as const;

for (const { method, path, operation, refusal } of STORAGE_OPERATIONS)
  test(`a failed ${method} ${path} gets stopping after a shutdown, but not for a full disk`, async (t) => {
    for (const state of ['stopped', 'serving', 'storageFailed'] as const) {
      const { inject, node } = createTestServer();
      t.mock.method(node, operation, async () => {
        node.setHealth({ state, ready: false, reason: state });
        const reason = state === 'stopped' ? CLOSED.message : 'the disk is full';
        return operation === 'compactLog' ? reason : refused(reason);
      });
      assertProblem(await inject(method, path), state === 'stopped' ? 'stopping' : refusal);
    }
  });

test('a snapshot that the start of a shutdown interrupts gets stopping', async (t) => {
  const { inject, node } = createTestServer();
  t.mock.method(node, 'compactLog', async () => {
    node.setHealth({ state: 'draining', ready: false, reason: 'stopping' });
    return 'the node is stopping';
  });
  assertProblem(await inject('POST', '/v1/cluster/snapshot'), 'stopping');
});
