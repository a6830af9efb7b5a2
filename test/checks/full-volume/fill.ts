import assert from 'node:assert/strict';
import { randomBytes, randomUUID } from 'node:crypto';
import { appendFileSync, statfsSync, statSync, truncateSync } from 'node:fs';
import { join } from 'node:path';
import { sendJson, YEARLY_TASK } from '../../harness/client.ts';
import type { NodeProcess } from '../../harness/node-process.ts';
import { until } from '../../harness/wait.ts';

const BATCH_SIZE = 5;
const FILL_TIMEOUT_MS = 300_000;
const createBody = (): string => randomBytes(120_000).toString('base64');

export type History = 'jobs' | 'createTask tasks';

async function runJobs(url: string): Promise<void> {
  const tasks = Array.from({ length: BATCH_SIZE }, () => ({
    schedule: 'now',
    name: 'shop:mail',
    callback: { url: 'xcron://shop/mail', body: { job: 'mail', data: createBody() } },
  }));
  await sendJson('POST', `${url}/v1/tasks/bulk`, { tasks });
  const poll = (fields: object) =>
    sendJson<{ jobs: { lease: string }[] }>('POST', `${url}/v1/receivers/shop/poll`, { id: randomUUID(), ...fields });
  for (let taken = 0; taken < BATCH_SIZE;) {
    const { jobs } = await poll({ take: BATCH_SIZE, wait_ms: 1_000 });
    if (jobs.length === 0) return;
    await poll({ take: 0, wait_ms: 0, results: jobs.map(({ lease }) => ({ lease, status: 204 })) });
    taken += jobs.length;
  }
}

async function createTasks(url: string, target: string): Promise<void> {
  const format = String(Math.ceil(Date.now() / 1_000));
  const create = () =>
    sendJson('POST', `${url}/xcron/createTask`, { type: 2, format, callback: { url: target, body: createBody() } });
  await Promise.all(Array.from({ length: BATCH_SIZE }, create));
}

/** Adds history until a majority of the nodes has a full disk. Resolves to the ids of the pending tasks among it. */
export async function fillWithHistory(
  nodes: readonly NodeProcess[],
  history: History,
  target: string,
): Promise<readonly string[]> {
  const pending: string[] = [];
  let failure: unknown;
  await until(
    async () => {
      const working = nodes.filter((node) => !node.output().includes('the disk is full'));
      const url = working[0]?.url;
      if (url === undefined || working.length < nodes.length / 2) return true;
      try {
        const task = { ...YEARLY_TASK, schedule: '2099-01-01T00:00:00Z' };
        pending.push((await sendJson<{ id: string }>('POST', `${url}/v1/tasks`, task)).id);
        await (history === 'jobs' ? runJobs(url) : createTasks(url, target));
      } catch (error) {
        // Requests fail whenever a disk becomes full.
        failure = error;
      }
      return false;
    },
    () => `the disks do not fill: ${failure}`,
    FILL_TIMEOUT_MS,
  );
  return pending;
}

/** Writes until the volume is full. A running node could change the free space between measuring and taking it. */
export function takeLastBytes(volume: string): void {
  const { blocks, bsize } = statfsSync(volume);
  const tooLarge = Buffer.alloc((blocks + 1) * bsize);
  assert.throws(() => appendFileSync(join(volume, 'ballast'), tooLarge), { code: 'ENOSPC' });
}

export function shrinkBallast(volume: string, bytes: number): void {
  const ballast = join(volume, 'ballast');
  truncateSync(ballast, Math.max(0, statSync(ballast).size - bytes));
}
