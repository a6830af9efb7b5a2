/** The tasks, targets and jobs of a small shop, for the screenshots and the layout check. */
import { connect, defineJob, NonRetryableError } from '../../../src/client/client.ts';
import { createTask, readJson, sendJson } from '../../harness/client.ts';
import { openSink } from '../../harness/sink.ts';
import { sleep, waitFor } from '../../harness/wait.ts';

export interface Installation {
  /** A task whose first run succeeded at its third attempt. */
  readonly retriedTaskId: string;
  /** A task with a long name, a long URL and several tags, whose first run failed. */
  readonly failedTaskId: string;
  readonly failedJobId: string;
  readonly target: string;
  /** Adds frequent schedules, and enqueues jobs until the charts have something to show. */
  simulateTraffic(): Promise<void>;
  close(): Promise<void>;
}

export const LIMIT = 'reporting-database-read-replica';
export const CALENDAR = 'public-holidays-north-rhine-westphalia';
const LONG_PATH = '/internal/integrations/accounting/quarterly_revenue_recognition_reports/enterprise_customers';

const ORDERS = 40;
const ORDER_INTERVAL_MS = 1_000;

const SHOP_TASKS = [
  { schedule: '0 4 * * *', path: `${LONG_PATH}/archive` },
  {
    name: '每日同步华东地区仓库库存并生成供应商对账报表',
    schedule: '0 1 * * *',
    timezone: 'Asia/Shanghai',
    path: '/suppliers',
  },
  {
    name: 'Shop.Maintenance.RecalculateCustomerLifetimeValueAndLoyaltyTiersForAllRegionsCommandHandler',
    schedule: '5,20,35,50 3 1,8,15,22 * *',
    path: '/loyalty',
    tags: ['customer-relationship-management'],
  },
  { name: 'Back up the database', schedule: '30 2 * * *', path: '/backup', tags: ['ops'] },
  { name: 'Send the weekly digest', schedule: '0 8 * * MON', path: '/digest', tags: ['email'] },
  { name: 'Rebuild the search index', schedule: '0 * * * *', path: '/search/reindex', tags: ['catalog'] },
  { name: 'Expire abandoned carts', schedule: '*/15 * * * *', path: '/carts/expire', tags: ['orders'] },
];

const FREQUENT_TASKS = [
  { name: 'Refresh exchange rates', schedule: '@every 10s', path: '/rates', tags: ['billing'] },
  { name: 'Poll the payment provider', schedule: '@every 5s', path: '/payments/poll', tags: ['billing'] },
];

const SHOP_JOBS = {
  sendReceipt: defineJob('send-receipt', { run: () => sleep(120) }),
  renderInvoice: defineJob('render-invoice', { run: () => sleep(650) }),
  resizeImage: defineJob('resize-image', { run: () => sleep(1_400) }),
  printLabel: defineJob('print-international-shipping-label', {
    run() {
      throw new NonRetryableError('the carrier does not deliver to the postal code of this address');
    },
  }),
  salesReport: defineJob('sales-report', { schedule: '0 6 * * *', run: () => sleep(900) }),
};

/** Also runs the task once, so that it has a history whatever its schedule is. */
async function createAndRun(url: string, task: object): Promise<string> {
  const { taskId } = await createTask(url, task);
  await sendJson('POST', `${url}/v1/tasks/${taskId}/run`, {});
  return taskId;
}

async function waitForFirstRun(url: string, taskId: string, state: string): Promise<void> {
  const read = () => readJson<{ state?: string }>(`${url}/v1/tasks/${taskId}/executions/1`);
  await waitFor(
    async () => (await read()).value.state === state,
    async () => JSON.stringify(await read()),
  );
}

/** Creates a run that holds the only slot of a limit, and another that is queued behind it. */
async function fillLimit(url: string, target: string): Promise<void> {
  await sendJson('POST', `${url}/v1/cluster/set-limit`, { name: LIMIT, concurrency: 1 });
  const task = { schedule: '0 3 1 * *', limit: LIMIT, completion: 'report', callback: { url: `${target}/export` } };
  await waitForFirstRun(
    url,
    await createAndRun(url, { ...task, name: 'Export orders to the data warehouse' }),
    'running',
  );
  await createAndRun(url, { ...task, name: 'Export returns' });
}

function respondAsShop({ path, attempt }: { readonly path: string; readonly attempt: number }) {
  if (path === '/invoices') return { status: attempt < 3 ? 500 : 200, delayMs: 800 };
  if (path === LONG_PATH) return { status: 401, delayMs: 60 };
  return { status: path === '/export' ? 202 : 200, delayMs: 60 };
}

/** Fills the cluster at `url`. The targets and the worker keep running until `close`. */
export async function createInstallation(url: string): Promise<Installation> {
  const shop = await openSink(respondAsShop);
  const warehouse = await openSink(() => ({ status: 503, delayMs: 30 }));
  const app = connect({ url }).app('shop', SHOP_JOBS);
  const worker = await app.work({ concurrency: 8, onError() {} });

  const nextYear = new Date().getUTCFullYear() + 1;
  await sendJson('PUT', `${url}/v1/calendars/${CALENDAR}`, [
    `${nextYear}-10-03 Day of German Unity`,
    `${nextYear}-12-24/${nextYear}-12-26`,
  ]);
  await createTask(url, { schedule: `${nextYear}-06-01T09:00:00Z`, callback: { url: `${shop.url}/reminders/42` } });
  await fillLimit(url, shop.url);
  for (const { path, ...task } of SHOP_TASKS) await createAndRun(url, { ...task, callback: { url: shop.url + path } });
  const failedTaskId = await createAndRun(url, {
    name: 'Send the revenue report for enterprise customers in Europe and the Middle East',
    schedule: '0 9 * * 1-5',
    timezone: 'Europe/Berlin',
    except: [CALENDAR],
    tags: ['billing', 'email', 'enterprise', 'production'],
    callback: { url: shop.url + LONG_PATH },
    retry: { attempts: 1 },
  });
  const retriedTaskId = await createAndRun(url, {
    name: 'Send monthly invoices',
    schedule: '0 9 1 * *',
    tags: ['billing'],
    callback: { url: `${shop.url}/invoices` },
    retry: { attempts: 5, backoff: '2s' },
  });
  await createAndRun(url, {
    name: 'Sync warehouse stock',
    schedule: '0 5 * * *',
    tags: ['catalog'],
    callback: { url: `${warehouse.url}/stock` },
    retry: { attempts: 5, backoff: '10m' },
  });
  await app.salesReport.enqueue();
  await app.sendReceipt.enqueue();
  const { id: failedJobId } = await app.printLabel.enqueue();
  await waitForFirstRun(url, failedJobId, 'failed');
  await waitForFirstRun(url, failedTaskId, 'failed');
  await waitForFirstRun(url, retriedTaskId, 'succeeded');

  return {
    retriedTaskId,
    failedTaskId,
    failedJobId,
    target: shop.url,
    async simulateTraffic() {
      for (const { path, ...task } of FREQUENT_TASKS)
        await createAndRun(url, { ...task, callback: { url: shop.url + path } });
      for (let order = 1; order <= ORDERS; order += 1) {
        await app.sendReceipt.enqueue();
        if (order % 2 === 0) await app.renderInvoice.enqueue();
        if (order % 5 === 0) await app.resizeImage.enqueue();
        await sleep(ORDER_INTERVAL_MS);
      }
    },
    async close() {
      await worker.stop();
      await shop.close();
      await warehouse.close();
    },
  };
}
