import { Session } from 'node:inspector/promises';
import { resolve } from 'node:path';
import { pathToFileURL } from 'node:url';

/**
 * Profiles the CPU time of one creation and one run on three nodes, by subsystem. The nodes share this process and a
 * clock that advances with its turns, so a busy machine changes the duration of the work but not the work itself.
 * Disks, the network and targets are excluded. To compare with another version, pass its directory, with its packages
 * installed:
 *
 *   node test/bench/profile.ts [FOLDER]
 *
 * The profiler loads the test harness of that version. If it has no `test/harness`, run its own copy of this script.
 */
const COUNT = 1_000;
const ROUNDS = 3;
/** 500 runs a second. */
const RUN_INTERVAL_MS = 2;
const TURN_MS = 0.1;
const LEAD_MS = 6_000;
const SAMPLE_US = 200;

/**
 * A sample belongs to the innermost stack frame that matches a subsystem.
 */
const SUBSYSTEMS: readonly (readonly [part: string, files: RegExp])[] = [
  ['', /bench\/profile|stepped-clock|memory-cluster|memory-network|src\/sim\/|base\/clock/],
  ['consensus', /src\/raft|machines\/|xstate/],
  ['messages', /src\/(node\/)?(transport|cluster|rpc)/],
  ['decisions and events', /src\/tasks|immer/],
  ['claims and results', /src\/(node\/)?(scheduler|delivery|leader)/],
  ['turns, requests, log and state', /src\/(node|replication|service|observability|store)/],
];

const folder = pathToFileURL(`${resolve(process.argv[2] ?? '.')}/`);
const load = (path: string): Promise<unknown> => import(new URL(path, folder).href);
const { draft } = (await load('test/tasks/scenario.ts')) as typeof import('../tasks/scenario.ts');
const { by, leaderOf } = (await load(
  'test/harness/cluster-actions.ts',
)) as typeof import('../harness/cluster-actions.ts');
const { startMemoryCluster } = (await load(
  'test/harness/memory-cluster.ts',
)) as typeof import('../harness/memory-cluster.ts');
const { createSteppedClock } = (await load(
  'test/support/stepped-clock.ts',
)) as typeof import('../support/stepped-clock.ts');

const clock = createSteppedClock(Date.UTC(2027, 0, 1));
const cluster = startMemoryCluster(['n1', 'n2', 'n3'], clock);
const session = new Session();
session.connect();
await session.post('Profiler.enable');
await session.post('Profiler.setSamplingInterval', { interval: SAMPLE_US });

async function advanceUntil(isDone: () => boolean): Promise<void> {
  while (!isDone()) {
    await new Promise((resolve) => setImmediate(resolve));
    clock.pass(TURN_MS);
  }
}

async function create(clients: number, schedule: (nth: number) => string): Promise<void> {
  const { node } = leaderOf(cluster);
  let nth = 0;
  let activeClients = clients;
  const client = async (): Promise<void> => {
    while (nth < COUNT) {
      const command = { type: 'CreateTask', draft: draft({ schedule: schedule(nth) }), idempotency: null } as const;
      nth += 1;
      await node.submit(command, by);
    }
    activeClients -= 1;
  };
  const all = Promise.all(Array.from({ length: clients }, client));
  await advanceUntil(() => activeClients === 0);
  await all;
}

/** Profiles `work` and returns the microseconds per operation for each subsystem. */
async function profileWork(work: () => Promise<void>): Promise<ReadonlyMap<string, number>> {
  await session.post('Profiler.start');
  const before = process.cpuUsage();
  await work();
  const { user, system } = process.cpuUsage(before);
  const { nodes, samples = [] } = (await session.post('Profiler.stop')).profile;
  const subsystemByNode = new Map<number, string>();
  const byId = new Map(nodes.map((node) => [node.id, node]));
  const visit = (id: number, outer: string): void => {
    const { callFrame, children = [] } = byId.get(id) ?? { callFrame: { url: '' } };
    const subsystem = SUBSYSTEMS.find(([, files]) => files.test(callFrame.url))?.[0] ?? outer;
    subsystemByNode.set(id, subsystem);
    for (const child of children) visit(child, subsystem);
  };
  visit(nodes[0]?.id ?? 0, '');
  const us = new Map<string, number>();
  for (const id of samples) {
    const subsystem = subsystemByNode.get(id) ?? '';
    us.set(subsystem, (us.get(subsystem) ?? 0) + (user + system) / COUNT / samples.length);
  }
  return us;
}

await advanceUntil(() => cluster.leader() !== undefined && cluster.nodes().every(({ node }) => node.health().ready));
console.log(
  `| µs for one | ${SUBSYSTEMS.slice(1)
    .map(([subsystem]) => subsystem)
    .join(' | ')} |\n|---|${'---|'.repeat(SUBSYSTEMS.length - 1)}`,
);
const print = (work: string, us: ReadonlyMap<string, number>): void =>
  console.log(
    `| ${work} | ${SUBSYSTEMS.slice(1)
      .map(([subsystem]) => (us.get(subsystem) ?? 0).toFixed(0))
      .join(' | ')} |`,
  );
for (let round = 1; round <= ROUNDS; round += 1) {
  print('creation', await profileWork(() => create(1, () => '0 0 1 1 *')));
  const firstMs = clock.nowMs() + LEAD_MS;
  await create(64, (nth) => new Date(firstMs + nth * RUN_INTERVAL_MS).toISOString());
  await advanceUntil(() => clock.nowMs() >= firstMs - LEAD_MS / 2);
  print('run', await profileWork(() => advanceUntil(() => cluster.sent.length === round * COUNT)));
}
process.exit(0);
