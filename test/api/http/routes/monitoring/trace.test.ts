import assert from 'node:assert/strict';
import { test } from 'node:test';
import { Compile } from 'typebox/compile';
import { clusterTraceRoute } from '../../../../../src/api/http/routes/monitoring/trace.ts';
import { mergeByTime } from '../../../../../src/trace/merge-by-time.ts';
import { assertProblem, createTestServer } from '../../test-server.ts';

test('/v1/debug/trace matches its schema and marks a member that does not respond', async () => {
  const { inject } = createTestServer();
  const response = await inject('GET', '/v1/debug/trace');
  assert.equal(response.status, 200, response.text);
  assert.ok(Compile(clusterTraceRoute.success.schema).Check(response.json), response.text);
  const { nodes, items } = response.json as { readonly nodes: readonly object[]; readonly items: readonly object[] };
  assert.deepEqual(nodes[0], { node_id: 'n1', answered: false, skipped: 0, restarted: false });
  assert.deepEqual(items, []);
});

test('a historical trace query reports skipped records and leaves the live cursor unchanged', async () => {
  const { inject, node } = createTestServer();
  const spans: unknown[] = [];
  node.view = async (_name, { span }) => {
    spans.push(span);
    const move = { atMs: 1, node: 'n1', machine: 'node', of: 'n1', event: 'start', from: 'a', to: 'b' } as const;
    return { epoch: 2, skipped: 3, lines: [{ what: 'move', line: 900, ...move }] };
  };
  for (const [cursor, from] of [
    ['n1:2:7', '2027-01-01T00:00:00Z'],
    ['', '1969-01-01T00:00:00Z'],
  ] as const) {
    const response = await inject('GET', `/v1/debug/trace?after=${cursor}&from=${from}`);
    const { nodes, cursor: after } = response.json as { readonly nodes: readonly object[]; readonly cursor: string };
    assert.deepEqual(nodes[0], { node_id: 'n1', answered: true, skipped: 3, restarted: false });
    assert.equal(after, cursor);
  }
  // Times before 1970 are clamped, because RPC messages reject negative numbers.
  assert.deepEqual(new Set(spans.map((span) => (span as { fromMs: number }).fromMs)), new Set([Date.UTC(2027), 0]));
});

test('/v1/debug/trace passes its filters to the members, and its cursor advances past omitted records', async () => {
  const { inject, node } = createTestServer();
  let received: unknown;
  node.view = async (_name, { query }) => {
    received = query;
    return { epoch: 2, skipped: 0, lines: [], filteredThrough: 40 };
  };
  const { json } = await inject(
    'GET',
    '/v1/debug/trace?task=12&run=3&target=http://a&machine=attempt&heartbeats=false',
  );
  assert.deepEqual(received, { task: '12', run: 3, target: 'http://a', machine: 'attempt', heartbeats: false });
  assert.match((json as { readonly cursor: string }).cursor, /^n1:2:40/);
  await inject('GET', '/v1/debug/trace?heartbeats=true');
  assert.equal(received, undefined);
  for (const query of [
    'run=3',
    'task=x',
    'task=1&run=0',
    'target=',
    'machine=toaster',
    'heartbeats=no',
    'task=1&task=2',
  ])
    assertProblem(await inject('GET', `/v1/debug/trace?${query}`), 'validation_failed');
});

test('/v1/debug/trace rejects a malformed cursor', async () => {
  const { inject } = createTestServer();
  for (const cursor of ['n1', 'n1:x:1', 'N1:1:1', 'n1:1:1,', `n1:1:${'9'.repeat(20)}`])
    assertProblem(await inject('GET', `/v1/debug/trace?after=${cursor}`), 'cursor_refused');
});

test('trace records of several nodes are merged by time, preserving each node’s order', () => {
  const lists = [[1, 5, 4].map((atMs) => ({ atMs, of: 'a' })), [2, 3, 6].map((atMs) => ({ atMs, of: 'b' })), []];
  assert.deepEqual(
    mergeByTime(lists).map(({ atMs, of }) => `${of}${atMs}`),
    ['a1', 'b2', 'b3', 'a5', 'a4', 'b6'],
  );
});
