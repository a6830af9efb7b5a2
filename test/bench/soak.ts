import { statSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import { parseArgs } from 'node:util';
import { parseOrPrintUsage } from './options.ts';
import { startBenchCluster } from './own-servers.ts';
import { compareHeaps, type HeapSummary, summarizeHeap } from './soak/heap-summary.ts';
import { INSPECT_FLAG, inspectThreads, type Thread } from './soak/inspector.ts';
import { buildWithShortRetention } from './soak/short-retention.ts';
import { startWorkload } from './soak/workload.ts';

/**
 * Looks for memory leaks: runs a light mixed workload on three nodes, samples their memory, and compares a heap
 * snapshot after the warm-up with one at the end. The default duration only shows the caches filling: use 25
 * minutes or more.
 */
const USAGE = 'usage: npm run bench -- soak [--minutes COUNT] [--snapshots EXISTING_DIRECTORY]';
const SAMPLES = 10;
/** A snapshot inflates the RSS permanently, so the first one is late. */
const WARM_UP_SAMPLES = 7;
/** The pause for a snapshot must not start an election: a new leader's heap grows by the code that it compiles. */
const NODE_FLAGS = ['--election-timeout', '5s'];
const CONSTRUCTORS_SHOWN = 8;
/** By initial role. The control is a follower that gets no forced collection and no snapshot, so its RSS is undisturbed. */
const NODE_NAMES = ['leader', 'follower', 'control'];
const COLUMNS = ['minute', 'node', 'RSS', 'reserved', 'main heap', 'projection', 'external', 'tasks', 'runs'];
const LEGEND = `Sizes are in MB. "reserved" is the size of both V8 heaps, with their garbage and free space. The next three columns
follow a full collection, except on the control. "runs" are the stored runs. * marks an RSS that a snapshot has inflated.`;

interface Options {
  readonly minutes: number;
  /** Where to save the snapshots, so that Chrome DevTools can show the retainers. */
  readonly snapshots: string | undefined;
}

interface InspectedNode {
  readonly name: string;
  readonly url: string;
  readonly isControl: boolean;
  readonly threads: readonly Thread[];
}

function parseOptions(args: readonly string[]): Options {
  const { values } = parseArgs({
    args,
    options: { minutes: { type: 'string', default: '1' }, snapshots: { type: 'string' } },
  });
  if (!/^[1-9]\d{0,3}$/.test(values.minutes))
    throw new Error(`--minutes must be an integer from 1 to 9999, not ${values.minutes}`);
  if (values.snapshots !== undefined && !statSync(values.snapshots, { throwIfNoEntry: false })?.isDirectory())
    throw new Error(`--snapshots must be an existing directory, not ${values.snapshots}`);
  return { minutes: Number(values.minutes), snapshots: values.snapshots };
}

async function startInspectedCluster(cleanup: AsyncDisposableStack): Promise<readonly InspectedNode[]> {
  const program = await buildWithShortRetention(cleanup);
  const inherited = process.env.NODE_OPTIONS ?? '';
  process.env.NODE_OPTIONS = `${inherited} ${INSPECT_FLAG}`;
  const servers = await startBenchCluster(cleanup, program, NODE_FLAGS).finally(() => {
    process.env.NODE_OPTIONS = inherited;
  });
  return Promise.all(
    servers.map(async (server, index) => ({
      name: NODE_NAMES[index] ?? '',
      url: `http://127.0.0.1:${server.port}`,
      isControl: NODE_NAMES[index] === 'control',
      threads: await inspectThreads(cleanup, server),
    })),
  );
}

const sum = (values: readonly number[]): number => values.reduce((total, value) => total + value, 0);
const formatMb = (bytes: number): string => (bytes / 2 ** 20).toFixed(1);
const printRow = (cells: readonly (string | number)[]): void =>
  console.log(cells.map((cell) => String(cell).padStart(11)).join(''));

/** Returns the cells from `RSS` on. */
async function sampleNode({ url, threads, isControl }: InspectedNode, hasSnapshot: boolean): Promise<string[]> {
  const readMemory = (): Promise<NodeJS.MemoryUsage[]> => Promise.all(threads.map((thread) => thread.readMemory()));
  const before = await readMemory();
  if (!isControl) for (const thread of threads) await thread.collectGarbage();
  const after = await readMemory();
  const metrics = await (await fetch(`${url}/metrics`)).text();
  const sumSeries = (name: string): number =>
    sum([...metrics.matchAll(new RegExp(`^${name}(?:\\{.*\\})? (\\S+)$`, 'gm'))].map(([, value]) => Number(value)));
  return [
    `${formatMb(before[0]?.rss ?? 0)}${hasSnapshot && !isControl ? '*' : ''}`,
    formatMb(sum(before.map(({ heapTotal }) => heapTotal))),
    ...after.map(({ heapUsed }) => formatMb(heapUsed)),
    formatMb(sum(after.map(({ external }) => external))),
    String(sumSeries('xcron_tasks')),
    String(sumSeries('xcron_executions')),
  ];
}

/** Returns a summary per thread. */
async function summarizeHeaps(
  nodes: readonly InspectedNode[],
  phase: 'warm' | 'end',
  directory: string | undefined,
): Promise<ReadonlyMap<string, HeapSummary>> {
  const summaries = new Map<string, HeapSummary>();
  for (const node of nodes.filter(({ isControl }) => !isControl)) {
    for (const thread of node.threads) {
      const name = `${node.name}-${thread.name}`;
      const text = await thread.takeSnapshot();
      if (directory !== undefined) writeFileSync(join(directory, `${name}-${phase}.heapsnapshot`), text);
      summaries.set(name, summarizeHeap(text));
    }
  }
  return summaries;
}

function printGrowth(thread: string, before: HeapSummary, after: HeapSummary): void {
  const changes = compareHeaps(before, after);
  const formatKb = (bytes: number): string => `${Math.round(bytes / 1_024)} KB`;
  console.log(`\n${thread} changed by ${formatKb(sum(changes.map(({ bytes }) => bytes)))} after the warm-up:`);
  for (const { name, count, bytes } of changes.slice(0, CONSTRUCTORS_SHOWN))
    console.log(`${formatKb(bytes).padStart(11)}${String(count).padStart(9)} objects  ${name}`);
}

export async function benchSoak(args: readonly string[]): Promise<void> {
  const options = parseOrPrintUsage(() => parseOptions(args), USAGE);
  if (options === null) return;
  await using cleanup = new AsyncDisposableStack();
  const nodes = await startInspectedCluster(cleanup);
  const urls = nodes.map(({ url }) => url);
  const { errors } = await startWorkload(cleanup, urls);
  const startedAtMs = performance.now();
  let warm: ReadonlyMap<string, HeapSummary> = new Map();
  console.log(LEGEND);
  printRow(COLUMNS);
  for (let sample = 0; sample <= SAMPLES; sample++) {
    const minute = (options.minutes * sample) / SAMPLES;
    await sleep(Math.max(0, startedAtMs + minute * 60_000 - performance.now()));
    for (const node of nodes) printRow([minute.toFixed(1), node.name, ...(await sampleNode(node, warm.size > 0))]);
    if (sample === WARM_UP_SAMPLES) warm = await summarizeHeaps(nodes, 'warm', options.snapshots);
  }
  for (const [thread, summary] of await summarizeHeaps(nodes, 'end', options.snapshots))
    printGrowth(thread, warm.get(thread) ?? new Map(), summary);
  console.log(`\nfailed calls: ${sum([...errors.values()])}`);
  for (const [message, count] of errors) console.log(`${String(count).padStart(11)}  ${message}`);
}
