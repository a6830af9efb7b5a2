import { mkdirSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { parseArgs } from 'node:util';
import type { NodeProcess } from '../harness/node-process.ts';
import { withCallbackTimeout } from './aging/observed-node.ts';
import { type BenchTarget, createUrlSequence, startTarget } from './calls.ts';
import { createBulkTasks } from './falling-due.ts';
import { parseCount, parseOrPrintUsage } from './options.ts';
import { startBenchNode } from './own-servers.ts';
import { measureCreations, BASELINE as TASK_BASELINE } from './peers.ts';
import type { QueueProcess } from './queue-process.ts';
import { INSPECT_FLAG, inspectThreads, type Thread } from './soak/inspector.ts';
import { type Checkout, JOB_BASELINE, openCheckout, WORKING_TREE } from './workers/checkouts.ts';
import { type ClientCommand, startClientProcess } from './workers/client-process.ts';
import { flushState, readCpuUs, readMainThreadCpuUs } from './workers/cpu-time.ts';
import { CALLERS, type Workload } from './workers/workloads.ts';

/**
 * Compares the CPU time per job or task of the working tree with other versions, by phase and by process. It varies far less
 * between runs than a rate does, so it can show the effect of a single change.
 */
const USAGE =
  'usage: npm run bench -- job-cpu [--baseline COMMIT|DIR]... [--no-baseline] [--jobs N] [--rounds N] [--groups N] [--mixed | --tasks] [--profile DIR]';
const JOBS_MAX = 100_000;
const ROUNDS_MAX = 100;
const CREATION_SECONDS = 2;
const CREATION_MS_PER_TASK = 0.4;
/** The measurement of a burst starts at least this early, because the node prepares its runs before they are due. */
const BURST_LEAD_MS = 1_000;

interface Options {
  readonly baselines: readonly string[];
  readonly rounds: number;
  readonly groups: number | undefined;
  readonly phases: readonly Phase[];
  readonly profileDir: string | undefined;
}

interface Phase {
  readonly name: string;
  /** The phase lasts for a fixed time, so all its rounds come last. */
  readonly isTimed?: true;
  /** Does the work that is not measured. */
  prepare?(version: Version): Promise<void>;
  /** Does the measured work, and returns the number of jobs or tasks. */
  run(version: Version, queue: string): Promise<number>;
}

const createJobPhase = (name: string, workload: Workload & { readonly count: number }): Phase => ({
  name,
  async run({ client, groups }, queue) {
    await client.measure({ queue, workload, groups });
    return workload.count;
  },
});

/** One-time tasks with different URLs: their creation, and the callbacks of `count` that are due at once. */
function createTaskPhases(count: number): readonly Phase[] {
  let delivered: Promise<unknown>;
  return [
    {
      name: 'createTask',
      isTimed: true,
      run: async ({ node }) => (await measureCreations([node], CALLERS, CREATION_SECONDS)).responses,
    },
    {
      name: 'burst',
      async prepare({ node, target }) {
        delivered = target.waitForCalls(count);
        const dueAtMs = Date.now() + count * CREATION_MS_PER_TASK + BURST_LEAD_MS;
        await createBulkTasks(node, count, createUrlSequence(target), dueAtMs);
        await flushState(node.url);
        if (Date.now() > dueAtMs - BURST_LEAD_MS)
          throw new Error('this machine is too busy to create the burst in time');
      },
      run: () => withCallbackTimeout(delivered).then(() => count),
    },
  ];
}

function parseOptions(args: readonly string[]): Options {
  const { values } = parseArgs({
    args,
    options: {
      baseline: { type: 'string', multiple: true },
      'no-baseline': { type: 'boolean' },
      jobs: { type: 'string', default: '6000' },
      rounds: { type: 'string', default: '2' },
      groups: { type: 'string' },
      mixed: { type: 'boolean' },
      tasks: { type: 'boolean' },
      profile: { type: 'string' },
    },
  });
  const count = parseCount('--jobs', values.jobs, JOBS_MAX);
  const groups = values.groups === undefined ? undefined : parseCount('--groups', values.groups, count);
  const defaultBaselines = groups === undefined ? [values.tasks === true ? TASK_BASELINE : JOB_BASELINE] : [];
  if (values.mixed === true && values.tasks === true) throw new Error('choose either --mixed or --tasks');
  const selectPhases = (): readonly Phase[] => {
    if (values.tasks === true) return createTaskPhases(count);
    if (values.mixed === true) return [createJobPhase('mixed', { kind: 'mixed', count })];
    return [
      createJobPhase('enqueue', { kind: 'fill', count }),
      createJobPhase('drain', { kind: 'drain', count, concurrency: CALLERS, jobMs: 0 }),
    ];
  };
  return {
    baselines: values['no-baseline'] === true ? [] : (values.baseline ?? defaultBaselines),
    groups,
    rounds: parseCount('--rounds', values.rounds, ROUNDS_MAX),
    phases: selectPhases(),
    profileDir: values.profile,
  };
}

interface CpuUs {
  readonly mainThread: number;
  readonly node: number;
  readonly client: number;
}

interface Version {
  readonly name: string;
  readonly node: NodeProcess;
  readonly target: BenchTarget;
  /** The number of groups among which the jobs are distributed. */
  readonly groups: number | undefined;
  readonly client: QueueProcess<ClientCommand>;
  /** The threads to profile. */
  readonly threads: readonly Thread[];
  /** Returns the CPU time since the previous call. */
  takeCpuUs(): CpuUs;
}

interface Sample extends CpuUs {
  readonly count: number;
  readonly version: Version;
  readonly phase: Phase;
}

async function startVersion(
  cleanup: AsyncDisposableStack,
  checkout: Checkout,
  isProfiled: boolean,
  groups?: number,
): Promise<Version> {
  const inspector = isProfiled ? { NODE_OPTIONS: `${process.env.NODE_OPTIONS ?? ''} ${INSPECT_FLAG}` } : {};
  const [node] = await startBenchNode(cleanup, checkout.program, { ...process.env, ...inspector });
  const client = await startClientProcess(cleanup, ['xcron', checkout.root, node.url]);
  let last: CpuUs = { mainThread: 0, node: 0, client: 0 };
  return {
    name: groups === undefined ? checkout.name : `${checkout.name}, --groups ${groups}`,
    groups,
    node,
    target: await startTarget(cleanup),
    client,
    threads: isProfiled ? await inspectThreads(cleanup, node) : [],
    takeCpuUs() {
      const before = last;
      last = {
        mainThread: readMainThreadCpuUs(node.pid),
        node: readCpuUs([node.pid]),
        client: readCpuUs([client.pid]),
      };
      return {
        mainThread: last.mainThread - before.mainThread,
        node: last.node - before.node,
        client: last.client - before.client,
      };
    },
  };
}

/** Writes a profile of each of the node's threads, which replaces that of the previous round. */
async function runPhase(version: Version, phase: Phase, queue: string, profileDir = ''): Promise<Sample> {
  await phase.prepare?.(version);
  const profiles = await Promise.all(
    version.threads.map(async ({ name, startProfile }) => ({ name, stop: await startProfile() })),
  );
  version.takeCpuUs();
  const count = await phase.run(version, queue);
  await flushState(version.node.url);
  const sample = { version, phase, count, ...version.takeCpuUs() };
  for (const { name, stop } of profiles)
    writeFileSync(join(profileDir, `${phase.name}-${name}.cpuprofile`), await stop());
  return sample;
}

const sumOf = <T>(items: readonly T[], value: (item: T) => number): number =>
  items.reduce((sum, item) => sum + value(item), 0);

/** Returns the CPU time of one job that goes through all of these phases. */
function meanCpuUs(samples: readonly Sample[], version: Version, phases: readonly Phase[]) {
  const mean = (part: keyof CpuUs): number =>
    sumOf(phases, (phase) => {
      const selected = samples.filter((sample) => sample.version === version && sample.phase === phase);
      return sumOf(selected, (sample) => sample[part]) / sumOf(selected, ({ count }) => count);
    });
  const node = mean('node');
  const client = mean('client');
  return { mainThread: mean('mainThread'), node, client, total: node + client };
}

function printTable(versions: readonly Version[], samples: readonly Sample[], { phases, rounds }: Options): void {
  console.log(`CPU time per job or task in µs, as the mean of ${rounds} rounds. The ratios are working tree ÷ row.\n`);
  const parts = ["node's main thread", 'its other threads', 'client', 'total'];
  const columns = ['phase', 'version', ...parts, 'main thread, ratio', 'node, ratio', 'total, ratio'];
  console.log(`| ${columns.join(' | ')} |\n${'|---'.repeat(columns.length)}|`);
  const groups = [...phases.map((phase) => [phase]), ...(phases.length > 1 ? [phases] : [])];
  for (const group of groups) {
    let ours: ReturnType<typeof meanCpuUs> | undefined;
    for (const version of versions) {
      const mean = meanCpuUs(samples, version, group);
      ours ??= mean;
      const { mainThread, node, client, total } = mean;
      const times = [mainThread, node - mainThread, client, total].map(Math.round);
      const ratios = [ours.mainThread / mainThread, ours.node / node, ours.total / total].map((one) => one.toFixed(2));
      console.log(
        `| ${[group.map(({ name }) => name).join(' and '), version.name, ...times, ...ratios].join(' | ')} |`,
      );
    }
  }
}

export async function benchJobCpu(args: readonly string[]): Promise<void> {
  const options = parseOrPrintUsage(() => parseOptions(args), USAGE);
  if (options === null) return;
  if (process.platform !== 'linux') return console.log('skipped: measuring CPU time needs Linux');
  const { baselines, rounds, groups, phases, profileDir } = options;
  if (profileDir !== undefined) mkdirSync(profileDir, { recursive: true });
  await using cleanup = new AsyncDisposableStack();
  const checkouts = baselines.map((source) => openCheckout(cleanup, source));
  const versions = [await startVersion(cleanup, WORKING_TREE, profileDir !== undefined, groups)];
  if (groups !== undefined) versions.push(await startVersion(cleanup, WORKING_TREE, false, 1));
  for (const checkout of checkouts) versions.push(await startVersion(cleanup, checkout, false));

  const samples: Sample[] = [];
  // Round 0 is the warm-up.
  const steps = Array.from({ length: rounds + 1 }, (_, round) => phases.map((phase) => ({ round, phase }))).flat();
  // A faster version creates more tasks in its time, and would pay for their larger state in every later phase.
  for (const { round, phase } of steps.toSorted(
    (a, b) => Number(a.phase.isTimed ?? 0) - Number(b.phase.isTimed ?? 0),
  )) {
    for (const version of round % 2 === 0 ? versions : versions.toReversed()) {
      const sample = await runPhase(version, phase, `bench-${round}`, profileDir);
      if (round > 0) samples.push(sample);
    }
  }
  printTable(versions, samples, options);
}
