/** The tasks, targets and jobs of a small shop, which the screenshots show. */
import { connect, defineJob } from '../../../src/client/client.ts';
import { createTask, sendJson } from '../../harness/client.ts';
import { openSink } from '../../harness/sink.ts';
import { sleep } from '../../harness/wait.ts';

export interface Installation {
  /** A task whose first run succeeded at its third attempt. */
  readonly retriedTaskId: string;
  close(): Promise<void>;
}

/** The shop gets one order a second until the charts and the lists of runs have something to show. */
const ORDERS = 40;
const ORDER_INTERVAL_MS = 1_000;

const SHOP_TASKS = [
  { name: 'Back up the database', schedule: '30 2 * * *', path: '/backup', tags: ['ops'] },
  { name: 'Send the weekly digest', schedule: '0 8 * * MON', path: '/digest', tags: ['email'] },
  { name: 'Rebuild the search index', schedule: '0 * * * *', path: '/search/reindex', tags: ['catalog'] },
  { name: 'Expire abandoned carts', schedule: '*/15 * * * *', path: '/carts/expire', tags: ['orders'] },
  { name: 'Refresh exchange rates', schedule: '@every 10s', path: '/rates', tags: ['billing'] },
  { name: 'Poll the payment provider', schedule: '@every 5s', path: '/payments/poll', tags: ['billing'] },
];

const SHOP_JOBS = {
  sendReceipt: defineJob('send-receipt', { run: () => sleep(120) }),
  renderInvoice: defineJob('render-invoice', { run: () => sleep(650) }),
  resizeImage: defineJob('resize-image', { run: () => sleep(1_400) }),
  salesReport: defineJob('sales-report', { schedule: '0 6 * * *', run: () => sleep(900) }),
};

/** Also runs the task once, so that it has a history whatever its schedule is. */
async function createAndRun(url: string, task: object): Promise<string> {
  const { taskId } = await createTask(url, task);
  await sendJson('POST', `${url}/v1/tasks/${taskId}/run`, {});
  return taskId;
}

/** Fills the cluster at `url`. The targets and the worker keep running until `close`. */
export async function createInstallation(url: string): Promise<Installation> {
  const shop = await openSink(({ path, attempt }) => ({
    status: path === '/invoices' && attempt < 3 ? 500 : 200,
    delayMs: path === '/invoices' ? 800 : 60,
  }));
  const warehouse = await openSink(() => ({ status: 503, delayMs: 30 }));
  const app = connect({ url }).app('shop', SHOP_JOBS);
  const worker = await app.work({ concurrency: 8 });

  for (const { path, ...task } of SHOP_TASKS) await createAndRun(url, { ...task, callback: { url: shop.url + path } });
  const retriedTaskId = await createAndRun(url, {
    name: 'Send monthly invoices',
    schedule: '0 9 1 * *',
    tags: ['billing'],
    callback: { url: `${shop.url}/invoices` },
    retry: { attempts: 5, backoff: '2s' },
  });
  await createAndRun(url, {
    name: 'Sync warehouse stock',
    schedule: '@every 10s',
    tags: ['catalog'],
    callback: { url: `${warehouse.url}/stock` },
    retry: { attempts: 2 },
  });
  await app.salesReport.enqueue();
  for (let order = 1; order <= ORDERS; order += 1) {
    await app.sendReceipt.enqueue();
    if (order % 2 === 0) await app.renderInvoice.enqueue();
    if (order % 5 === 0) await app.resizeImage.enqueue();
    await sleep(ORDER_INTERVAL_MS);
  }

  return {
    retriedTaskId,
    async close() {
      await worker.stop();
      await shop.close();
      await warehouse.close();
    },
  };
}
