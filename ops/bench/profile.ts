import { Session } from 'node:inspector/promises';
import { resolve } from 'node:path';
import { pathToFileURL } from 'node:url';

/**
 * Where the processor time of one creation and one run on three nodes goes. The nodes share this process and a clock that
 * passes with its turns, so a busy machine changes how long the work takes, and not what is done. Disks, the network
 * and targets are left out. Give it the folder of another version, with its packages installed, to compare the two:
 *
 *   node ops/bench/profile.ts [FOLDER]
 */
const COUNT = 1_000;
const ROUNDS = 3;
/** 500 runs a second. */
const RUN_EVERY_MS = 2;
const TURN_MS = 0.1;
const LEAD_MS = 6_000;
const SAMPLE_US = 200;

/** The first part whose files are in the stack, from the inside out. Folders had other names in earlier versions. */
const PARTS: readonly (readonly [part: string, files: RegExp])[] = [
  ['', /bench\/profile|stepped-clock|memory-cluster|memory-network|src\/sim\/|src\/clock/],
  ['consensus', /src\/raft|machines\/|xstate/],
  ['messages', /src\/transport|node\/members|node\/log\/peer-notes|node\/peers|node\/batches/],
  ['decisions and events', /src\/tasks|immer/],
  ['claims and results', /node\/(due|sending|firing|claiming|targets|senders|reporting|telling)/],
  ['turns, requests, log and state', /src\/(node|store)/],
];

const folder = pathToFileURL(`${resolve(process.argv[2] ?? '.')}/`);
const load = (path: string): Promise<unknown> => import(new URL(path, folder).href);
const { draft } = (await load('test/tasks/scenario.ts')) as typeof import('../../test/tasks/scenario.ts');
const { by, leaderOf } = (await load(
  'test/node/cluster-steps.ts',
)) as typeof import('../../test/node/cluster-steps.ts');
const { startMemoryCluster } = (await load(
  'test/node/memory-cluster.ts',
)) as typeof import('../../test/node/memory-cluster.ts');
const { createSteppedClock } = (await load(
  'test/node/stepped-clock.ts',
)) as typeof import('../../test/node/stepped-clock.ts');

const clock = createSteppedClock(Date.UTC(2027, 0, 1));
const cluster = startMemoryCluster(['n1', 'n2', 'n3'], clock);
const session = new Session();
session.connect();
await session.post('Profiler.enable');
await session.post('Profiler.setSamplingInterval', { interval: SAMPLE_US });

async function passUntil(isOver: () => boolean): Promise<void> {
  while (!isOver()) {
    await new Promise((turned) => setImmediate(turned));
    clock.pass(TURN_MS);
  }
}

async function create(clients: number, schedule: (nth: number) => string): Promise<void> {
  const { node } = leaderOf(cluster);
  let nth = 0;
  let left = clients;
  const client = async (): Promise<void> => {
    while (nth < COUNT) {
      const command = { type: 'CreateTask', draft: draft({ schedule: schedule(nth) }), idempotency: null } as const;
      nth += 1;
      await node.submit(command, by);
    }
    left -= 1;
  };
  const all = Promise.all(Array.from({ length: clients }, client));
  await passUntil(() => left === 0);
  await all;
}

/** Microseconds of each part for one of COUNT. */
async function profiled(work: () => Promise<void>): Promise<ReadonlyMap<string, number>> {
  await session.post('Profiler.start');
  const before = process.cpuUsage();
  await work();
  const { user, system } = process.cpuUsage(before);
  const { nodes, samples = [] } = (await session.post('Profiler.stop')).profile;
  const partOf = new Map<number, string>();
  const byId = new Map(nodes.map((node) => [node.id, node]));
  const visit = (id: number, outer: string): void => {
    const { callFrame, children = [] } = byId.get(id) ?? { callFrame: { url: '' } };
    const part = PARTS.find(([, files]) => files.test(callFrame.url))?.[0] ?? outer;
    partOf.set(id, part);
    for (const child of children) visit(child, part);
  };
  visit(nodes[0]?.id ?? 0, '');
  const us = new Map<string, number>();
  for (const id of samples) {
    const part = partOf.get(id) ?? '';
    us.set(part, (us.get(part) ?? 0) + (user + system) / COUNT / samples.length);
  }
  return us;
}

await passUntil(() => cluster.leader() !== undefined && cluster.nodes().every(({ node }) => node.health().ready));
console.log(
  `| µs for one | ${PARTS.slice(1)
    .map(([part]) => part)
    .join(' | ')} |\n|---|${'---|'.repeat(PARTS.length - 1)}`,
);
const print = (work: string, us: ReadonlyMap<string, number>): void =>
  console.log(
    `| ${work} | ${PARTS.slice(1)
      .map(([part]) => (us.get(part) ?? 0).toFixed(0))
      .join(' | ')} |`,
  );
for (let round = 1; round <= ROUNDS; round += 1) {
  print('creation', await profiled(() => create(1, () => '0 0 1 1 *')));
  const firstMs = clock.nowMs() + LEAD_MS;
  await create(64, (nth) => new Date(firstMs + nth * RUN_EVERY_MS).toISOString());
  await passUntil(() => clock.nowMs() >= firstMs - LEAD_MS / 2);
  print('run', await profiled(() => passUntil(() => cluster.sent.length === round * COUNT)));
}
process.exit(0);
