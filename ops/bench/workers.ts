import { receive } from '../../src/client/client.ts';
import { findProgram } from '../scripts/system-tools.ts';
import { CONCURRENCY, consumeBullMq, startBullMqQueue, startRedis } from './bullmq.ts';
import { type BenchTarget, createLatenessRecorder, startRecorderProcess, startTarget } from './calls.ts';
import { BODY, createBulkTasks, createDueSoon } from './falling-due.ts';
import { median } from './measuring.ts';
import { startBenchNode } from './own-servers.ts';
import { INSTALL_HINTS } from './peers.ts';
import { consumePgBoss, findInitdb, startPgBoss } from './pg-boss.ts';
import type { JobBatch, QueueProcess } from './queue-process.ts';

/**
 * Compares connected workers that process 64 jobs concurrently: an xcron receiver, and the workers of other queues.
 * xcron calling a URL is the reference.
 */
const CONSUME_FLAG = '--take';
const LARGE_BURST = 1_000;
const SMALL_BURST = 20;
const ROUNDS = 3;

if (process.argv[2] === CONSUME_FLAG)
  await consume(process.argv[3] ?? '', process.argv[4] ?? '', process.argv[5] ?? '');

async function consume(product: string, location: string, port: string): Promise<void> {
  const record = createLatenessRecorder();
  const recordJob = ({ url }: Pick<JobBatch, 'url'>): void => record(Number(url.split('/').at(-1)));
  if (product === 'BullMQ') await consumeBullMq(location, Number(port), recordJob);
  else if (product === 'pg-boss') await consumePgBoss(location, Number(port), recordJob);
  else
    await receive({ url: location, name: 'bench', concurrency: CONCURRENCY }, ({ path }) => recordJob({ url: path }))
      .ready;
  process.send?.(0);
}

interface Side {
  readonly target: BenchTarget;
  readonly create: (count: number, dueAtMs: number) => Promise<unknown>;
}

export async function benchWorkers(): Promise<void> {
  await using cleanup = new AsyncDisposableStack();
  const [node] = await startBenchNode(cleanup);
  if (node === undefined) return;
  const startConsumer = (...args: readonly string[]): Promise<BenchTarget> =>
    startRecorderProcess(cleanup, import.meta.filename, [CONSUME_FLAG, ...args]);
  const url = await startTarget(cleanup);
  const sides: Record<string, Side> = {
    'xcron, by URL': {
      target: url,
      create: (count, dueAtMs) => createBulkTasks(node, count, (atMs) => `${url.origin}/${atMs}`, dueAtMs),
    },
    'xcron, `receive`': {
      target: await startConsumer('xcron', `http://127.0.0.1:${node.port}`),
      create: (count, dueAtMs) => createBulkTasks(node, count, (atMs) => `xcron://bench/${atMs}`, dueAtMs),
    },
  };
  const addTo = (queue: QueueProcess) => (count: number, dueAtMs: number) =>
    queue.measure({ kind: 'many', count, dueAtMs, url: `/${dueAtMs}`, body: JSON.stringify(BODY) });
  const [redis, initdb] = [findProgram('redis-server'), findInitdb()];
  if (redis === null) console.log(`skipped ${INSTALL_HINTS.redis}`);
  else {
    const location = await startRedis(cleanup, redis);
    sides.BullMQ = {
      target: await startConsumer('BullMQ', ...location),
      create: addTo(await startBullMqQueue(cleanup, location, true)),
    };
  }
  if (initdb === null) console.log(`skipped ${INSTALL_HINTS.postgres}`);
  else {
    const boss = await startPgBoss(cleanup, initdb);
    sides['pg-boss'] = { target: await startConsumer('pg-boss', ...boss.location), create: addTo(boss) };
  }

  const figures = new Map<string, { readonly perSecond: number; readonly lateMs: number }[]>();
  for (let round = 0; round <= ROUNDS; round += 1)
    for (const [name, { target, create }] of Object.entries(sides)) {
      const few = await measureBurst(target, SMALL_BURST, create);
      const many = await measureBurst(target, LARGE_BURST, create);
      const result = { perSecond: (LARGE_BURST * 1_000) / many.lastLateMs, lateMs: few.medianLateMs };
      // The first round is a warm-up.
      if (round > 0) figures.set(name, [...(figures.get(name) ?? []), result]);
    }
  console.log(
    `| one program, ${CONCURRENCY} at a time | ${LARGE_BURST} due at one instant | ${SMALL_BURST} due at one instant: late |`,
  );
  console.log('|---|---|---|');
  for (const [name, results] of figures) {
    const perSecond = Math.round(median(results.map((one) => one.perSecond)));
    console.log(`| ${name} | ${perSecond} a second | ${median(results.map(({ lateMs }) => lateMs)).toFixed(0)} ms |`);
  }
}

async function measureBurst(target: BenchTarget, count: number, create: Side['create']) {
  const all = target.waitForCalls(count);
  await createDueSoon((dueAtMs) => create(count, dueAtMs));
  return all;
}
