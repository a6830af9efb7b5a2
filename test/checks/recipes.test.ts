import assert from 'node:assert/strict';
import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { mkdtempSync, readdirSync, readFileSync, writeFileSync } from 'node:fs';
import { createServer, type Server, request as sendRequest } from 'node:http';
import { createRequire } from 'node:module';
import type { AddressInfo } from 'node:net';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { DatabaseSync } from 'node:sqlite';
import { text } from 'node:stream/consumers';
import { after, before, describe, type TestContext, test } from 'node:test';
import { removeOwn } from '../../ops/tools/remove-own.mjs';
import { findProgram } from '../../ops/tools/system-tools.ts';
import { connect, type Execution, type Task, type Xcron } from '../../src/client/client.ts';
import { movableClock, startNode } from '../../src/embedded/embedded.ts';
import { parseSchedule } from '../../src/schedule/parse.ts';
import { previewFires } from '../../src/schedule/preview.ts';
import { runCliInProcess } from '../cli/cli-harness.ts';
import { captureChildOutput, type NodeProcess, startNodeProcess } from '../harness/node-process.ts';
import { reservePort } from '../harness/ports.ts';
import { until } from '../harness/wait.ts';
import { ensurePackage } from './built-package.ts';
import { hasVenv } from './python.ts';
import { BLOCK_FIRST_LINES, createDocsReader, type DocsReader, PROGRAM_NAMES } from './recipes/reader.ts';
import { assertAcceptsOnlySigned, SECRET } from './signed-callbacks.ts';

/**
 * Runs the programs and commands of docs/recipes.md and the migration guides against a real node, copied verbatim from the
 * pages.
 */

const DAY_MS = 86_400_000;
const CRONTAB = ['CRON_TZ=UTC', '0 3 * * * cat > proof%hello', '0 4 * * * exit 3'];

const post = (url: string, json: unknown, method = 'POST'): Promise<Response> =>
  fetch(url, { method, headers: { 'content-type': 'application/json' }, body: JSON.stringify(json) });

async function listen(t: TestContext, server: Server): Promise<number> {
  await once(server.listen(0, '127.0.0.1'), 'listening');
  t.after(() => server.close().closeAllConnections());
  return (server.address() as AddressInfo).port;
}

describe('the recipes in the docs', () => {
  let data: string;
  let tarball: string;
  let node: NodeProcess;
  let xcron: Xcron;
  let reader: DocsReader;

  before(async () => {
    data = mkdtempSync(join(tmpdir(), 'xcron-recipes-data-'));
    tarball = ensurePackage();
    node = await startNodeProcess(join(data, 'node'), { environment: { XCRON_SECRET_CRON: SECRET } });
    xcron = connect({ url: node.url });
    const stubs = { crontab: `printf '%s\\n' ${CRONTAB.map((line) => `'${line}'`).join(' ')}` };
    // The text of these recipes mentions Fastify and BullMQ.
    reader = await createDocsReader({ nodeUrl: node.url, tarball: `${tarball} fastify bullmq ioredis`, stubs });
    await reader.run('npm install express');
  });
  after(async () => {
    await node?.kill('SIGKILL');
    reader?.remove();
    removeOwn(data);
  });

  const taskOf = async (key: string): Promise<Task> => (await xcron.get({ key })) ?? assert.fail(`no task ${key}`);
  const newestRun = async (key: string): Promise<Execution | undefined> =>
    (await xcron.executions({ key }).next()).value ?? undefined;
  const waitForRunState = (key: string, state: Execution['state'], output: () => string): Promise<void> =>
    until(async () => (await newestRun(key))?.state === state, output);

  test('the report recipe schedules its task idempotently and writes the report when run', async (t) => {
    for (const _ of ['first', 'second']) {
      const { output, stop } = reader.startWithoutPort(t, 'report.mjs');
      await until(() => output().includes('scheduled'), output);
      await stop();
    }
    const { version } = await taskOf('office:report');
    assert.equal(version, 1);
    const { output } = reader.startWithoutPort(t, 'report.mjs');
    await reader.run('npx --no -- xcron task run key:office:report');
    await until(() => readdirSync(reader.folder).some((name) => /^report-\d{4}-\d\d-\d\d\.txt$/.test(name)), output);
    await waitForRunState('office:report', 'succeeded', output);
  });

  test('the outbox recipe runs a job once per committed transaction, even if the relay repeats a row', async (t) => {
    const { url, output } = await reader.start(t, 'outbox.mjs');
    t.after(() => xcron.cancel({ key: 'orders:relay' }));
    assert.equal((await post(`${url}/orders/1`, {})).status, 201);
    assert.equal((await post(`${url}/orders/1`, {})).status, 409);
    const db = new DatabaseSync(join(reader.folder, 'orders.db'), { timeout: 5_000 });
    t.after(() => db.close());
    const row = ['repeated', 'confirm', '{"order":"2"}', new Date(Date.now() - 3_600_000).toISOString()];
    for (const _ of ['first', 'after a crash of the relay']) {
      db.prepare('INSERT INTO outbox VALUES (?, ?, ?, ?)').run(...row);
      await until(() => db.prepare('SELECT 1 FROM outbox').get() === undefined, output);
      await waitForRunState('orders:confirm:repeated', 'succeeded', output);
    }
    await until(() => output().includes('confirmed order 1'), output);
    const jobs = await Array.fromAsync(xcron.list({ name: 'orders:confirm' }));
    assert.deepEqual(
      jobs.map(({ run_count, next_at }) => [run_count, next_at]),
      Array(2).fill([1, null]),
    );
  });

  test('the chaining recipe runs the second job with the output of the first', async (t) => {
    const { output } = reader.startWithoutPort(t, 'chain.mjs');
    await until(() => output().includes('published intro.mp4'), output);
  });

  /** Starts a node with a test clock, and installs the package for a reader of that node. */
  async function startWithClock(t: TestContext, start?: string) {
    const clock = movableClock(start);
    const { url, client, stop } = await startNode({ clock });
    t.after(stop);
    const ownReader = await createDocsReader({ nodeUrl: url, tarball });
    t.after(ownReader.remove);
    await ownReader.run('npm install express');
    return { clock, url, client, ownReader };
  }

  test('the summary recipe waits for every part, and a retry of the parent repeats none', async (t) => {
    const { clock, url, client, ownReader } = await startWithClock(t);
    const listJobs = (job: string): Promise<Task[]> => Array.fromAsync(client.list({ name: `shop:${job}` }));
    const setPaused = async (job: string, action: 'pause' | 'resume'): Promise<void> => {
      const { code, err } = await runCliInProcess(['job', action, `shop:${job}`, '--server', url]);
      assert.equal(code, 0, err);
    };
    // The first attempt of the parent enqueues its parts, and then fails to enqueue the summary.
    let isRefusing = true;
    const proxy = createServer(async (request, response) => {
      const body = await text(request);
      if (isRefusing && request.url === '/v1/jobs' && body.includes('"summary"')) return response.writeHead(403).end();
      const { method, url: path, headers } = request;
      const onward = sendRequest(`${url}${path}`, { method, headers }, (reply) =>
        reply.pipe(response.writeHead(reply.statusCode ?? 502, reply.headers)),
      );
      return onward.on('error', () => response.destroy()).end(body);
    });
    const ports = { [new URL(url).port]: await listen(t, proxy) };
    const { output } = ownReader.startWithoutPort(t, 'summary.mjs', ports);
    const countInvoices = (): number => output().match(/^invoiced/gm)?.length ?? 0;
    await until(
      async () => (await listJobs('invoice')).filter(({ state }) => state === 'completed').length === 3,
      output,
    );
    const [parent] = await listJobs('month');
    const readRun = async (task?: Task) => (await client.executions(task?.id ?? '').next()).value ?? undefined;
    await until(async () => (await readRun(parent))?.state === 'waiting', output);
    isRefusing = false;
    await clock.advance('10m');
    await until(() => output().includes('3 of 3 invoices are sent'), output);
    const retried = await readRun(parent);
    assert.deepEqual([retried?.state, retried?.attempts.length, countInvoices()], ['succeeded', 2, 3]);

    await setPaused('invoice', 'pause');
    await client.create({
      name: 'shop:month',
      schedule: 'now',
      callback: { url: 'xcron://shop/month', body: { job: 'month', data: ['ken', 'rob'] } },
    });
    await until(async () => (await listJobs('summary')).length === 2, output);
    await clock.advance('30m');
    assert.equal(output().match(/invoices are sent/g)?.length, 1);
    const [cancelled] = (await listJobs('invoice')).filter(({ state }) => state !== 'completed');
    await client.cancel(cancelled?.id ?? '');
    await setPaused('invoice', 'resume');
    await clock.advance('2m');
    await until(() => output().includes('1 of 2 invoices are sent'), output);
    assert.deepEqual([output().match(/invoices are sent/g)?.length, countInvoices()], [2, 4]);
  });

  test('the poller recipe waits after each run, and resumes after a long outage of its feed or its worker', async (t) => {
    const { clock, client, ownReader } = await startWithClock(t, '2027-01-04T00:01:00Z');
    let status = 200;
    let polls = 0;
    const feed = createServer((_, response) => {
      polls += 1;
      response.writeHead(status).end();
    });
    const ports = { [ownReader.port]: await listen(t, feed) };
    const first = ownReader.startWithoutPort(t, 'poller.mjs', ports);
    const key = { key: 'feed:poll:feed' };
    const countPolls = async (duration: string): Promise<number> => {
      const before = polls;
      await clock.advance(duration);
      return polls - before;
    };
    const hasPolled = async () =>
      (await Array.fromAsync(client.executions(key))).some(({ state }) => state === 'succeeded');
    await until(async () => (await client.get(key)) !== null && hasPolled(), first.output);
    assert.equal(await countPolls('1h'), 12);

    status = 503;
    // The outage lasts until a run has used up its attempts, which ends the series.
    while ((await client.allExecutions({ state: ['failed'] }).next()).done) await clock.advance('1h');
    status = 200;
    await clock.advance('2h');
    assert.equal(await countPolls('1h'), 12);

    await first.stop();
    await clock.advance('48h');
    const second = ownReader.startWithoutPort(t, 'poller.mjs', ports);
    await until(() => clock.advance('1m').then(() => second.output().includes('received')), second.output);
    await clock.advance('10m');
    assert.equal(await countPolls('1h'), 12);

    await client.pause({ key: 'feed:restart' });
    await client.cancel(key);
    assert.equal(await countPolls('3h'), 0);
  });

  test('the recipe for HTTP tasks starts the second task once, even after a retry', async (t) => {
    const { url, output } = await reader.start(t, 'chain-http.mjs');
    const call = () => fetch(`${url}/export`, { method: 'POST', headers: { 'webhook-id': '8-1' } });
    assert.deepEqual([(await call()).status, (await call()).status], [204, 204]);
    const { items } = await (await fetch(`${node.url}/v1/tasks?search=${url}/publish`)).json();
    assert.equal(items.length, 1);
    await until(async () => (await xcron.executions(items[0].id).next()).value?.state === 'succeeded', output);
  });

  test('the deduplication recipe processes a repeated callback once, even after a restart', async (t) => {
    const run = { 'content-type': 'application/json', 'webhook-id': '7-1' };
    const call = async (url: string): Promise<number> =>
      (await fetch(`${url}/invoice`, { method: 'POST', headers: run, body: '{"customer":"Ada"}' })).status;
    const first = await reader.start(t, 'once.mjs');
    assert.deepEqual((await Promise.all([call(first.url), call(first.url)])).sort(), [204, 503]);
    assert.equal(await call(first.url), 204);
    assert.equal(first.output().match(/wrote the invoice/g)?.length, 1);
    await first.stop();
    const second = await reader.start(t, 'once.mjs');
    assert.equal(await call(second.url), 204);
    assert.doesNotMatch(second.output(), /wrote the invoice/);
  });

  test('the payment recipe retries a declined payment a day later', async (t) => {
    const { url, output } = await reader.start(t, 'payments.mjs');
    await post(`${url}/orders/1`, { card: 'good' });
    await post(`${url}/orders/2`, { card: 'refused' });
    await waitForRunState('payment-1', 'succeeded', output);
    await post(`${url}/orders/1`, { card: 'good' });
    assert.equal((await Array.fromAsync(xcron.executions({ key: 'payment-1' }))).length, 1);
    await waitForRunState('payment-2', 'waiting', output);
    const waitMs = Date.parse((await newestRun('payment-2'))?.next_attempt_at ?? '') - Date.now();
    assert.ok(waitMs > DAY_MS - 60_000 && waitMs <= DAY_MS + 60_000, `${waitMs}`);
    assert.match(output(), /order 1 is paid/);
    assert.match(output(), /order 2 is open/);
    // This is the notification body that docs/alerts.md describes.
    assert.equal((await post(`${url}/unpaid`, { task: { key: 'payment-2' } })).status, 204);
  });

  test('the payment recipe retries ten declined cards exactly once per day', async (t) => {
    const { clock, client, ownReader } = await startWithClock(t);
    const { url, output } = await ownReader.start(t, 'payments.mjs');
    const orders = Array.from({ length: 10 }, (_, at) => at);
    for (const order of orders) await post(`${url}/orders/${order}`, { card: 'refused' });
    await clock.advance('168h');
    for (const order of orders) {
      const [run, ...others] = await Array.fromAsync(client.executions({ key: `payment-${order}` }));
      const startedMs = run?.attempts.map(({ started_at }) => Date.parse(started_at ?? '')) ?? [];
      const delaysMs = startedMs.slice(1).map((ms, at) => ms - (startedMs[at] ?? 0));
      assert.deepEqual(delaysMs, Array(6).fill(DAY_MS), output());
      assert.deepEqual([run?.state, others.length], ['failed', 0]);
    }
  });

  test('applying a schedules file creates its tasks and cancels the ones removed from it', async () => {
    reader.save('schedules.yaml');
    assert.match(await reader.run('export XCRON_SERVER'), /2 created/);
    const file = join(reader.folder, 'schedules.yaml');
    writeFileSync(file, readFileSync(file, 'utf8').replace(/ {2}- key: shop-clean-up[\s\S]*$/, ''));
    await reader.run('export XCRON_SERVER');
    assert.equal((await taskOf('shop-clean-up')).state, 'cancelled');
    assert.equal((await taskOf('shop-invoices')).state, 'scheduled');
  });

  for (const name of ['signed.mjs', 'signed-fastify.mjs']) {
    test(`${name} accepts only signed callbacks`, async (t) => {
      const { url, output } = await reader.start(t, name, { BILLING_SECRET: SECRET });
      await assertAcceptsOnlySigned(t, `${url}/`, output);
    });
  }

  test('signed.py accepts only signed callbacks', { skip: !hasVenv && 'python3-venv is not installed' }, async (t) => {
    reader.save('signed.py');
    const { url, output } = await reader.follow(t, 'python3 -m venv', { BILLING_SECRET: SECRET });
    await assertAcceptsOnlySigned(t, `${url}/`, output);
  });

  test('the crontab recipe imports each line as a callback', async () => {
    assert.match(await reader.run('crontab -l'), /2 created/);
    const imported = (await Array.fromAsync(xcron.list())).filter(({ key }) => key?.startsWith('crontab-'));
    assert.deepEqual(imported.map(({ callback }) => JSON.stringify(callback.body)).sort(), [
      '{"command":"cat > proof","stdin":"hello\\n"}',
      '{"command":"exit 3"}',
    ]);
  });

  test('the node-cron recipe replaces a node-cron job with a callback', async (t) => {
    const { output } = reader.startWithoutPort(t, 'jobs.mjs');
    await until(async () => (await xcron.get({ key: 'cron:clean-up' })) !== null, output);
    await xcron.run({ key: 'cron:clean-up' });
    await until(() => output().includes('cleaned up'), output);
    const { schedule, timezone, overlap } = await taskOf('cron:clean-up');
    assert.deepEqual([schedule, timezone, overlap], ['0 3 * * *', 'Europe/Berlin', 'skip']);
  });

  const hasRedis = findProgram('redis-server') !== null;
  const needsRedis = { skip: !hasRedis && 'redis-server is not installed' };
  async function startRedis(t: TestContext): Promise<number> {
    const port = await reservePort();
    const flags = ['--port', String(port), '--bind', '127.0.0.1', '--dir', data, '--save', ''];
    const redis = spawn('redis-server', flags, { stdio: ['ignore', 'pipe', 'inherit'] });
    t.after(async () => {
      redis.kill('SIGKILL');
      await once(redis, 'exit');
    });
    return port;
  }

  for (const name of ['clinic-bullmq.mts', 'clinic-xcron.mts']) {
    test(`${name} books, moves and cancels reminders`, needsRedis, async (t) => {
      reader.save(name, { 6379: await startRedis(t) });
      const script = `const { book, cancel } = await import('./${name}');
        const tomorrow = new Date(Date.now() + ${DAY_MS});
        await book('moved', 'Ada', tomorrow);
        await book('cancelled', 'Grace', tomorrow);
        console.log('cancelled:', Boolean(await cancel('cancelled')));
        await book('moved', 'Ada', new Date(Date.now() - 3_600_000));`;
      const app = captureChildOutput(
        spawn(process.execPath, ['--input-type=module', '-e', script], { cwd: reader.folder }),
      );
      try {
        await until(() => /cancelled: true.*reminding Ada/s.test(app.output()), app.output);
      } finally {
        app.process.kill('SIGKILL');
        await app.ended;
      }
    });
  }

  test('the BullMQ recipe converts delayed and repeating jobs to tasks', needsRedis, async (t) => {
    const port = await startRedis(t);
    const { Queue } = createRequire(join(reader.folder, 'package.json'))('bullmq');
    const queue = new Queue('mail', { connection: { host: '127.0.0.1', port } });
    const job = await queue.add('welcome', { to: 'zoe' }, { delay: DAY_MS });
    await queue.upsertJobScheduler(
      'digest',
      { pattern: '0 8 * * 1', tz: 'Europe/Paris' },
      { name: 'digest', data: [1] },
    );
    await queue.upsertJobScheduler('local', { pattern: '0 9 * * *' }, { name: 'local' });
    await queue.upsertJobScheduler('poll', { every: 90_000, startDate: Date.now() + DAY_MS }, { name: 'poll' });
    await queue.close();
    for (const _ of ['first', 'second']) await reader.runProgram('from-bullmq.mjs', { 6379: port });
    const { schedule, callback } = await taskOf(`mail:welcome:${job.id}`);
    assert.equal(Date.parse(schedule), job.timestamp + DAY_MS);
    assert.match(callback.url, /\/mail\/welcome$/);
    assert.deepEqual(callback.body, { job: 'welcome', data: { to: 'zoe' } });
    const digest = await taskOf('mail-digest');
    assert.deepEqual(
      [digest.schedule, digest.timezone, digest.callback.body],
      ['0 8 * * 1', 'Europe/Paris', { job: 'digest', data: [1] }],
    );
    const { timeZone } = Intl.DateTimeFormat().resolvedOptions();
    assert.equal((await taskOf('mail-local')).timezone, timeZone);
    assert.equal((await taskOf('mail-poll')).schedule, '@every 90000ms');
    assert.equal((await Array.fromAsync(xcron.list())).filter(({ key }) => key?.startsWith('mail')).length, 4);
  });

  test('the Dkron recipe converts Dkron jobs to tasks', async (t) => {
    const dkron = createServer((request, response) => {
      assert.equal(request.url, '/v1/jobs');
      response.setHeader('content-type', 'application/json').end(JSON.stringify(DKRON_JOBS));
    }).listen(0, '127.0.0.1');
    t.after(() => dkron.close());
    await once(dkron, 'listening');
    reader.save('from-dkron.mjs', { 8080: (dkron.address() as AddressInfo).port });
    const output = await reader.run('node from-dkron.mjs');
    assert.match(output, /4 created/);
    assert.match(output, /dkron-call loses these settings: expectCode 200, expectCode 503\n/);
    assert.match(output, /dkron-once loses these settings: expectBody\n/);
    for (const name of ['by-hand', 'off', 'expired', 'past', 'too-late', 'kafka', 'shell'])
      assert.match(output, new RegExp(`dkron-${name} is skipped`));
    const call = await taskOf('dkron-call');
    assert.deepEqual(call.success_if, { contains: ['all done'], or_status: [404] });
    assert.equal((await taskOf('dkron-once')).success_if, null);
    assert.deepEqual(
      [call.schedule, call.timezone, call.overlap, call.retry.attempts],
      ['0 30 4 * * *', 'Asia/Tokyo', 'skip', 3],
    );
    assert.deepEqual(
      [call.timeout, call.callback.headers, call.callback.body],
      ['20s', { 'X-Team': 'a: b' }, { a: 1 }],
    );
    assert.match(output, /dkron-shell is skipped: add "@every 1h30m date" to a crontab/);
    assert.equal(Date.parse(call.ends_at ?? ''), Date.UTC(2098, 0, 1));
    assert.equal((await taskOf('dkron-once')).schedule, '2099-01-01T00:00:00Z');
    const last = await taskOf('dkron-last');
    assert.deepEqual([last.after, last.schedule, last.next_at], [['dkron-next'], '@after', call.next_at]);
    assert.match(output, /dkron-next loses these settings: expires_at\n/);
    assert.match(output, /dkron-orphan is skipped: it runs after dkron-off, which is not converted/);
    assert.match(output, /dkron-after-once is skipped: it runs after dkron-once, which runs only once/);
  });

  async function runDkronScript(t: TestContext, body: string): Promise<string> {
    const dkron = createServer((_, response) => response.end(body)).listen(0, '127.0.0.1');
    t.after(() => dkron.close());
    await once(dkron, 'listening');
    return reader.runProgram('from-dkron.mjs', { 8080: (dkron.address() as AddressInfo).port });
  }

  test('the Dkron recipe keeps the days on which a job runs', async (t) => {
    // The numbers of runs in January 2038, which starts on a Friday.
    const cases = [
      ['0 0 9 */2 * 1', 18],
      ['0 0 9 ?/10 * MON', 7],
      ['0 0 9 15 * */3', 15],
      ['0 0 9 */2 * *', 16],
      ['0 0 9 */1 * 1', 4],
      ['0 0 9 5,* * 1', 4],
      ['0 0 9 ? * 1', 4],
      ['TZ=Etc/GMT 0 0 9 */2 * 1', 18],
    ] as const;
    const job = { ...DKRON_JOB, executor: 'http', executor_config: { url: 'http://127.0.0.1:9/' } };
    const jobs = cases.map(([schedule], index) => ({ ...job, name: `days-${index}`, schedule }));
    const { tasks } = JSON.parse(await runDkronScript(t, JSON.stringify(jobs)));
    const nowMs = Date.UTC(2038, 0, 1);
    for (const [index, [written, count]] of cases.entries()) {
      const parsed = parseSchedule(tasks[index].schedule, { timezone: 'UTC', dst: 'skip', nowMs, seed: '' });
      assert.ok(parsed.ok, written);
      const runs = previewFires(parsed.value, nowMs, 31).filter(({ local }) => local.startsWith('2038-01'));
      assert.equal(runs.length, count, written);
    }
  });

  test('the Dkron recipe reports invalid JSON', async (t) => {
    for (const body of ['', '[{"name": "a"},]', '<html>', '{"error": "no leader"}'])
      await assert.rejects(runDkronScript(t, body), /\/v1\/jobs did not return a valid JSON list of jobs/);
    const job = { ...DKRON_JOB, name: 'a', schedule: '@daily', executor: 'http', executor_config: { headers: 'A: b' } };
    assert.match(await runDkronScript(t, JSON.stringify([job])), /a is skipped: its headers are not a valid JSON list/);
  });

  test('this file runs every program and command block of the recipe pages', () => {
    const here = readFileSync(import.meta.filename, 'utf8');
    assert.ok(PROGRAM_NAMES.length > 10 && BLOCK_FIRST_LINES.length > 5);
    for (const name of PROGRAM_NAMES) assert.ok(here.includes(`'${name}'`), name);
    const run = [...here.matchAll(/reader\.(?:run|follow)\((?:t, )?'([^']+)'/g)].map(([, prefix = '']) => prefix);
    for (const line of BLOCK_FIRST_LINES)
      assert.ok(
        run.some((prefix) => line.startsWith(prefix)),
        line,
      );
  });
});

/** Jobs in the format that Dkron's API documentation describes. */
const DKRON_JOB = {
  timezone: '',
  tags: {},
  expires_at: null,
  disabled: false,
  parent_job: '',
  retries: 0,
  concurrency: 'allow',
};
const DKRON_JOBS = [
  ...[
    { name: 'dkron-last', parent_job: 'dkron-next', schedule: '' },
    { name: 'dkron-next', parent_job: 'dkron-call', schedule: '@manually', expires_at: '2097-01-01T00:00:00Z' },
    { name: 'dkron-orphan', parent_job: 'dkron-off', schedule: '' },
    { name: 'dkron-after-once', parent_job: 'dkron-once', schedule: '' },
  ].map((job) => ({ ...DKRON_JOB, executor: 'http', executor_config: { url: 'http://127.0.0.1:9/' }, ...job })),
  {
    ...DKRON_JOB,
    ...{ name: 'dkron-call', schedule: '0 30 4 * * *', timezone: 'Asia/Tokyo', retries: 2, concurrency: 'forbid' },
    expires_at: '2098-01-01T00:00:00Z',
    executor: 'http',
    executor_config: {
      ...{ method: 'POST', url: 'http://127.0.0.1:9/', timeout: '20', expectCode: '200, 404,503' },
      expectBody: 'all done',
      headers: '["X-Team: a: b"]',
      body: '{"a":1}',
    },
  },
  {
    ...DKRON_JOB,
    name: 'dkron-shell',
    schedule: '@every 1h30m',
    executor: 'shell',
    executor_config: { command: 'date' },
  },
  {
    ...DKRON_JOB,
    ...{ name: 'dkron-once', schedule: '@at 2099-01-01T00:00:00Z', executor: 'http' },
    executor_config: { method: 'GET', url: 'http://127.0.0.1:9/', expectBody: 'ok|done' },
  },
  { ...DKRON_JOB, name: 'dkron-by-hand', schedule: '@manually', executor: 'shell', executor_config: { command: 'a' } },
  { ...DKRON_JOB, name: 'dkron-off', schedule: '@daily', disabled: true, executor: 'shell', executor_config: {} },
  ...[
    { name: 'dkron-expired', schedule: '@hourly', expires_at: '2020-01-01T00:00:00Z' },
    { name: 'dkron-past', schedule: '@at 2020-01-01T00:00:00Z' },
    { name: 'dkron-too-late', schedule: '@at 2099-01-01T00:00:00Z', expires_at: '2098-01-01T00:00:00Z' },
    { name: 'dkron-kafka', schedule: '@hourly', executor: 'kafka' },
  ].map((job) => ({ ...DKRON_JOB, executor: 'shell', executor_config: { command: 'a' }, ...job })),
];
