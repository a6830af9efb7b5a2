import assert from 'node:assert/strict';
import { mkdtempSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import type { TestContext } from 'node:test';
import { removeOwn } from '../../ops/tools/remove-own.mjs';
import { MISFIRE_AFTER_MS } from '../../src/tasks/limits.ts';
import { type NodeProcess, startNodeProcess } from '../harness/node-process.ts';
import { openSink, runIdentityOf } from '../harness/sink.ts';
import { until } from '../harness/wait.ts';
import { createTestRandom } from '../support/seeds.ts';

const random = createTestRandom('kills');

const CLIENTS = 4;
const LIFE_MS_MAX = 600;
/**
 * The number of tasks that fire every second. With so few, the node can catch up after each restart. Runs that are more
 * than 10 s late are left to the misfire policy.
 */
const RECURRING_TASKS = 6;

interface Acknowledged {
  readonly taskId: string;
  readonly schedule: 'once' | 'every-second';
  readonly dueAtMs: number;
  readonly key: string | null;
}

async function create(
  node: NodeProcess,
  sinkUrl: string,
  serial: number,
  everySecond: boolean,
): Promise<Acknowledged | null> {
  const dueAtMs = everySecond ? 0 : Date.now() + Math.floor(random.next() * 1_500);
  const key = serial % 3 === 0 ? `key-${serial}` : null;
  try {
    const response = await fetch(`${node.url}/v1/tasks`, {
      method: 'POST',
      headers: { 'content-type': 'application/json', ...(key === null ? {} : { 'idempotency-key': key }) },
      body: JSON.stringify({
        schedule: everySecond ? '* * * * * *' : new Date(dueAtMs).toISOString(),
        callback: { url: `${sinkUrl}/${serial}`, body: { serial } },
        retry: { attempts: 20, backoff: '50ms', backoff_max: '200ms' },
      }),
    });
    if (response.status !== 201) return null;
    const { id, next_at } = (await response.json()) as { id: string; next_at: string };
    return { taskId: id, schedule: everySecond ? 'every-second' : 'once', dueAtMs: Date.parse(next_at), key };
  } catch {
    // The node was killed before it responded, so nothing was acknowledged.
    return null;
  }
}

interface Skip {
  readonly atMs: number;
  readonly fromMs: number;
  readonly throughMs: number;
}

async function skipsOf(node: NodeProcess, taskId: string): Promise<readonly Skip[]> {
  const response = await fetch(`${node.url}/v1/tasks/${taskId}/events`);
  const { items } = (await response.json()) as { items: { at: string; type: string; from: string; through: string }[] };
  return items
    .filter(({ type }) => type === 'DueTimesSkipped')
    .map(({ at, from, through }) => ({
      atMs: Date.parse(at),
      fromMs: Date.parse(from),
      throughMs: Date.parse(through),
    }));
}

/**
 * Describes where unsent due work is held, for a failure message. It is called only after a wait has timed out, because
 * such failures are hard to reproduce.
 */
async function describePendingWork(node: NodeProcess): Promise<string> {
  try {
    const response = await fetch(`${node.url}/metrics`, { signal: AbortSignal.timeout(5_000) });
    const held = /^xcron_(?:claims_in_hand|requests_in_flight|parked|due_in_memory) .*$/gm;
    return `the node has ${(await response.text()).match(held)?.join(', ')}`;
  } catch (error) {
    return `the node did not report its state (${error}), and wrote:\n${node.output()}`;
  }
}

/**
 * Kills a node at random times while tasks are created and fired. Asserts that every acknowledged task exists, that
 * every due execution was sent, and that duplicate callbacks have the same id and a higher attempt number.
 */
export async function killAtRandom(t: TestContext, rounds: number): Promise<void> {
  const directory = mkdtempSync(join(tmpdir(), 'xcron-kill-'));
  const sink = await openSink(({ attempt }) => ({
    status: attempt === 1 && random.next() < 0.1 ? 503 : 200,
    delayMs: random.next() < 0.3 ? Math.floor(random.next() * 150) : 0,
  }));
  const acknowledged: Acknowledged[] = [];
  let serial = 0;
  let node: NodeProcess | null = null;
  try {
    for (let round = 0; round < rounds; round += 1) {
      const current = await startNodeProcess(directory);
      node = current;
      // All recurring tasks are created before the first kill. On a slow machine, the node lives only long enough for
      // five creations.
      while (serial < RECURRING_TASKS) {
        serial += 1;
        const task = await create(current, sink.url, serial, true);
        assert.ok(task !== null, current.output());
        acknowledged.push(task);
      }
      let alive = true;
      const before = acknowledged.length;
      const clients = Array.from({ length: CLIENTS }, async () => {
        while (alive) {
          serial += 1;
          const task = await create(current, sink.url, serial, false);
          if (task !== null) acknowledged.push(task);
        }
      });
      // On a slow machine, the first request takes most of the time until the kill. In every other round, the kill
      // timer therefore starts at the second response.
      if (round % 2 === 0)
        await until(
          () => acknowledged.length > before + 1,
          () => `no two creations were acknowledged:\n${current.output()}`,
        );
      await new Promise((resolve) => setTimeout(resolve, random.next() * LIFE_MS_MAX));
      await current.kill('SIGKILL');
      alive = false;
      await Promise.all(clients);
    }

    const last = await startNodeProcess(directory);
    node = last;
    const everySecond = acknowledged.filter(({ schedule }) => schedule === 'every-second');
    const once = acknowledged.filter(({ schedule }) => schedule === 'once');
    const wasSent = ({ taskId }: Acknowledged): boolean => sink.taskIds.has(taskId);
    await until(
      () => once.every(wasSent),
      async () =>
        `${once.filter((task) => !wasSent(task)).length} one-shots were never sent; ${await describePendingWork(last)}`,
    );

    // Every acknowledged task exists, and the one-shot tasks have completed.
    for (const { taskId, schedule } of acknowledged) {
      const read = async () => (await fetch(`${last.url}/v1/tasks/${taskId}`)).json() as Promise<{ state: string }>;
      if (schedule === 'once')
        await until(
          async () => (await read()).state === 'completed',
          () => `task ${taskId} is not completed`,
        );
      else assert.equal((await read()).state, 'scheduled');
    }

    // After all kills, a task with an Idempotency-Key has still run at most once.
    const keyed = once.filter(({ key }) => key !== null).slice(-20);
    for (const { key, taskId } of keyed) {
      const { items } = (await (await fetch(`${last.url}/v1/tasks/${taskId}/executions`)).json()) as {
        items: unknown[];
      };
      assert.ok(items.length <= 1, `${key} fired ${items.length} executions`);
    }

    // Every due time of every cron task was sent, unless the node was down so long that it reports the run as missed.
    const settledMs = Date.now() - 1_500;
    let seconds = 0;
    let skipped = 0;
    for (const { taskId, dueAtMs } of everySecond) {
      const skips = await skipsOf(last, taskId);
      for (let dueMs = dueAtMs; dueMs <= settledMs; dueMs += 1_000) {
        seconds += 1;
        const skip = skips.find(({ fromMs, throughMs }) => fromMs <= dueMs && dueMs <= throughMs);
        if (skip !== undefined) {
          assert.ok(skip.atMs - dueMs > MISFIRE_AFTER_MS, `skipped ${skip.atMs - dueMs} ms after its time`);
          skipped += 1;
          continue;
        }
        await until(
          () => sink.byIdentity.has(runIdentityOf({ taskId, scheduledAtMs: dueMs })),
          () => `task ${taskId} was not sent for ${new Date(dueMs).toISOString()}`,
        );
      }
    }
    await last.kill('SIGTERM');

    let repeated = 0;
    for (const [identity, deliveries] of sink.byIdentity) {
      assert.equal(
        new Set(deliveries.map(({ executionId }) => executionId)).size,
        1,
        `${identity} has more than one id`,
      );
      for (const [at, delivery] of deliveries.entries()) {
        if (at === 0) continue;
        repeated += 1;
        assert.ok(
          delivery.attempt > (deliveries[at - 1]?.attempt ?? 0),
          `${identity} was sent again without a higher attempt`,
        );
      }
    }
    assert.ok(acknowledged.length > rounds, 'too few tasks were acknowledged to show anything');
    t.diagnostic(
      `${rounds} kills, ${acknowledged.length} tasks acknowledged, 0 lost; ${once.length} one-shots and ${seconds} seconds of cron lines due, 0 missing (${skipped} reported as skipped after more than 10 s without a node); ${sink.received.length} callbacks, ${repeated} sent again under the same id with a higher attempt`,
    );
  } finally {
    if (node !== null) await node.kill('SIGKILL');
    await sink.close();
    removeOwn(directory);
  }
}
