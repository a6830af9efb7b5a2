import assert from 'node:assert/strict';
import { test } from 'node:test';
import { createTemporaryDirectory } from '../cli/cli-harness.ts';
import { createTask } from '../harness/client.ts';
import { startNodeProcess } from '../harness/node-process.ts';
import { openSink } from '../harness/sink.ts';
import { until } from '../harness/wait.ts';

const AS_WINDOWS = { NODE_OPTIONS: `--import ${new URL('./windows-process.ts', import.meta.url).href}` };

test('a node sends callbacks and keeps its tasks across a restart with emulated Windows behavior', async (t) => {
  const sink = await openSink();
  t.after(() => sink.close());
  const directory = createTemporaryDirectory(t);
  const node = await startNodeProcess(directory, { environment: AS_WINDOWS });
  t.after(() => node.kill('SIGKILL'));
  const { taskId } = await createTask(node.url, { schedule: '* * * * * *', callback: { url: `${sink.url}/` } });
  await until(() => sink.taskIds.has(taskId), node.output);
  assert.equal(await node.kill('SIGTERM'), 0, node.output());
  const called = sink.received.length;
  const again = await startNodeProcess(directory, { environment: AS_WINDOWS });
  t.after(() => again.kill('SIGKILL'));
  await until(() => sink.received.length > called, again.output);
});
