/** Runs Vendure on docs/examples/vendure-strategy.ts, with PostgreSQL, a separate worker and an editor's token. */
import assert from 'node:assert/strict';
import { globSync, readFileSync } from 'node:fs';
import { join } from 'node:path';
import { after, before, describe, test } from 'node:test';
import { spawnServer } from '../bench/own-servers.ts';
import { findInitdb, startPostgres } from '../bench/postgres.ts';
import { captureChildOutput, startNodeProcess } from '../harness/node-process.ts';
import { reservePort } from '../harness/ports.ts';
import { runXcron } from '../harness/run-xcron.ts';
import { until, waitFor } from '../harness/wait.ts';
import { readProjectFile } from '../support/project-files.ts';
import { ClientProject } from './client-project.ts';
import { GraphqlSession } from './vendure/graphql-session.ts';

const PACKAGES = [
  ...['@vendure/core@3.5.4', '@vendure/common@3.5.4', '@vendure/email-plugin@3.5.4'],
  ...['pg@8.23.1', 'typescript@5.8.2', '@types/node@26.6.13', '@types/express@4.17.25'],
];
const COMPILER_OPTIONS = { strict: true, skipLibCheck: true, module: 'nodenext', target: 'es2022', types: ['node'] };
const STRATEGY = readProjectFile('docs/examples/vendure-strategy.ts');
const ADMIN_TOKEN = 'the-token-of-an-admin-for-this-check';
const ORDER_LINES = 60;
const JOB_FIELDS = 'id state progress attempts retries result error data';

interface VendureJob {
  readonly id: string;
  readonly state: string;
  readonly progress: number;
  readonly attempts: number;
  readonly retries: number;
  readonly result: unknown;
  readonly error: unknown;
  readonly data: unknown;
}
type ShopProcess = ReturnType<typeof captureChildOutput>;

const initdb = findInitdb();

describe('Vendure on xcron', { skip: initdb === null && 'the Debian package postgresql is not installed' }, () => {
  const cleanup = new AsyncDisposableStack();
  const processes: ShopProcess[] = [];
  const output = (): string => processes.map((one) => one.output()).join('\n');
  let project: ClientProject;
  let environment: NodeJS.ProcessEnv;
  let origin: string;
  let admin: GraphqlSession;
  let worker: ShopProcess;

  before(async () => {
    project = cleanup.adopt(new ClientProject(), (own) => own.remove());
    await project.install(['--ignore-scripts', ...PACKAGES]);
    project.write({
      'tsconfig.json': JSON.stringify({ compilerOptions: COMPILER_OPTIONS }),
      'vendure-strategy.ts': STRATEGY,
      'shop.ts': readProjectFile('test/checks/vendure/shop.ts'),
    });
    // This also checks the strategy against Vendure's types.
    await project.run('tsc');

    const node = await startNodeProcess(project.dataDirectory, { environment: { XCRON_API_TOKEN: ADMIN_TOKEN } });
    cleanup.defer(async () => void (await node.kill('SIGKILL')));
    const postgres = await startPostgres(cleanup, initdb as string);
    const port = await reservePort();
    environment = {
      ...project.environment,
      VENDURE_DISABLE_TELEMETRY: 'true',
      XCRON_URL: node.url,
      XCRON_API_TOKEN: await createToken(node.url),
      SHOP_PORT: String(port),
      POSTGRES_PORT: postgres.port,
      PRODUCTS: String(ORDER_LINES),
    };
    await startShop('server');
    worker = await startShop('worker');
    origin = `http://127.0.0.1:${port}`;
    admin = new GraphqlSession(`${origin}/admin-api`);
    await admin.send('mutation { login(username: "superadmin", password: "superadmin") { __typename } }');
  });
  after(() => cleanup.disposeAsync());

  async function startShop(role: 'server' | 'worker'): Promise<ShopProcess> {
    const options = { cwd: project.directory, env: environment, stdio: 'pipe' } as const;
    const shop = captureChildOutput(spawnServer(cleanup, process.execPath, ['shop.js', role], options));
    processes.push(shop);
    await waitFor(() => {
      assert.equal(shop.process.exitCode, null, shop.output());
      return shop.output().includes('the shop is ready');
    }, shop.output);
    return shop;
  }

  async function startExport(headers: Record<string, string>): Promise<string> {
    const response = await fetch(`${origin}/export`, { method: 'POST', headers });
    assert.equal(response.status, 200, output());
    return (await response.json()) as string;
  }

  const waitForJob = (id: string, state: string, progress?: number): Promise<VendureJob> =>
    waitFor(async () => {
      const job = await admin.send<VendureJob>(`{ job(jobId: "${id}") { ${JOB_FIELDS} } }`);
      return job.state === state && (progress === undefined || job.progress === progress) && job;
    }, output);

  async function listJobs(filter: object): Promise<readonly VendureJob[]> {
    const query = `query ($filter: JobFilterParameter) { jobs(options: { filter: $filter }) { items { ${JOB_FIELDS} } } }`;
    return (await admin.send<{ items: VendureJob[] }>(query, { filter })).items;
  }
  const listExportIds = async (filter: object): Promise<readonly string[]> =>
    (await listJobs({ queueName: { eq: 'export' }, ...filter })).map(({ id }) => id);

  test('an order of 60 lines gets its confirmation mail', async () => {
    await placeOrder(new GraphqlSession(`${origin}/shop-api`));
    const filter = { queueName: { eq: 'send-email' }, state: { eq: 'COMPLETED' } };
    const job = await waitFor(async () => (await listJobs(filter))[0], output);
    const bytes = Buffer.byteLength(JSON.stringify(job.data));
    assert.ok(bytes > 128 * 1_024, `the payload has only ${bytes} bytes`);
    const mails = globSync(join(project.directory, 'mails', '*')).map((path) => readFileSync(path, 'utf8'));
    assert.equal(mails.length, 1);
    assert.equal(new Set(mails[0]?.match(/Tea no\. \d+/g)).size, ORDER_LINES);
  });

  test('a job shows its progress, and then its result', async () => {
    const id = await startExport({ 'waits-for': 'progress-seen' });
    await waitForJob(id, 'RUNNING', 40);
    assert.deepEqual(await listExportIds({ state: { eq: 'RUNNING' } }), [id]);
    project.write({ 'progress-seen': '' });
    const { result } = await waitForJob(id, 'COMPLETED', 100);
    assert.deepEqual(result, { pid: worker.process.pid });
    assert.deepEqual(await listExportIds({ isSettled: { eq: false } }), []);
  });

  test('a job without retries fails at its first error', async () => {
    const id = await startExport({});
    const { attempts, error } = await waitForJob(id, 'FAILED');
    assert.deepEqual({ attempts, error }, { attempts: 1, error: 'the disk is full' });
    const failed = await listJobs({ state: { eq: 'FAILED' } });
    assert.deepEqual(
      failed.map((job) => job.id),
      [id],
    );
  });

  test('a job with one attempt survives a deploy', async () => {
    const id = await startExport({ 'waits-for': 'deployed' });
    await waitForJob(id, 'RUNNING', 40);
    worker.process.kill('SIGTERM');
    await worker.ended;
    await waitForJob(id, 'PENDING');
    worker = await startShop('worker');
    await until(() => worker.output().includes(`export ${id} runs attempt 1`), output);
    project.write({ deployed: '' });
    const { attempts, retries, result } = await waitForJob(id, 'COMPLETED');
    assert.deepEqual({ attempts, retries, result }, { attempts: 1, retries: 0, result: { pid: worker.process.pid } });
  });
});

/** Runs the command in the comment of the strategy. */
async function createToken(url: string): Promise<string> {
  const command = /`xcron (token create [^`]+)`/.exec(STRATEGY)?.[1] ?? assert.fail('the strategy names no token');
  const { output } = await runXcron([...command.split(' '), '--json'], {
    XCRON_SERVER: url,
    XCRON_API_TOKEN: ADMIN_TOKEN,
  });
  return JSON.parse(output).token;
}

async function placeOrder(shop: GraphqlSession): Promise<void> {
  const lines = Array.from({ length: ORDER_LINES }, (_, at) => `{ productVariantId: ${at + 1}, quantity: 1 }`);
  await shop.send(
    `mutation { addItemsToOrder(inputs: [${lines}]) { errorResults { ... on ErrorResult { errorCode } } } }`,
  );
  for (const step of [
    'setCustomerForOrder(input: { firstName: "Ada", lastName: "Lovelace", emailAddress: "ada@example.com" })',
    'setOrderShippingAddress(input: { streetLine1: "Dam 1", countryCode: "NL" })',
    'setOrderShippingMethod(shippingMethodId: [1])',
    'transitionOrderToState(state: "ArrangingPayment")',
    'addPaymentToOrder(input: { method: "card", metadata: {} })',
  ])
    await shop.send(`mutation { ${step} { ... on ErrorResult { errorCode message } } }`);
}
