import assert from 'node:assert/strict';
import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import { groupPaths } from '../../src/store/store-layout.ts';
import { LAST_POSSIBLE_TASK_ID } from '../../src/tasks/retention/run-conversion.ts';
import { sendJson } from '../harness/client.ts';
import { copyFinishedTasks } from '../store/copy-finished-tasks.ts';
import { ROOT } from '../support/project-files.ts';
import { draft, responseOutcome, Scenario } from '../tasks/scenario.ts';
import { NODE_FLAGS } from './aging/fixture.ts';
import { readCpuSeconds, readFileBytes, startObservedNode } from './aging/observed-node.ts';
import { createTempDir, startNodeIn } from './own-servers.ts';
import { storeTasks } from './report/store-tasks.ts';

/** Compares what operations on queued and failed jobs read beside a short and a long history. Needs Linux's /proc. */

const PROGRAM = join(ROOT, 'src/cli/main.ts');
const QUEUED = 500;
const FAILED = 100;
const RATIO_MAX = 2;
/** An operation that SQLite's cache serves reads only its request, so smaller amounts count as this one. */
const NOISE_BYTES = 64 * 1_024;
const QUEUE = { app: 'shop', job: 'mail', queued: true };

const OPERATIONS: readonly (readonly [label: string, matches: number, path: string, body?: object])[] = [
  ['cancel an empty queue', 0, 'tasks/bulk/cancel', { filter: { ...QUEUE, job: 'idle' } }],
  ['count queued jobs', QUEUED, 'tasks/bulk/cancel', { filter: QUEUE, dry_run: true }],
  ['list queued jobs', QUEUED, 'jobs?state=queued'],
  ['list scheduled tasks', QUEUED, 'tasks?state=scheduled'],
  ['list failed jobs', FAILED, 'jobs?state=failed'],
  ['list failed runs', FAILED, 'executions?state=failed'],
  ['list dead letters', FAILED, 'dead-letters?limit=100'],
  ['count dead letters', FAILED, 'dead-letters/retry', { filter: { all: true }, dry_run: true }],
  ['pause queued jobs', QUEUED, 'tasks/bulk/pause', { filter: QUEUE }],
  ['resume them', QUEUED, 'tasks/bulk/resume', { filter: { all: true } }],
  ['cancel them', QUEUED, 'tasks/bulk/cancel', { filter: QUEUE }],
];

function createSample(job: string | null, status?: number): Scenario {
  const callback = { ...draft().callback, url: `xcron://shop/${job}`, body: JSON.stringify('x'.repeat(100)) };
  const fields = job === null ? {} : { name: `shop:${job}`, namespace: 'eu', callback };
  const given = new Scenario().at(Date.now() - 5_000).create({ ...fields, schedule: 'in 1 second' });
  if (status === undefined) return given;
  given.after(2_000).claim();
  given.outcome(1, responseOutcome(status));
  return given;
}

async function countMatches(url: string, body: object | undefined): Promise<number> {
  type Page = { readonly items?: unknown[]; readonly matched?: number; readonly next_cursor: string | null };
  let matches = 0;
  let cursor: string | null = null;
  do {
    const page: Page = await (body === undefined
      ? sendJson<Page>('GET', cursor === null ? url : `${url}&cursor=${cursor}`)
      : sendJson<Page>('POST', url, { ...body, cursor }));
    matches += page.matched ?? page.items?.length ?? 0;
    cursor = page.next_cursor;
  } while (cursor !== null);
  return matches;
}

async function measure(finished: number) {
  await using cleanup = new AsyncDisposableStack();
  const directory = createTempDir(cleanup, 'history');
  await (await startNodeIn(cleanup, directory, NODE_FLAGS, PROGRAM)).kill('SIGTERM');
  const samples = [
    createSample('idle', 204),
    createSample('mail', 204),
    createSample(null, 204),
    ...Array<Scenario>(FAILED).fill(createSample('mail', 404)),
    ...Array<Scenario>(QUEUED).fill(createSample('mail')),
  ];
  // Otherwise the node would convert all runs during the measurement.
  await storeTasks(directory, NODE_FLAGS[1] ?? '', samples, { runsConvertedThrough: LAST_POSSIBLE_TASK_ID });
  copyFinishedTasks(groupPaths(directory).state, [0.4 * finished, 0.4 * finished, 0.2 * finished]);
  const node = await startObservedNode(cleanup, PROGRAM, directory);
  const readBytes = (): number => Number(/^rchar: (\d+)$/m.exec(readFileSync(`/proc/${node.pid}/io`, 'utf8'))?.[1]);
  const start = { seconds: readCpuSeconds(node), bytes: readBytes() };
  await node.waitForStartCheck();
  console.log(
    `${finished} finished tasks: ${Math.round(readFileBytes(node.paths.state) / 1e6)} MB; a snapshot takes ` +
      `${Math.round(readCpuSeconds(node) - start.seconds)} s of CPU time and reads ${Math.round((readBytes() - start.bytes) / 1e6)} MB`,
  );
  const url = `http://127.0.0.1:${node.port}/v1/namespaces/eu`;
  // The first request loads modules.
  await sendJson('GET', `${url}/tasks?limit=1`);
  const costs = [];
  for (const [label, matches, path, body] of OPERATIONS) {
    const before = { bytes: readBytes(), ms: performance.now() };
    assert.equal(await countMatches(`${url}/${path}`, body), matches, label);
    costs.push({ label, bytes: readBytes() - before.bytes, ms: performance.now() - before.ms });
  }
  return costs;
}

export async function benchHistory(): Promise<void> {
  if (process.platform !== 'linux') return console.log('skipped: this benchmark reads /proc, which only Linux has');
  const small = await measure(100_000);
  const large = await measure(1_000_000);
  console.log(`| | 100,000 | 1,000,000 | ratio of reads (goal <= ${RATIO_MAX}) |\n|---|---|---|---|`);
  for (const [at, one] of small.entries()) {
    const other = large[at] ?? assert.fail();
    const ratio = Math.max(other.bytes, NOISE_BYTES) / Math.max(one.bytes, NOISE_BYTES);
    const cells = [one, other].map(({ bytes, ms }) => `${Math.round(bytes / 1e3)} KB, ${Math.round(ms)} ms`);
    console.log(`| ${one.label} | ${cells.join(' | ')} | ${ratio.toFixed(2)} |`);
    if (ratio > RATIO_MAX) process.exitCode = 1;
  }
}
