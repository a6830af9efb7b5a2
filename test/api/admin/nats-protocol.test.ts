import assert from 'node:assert/strict';
import { test } from 'node:test';
import { parseAdminRequest } from '../../../src/api/admin/nats-protocol.ts';
import type { AdminOperation } from '../../../src/api/admin/operation.ts';
import { ADMIN_OPERATIONS } from '../../../src/api/admin/operations.ts';

const findOperation = (name: string): AdminOperation =>
  ADMIN_OPERATIONS.find((operation) => operation.name === name) as AdminOperation;

function commandIdFor(operationName: string, message: object): string | null {
  const request = parseAdminRequest(findOperation(operationName), new TextEncoder().encode(JSON.stringify(message)));
  assert.ok(request.ok, request.ok ? '' : request.error.detail);
  return request.value.requestId;
}

test('reusing a NATS request id with a different input or operation yields a different idempotency id', () => {
  const drained = commandIdFor('drain', { request_id: 'r-1', node_id: 'n1' });
  assert.notEqual(commandIdFor('drain', { request_id: 'r-1', node_id: 'n2' }), drained);
  assert.notEqual(
    commandIdFor('run-task', { request_id: 'r-1', task_id: '1' }),
    commandIdFor('run-task', { request_id: 'r-1', task_id: '2' }),
  );
  assert.notEqual(commandIdFor('undrain', { request_id: 'r-1', node_id: 'n1' }), drained);
});

test('the idempotency id of a NATS admin request does not depend on its field order or protocol version field', () => {
  const once = commandIdFor('drain', { v: 1, request_id: 'r-1', node_id: 'n1', accept_no_sender: true });
  assert.equal(commandIdFor('drain', { accept_no_sender: true, node_id: 'n1', request_id: 'r-1' }), once);
  assert.equal(commandIdFor('pause', { request_id: 'r-1' }), 'nats/pause/r-1');
  assert.equal(commandIdFor('pause', {}), null);
});
