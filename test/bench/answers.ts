import assert from 'node:assert/strict';
import type { NodeProcess } from '../harness/node-process.ts';
import { CREATE_TASK_REQUEST, readMetric } from './measuring.ts';
import { fillSequence, startSequence } from './sequence.ts';

/**
 * Checks that a load generator cannot make by counting HTTP statuses. A throughput figure is valid only if the
 * responses are correct and every acknowledged creation exists as a task, even after the node is killed.
 */
const SAMPLE_SIZE = 100;
const COUNT_TIMEOUT_MS = 10_000;

/** Creates SAMPLE_SIZE tasks, checks each response, and returns their ids. */
export async function createSampleTasks(port: number): Promise<readonly string[]> {
  const ids = new Set<string>();
  for (let sent = 0; sent < SAMPLE_SIZE; sent += 1) {
    const response = await fetch(`http://127.0.0.1:${port}${CREATE_TASK_REQUEST.path}`, {
      method: 'POST',
      headers: { 'content-type': 'application/json' },
      body: fillSequence(CREATE_TASK_REQUEST.body, startSequence() + sent),
    });
    const { code, data } = (await response.json()) as {
      readonly code: number;
      readonly data?: { readonly task_id: string };
    };
    assert.ok(response.status === 200 && code === 0 && data !== undefined, `a creation returned code ${code}`);
    ids.add(data.task_id);
  }
  assert.equal(ids.size, SAMPLE_SIZE, 'two tasks have the same id');
  return [...ids];
}

/**
 * Reads each task back, and checks the task count: at least `acknowledged` and at most `acknowledged + unacknowledged`,
 * because a request without a response may or may not have created a task.
 */
export async function assertTasksExist(
  node: NodeProcess,
  ids: readonly string[],
  acknowledged: number,
  unacknowledged: number,
): Promise<void> {
  for (const id of ids) {
    const found = await fetch(`http://127.0.0.1:${node.port}/xcron/queryTask?task_id=${id}`);
    const { code, data } = (await found.json()) as {
      readonly code: number;
      readonly data?: { readonly task_id: string };
    };
    assert.ok(code === 0 && data?.task_id === id, `task ${id} was acknowledged, but reading it returns code ${code}`);
  }
  const untilMs = performance.now() + COUNT_TIMEOUT_MS;
  let count = await readMetric(node.port, 'xcron_tasks\\{state="scheduled"\\}');
  // The metrics show the counts of the last flush, so they may lag.
  while (count < acknowledged && performance.now() < untilMs) {
    await new Promise((resolve) => setTimeout(resolve, 100));
    count = await readMetric(node.port, 'xcron_tasks\\{state="scheduled"\\}');
  }
  assert.ok(
    count >= acknowledged && count <= acknowledged + unacknowledged,
    `${acknowledged} creations were acknowledged, ${count} tasks exist`,
  );
}
