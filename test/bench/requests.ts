import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { existsSync, readFileSync, writeFileSync } from 'node:fs';
import { createServer } from 'node:http';
import { join } from 'node:path';
import { text } from 'node:stream/consumers';
import { parseArgs } from 'node:util';
import { sendJson } from '../harness/client.ts';
import type { NodeProcess } from '../harness/node-process.ts';
import { portOf } from '../harness/ports.ts';
import { NODE_FLAGS } from './aging/fixture.ts';
import { readCpuSeconds, startObservedNode } from './aging/observed-node.ts';
import { LAUNCHER } from './measuring.ts';
import { parseOrPrintUsage } from './options.ts';
import { createTempDir, startNodeIn } from './own-servers.ts';
import { countJobs, countSchedules, fillNode, type Targets } from './requests/installation.ts';
import { listOperations, type Operation } from './requests/operations.ts';
import { flushState, readCpuUs } from './workers/cpu-time.ts';

/** Measures the CPU time of each request and command, in a usual installation and in one ten times as large. */

const USAGE = 'usage: npm run bench -- requests [--only TEXT] [--keep DIR] [--program XCRON_MJS]';
const SIZES = [1, 10];
const ADMIN_TOKEN = 'the-token-of-the-benchmark-0123456789';
/** `xcron status` and `xcron report` exit with 5 because some runs have failed. */
const EXPECTED_EXIT_CODES = [0, 5];

const OPTIONS = {
  only: { type: 'string', default: '' },
  /** Keeps the filled data directories for the next run. */
  keep: { type: 'string' },
  program: { type: 'string', default: LAUNCHER },
} as const;

const parseOptions = (args: readonly string[]) => parseArgs({ args: [...args], options: OPTIONS }).values;
type Options = ReturnType<typeof parseOptions>;

export async function benchRequests(args: readonly string[]): Promise<void> {
  if (process.platform !== 'linux') return console.log('skipped: this benchmark reads /proc, which only Linux has');
  const options = parseOrPrintUsage(() => parseOptions(args), USAGE);
  if (options === null) return;
  const columns: (readonly Cost[])[] = [];
  for (const size of SIZES) columns.push(await measureSize(size, options));
  const headers = SIZES.map((size) => `${countSchedules(size)} schedules, ${countJobs(size)} jobs`);
  console.log(`| CPU seconds of the node (+ of the command) | ${headers.join(' | ')} |\n|---|---|---|`);
  for (const [at, { label }] of columns[0]?.entries() ?? [])
    console.log(`| ${label} | ${columns.map((costs) => costs[at]?.cell).join(' | ')} |`);
}

interface Cost {
  readonly label: string;
  readonly cell: string;
}

async function measureSize(size: number, { only, keep, program }: Options): Promise<readonly Cost[]> {
  await using cleanup = new AsyncDisposableStack();
  const folder = createTempDir(cleanup, 'requests');
  const directory = join(keep ?? folder, `size-${size}`);
  const targets = await prepareDirectory(directory, size, program);
  const environment = { ...process.env, XCRON_API_TOKEN: ADMIN_TOKEN };
  const node = await startObservedNode(cleanup, program, directory, environment);
  await node.waitForStartCheck();
  const costs: Cost[] = [];
  for (const operation of listOperations(targets, size, folder)) {
    const label = describe(operation).replaceAll(`${folder}/`, '');
    if (!label.includes(only)) continue;
    const run = await (operation.kind === 'request'
      ? prepareRequest(node, operation)
      : prepareCommand(node, operation, program));
    const before = readCpuSeconds(node);
    const result = await run();
    costs.push({ label, cell: `${(readCpuSeconds(node) - before).toFixed(2)} ${result}` });
  }
  await node.kill('SIGTERM');
  return costs;
}

function describe(operation: Operation): string {
  if (operation.kind === 'command') return `xcron ${operation.args}`;
  const { path, body, tags } = operation;
  return `${body === undefined ? 'GET' : 'POST'} ${path}${tags === undefined ? '' : `, token for ${tags.length} tags`}`;
}

async function prepareDirectory(directory: string, size: number, program: string): Promise<Targets> {
  const record = `${directory}.json`;
  if (existsSync(record)) return JSON.parse(readFileSync(record, 'utf8')) as Targets;
  await using cleanup = new AsyncDisposableStack();
  const targets = { working: await startTarget(cleanup), rare: await startTarget(cleanup) };
  const node = await startNodeIn(cleanup, directory, NODE_FLAGS, program);
  await fillNode(node.url, targets, size);
  await flushState(node.url);
  await node.kill('SIGTERM');
  writeFileSync(record, JSON.stringify(targets));
  return targets;
}

async function startTarget(cleanup: AsyncDisposableStack): Promise<string> {
  const server = createServer(({ url }, response) => response.writeHead(url?.startsWith('/work') ? 204 : 404).end());
  await once(cleanup.use(server).listen(0, '127.0.0.1'), 'listening');
  return `http://127.0.0.1:${portOf(server)}`;
}

/** A list stops at its first page, and an action follows its cursor to the end. */
async function prepareRequest({ url }: NodeProcess, { path, body, tags }: Extract<Operation, { kind: 'request' }>) {
  const authorize = (token: string) => ({ authorization: `Bearer ${token}` });
  const grant = { name: `bench-${Date.now()}`, role: 'viewer', tags };
  const created =
    tags && (await sendJson<{ token: string }>('POST', `${url}/v1/tokens`, grant, authorize(ADMIN_TOKEN)));
  const headers = authorize(created?.token ?? ADMIN_TOKEN);
  return async (): Promise<string> => {
    if (body === undefined) {
      const response = await fetch(`${url}${path}`, { headers });
      const page = await response.text();
      if (!response.ok) throw new Error(`${path} returned ${response.status}: ${page}`);
      return page.startsWith('{"items"') ? `(${JSON.parse(page).items.length} items)` : '';
    }
    type Page = { readonly matched: number; readonly next_cursor?: string | null };
    let matched = 0;
    let cursor: string | undefined;
    do {
      const page: Page = await sendJson<Page>('POST', `${url}${path}`, { ...body, cursor }, headers);
      matched += page.matched;
      cursor = page.next_cursor ?? undefined;
    } while (cursor !== undefined);
    return `(${matched} matched)`;
  };
}

function prepareCommand({ url, pid }: NodeProcess, { args }: Extract<Operation, { kind: 'command' }>, program: string) {
  const env = { ...process.env, XCRON_SERVER: url, XCRON_API_TOKEN: ADMIN_TOKEN };
  // This process counts its children when they have exited. The node is one of them.
  const readOwnUs = (): number => readCpuUs([process.pid]) - readCpuUs([pid]);
  return async (): Promise<string> => {
    const beforeUs = readOwnUs();
    const child = spawn(process.execPath, [program, ...args.split(' ')], { env });
    const [out, err, [code]] = await Promise.all([text(child.stdout), text(child.stderr), once(child, 'exit')]);
    if (!EXPECTED_EXIT_CODES.includes(code)) throw new Error(`xcron ${args} exited with ${code}: ${err}`);
    return `+ ${((readOwnUs() - beforeUs) / 1e6).toFixed(2)} (${out.split('\n').length - 1} lines)`;
  };
}
