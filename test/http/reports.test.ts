import assert from 'node:assert/strict';
import { test } from 'node:test';
import type { TaskId } from '../../src/tasks/task.ts';
import { JOB_ACCEPTED } from '../tasks/scenario.ts';
import { assertProblem, fieldsOf, type Serving, serving } from './serving.ts';

const CALLBACK = { url: 'https://example.com/hook' };
const JOB = { schedule: '* * * * *', callback: CALLBACK, completion: 'report', deadline: '2h' };

/** Creates a run that its target has accepted. Returns the path for its reports too. */
async function accepted(at: Serving) {
  const { id } = fieldsOf(await at.ask('POST', '/v1/tasks', { json: JOB, headers: TOKEN }));
  at.clock.advance(60_000);
  at.node.fire(id as TaskId, JOB_ACCEPTED);
  const task = fieldsOf(await at.ask('GET', `/v1/tasks/${id}`, { headers: TOKEN }));
  const run = task.last_run as { readonly id: string; readonly state: string };
  assert.equal(run.state, 'running');
  return { id, path: `/v1/executions/${run.id}/report` };
}

const TOKEN = { authorization: 'Bearer of-the-node-itself' };
const OWN = { authorization: 'Bearer 1' };

test('a target reports progress and the end with the token of its callback, although the API needs another', async () => {
  const at = serving({ token: 'of-the-node-itself' });
  const { id, path } = await accepted(at);
  const json = { status: 'running', progress: 12.5, message: 'copying' };
  const running = fieldsOf(await at.ask('POST', path, { json, headers: { ...OWN, host: 'elsewhere.example' } }));
  assert.deepEqual([running.state, running.deadline_at], ['running', '2027-01-01T02:01:00.000Z']);
  const history = `/v1/tasks/${id}/executions/1`;
  const seen = fieldsOf(await at.ask('GET', history, { headers: TOKEN }));
  const [attempt] = seen.attempts as readonly Record<string, unknown>[];
  assert.deepEqual(attempt?.report, { at: '2027-01-01T00:01:00.000Z', progress: 12.5, message: 'copying' });
  assert.deepEqual([seen.next_attempt_at, seen.deadline_at], [null, running.deadline_at]);
  const end = { json: { status: 'succeeded' }, headers: OWN };
  assert.equal(fieldsOf(await at.ask('POST', path, end)).state, 'succeeded');
  assert.equal(fieldsOf(await at.ask('POST', path, end)).state, 'succeeded', 'a report can be repeated');
  assertProblem(await at.ask('POST', path, { json: { status: 'failed' }, headers: OWN }), 'report_late');
});

test('a report without the right token, or with content that cannot be, is refused', async () => {
  const at = serving({ token: 'of-the-node-itself' });
  const { path } = await accepted(at);
  const json = { status: 'succeeded' };
  for (const headers of [{}, TOKEN, { authorization: 'Basic 1' }])
    assertProblem(await at.ask('POST', path, { json, headers }), 'report_token_refused');
  for (const [wrong, field] of [
    [{}, '/status'],
    [{ status: 'done' }, '/status'],
    [{ status: 'running', progress: 101 }, '/progress'],
    [{ status: 'running', message: 'a'.repeat(1_001) }, '/message'],
    [{ status: 'running', more: 1 }, '/more'],
  ] as const)
    assertProblem(await at.ask('POST', path, { json: wrong, headers: OWN }), 'validation_failed', field);
  const half = { text: '{"status":"running","message":"\\ud800"}', headers: OWN };
  assertProblem(await at.ask('POST', path, half), 'validation_failed', '/message');
});

test('a deadline has bounds, and only makes sense where the target reports', async () => {
  const at = serving();
  const create = (fields: object) => at.ask('POST', '/v1/tasks', { json: { ...JOB, ...fields } });
  for (const wrong of [{ deadline: '10ms' }, { deadline: '721h' }, { completion: 'response' }])
    assertProblem(await create(wrong), 'validation_failed', '/deadline');
  const { id } = fieldsOf(await create({}));
  const change = async (json: object) => fieldsOf(await at.ask('PATCH', `/v1/tasks/${id}`, { json }));
  assert.equal((await change({ deadline: '3h' })).deadline, '3h');
  assert.equal((await change({ deadline: null })).deadline, '1h');
  const plain = await change({ completion: 'response' });
  assert.deepEqual([plain.completion, plain.deadline], ['response', null]);
});
