import assert from 'node:assert/strict';
import { test } from 'node:test';
import { verifyState } from '../../src/node/recovery/verify-state.ts';
import { createTemporaryDirectory } from '../cli/cli-harness.ts';
import { createTask, sendJson, YEARLY_TASK } from '../harness/client.ts';
import { startNodeProcess } from '../harness/node-process.ts';
import { openSink } from '../harness/sink.ts';
import { until } from '../harness/wait.ts';

test('createTask on a node process', async (t) => {
  const node = await startNodeProcess(createTemporaryDirectory(t));
  t.after(() => node.kill('SIGKILL'));

  await t.test('the target receives the callback of a one-time task', async () => {
    const sink = await openSink();
    t.after(() => sink.close());
    const dueAtSeconds = Math.ceil(Date.now() / 1_000);
    const task = { type: 2, format: `${dueAtSeconds}`, callback: { url: sink.url, body: { hello: 'world' } } };
    const { code, data } = await sendJson('POST', `${node.url}/xcron/createTask`, task);
    assert.equal(code, 0);
    await until(() => sink.received.length > 0, node.output);
    assert.deepEqual(
      sink.received.map(({ taskId, scheduledAtMs, body }) => [taskId, scheduledAtMs, body]),
      [[data.task_id, dueAtSeconds * 1_000, '{"hello":"world"}']],
    );
  });

  await t.test('a refused setup request throws, with the response and the log of the node', () =>
    assert.rejects(
      createTask(node.url, { ...YEARLY_TASK, schedule: 'sometimes' }),
      /returned 422: .*schedule_refused.*\nlog of http:.*"msg":"ready"/s,
    ),
  );
});

test('a task from createTask outlives a killed node, and the state can be rebuilt from the log', async (t) => {
  const directory = createTemporaryDirectory(t);
  // The target fails until the first node has ended, so only the second can complete the run, however slow the kill is.
  let status = 500;
  const sink = await openSink(() => ({ status, delayMs: 0 }));
  t.after(() => sink.close());
  const first = await startNodeProcess(directory);
  t.after(() => first.kill('SIGKILL'));
  const task = { type: 2, format: `${Math.ceil(Date.now() / 1_000)}`, callback: { url: sink.url, body: { order: 7 } } };
  const { data } = await sendJson('POST', `${first.url}/xcron/createTask`, task);
  await first.kill('SIGKILL');
  status = 200;

  const second = await startNodeProcess(directory);
  t.after(() => second.kill('SIGKILL'));
  const readState = async () => (await sendJson('GET', `${second.url}/v1/tasks/${data.task_id}`)).state;
  await until(async () => (await readState()) === 'completed', second.output);
  assert.partialDeepStrictEqual(sink.received.at(-1), { taskId: data.task_id, body: '{"order":7}' });
  await second.kill('SIGTERM');
  const rebuilt = await verifyState(directory, () => {});
  assert.ok(rebuilt.kind === 'same' && rebuilt.entries > 0, JSON.stringify(rebuilt));
});
