import { cpus, loadavg } from 'node:os';
import { parseArgs } from 'node:util';
import { ensureSystemTools, findProgram, localMachine, NATS_SERVER } from '../../ops/tools/system-tools.ts';
import { median } from './measuring.ts';
import { parseCount, parseOrPrintUsage } from './options.ts';
import { formatValue } from './peers.ts';
import { JOB_BASELINE, openCheckout, WORKING_TREE } from './workers/checkouts.ts';
import { measureRow, type Result } from './workers/rounds.ts';
import { listRows, type Row } from './workers/rows.ts';
import { createSlowDisk } from './workers/slow-disk.ts';
import { createXcronSystem, ONE_NODE, PEER_IDS, type Peer, type PeerId, preparePeer } from './workers/systems.ts';
import { CALLERS } from './workers/workloads.ts';

/**
 * Measures the job API through the SDK, on one node and on three, beside other versions and beside other products that
 * flush every write to disk. The systems take turns within each round, so that other load on the machine affects all.
 */
const ROUNDS_MAX = 100;
const SCALE_MAX = 4;
const ROW_NAMES = [...new Set(listRows(1).map(({ name }) => name))];
const USAGE = `usage: npm run bench -- workers [ROW...] [--nodes 1,3] [--rounds N] [--scale FACTOR]
  [--baseline COMMIT|DIR]... [--no-baseline] [--peers ${PEER_IDS.join(',')}|none] [--packages DIR]
rows: ${ROW_NAMES.join(', ')}`;

interface Options {
  readonly rows: readonly Row[];
  readonly nodes: readonly string[];
  readonly rounds: number;
  readonly baselines: readonly string[];
  readonly peers: readonly PeerId[];
  readonly packagesDir: string | undefined;
}

function selectAllowed<Name extends string>(what: string, names: readonly string[], allowed: readonly Name[]): Name[] {
  const unknown = names.filter((name) => !allowed.some((one) => one === name));
  if (unknown.length > 0) throw new Error(`unknown ${what}: ${unknown.join(', ')}; allowed: ${allowed.join(', ')}`);
  return allowed.filter((name) => names.includes(name));
}

function parseOptions(args: readonly string[]): Options {
  const { values, positionals } = parseArgs({
    args,
    allowPositionals: true,
    options: {
      nodes: { type: 'string', default: '1,3' },
      rounds: { type: 'string', default: '3' },
      scale: { type: 'string', default: '1' },
      baseline: { type: 'string', multiple: true, default: [JOB_BASELINE] },
      'no-baseline': { type: 'boolean' },
      peers: { type: 'string', default: PEER_IDS.join(',') },
      packages: { type: 'string' },
    },
  });
  const scale = Number(values.scale);
  if (!(scale > 0 && scale <= SCALE_MAX))
    throw new Error(`--scale is ${values.scale}; allowed: above 0, up to ${SCALE_MAX}`);
  const names = positionals.length === 0 ? ROW_NAMES : selectAllowed('row', positionals, ROW_NAMES);
  return {
    rows: listRows(scale).filter(({ name }) => names.includes(name)),
    nodes: selectAllowed('number of nodes', values.nodes.split(','), ['1', '3']),
    rounds: parseCount('--rounds', values.rounds, ROUNDS_MAX),
    baselines: values['no-baseline'] === true ? [] : values.baseline,
    peers: values.peers === 'none' ? [] : selectAllowed('peer', values.peers.split(','), PEER_IDS),
    packagesDir: values.packages,
  };
}

function formatComparison(ours: Result, theirs: Result | undefined): string {
  if (theirs === undefined) return '-';
  const ratios = ours.figures.map((figure, round) => figure / (theirs.figures[round] ?? Number.NaN));
  const range = `${Math.min(...ratios).toFixed(2)} to ${Math.max(...ratios).toFixed(2)}`;
  return `${formatValue(median(theirs.figures))}: ${median(ratios).toFixed(2)} (${range})`;
}

/** Prints a line for each topology of the working tree. Another version is compared in the same topology. */
function printRow(row: Row, results: readonly Result[], others: readonly string[]): void {
  for (const ours of results.filter(({ contender }) => contender.name === WORKING_TREE.name)) {
    const { topology } = ours.contender;
    const comparable = results.filter(({ contender }) => [topology, null].includes(contender.topology));
    const comparisons = others.map((name) =>
      formatComparison(
        ours,
        comparable.find(({ contender }) => contender.name === name),
      ),
    );
    const goal = (topology === ONE_NODE ? row.goal : undefined) ?? '-';
    const cold = ours.coldFigure === null ? '-' : formatValue(ours.coldFigure);
    console.log(
      `| ${[row.label, topology, formatValue(median(ours.figures)), cold, ...comparisons, goal].join(' | ')} |`,
    );
  }
}

async function compare({ rows, nodes, rounds, baselines, peers: peerIds, packagesDir }: Options): Promise<void> {
  await using cleanup = new AsyncDisposableStack();
  const checkouts = baselines.map((source) => openCheckout(cleanup, source));
  const peers: Peer[] = [];
  for (const id of peerIds) {
    const peer = await preparePeer(cleanup, id, packagesDir);
    if (peer !== null) peers.push(peer);
  }
  const isLinux = process.platform === 'linux';
  const compiler = isLinux && rows.some(({ hasSlowDisk }) => hasSlowDisk) ? findProgram('cc') : null;
  const slowDisk = compiler === null ? null : createSlowDisk(cleanup, compiler);

  const describeLoad = (): string => `${cpus().length} cores, load ${loadavg()[0]?.toFixed(1)}`;
  const others = [...peers, ...checkouts].map(({ name }) => name);
  const columns = ['work', 'nodes', 'xcron', 'just after its start', ...others, 'goal'];
  console.log(`before: ${describeLoad()}`);
  console.log(`Calls or jobs a second with ${CALLERS} callers, unless the row differs. After each other figure is the`);
  console.log(`ratio of xcron to it in the same round, as the median (and range) of ${rounds} rounds.\n`);
  console.log(`| ${columns.join(' | ')} |\n${'|---'.repeat(columns.length)}|`);
  const skipped: string[] = [];
  for (const row of rows) {
    const { name, hasSlowDisk = false, measurement } = row;
    const needsLinux = hasSlowDisk || measurement.kind === 'cpu';
    const counts = needsLinux ? nodes.filter((count) => count === '1') : nodes;
    if (counts.length === 0 || (needsLinux && !isLinux) || (hasSlowDisk && slowDisk === null)) {
      skipped.push(`skipped ${name}: it needs one node on Linux${hasSlowDisk ? ', and the C compiler "cc"' : ''}`);
      continue;
    }
    const systems = [
      ...(measurement.kind === 'create-task' ? [] : peers.map(({ system }) => system)),
      ...counts.flatMap((count) => [WORKING_TREE, ...checkouts].map((one) => createXcronSystem(one, count))),
    ];
    printRow(row, await measureRow(systems, row, rounds, hasSlowDisk ? slowDisk : null), others);
  }
  console.log(['', ...skipped, 'Every job with a worker ran once, and was recorded as completed.'].join('\n'));
  console.log(`after: ${describeLoad()}`);
}

export async function benchWorkers(args: readonly string[]): Promise<void> {
  const options = parseOrPrintUsage(() => parseOptions(args), USAGE);
  if (options === null) return;
  if (options.nodes.includes('3') && !(await ensureSystemTools([NATS_SERVER], localMachine, 'the bench needs')))
    throw new Error('no nats-server');
  await compare(options);
}
