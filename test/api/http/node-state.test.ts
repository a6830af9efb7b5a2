import assert from 'node:assert/strict';
import { test } from 'node:test';
import * as fc from 'fast-check';
import { Compile } from 'typebox/compile';
import { clusterStatusSchema } from '../../../src/api/admin/read-operations.ts';
import { generateToken, hashToken } from '../../../src/api/http/auth/authenticate.ts';
import { healthSchema, previewSchema } from '../../../src/api/http/responses/schemas.ts';
import { parseDuration, serializeDuration } from '../../../src/lib/text/duration.ts';
import { SCHEDULING_PAUSED_WARNING } from '../../../src/tasks/health/health-states.ts';
import type { TaskId } from '../../../src/tasks/task.ts';
import { randomizedTest } from '../../support/randomized.ts';
import { assertProblem, createTestServer, jsonBodyOf } from './test-server.ts';

test('/livez returns 200 in any node state, and /readyz reports whether the node is ready', async () => {
  const { inject, node } = createTestServer();
  const ready = await inject('GET', '/readyz');
  assert.deepEqual([ready.status, ready.json], [200, { ready: true, state: 'serving', reason: null }]);
  node.setHealth({ state: 'storageFailed', ready: false, reason: 'no space left' });
  const notReady = await inject('GET', '/readyz');
  assert.ok(Compile(healthSchema).Check(notReady.json));
  assert.deepEqual([notReady.status, jsonBodyOf(notReady).reason], [503, 'no space left']);
  assert.equal((await inject('GET', '/livez')).status, 200);
});

test('on a node that requires a token, /readyz names peers only to a client with a valid one', async (t) => {
  const token = 't'.repeat(32);
  const metricsToken = 'm'.repeat(32);
  const clusterToken = generateToken();
  const { inject, node } = createTestServer({ token, metricsToken });
  t.mock.method(node.tokens, 'isValid', (hash: string) => hash === hashToken(clusterToken));
  const warnings = [SCHEDULING_PAUSED_WARNING, 'no contact with peer-b', 'peer-c.example:4222 refuses connections'];
  const read = (presented: string | null) =>
    inject('GET', '/readyz', { headers: presented === null ? {} : { authorization: `Bearer ${presented}` } });
  for (const state of ['booting', 'recovering', 'serving', 'draining', 'storageFailed', 'halted', 'stopped'] as const) {
    const ready = state === 'serving';
    const health = { ready, state, reason: ready ? null : 'waiting for peer-a', warnings };
    node.setHealth(health);
    for (const presented of [token, clusterToken]) assert.deepEqual((await read(presented)).json, health);
    for (const presented of [null, 'wrong', metricsToken, generateToken()]) {
      const response = await read(presented);
      const shown = jsonBodyOf(response);
      assert.doesNotMatch(response.text, /peer-/);
      assert.ok(Compile(healthSchema).Check(response.json));
      assert.deepEqual([response.status, shown.ready, shown.state], [ready ? 200 : 503, ready, state]);
      assert.equal(shown.reason === null, ready);
      assert.match(String(shown.warnings), /^all scheduling is paused.*this node has a warning/);
    }
  }
});

test('/v1/cluster returns the documented fields and matches its schema', async () => {
  const { inject } = createTestServer();
  const response = await inject('GET', '/v1/cluster');
  assert.ok(Compile(clusterStatusSchema).Check(response.json), response.text);
  assert.deepEqual(Object.keys(jsonBodyOf(response)), [
    'cluster_id',
    'node_id',
    'state',
    'ready',
    'reason',
    'role',
    'term',
    'leader_id',
    'commit_index',
    'applied_index',
    'scheduling',
    'limits',
    'quotas',
    'retention',
    'members',
    'join_command',
    'log_level',
  ]);
});

test('/metrics returns node and process metrics in Prometheus text format and base units', async () => {
  const { inject } = createTestServer();
  const response = await inject('GET', '/metrics');
  assert.equal(response.headers['content-type'], 'text/plain; version=0.0.4; charset=utf-8');
  const lines = response.text.split('\n');
  for (const line of [
    'xcron_proposals_total 11',
    'xcron_attempts_total{result="failed"} 1',
    'xcron_target_requests_total{target="https://api.example",result="failed"} 1',
    'xcron_target_request_seconds_total{target="https://api.example"} 0.5',
    'xcron_target_waiting_runs{target="https://api.example/a"} 7',
    'xcron_tasks{state="scheduled"} 3',
    'xcron_fsync_seconds_bucket{le="0.001"} 5',
    'xcron_fsync_seconds_bucket{le="+Inf"} 8',
    'xcron_fsync_seconds_count 8',
    'xcron_log_bytes 4096',
    'xcron_dead_letters_total 2',
    'xcron_leader 1',
    'xcron_ready 1',
    'xcron_transport_messages_total{direction="sent"} 0',
    'xcron_transport_dropped_total{cause="forged"} 0',
    'xcron_transport_lost_total{cause="too-large"} 0',
    'xcron_info{version="0.0.0-test"} 1',
    '# TYPE xcron_lateness_seconds histogram',
    '# TYPE xcron_fires_total counter',
  ]) {
    assert.ok(lines.includes(line), line);
  }
  assert.ok(lines.includes('xcron_loop_lag_seconds_count 7'));
  assert.ok(!lines.some((line) => line.includes('nodejs_eventloop')));
  assert.ok(lines.some((line) => line.startsWith('process_resident_memory_bytes ')));
  const sample = /^[a-zA-Z_:][\w:]*(?:\{(?:\w+="[^"]*",?)+\})? (?:[-+]?[\d.]+(?:e[-+]?\d+)?|Nan|NaN|[-+]Inf)$/;
  assert.ok(lines.some((line) => /^xcron_disk_free_bytes \d+$/.test(line)));
  for (const line of lines) assert.ok(line === '' || line.startsWith('# ') || sample.test(line), line);
});

test('consistency=stale reads succeed without a leader, and linearizable reads get a 503', async () => {
  const { inject, node, clock } = createTestServer();
  const created = await inject('POST', '/v1/tasks', {
    json: { schedule: '* * * * *', callback: { url: 'http://127.0.0.1:9/' } },
  });
  clock.advance(60_000);
  const { id } = jsonBodyOf(created);
  const outcome = { kind: 'error', error: 'refused', detail: '', sent: false, startedAtMs: 0, endedAtMs: 0 } as const;
  node.fire(id as TaskId, outcome);
  node.setHealth({ state: 'recovering', ready: false, reason: 'waiting for a leader' }, 'refused');
  for (const path of ['', `/${id}`, `/${id}/executions`, `/${id}/executions/1`, `/${id}/events`]) {
    assert.equal((await inject('GET', `/v1/tasks${path}`)).status, 503, path);
    assert.equal((await inject('GET', `/v1/tasks${path}?consistency=linearizable`)).status, 503, path);
    assert.equal((await inject('GET', `/v1/tasks${path}?consistency=stale`)).status, 200, path);
    assertProblem(await inject('GET', `/v1/tasks${path}?consistency=maybe`), 'validation_failed');
  }
});

test('a schedule preview returns UTC and local times, DST notes and a description', async () => {
  const { inject } = createTestServer();
  const query = new URLSearchParams({
    format: '30 2 * * *',
    timezone: 'America/New_York',
    from: '2027-03-13T12:00:00Z',
    count: '2',
  });
  const response = await inject('GET', `/v1/schedule/preview?${query}`);
  assert.ok(Compile(previewSchema).Check(response.json), response.text);
  const { next, text } = jsonBodyOf(response) as { next: { at: string; local: string; note?: string }[]; text: string };
  assert.deepEqual(
    next.map(({ at, local }) => [at, local]),
    [
      ['2027-03-14T07:00:00.000Z', '2027-03-14T03:00:00-04:00'],
      ['2027-03-15T06:30:00.000Z', '2027-03-15T02:30:00-04:00'],
    ],
  );
  assert.match(next[0]?.note ?? '', /gap/);
  assert.match(text, /02:30/);
  const plain = await inject('GET', '/v1/schedule/preview?format=*%2F5+*+*+*+*');
  assert.equal((jsonBodyOf(plain).next as unknown[]).length, 5);
  assert.equal((jsonBodyOf(plain).next as { at: string }[])[0]?.at, '2027-01-01T00:05:00.000Z');
});

test('a schedule preview rejects invalid parameters and names the field', async () => {
  const { inject } = createTestServer();
  const cases = [
    ['', 'validation_failed', '/format'],
    ['format=', 'schedule_refused', '/format'],
    ['format=61+*+*+*+*', 'schedule_refused', '/format'],
    ['format=@daily&timezone=x', 'timezone_refused', '/timezone'],
    ['format=@daily&dst=x', 'validation_failed', '/dst'],
    ['format=@daily&count=0', 'validation_failed', '/count'],
    ['format=@daily&count=101', 'validation_failed', '/count'],
    ['format=@daily&from=yesterday', 'validation_failed', '/from'],
    ['format=@daily&from=2027-13-01T00:00:00Z', 'validation_failed', '/from'],
    ['format=@daily&from=2027-02-30T00:00:00Z', 'validation_failed', '/from'],
    ['format=@daily&form=1', 'validation_failed', '/form'],
  ] as const;
  for (const [query, code, path] of cases) {
    assertProblem(await inject('GET', `/v1/schedule/preview?${query}`), code, path);
  }
});

randomizedTest('durations have one canonical format and round-trip through the parser', async () => {
  for (const [ms, text] of [
    [0, '0s'],
    [250, '250ms'],
    [30_000, '30s'],
    [300_000, '5m'],
    [7_200_000, '2h'],
    [90_000, '90s'],
    [86_400_000, '24h'],
  ] as const) {
    assert.equal(serializeDuration(ms), text);
  }
  await fc.assert(
    fc.property(fc.nat({ max: 999_999_999 }), (ms) => assert.equal(parseDuration(serializeDuration(ms)), ms)),
  );
  for (const text of ['', '5', 's', '-5s', '5S', '1h30', '5s\n']) {
    assert.equal(parseDuration(text), null, text);
  }
});
