import { request } from 'undici';
import type { NodeProcess } from '../harness/node-process.ts';
import { BULK_BATCH_SIZE } from './queue-process.ts';

/** Creates the tasks whose callbacks a benchmark measures. */

export const BODY = { hello: 'world', n: 12345 };
export const YEAR_MS = 365 * 86_400_000;

export async function postTasks(node: Pick<NodeProcess, 'port'>, tasks: readonly object[]): Promise<void> {
  const { statusCode, body } = await request(`http://127.0.0.1:${node.port}/v1/tasks/bulk`, {
    method: 'POST',
    headers: { 'content-type': 'application/json' },
    body: JSON.stringify({ tasks }),
  });
  const response = await body.text();
  if (statusCode !== 200 || response.includes('"refused"')) throw new Error(`not created: ${response.slice(0, 500)}`);
}

/** Creates tasks with due times `intervalMs` apart, rounded up to `precisionMs`, and resolves to the number created per second. */
export async function createBulkTasks(
  node: Pick<NodeProcess, 'port'>,
  count: number,
  url: (dueAtMs: number) => string,
  dueAtMs: number,
  intervalMs = 0,
  precisionMs = 1,
) {
  const startedAtMs = performance.now();
  for (let from = 0; from < count; from += BULK_BATCH_SIZE) {
    const tasks = Array.from({ length: Math.min(BULK_BATCH_SIZE, count - from) }, (_, at) => {
      const dueMs = Math.ceil((dueAtMs + (from + at) * intervalMs) / precisionMs) * precisionMs;
      return { schedule: new Date(dueMs).toISOString(), callback: { url: url(dueMs), body: BODY } };
    });
    await postTasks(node, tasks);
  }
  return (count * 1_000) / (performance.now() - startedAtMs);
}

/**
 * Creates tasks that become due only after all of them exist. The creation time is estimated by first creating the same
 * number for next year.
 */
export async function createDueSoon(create: (dueAtMs: number) => Promise<unknown>): Promise<number> {
  const startedAtMs = Date.now();
  await create(startedAtMs + YEAR_MS);
  const dueAtMs = Date.now() + 3 * (Date.now() - startedAtMs) + 1_000;
  await create(dueAtMs);
  if (Date.now() > dueAtMs) throw new Error('this machine is too busy to create tasks before they are due');
  return dueAtMs;
}
