import { spawnSync } from 'node:child_process';
import { mkdtempSync, readFileSync, writeFileSync } from 'node:fs';
import { createServer } from 'node:http';
import type { AddressInfo } from 'node:net';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { fileURLToPath } from 'node:url';
import { gzipSync } from 'node:zlib';
import { startNatsServer } from '../../ops/tools/nats-server.ts';
import { removeOwn } from '../../ops/tools/remove-own.mjs';
import { openStateFileReadOnly } from '../../src/store/state/projection-file.ts';
import { isCompactRun } from '../../src/store/state/rows/compact-run.ts';
import { DOCUMENT_SQL } from '../../src/store/state/rows/execution-parts.ts';
import { decodeExecution } from '../../src/store/state/rows/rows.ts';
import type { Execution } from '../../src/tasks/execution.ts';
import { ENTRY_VERSION } from '../../src/tasks/log/entry-version.ts';
import type { TaskId } from '../../src/tasks/task.ts';
import { runCliInProcess } from '../cli/cli-harness.ts';
import { createTask, readJson } from '../harness/client.ts';
import { type NodeProcess, startNodeProcess } from '../harness/node-process.ts';
import { reservePort } from '../harness/ports.ts';
import { until } from '../harness/wait.ts';

/**
 * Packs a data directory and a backup written by this version, as compatibility fixtures for later versions. Run it
 * before you raise ENTRY_VERSION (test/fixtures/data-directories/README.md describes the content).
 *
 * Two nodes write the directory, so that it contains the preclaims of a cluster. After both are killed, the first
 * node's directory becomes the only member of a new cluster.
 */
const YEARLY = '0 0 1 1 *';
const NODES = ['n1', 'n2'];
const LOOK_AHEAD_MS = 3_000;
/** Enough failures to open the circuit breaker of a target. */
const WAITING_RUNS = 12;
const HOUR_MS = 3_600_000;
const OUTAGE_TIMEOUT_MS = 120_000;

const target = createServer((request, response) => {
  request.resume();
  if (request.url === '/hang') return;
  response.statusCode = request.url === '/fail' ? 500 : 200;
  response.end();
}).listen(0, '127.0.0.1');
await new Promise((listening) => target.once('listening', listening));
const origin = `http://127.0.0.1:${(target.address() as AddressInfo).port}`;

/** Returns an origin that refuses connections. */
const findClosedOrigin = async (): Promise<string> => `http://127.0.0.1:${await reservePort()}`;

const temporary = mkdtempSync(join(tmpdir(), 'xcron-kept-'));
const directory = join(temporary, 'n1');
const nats = await startNatsServer();
const flags = [
  '--cluster',
  'kept',
  '--peers',
  NODES.join(','),
  '--nats-url',
  nats.url,
  '--look-ahead',
  `${LOOK_AHEAD_MS}ms`,
];
const nodes = await Promise.all(
  NODES.map((nodeId) => startNodeProcess(join(temporary, nodeId), { flags: ['--node-id', nodeId, ...flags] })),
);
const node = nodes[0] as NodeProcess;

const create = async (name: string, schedule: string, path = '/ok', more: object = {}): Promise<string> => {
  const { taskId } = await createTask(node.url, { name, schedule, callback: { url: origin + path }, ...more });
  return taskId;
};
const request = async (method: string, path: string, body?: string): Promise<void> => {
  const json = body === undefined ? {} : { headers: { 'content-type': 'application/json' }, body };
  const { ok, status } = await fetch(`${node.url}${path}`, { method, ...json });
  if (!ok) throw new Error(`${method} ${path} returned ${status}`);
};
const fixture = (name: string): string =>
  fileURLToPath(new URL(`../fixtures/data-directories/${name}`, import.meta.url));
const inMs = (ms: number): string => new Date(Date.now() + ms).toISOString();
const waitForState = (taskId: string, state: string): Promise<void> =>
  until(
    async () => {
      const { value } = await readJson<{ readonly items: readonly { readonly state: string }[] }>(
        `${node.url}/v1/tasks/${taskId}/executions`,
      );
      return value.items[0]?.state === state;
    },
    () => `no execution of task ${taskId} is ${state}`,
  );

interface Trace {
  readonly newest: number;
  readonly items: readonly { readonly wrote?: readonly { readonly data?: string }[] }[];
}
const traceAfter = async (line: number): Promise<Trace> =>
  (await readJson<Trace>(`${node.url}/v1/cluster/read-trace?watch_ms=10000&after=${line}`)).value;
/**
 * Runs `work` and waits until the node's log has the event, because the API does not show what happens to a run before
 * its due time.
 */
async function waitForLogEvent(event: string, work: () => Promise<string>): Promise<string> {
  const { newest } = await traceAfter(0);
  const taskId = await work();
  await until(
    async () => {
      const { items } = await traceAfter(newest);
      const written = items.flatMap(({ wrote = [] }) => wrote.map(({ data = '' }) => data));
      return written.some((data) => data.includes(event) && data.includes(taskId));
    },
    () => `no entry has "${event}" of task ${taskId}`,
  );
  return taskId;
}
const createPreclaimed = (name: string): Promise<string> =>
  waitForLogEvent('claimed', () => create(name, inMs(LOOK_AHEAD_MS + 500)));

/** Creates runs for a target that is down, and waits until the state records the outage. */
async function recordOutage(): Promise<void> {
  const { body } = await fetch(`${node.url}/v1/events`, { signal: AbortSignal.timeout(OUTAGE_TIMEOUT_MS) });
  const callback = { url: `${await findClosedOrigin()}/down` };
  for (let run = 1; run <= WAITING_RUNS; run += 1) await create(`waiting ${run}`, inMs(0), '', { callback });
  let events = '';
  for await (const chunk of body ?? []) {
    events += Buffer.from(chunk).toString();
    if (events.includes('TargetsChanged')) return;
  }
  throw new Error('the event stream ended before the outage was recorded');
}

/** Stores a nominal time, a ledger, a success deadline, and a moved run that has outlived its holiday. */
async function recordOccurrences(): Promise<void> {
  const expect = { within: '2h' };
  const jittered = await create('jittered', '*/3 * * * * *', '/ok', { key: 'jittered', jitter: '2s', expect });
  await waitForState(jittered, 'succeeded');
  await request('PATCH', `/v1/tasks/${jittered}`, '{"except":["2099-12-24"]}');
  await request('POST', `/v1/tasks/${jittered}/pause`);

  const nominal = new Date(Date.now() - HOUR_MS);
  const schedule = `${nominal.getUTCMinutes()} ${nominal.getUTCHours()} ${nominal.getUTCDate()} ${nominal.getUTCMonth() + 1} *`;
  await request('PUT', '/v1/calendars/office', JSON.stringify([nominal.toISOString().slice(0, 10)]));
  const move = { timezone: 'UTC', except: ['office'], otherwise: 'next_workday', workdays: 'sun-sat' };
  await create('moved', schedule, '/ok', { key: 'moved', ...move, expect });
  await request('PUT', '/v1/calendars/office', '["2099-12-31"]');
}

async function xcron(...args: readonly string[]): Promise<void> {
  const { code, err } = await runCliInProcess(args);
  if (code !== 0) throw new Error(err);
}

function checkPreclaims(backup: string, expected: Readonly<Record<string, Execution['state']>>): void {
  const database = openStateFileReadOnly(backup);
  const read = database.prepare(`SELECT ${DOCUMENT_SQL} FROM executions WHERE task_id = ?`).pluck();
  for (const [taskId, state] of Object.entries(expected)) {
    const document = String(read.get(BigInt(taskId)));
    const run = decodeExecution(taskId as TaskId, 1, document);
    const [claim] = run.attempts;
    if (run.state !== state || claim === undefined || claim.claimedAtMs >= run.scheduledAtMs)
      throw new Error(`this run was not claimed ahead, or is not ${state}: ${document}`);
    if (run.endedAtMs !== null && !isCompactRun(document)) throw new Error(`this run is not compact: ${document}`);
  }
  database.close();
}

try {
  // The body is a string, because its key order and the `1.0` must be preserved.
  const yearly = `{"name":"every new year","schedule":"${YEARLY}","callback":{"url":"${origin}/ok","body":{"2":1,"1":1.0}}}`;
  await request('POST', '/v1/tasks', yearly);
  await request('POST', '/v1/cluster/set-limit', '{"name":"mail","rate":"1/m"}');
  await request('POST', '/v1/tokens', '{"name":"ci","role":"editor"}');
  await create('limited', YEARLY, '/ok', { key: 'limited', limit: 'mail', max_runs: 12 });
  await request('PUT', '/v1/targets', '{"url":"https://api.example","concurrency":400}');
  await request('PUT', '/v1/calendars/holidays', '["2099-12-24/2099-12-26"]');
  const namespaced = { name: 'namespaced', schedule: YEARLY, except: ['holidays'], callback: { url: `${origin}/ok` } };
  await request('PUT', '/v1/namespaces/shop/tasks/key:report', JSON.stringify(namespaced));
  await request('POST', '/v1/cluster/set-quota', '{"namespace":"shop","tasks":100,"in_flight":5}');
  await request('POST', '/v1/cluster/set-retention', '{"runs":200,"dead_letters":"14d"}');
  await request('PUT', '/v1/targets', JSON.stringify({ url: `${origin}/billing`, health_check: `${origin}/healthz` }));
  await recordOccurrences();
  await recordOutage();
  await request('POST', `/v1/tasks/${await create('paused', '* * * * *')}/pause`);
  await request('DELETE', `/v1/tasks/${await create('cancelled', '* * * * *')}`);
  const done = await create('done', inMs(500));
  const failed = await create('failed for good', inMs(500), '/fail', { retry: { attempts: 1 } });
  await waitForState(done, 'succeeded');
  await waitForState(failed, 'failed');
  for (const operation of ['pause', 'resume']) await xcron('cluster', operation, '--server', node.url);
  await until(
    async () => (await (await fetch(`${node.url}/metrics`)).text()).includes('\nxcron_runs_conversion_pending 0'),
    () => 'the runs are not converted to the compact form',
  );
  const withdrawn = await createPreclaimed('withdrawn');
  await request('PATCH', `/v1/tasks/${withdrawn}`, JSON.stringify({ schedule: YEARLY }));
  const returned = await createPreclaimed('given back');
  await waitForLogEvent('AttemptWithheld', async () => {
    await request('POST', `/v1/tasks/${returned}/pause`);
    return returned;
  });
  await waitForState(await create('claimed and cut off', inMs(0), '/hang'), 'attempting');
  const held = await createPreclaimed('held');
  await Promise.all(nodes.map((one) => one.kill('SIGKILL')));

  await xcron('store', 'force-new-cluster', '--data-dir', directory, '--i-know-this-loses-quorum');
  const backup = join(temporary, 'backup');
  await xcron('store', 'backup', backup, '--data-dir', directory);
  checkPreclaims(backup, { [withdrawn]: 'cancelled', [returned]: 'waiting', [held]: 'held' });
  const ownerFlags = ['--owner=0', '--group=0', '--numeric-owner'];
  const packed = fixture(`entries-${ENTRY_VERSION}.tgz`);
  const { status, stderr } = spawnSync('tar', ['-czf', packed, ...ownerFlags, '-C', directory, '.']);
  if (status !== 0) throw new Error(String(stderr));
  writeFileSync(fixture(`backup-${ENTRY_VERSION}.gz`), gzipSync(readFileSync(backup)));
  console.log(`kept: ${packed}, and a backup beside it`);
} finally {
  await Promise.all(nodes.map((one) => one.kill('SIGKILL')));
  await nats.kill('SIGKILL');
  target.closeAllConnections();
  target.close();
  removeOwn(temporary);
}
