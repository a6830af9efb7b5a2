import { setTimeout as sleep } from 'node:timers/promises';
import { ensureSystemTools, localMachine, NATS_SERVER } from '../../ops/tools/system-tools.ts';
import { BULK_TASKS_MAX } from '../../src/api/http/limits.ts';
import { DEPENDENT_TASKS_MAX } from '../../src/tasks/limits.ts';
import { call } from '../harness/call.ts';
import { createTask, sendJson } from '../harness/client.ts';
import { fetchClusterStatus } from '../harness/nats-cluster.ts';
import type { NodeProcess } from '../harness/node-process.ts';
import { DISTANT_CRON } from '../harness/schedules.ts';
import { openSink, type Sink } from '../harness/sink.ts';
import { until } from '../harness/wait.ts';
import { readCpuSeconds } from './aging/observed-node.ts';
import { startBenchCluster } from './own-servers.ts';

/**
 * Measures three nodes with the most dependent tasks that a cluster can have, and with a tenth of them. The tasks form
 * ten equal groups, each with its own upstream task. The first group becomes due, waits during a failover, and is released.
 */
const GROUPS = 10;
const GROWTH_GOAL = 12;
/** The time that is allowed for moving the schedule of the first group. */
const LEAD_MS = 15_000;
const TIMEOUT_MS = 300_000;
/** A node is idle if it uses at most this much CPU time in an interval. */
const IDLE_INTERVAL_MS = 500;
const IDLE_CPU_SECONDS = 0.025;

interface Step {
  readonly name: string;
  readonly wallMs: number;
  /** The CPU time of the leader, until it is idle again. */
  readonly cpuMs: number;
  /** The worst lateness of an unlinked task that is due every second. */
  readonly lateMs: number;
}

async function waitUntilIdle(node: NodeProcess): Promise<void> {
  for (let before = Number.NEGATIVE_INFINITY; readCpuSeconds(node) - before > IDLE_CPU_SECONDS;) {
    before = readCpuSeconds(node);
    await sleep(IDLE_INTERVAL_MS);
  }
}

/** `work` resolves to the node that leads afterwards. */
async function measureStep(
  name: string,
  nodes: readonly NodeProcess[],
  unlinked: Sink,
  work: () => Promise<NodeProcess>,
): Promise<Step> {
  const cpuBefore = new Map(nodes.map((node) => [node, readCpuSeconds(node)]));
  const startedAtMs = Date.now();
  const leader = await work();
  const wallMs = Date.now() - startedAtMs;
  await waitUntilIdle(leader);
  const cpuMs = (readCpuSeconds(leader) - (cpuBefore.get(leader) ?? 0)) * 1_000;
  const endedAtMs = Date.now();
  await until(
    () => unlinked.received.some(({ scheduledAtMs }) => scheduledAtMs >= endedAtMs),
    () => 'the unlinked task has stopped',
  );
  const firstDeliveries = [...unlinked.byIdentity.values()].flatMap(([first]) => first ?? []);
  const during = firstDeliveries.filter(({ receivedAtMs }) => receivedAtMs >= startedAtMs);
  return { name, wallMs, cpuMs, lateMs: Math.max(...during.map((one) => one.receivedAtMs - one.scheduledAtMs)) };
}

async function createInBulk({ url }: NodeProcess, tasks: readonly object[]): Promise<void> {
  for (let from = 0; from < tasks.length; from += BULK_TASKS_MAX) {
    const batch = { tasks: tasks.slice(from, from + BULK_TASKS_MAX) };
    const { items } = await sendJson<{ items: { result: string }[] }>('POST', `${url}/v1/tasks/bulk`, batch);
    const failed = items.filter(({ result }) => result !== 'created');
    if (failed.length > 0) throw new Error(`${failed.length} tasks were not created: ${JSON.stringify(failed[0])}`);
  }
}

async function findLeader(nodes: readonly NodeProcess[]): Promise<NodeProcess> {
  for (const node of nodes) if ((await fetchClusterStatus(node)).role === 'leader') return node;
  throw new Error('there is no leader');
}

async function measure(taskCount: number): Promise<readonly Step[]> {
  await using cleanup = new AsyncDisposableStack();
  const closeLater = (sink: Sink): Sink => cleanup.adopt(sink, () => sink.close());
  let upstreamStatus = 400;
  const upstream = closeLater(await openSink(() => ({ status: upstreamStatus, delayMs: 0 })));
  const dependent = closeLater(await openSink());
  const unlinked = closeLater(await openSink());
  let nodes = await startBenchCluster(cleanup);
  const [, other] = nodes;
  if (other === undefined) throw new Error('there is no follower');
  const steps: Step[] = [];
  async function step(name: string, work: (leader: NodeProcess) => Promise<unknown>): Promise<void> {
    const leader = await findLeader(nodes);
    const measured = await measureStep(name, nodes, unlinked, async () => {
      await work(leader);
      return findLeader(nodes);
    });
    console.log(formatStep(taskCount, measured));
    steps.push(measured);
  }

  const groupSize = taskCount / GROUPS;
  const sources = Array.from({ length: GROUPS }, (_, group) => ({
    key: `source-${group}`,
    schedule: DISTANT_CRON,
    timezone: 'UTC',
    retry: { attempts: 1 },
    callback: { url: upstream.url },
  }));
  const tasks = sources.flatMap(({ key }) =>
    Array.from({ length: groupSize }, (_, at) => ({
      key: `${key}-${at}`,
      after: [key],
      callback: { url: dependent.url },
    })),
  );
  await createInBulk(other, sources);
  await createTask(other.url, { schedule: '* * * * * *', misfire: 'all', callback: { url: unlinked.url } });
  await step('create half through the leader', (leader) => createInBulk(leader, tasks.slice(0, taskCount / 2)));
  await step('create half through a follower', () => createInBulk(other, tasks.slice(taskCount / 2)));

  const dueAt = new Date(Math.ceil(Date.now() / 1_000) * 1_000 + LEAD_MS);
  const schedule = `${dueAt.getUTCSeconds()} ${dueAt.getUTCMinutes()} ${dueAt.getUTCHours()} * * *`;
  await step('change the schedule that a tenth inherits', async ({ url }) => {
    await sendJson('PATCH', `${url}/v1/tasks/key:source-0`, { schedule });
    await waitForGroup(url, groupSize, ({ next_at }) => next_at === dueAt.toISOString());
  });
  await sleep(Math.max(0, dueAt.getTime() - Date.now()));
  await step('open and block their runs', ({ url }) =>
    waitForGroup(url, groupSize, ({ health }) => health === 'blocked'),
  );

  await step('fail over, until a link can be written', async (leader) => {
    nodes = nodes.filter((node) => node !== leader);
    await leader.kill('SIGKILL');
    // The new leader accepts a link only after it has read all the others.
    const url = `${nodes[0]?.url}/v1/tasks/key:source-1-0`;
    await until(
      async () => (await call({ method: 'PATCH', url, body: { after: ['source-2'] } })).kind === 'answered',
      () => 'no leader accepts a link',
      TIMEOUT_MS,
    );
  });
  upstreamStatus = 200;
  await step('release and send their runs', async ({ url }) => {
    await sendJson('POST', `${url}/v1/tasks/key:source-0/run`, {});
    await until(
      () => dependent.taskIds.size === groupSize,
      () => `only ${dependent.taskIds.size} runs have arrived`,
      TIMEOUT_MS,
    );
  });
  return steps;
}

interface ListedTask {
  readonly next_at: string | null;
  readonly health: string;
}

/** Polls only the last task of the first group, because a list would cost the node more than the measured work. */
function waitForGroup(url: string, groupSize: number, isDone: (task: ListedTask) => boolean): Promise<void> {
  const read = () => sendJson<ListedTask>('GET', `${url}/v1/tasks/key:source-0-${groupSize - 1}`);
  return until(
    async () => isDone(await read()),
    async () => JSON.stringify(await read()),
    TIMEOUT_MS,
  );
}

const formatStep = (taskCount: number, { name, wallMs, cpuMs, lateMs }: Step): string =>
  `| ${taskCount} | ${name} | ${wallMs} ms | ${cpuMs.toFixed(0)} ms | ${lateMs} ms |`;

export async function benchDependencies(): Promise<void> {
  if (!(await ensureSystemTools([NATS_SERVER], localMachine, 'the bench needs'))) throw new Error('no nats-server');
  console.log('| dependent tasks | step | wall time | CPU time of the leader | worst lateness of an unlinked task |');
  console.log('|---|---|---|---|---|');
  const tenth = await measure(DEPENDENT_TASKS_MAX / 10);
  const full = await measure(DEPENDENT_TASKS_MAX);
  console.log(`\nThe cost of ten times the tasks (goal: at most ${GROWTH_GOAL} times):\n`);
  console.log('| step | wall time | CPU time of the leader |\n|---|---|---|');
  for (const [at, large] of full.entries()) {
    const growth = (figure: 'wallMs' | 'cpuMs'): string => (large[figure] / (tenth[at]?.[figure] ?? 0)).toFixed(1);
    console.log(`| ${large.name} | ${growth('wallMs')} times | ${growth('cpuMs')} times |`);
  }
}
