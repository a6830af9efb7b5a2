import assert from 'node:assert/strict';
import type { TestContext } from 'node:test';
import { readIdentity } from '../../../src/store/data-directory.ts';
import { STORE_FORMAT_VERSION } from '../../../src/store/store-format.ts';
import { createSingleNode } from '../../faults/scenarios/single-node.ts';
import { sendJson } from '../../harness/client.ts';
import { openSink } from '../../harness/sink.ts';
import { until } from '../../harness/wait.ts';
import type { UpgradeOptions } from './upgrade-steps.ts';

/** The release whose createTask stores a timeout without marking it as automatic. */
export const UNMARKED_TIMEOUTS_RELEASE = 'ad36193a';
const WAIT_TIMEOUT_MS = 120_000;

/** The schedules, each with the timeout that the release gives it. Only the frequent ones are due during the test. */
const SCHEDULES = [
  { format: '*/2 * * * * *', timeout: '30s', isFrequent: true },
  { format: '@every 31s', timeout: '31s', isFrequent: true },
  { format: '*/5 * * * *', timeout: '5m', isFrequent: false },
  { format: '0 8 * * *', timeout: '10m', isFrequent: false },
] as const;

/** Upgrades a node with recurring tasks from createTask. Each must succeed at the new level, and keep its timeout. */
export async function checkCronTimeouts(
  t: TestContext,
  { directory, released, current }: UpgradeOptions,
): Promise<void> {
  const sink = await openSink();
  t.after(() => sink.close());
  const { node, start } = await createSingleNode({ directory }, 'n1', { onLogLine: () => {} }, 'true');
  t.after(() => node.stop('SIGKILL'));
  node.program = released;
  await start();
  const tasks = await Promise.all(
    SCHEDULES.map(async (schedule) => ({
      ...schedule,
      url: await createCronTask(node.url, schedule.format, sink.url),
    })),
  );
  for (const { url, format, timeout } of tasks) assert.equal(await readTimeout(url), timeout, `${format}, released`);

  await node.stop('SIGTERM');
  node.program = current;
  await start();
  await until(
    () => readIdentity(node.dataDirectory)?.format === STORE_FORMAT_VERSION,
    () => 'the feature level is not raised',
    WAIT_TIMEOUT_MS,
  );
  const upgradedAtMs = Date.now();

  for (const { url, format, timeout, isFrequent } of tasks) {
    if (!isFrequent) await sendJson('POST', `${url}/run`, {});
    await until(
      () => hasSucceededSince(url, upgradedAtMs),
      () => `${format} has not succeeded since the upgrade`,
      WAIT_TIMEOUT_MS,
    );
    assert.equal(await readTimeout(url), timeout, `${format}, upgraded`);
  }
}

/** Resolves to the URL of the new task in `/v1`. */
async function createCronTask(nodeUrl: string, format: string, callbackUrl: string): Promise<string> {
  const { data } = await sendJson<{ readonly data: { readonly task_id: string } }>(
    'POST',
    `${nodeUrl}/xcron/createTask`,
    { type: 1, format, callback: { url: callbackUrl } },
  );
  return `${nodeUrl}/v1/tasks/${data.task_id}`;
}

const readTimeout = async (taskUrl: string): Promise<unknown> =>
  (await sendJson<{ readonly timeout: unknown }>('GET', taskUrl)).timeout;

async function hasSucceededSince(taskUrl: string, sinceMs: number): Promise<boolean> {
  const { items } = await sendJson<{
    readonly items: readonly { readonly state: string; readonly scheduled_at: string }[];
  }>('GET', `${taskUrl}/executions`);
  return items.some(({ state, scheduled_at }) => state === 'succeeded' && Date.parse(scheduled_at) >= sinceMs);
}
