/** A Vendure shop on the example strategy. The check compiles it in a project of its own: `node shop.js server|worker`. */
import { existsSync, writeFileSync } from 'node:fs';
import { setTimeout as sleep } from 'node:timers/promises';
import {
  bootstrap,
  bootstrapWorker,
  dummyPaymentHandler,
  type InitialData,
  type Job,
  type JobQueue,
  JobQueueService,
  LanguageCode,
  type VendureConfig,
} from '@vendure/core';
import { importProductsFromCsv, populateInitialData } from '@vendure/core/cli';
import { defaultEmailHandlers, EmailPlugin, FileBasedTemplateLoader } from '@vendure/email-plugin';
import type { Request, Response } from 'express';
import { XcronStrategy } from './vendure-strategy';

/** The name of a file that lets the export finish, or null for an export that fails. */
type Export = { waitsFor: string | null };

const { XCRON_URL, XCRON_API_TOKEN, SHOP_PORT, POSTGRES_PORT, PRODUCTS } = process.env;
const INITIAL_DATA: InitialData = {
  defaultLanguage: LanguageCode.en,
  defaultZone: 'Europe',
  countries: [{ code: 'NL', name: 'Netherlands', zone: 'Europe' }],
  taxRates: [{ name: 'standard', percentage: 21 }],
  shippingMethods: [{ name: 'Post', price: 500 }],
  paymentMethods: [
    {
      name: 'card',
      handler: { code: dummyPaymentHandler.code, arguments: [{ name: 'automaticSettle', value: 'true' }] },
    },
  ],
  collections: [],
};

let exportQueue: JobQueue<Export>;

async function startExport(request: Request, response: Response): Promise<void> {
  const { id } = await exportQueue.add({ waitsFor: request.get('waits-for') ?? null });
  response.json(String(id));
}

async function runExport(job: Job<Export>): Promise<{ pid: number }> {
  if (job.data.waitsFor === null) throw new Error('the disk is full');
  console.log(`export ${job.id} runs attempt ${job.attempts}`);
  job.setProgress(40);
  while (!existsSync(job.data.waitsFor)) await sleep(50);
  return { pid: process.pid };
}

const config: VendureConfig = {
  apiOptions: {
    hostname: '127.0.0.1',
    port: Number(SHOP_PORT),
    middleware: [{ route: 'export', handler: startExport }],
  },
  authOptions: {
    tokenMethod: 'bearer',
    // The default needs bcrypt, which needs an install script.
    passwordHashingStrategy: { hash: async (text) => text, check: async (text, hash) => text === hash },
  },
  dbConnectionOptions: {
    type: 'postgres',
    host: '127.0.0.1',
    port: Number(POSTGRES_PORT),
    username: 'postgres',
    synchronize: true,
  },
  paymentOptions: { paymentMethodHandlers: [dummyPaymentHandler] },
  jobQueueOptions: {
    jobQueueStrategy: new XcronStrategy({ url: XCRON_URL, token: XCRON_API_TOKEN, stopTimeout: '200ms' }),
  },
  plugins: [
    EmailPlugin.init({
      handlers: defaultEmailHandlers,
      templateLoader: new FileBasedTemplateLoader('node_modules/@vendure/email-plugin/templates'),
      transport: { type: 'file', outputPath: 'mails' },
      globalTemplateVars: { fromAddress: 'shop@example.com' },
    }),
  ],
};

async function startServer(): Promise<void> {
  const app = await bootstrap(config);
  exportQueue = await app.get(JobQueueService).createQueue({ name: 'export', process: runExport });
  await populateInitialData(app, INITIAL_DATA);
  const header = 'name,slug,description,assets,facets,optionGroups,optionValues,sku,price,taxCategory,stockOnHand';
  const rows = Array.from(
    { length: Number(PRODUCTS) },
    (_, at) => `Tea no. ${at + 1},tea-${at + 1},Loose leaves,,,,,TEA-${at + 1},4.50,standard,100,false,,`,
  );
  writeFileSync('products.csv', [`${header},trackInventory,variantAssets,variantFacets`, ...rows].join('\n'));
  const { errors = [] } = await importProductsFromCsv(app, 'products.csv', LanguageCode.en);
  if (errors.length > 0) throw new Error(errors.join('\n'));
}

async function startWorker(): Promise<void> {
  const worker = await bootstrapWorker(config);
  await worker.app.get(JobQueueService).createQueue({ name: 'export', process: runExport });
  await worker.startJobQueue();
}

void (process.argv[2] === 'server' ? startServer() : startWorker()).then(() => console.log('the shop is ready'));
