import assert from 'node:assert/strict';
import { test } from 'node:test';
import { formatFieldValue } from '../../../../../src/tasks/fields/field-codecs.ts';
import { historyField } from '../../../../../src/tasks/fields/history-field.ts';
import { createTestServer, jsonBodyOf } from '../../test-server.ts';

const TASK = { schedule: '@daily', callback: { url: 'https://example.com/hook' } };
const DEFAULTS = { runs: 50, age: null, dead_letters: '30d', finished_tasks: '7d' };

test('an update merges the limits of history, and null removes them', async () => {
  const { inject } = createTestServer();
  const created = jsonBodyOf(await inject('POST', '/v1/tasks', { json: { ...TASK, history: { age: '48h' } } }));
  assert.deepEqual(created.history, { age: '2d' });
  for (const [history, expected] of [
    [{ runs: 1_000 }, { runs: 1_000, age: '2d' }],
    [{ age: null }, { runs: 1_000 }],
    [{ runs: null }, null],
    [{ age: '90m' }, { age: '90m' }],
    [null, null],
  ]) {
    const updated = await inject('PATCH', `/v1/tasks/${created.id}`, { json: { history } });
    assert.deepEqual(jsonBodyOf(updated).history, expected, updated.text);
  }
});

test('an invalid history is rejected with the name of the limit', async () => {
  const { inject } = createTestServer();
  for (const history of [{ runs: 0 }, { runs: 1_001 }, { age: '59s' }, { age: '367d' }, { age: 'a week' }]) {
    const { status, text } = await inject('POST', '/v1/tasks', { json: { ...TASK, history } });
    assert.ok(status === 400 || status === 422, text);
    assert.ok(text.includes(`/history/${Object.keys(history)}`), text);
  }
});

test('the command line and the form accept a count, an age or both, and the text that they display', () => {
  for (const [typed, history] of [
    ['500', { runs: 500 }],
    ['30d', { age: '30d' }],
    ['500, 30d', { runs: 500, age: '30d' }],
  ] as const) {
    assert.deepEqual(historyField.parseInput(typed), history);
    assert.deepEqual(historyField.parseInput(formatFieldValue(history)), history);
  }
  assert.equal(historyField.parseInput('1,000'), '1,000');
});

test('set-retention changes only the given settings, and null restores a default', async () => {
  const { inject } = createTestServer();
  const set = async (json: object) => [
    jsonBodyOf(await inject('POST', '/v1/cluster/set-retention', { json })).changed,
    jsonBodyOf(await inject('GET', '/v1/cluster')).retention,
  ];
  const changed = { runs: 5, age: '12h', dead_letters: '14d', finished_tasks: '30d' };
  assert.deepEqual(await set({ runs: null }), [false, DEFAULTS]);
  assert.deepEqual(await set(changed), [true, changed]);
  assert.deepEqual(await set({ runs: 5 }), [false, changed]);
  assert.deepEqual(await set({ age: null, runs: null }), [true, { ...changed, age: null, runs: 50 }]);
});

test('set-retention rejects an age out of range and says why', async () => {
  const { inject } = createTestServer();
  for (const [json, reason] of [
    [{ finished_tasks: '167h' }, /7d to 366d.*could start it again/],
    [{ finished_tasks: '367d' }, /finished_tasks must be from 7d to 366d/],
    [{ runs: 5, age: '0s' }, /age must be from 1m to 366d/],
    [{ dead_letters: '99999999d' }, /dead_letters must be from/],
    [{ finished_jobs: '8d' }, /finished_jobs must be from 1m to 7d/],
    [{}, /at least one/],
  ] as const)
    assert.match((await inject('POST', '/v1/cluster/set-retention', { json })).text, reason);
  assert.deepEqual(jsonBodyOf(await inject('GET', '/v1/cluster')).retention, DEFAULTS);
});
