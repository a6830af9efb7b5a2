import { startRedis } from '../bullmq.ts';
import { BODY, postTasks } from '../falling-due.ts';
import { createTempDir, openBenchCluster, startNodeIn } from '../own-servers.ts';
import { BULK_BATCH_SIZE } from '../queue-process.ts';
import { listUrls, type PlannedBurst } from './burst.ts';
import { startPeer } from './peer-process.ts';

/** A running system that sends bursts. */
export interface BurstSender {
  /** The processes whose CPU time counts. */
  listPids(): readonly number[];
  schedule(burst: PlannedBurst): Promise<unknown>;
  /** Stops xcron and starts it again, so that the rows of its tasks are only on disk. A peer has only just started. */
  restart?(): Promise<void>;
}

export type StartSender = (cleanup: AsyncDisposableStack) => Promise<BurstSender>;

export const startUndici: StartSender = async (cleanup) => {
  const { pid, measure } = await startPeer(cleanup);
  return { listPids: () => [pid], schedule: measure };
};

export async function startBullMqSender(
  cleanup: AsyncDisposableStack,
  redisProgram: string,
  packages: string,
): Promise<BurstSender> {
  const redis = await startRedis(cleanup, redisProgram);
  const { pid, measure } = await startPeer(cleanup, [packages, redis.port]);
  return { listPids: () => [pid, redis.pid], schedule: measure };
}

/** Creates a daily cron line for each callback. */
async function createCronLines(port: number, burst: PlannedBurst): Promise<void> {
  const at = new Date(burst.dueAtMs);
  const schedule = `${at.getUTCSeconds()} ${at.getUTCMinutes()} ${at.getUTCHours()} * * *`;
  const { delivery } = burst;
  const tasks = listUrls(burst).map((url) => ({ schedule, timezone: 'UTC', delivery, callback: { url, body: BODY } }));
  while (tasks.length > 0) await postTasks({ port }, tasks.splice(0, BULK_BATCH_SIZE));
}

export async function startXcron(
  cleanup: AsyncDisposableStack,
  { nodes: count, program, flags }: { readonly nodes: number; readonly program: string; readonly flags: string[] },
): Promise<BurstSender> {
  const folder = createTempDir(cleanup, 'node');
  const start =
    count === 1
      ? async () => [await startNodeIn(cleanup, folder, flags, program)]
      : await openBenchCluster(cleanup, program, flags);
  let nodes = await start();
  return {
    listPids: () => nodes.map(({ pid }) => pid),
    schedule: (burst) => createCronLines(nodes[0]?.port ?? 0, burst),
    async restart() {
      await Promise.all(nodes.map((node) => node.kill('SIGTERM')));
      nodes = await start();
    },
  };
}
