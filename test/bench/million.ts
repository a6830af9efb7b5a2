import { mkdtempSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { removeOwn } from '../../ops/tools/remove-own.mjs';
import { readMetric, readRssMb, runHttpLoad, startNode } from './measuring.ts';

/** Measures a node's memory use and restart time with one million tasks on disk. */
const TASKS = 1_000_000;
const CONNECTIONS = 64;
const STEP_SECONDS = 10;
const RSS_MB_MAX = 350;
const READY_MS_MAX = 2_000;

export async function benchMillion(tasks = TASKS): Promise<void> {
  const directory = mkdtempSync(join(tmpdir(), 'xcron-million-'));
  let node = await startNode(directory);
  const countTasks = () => readMetric(node.port, 'xcron_tasks\\{state="scheduled"\\}');
  let peakRssMb = 0;
  for (let count = 0; count < tasks; count = await countTasks()) {
    const { perSecond } = await runHttpLoad(node.port, CONNECTIONS, STEP_SECONDS);
    peakRssMb = Math.max(peakRssMb, await readRssMb(node.port));
    console.log(
      `${await countTasks()} tasks, ${perSecond} creates/s, RSS ${(await readRssMb(node.port)).toFixed(0)} MB`,
    );
  }
  console.log(
    `with ${await countTasks()} tasks under load: RSS at most ${peakRssMb.toFixed(0)} MB (goal < ${RSS_MB_MAX})`,
  );
  for (const signal of ['SIGTERM', 'SIGKILL'] as const) {
    await node.kill(signal);
    node = await startNode(directory);
    console.log(
      `ready ${node.readyMs.toFixed(0)} ms after a restart that followed ${signal} (goal < ${READY_MS_MAX}), RSS ${(await readRssMb(node.port)).toFixed(0)} MB`,
    );
    // The SIGKILL that follows must hit a busy node, so that the restart has something to replay.
    if (signal === 'SIGTERM') await runHttpLoad(node.port, CONNECTIONS, 2);
  }
  await node.kill('SIGTERM');
  removeOwn(directory);
}
