import assert from 'node:assert/strict';
import { test } from 'node:test';
import type { TaskId } from '../../../../../src/tasks/task.ts';
import { JOB_ACCEPTED } from '../../../../tasks/scenario.ts';
import { assertProblem, createTestServer, jsonBodyOf, type TestServer } from '../../test-server.ts';

const CALLBACK = { url: 'https://example.com/hook' };
const JOB = { schedule: '* * * * *', callback: CALLBACK, completion: 'report', deadline: '2h' };

/** Creates a run that its target has accepted, and returns the task ID and the report path. */
async function createAcceptedRun(server: TestServer) {
  const { id } = jsonBodyOf(await server.inject('POST', '/v1/tasks', { json: JOB, headers: TOKEN }));
  server.clock.advance(60_000);
  server.node.fire(id as TaskId, JOB_ACCEPTED);
  const task = jsonBodyOf(await server.inject('GET', `/v1/tasks/${id}`, { headers: TOKEN }));
  const run = task.last_run as { readonly id: string; readonly state: string };
  assert.equal(run.state, 'running');
  return { id, path: `/v1/executions/${run.id}/report` };
}

const TOKEN = { authorization: 'Bearer of-the-node-itself' };
const REPORT_TOKEN = { authorization: 'Bearer 1' };

test('a target reports progress and completion with its report token, without an API token', async () => {
  const server = createTestServer({ token: 'of-the-node-itself' });
  const { id, path } = await createAcceptedRun(server);
  const json = { status: 'running', progress: 12.5, message: 'copying' };
  const running = jsonBodyOf(
    await server.inject('POST', path, { json, headers: { ...REPORT_TOKEN, host: 'elsewhere.example' } }),
  );
  assert.deepEqual([running.state, running.deadline_at], ['running', '2027-01-01T02:01:00.000Z']);
  const history = `/v1/tasks/${id}/executions/1`;
  const execution = jsonBodyOf(await server.inject('GET', history, { headers: TOKEN }));
  const [attempt] = execution.attempts as readonly Record<string, unknown>[];
  assert.deepEqual(attempt?.report, { at: '2027-01-01T00:01:00.000Z', progress: 12.5, message: 'copying' });
  assert.deepEqual([execution.next_attempt_at, execution.deadline_at], [null, running.deadline_at]);
  const end = { json: { status: 'succeeded' }, headers: REPORT_TOKEN };
  assert.equal(jsonBodyOf(await server.inject('POST', path, end)).state, 'succeeded');
  assert.equal(jsonBodyOf(await server.inject('POST', path, end)).state, 'succeeded', 'a report can be repeated');
  assertProblem(
    await server.inject('POST', path, { json: { status: 'failed' }, headers: REPORT_TOKEN }),
    'report_late',
  );
});

test('a report with a wrong token or an invalid body is rejected', async () => {
  const server = createTestServer({ token: 'of-the-node-itself' });
  const { path } = await createAcceptedRun(server);
  const json = { status: 'succeeded' };
  for (const headers of [{}, TOKEN, { authorization: 'Basic 1' }])
    assertProblem(await server.inject('POST', path, { json, headers }), 'report_token_refused');
  for (const [wrong, field] of [
    [{}, '/status'],
    [{ status: 'done' }, '/status'],
    [{ status: 'running', progress: 101 }, '/progress'],
    [{ status: 'running', message: 'a'.repeat(1_001) }, '/message'],
    [{ status: 'running', more: 1 }, '/more'],
  ] as const)
    assertProblem(
      await server.inject('POST', path, { json: wrong, headers: REPORT_TOKEN }),
      'validation_failed',
      field,
    );
  const loneSurrogate = { text: '{"status":"running","message":"\\ud800"}', headers: REPORT_TOKEN };
  assertProblem(await server.inject('POST', path, loneSurrogate), 'validation_failed', '/message');
});

test('a task’s deadline must be within its limits and requires completion: report', async () => {
  const server = createTestServer();
  const create = (fields: object) => server.inject('POST', '/v1/tasks', { json: { ...JOB, ...fields } });
  for (const wrong of [{ deadline: '10ms' }, { deadline: '721h' }, { completion: 'response' }])
    assertProblem(await create(wrong), 'validation_failed', '/deadline');
  const { id } = jsonBodyOf(await create({}));
  const change = async (json: object) => jsonBodyOf(await server.inject('PATCH', `/v1/tasks/${id}`, { json }));
  assert.equal((await change({ deadline: '3h' })).deadline, '3h');
  assert.equal((await change({ deadline: null })).deadline, '1h');
  const plain = await change({ completion: 'response' });
  assert.deepEqual([plain.completion, plain.deadline], ['response', null]);
});
