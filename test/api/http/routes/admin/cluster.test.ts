import assert from 'node:assert/strict';
import { test } from 'node:test';
import { Compile } from 'typebox/compile';
import { ADMIN_OPERATIONS } from '../../../../../src/api/admin/operations.ts';
import { assertProblem, createTestServer, jsonBodyOf } from '../../test-server.ts';

const pathOf = (name: string): string => `/v1/cluster/${name}`;

test('admin routes return responses that match their output schemas', async () => {
  const { inject } = createTestServer();
  const inputs: Readonly<Record<string, object>> = {
    add: { node_id: 'n1', instance: 'i1' },
    promote: { node_id: 'n1' },
    transfer: { node_id: 'n1' },
    drain: { node_id: 'n1', accept_no_sender: true },
    undrain: { node_id: 'n1' },
    'log-level': { level: 'warn' },
    trace: { on: true },
    'set-limit': { name: 'mail', rate: '10/s' },
    'remove-limit': { name: 'mail' },
    'pause-jobs': { app: 'shop' },
    'resume-jobs': { app: 'shop' },
    'set-retention': { runs: 5 },
    'set-quota': { namespace: 'mail', tasks: 5 },
    'set-target': { url: 'https://api.example', concurrency: 400 },
    'retry-target': { url: 'https://api.example' },
  };
  const refused = new Set(['remove', 'restore', 'backup', 'run-task']);
  for (const { name, access, output } of ADMIN_OPERATIONS) {
    if (name === 'status' || refused.has(name)) continue;
    const response = await inject(
      access === 'read' ? 'GET' : 'POST',
      pathOf(name),
      access === 'read' ? {} : { json: inputs[name] ?? {} },
    );
    assert.equal(response.status, 200, `${name}: ${response.text}`);
    assert.ok(Compile(output).Check(response.json), `${name}: ${response.text}`);
  }
});

test('an admin operation without input needs no request body', async () => {
  const { inject } = createTestServer();
  assert.deepEqual((await inject('POST', pathOf('pause'))).json, { changed: true });
  assert.equal(jsonBodyOf(await inject('GET', '/v1/cluster')).scheduling, 'paused');
  assert.deepEqual((await inject('POST', pathOf('pause'))).json, { changed: false });
  assert.deepEqual((await inject('POST', pathOf('resume'))).json, { changed: true });
});

test('admin routes reject draining the last sending node, unknown members, requests for another node and a live restore', async () => {
  const { inject } = createTestServer();
  assertProblem(await inject('POST', pathOf('drain'), { json: { node_id: 'n1' } }), 'would_leave_no_sender');
  for (const operationName of ['drain', 'undrain', 'remove', 'promote'])
    assertProblem(await inject('POST', pathOf(operationName), { json: { node_id: 'n7' } }), 'member_not_found');
  assertProblem(await inject('POST', pathOf('snapshot'), { json: { node_id: 'n2' } }), 'other_node');
  assertProblem(await inject('POST', pathOf('restore')), 'live_restore_refused');
  assertProblem(await inject('POST', pathOf('backup')), 'backup_refused');
});

test('admin routes reject unknown, mistyped and missing fields', async () => {
  const { inject } = createTestServer();
  for (const [operationName, json] of [
    ['drain', {}],
    ['drain', { node_id: 'N 1' }],
    ['drain', { node_id: 'n1', force: true }],
    ['trace', { on: 'yes' }],
    ['log-level', { level: 'loud' }],
    ['pause', { until: 'tomorrow' }],
  ] as const) {
    assertProblem(await inject('POST', pathOf(operationName), { json }), 'validation_failed');
  }
  const refused = await inject('GET', `${pathOf('read-trace')}?after=x`);
  assertProblem(refused, 'validation_failed');
  assert.match(refused.text, /must be a whole number\. Return only the records after/);
});

test('the audit log lists operations and callers newest first, and tracing can be switched on', async () => {
  const { inject } = createTestServer({ token: 'sesame-sesame' });
  const headers = { authorization: 'Bearer sesame-sesame' };
  await inject('POST', pathOf('pause'), { headers });
  await inject('POST', pathOf('log-level'), { headers, json: { level: 'debug' } });
  const { items } = jsonBodyOf(await inject('GET', pathOf('audit'), { headers })) as {
    readonly items: readonly Readonly<Record<'operation' | 'by' | 'details' | 'outcome' | 'reason', unknown>>[];
  };
  assert.deepEqual(
    items.map(({ operation, by, details, outcome, reason }) => [operation, by, details, outcome, reason]),
    [
      ['set-log-level', 'token', { node_id: 'n1', level: 'debug' }, 'done', null],
      ['pause-scheduling', 'token', {}, 'done', null],
    ],
  );
  assert.equal(jsonBodyOf(await inject('GET', pathOf('read-trace'), { headers })).on, false);
  await inject('POST', pathOf('trace'), { headers, json: { on: true } });
  assert.equal(jsonBodyOf(await inject('GET', pathOf('read-trace'), { headers })).on, true);
});
