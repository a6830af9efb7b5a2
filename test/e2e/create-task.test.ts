import assert from 'node:assert/strict';
import { test } from 'node:test';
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
