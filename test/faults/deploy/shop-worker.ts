/** `shop-worker.ts VERSION URL...` runs a worker until SIGTERM, and prints the events that `WorkerProcess` reads. */
import { sleep } from '../../harness/wait.ts';
import { connectShop, type ShopVersion } from './shop.ts';

const CONCURRENCY = 8;
const JOB_MS = 50;

const [version, ...urls] = process.argv.slice(2);
const shop = connectShop(urls, async ({ id, taskId, attempt }) => {
  console.log(JSON.stringify({ event: 'start', id, taskId, attempt }));
  await sleep(JOB_MS);
});
const worker = await shop[version as ShopVersion].work({ concurrency: CONCURRENCY });
process.once('SIGTERM', () => worker.stop());
