import type { NodeMetrics } from '../../src/node/api.ts';
import { DEFAULT_LOOK_AHEAD_MS } from '../../src/scheduler/limits.ts';
import { createRandom } from '../../src/sim/random.ts';
import { ENTRY_VERSION } from '../../src/tasks/entry-version.ts';
import { draft } from '../tasks/scenario.ts';
import { by, committedTaskIdOf, leaderOf } from './cluster-actions.ts';
import { countStatements } from './count-statements.ts';
import { type MemoryCluster, startMemoryCluster } from './memory-cluster.ts';
import { createSteppedClock } from './stepped-clock.ts';

/**
 * The cost of one task creation or run to a cluster, averaged over a thousand operations. Time advances with event loop
 * iterations, so the counts are the same on every machine.
 */
export interface OperationCost {
  /** Messages between the nodes. */
  readonly messages: number;
  readonly messageBytes: number;
  readonly leaderTurns: number;
  /** The turns of all nodes together. */
  readonly turns: number;
  readonly fsyncs: number;
  /** Log bytes and SQL statements are counted on one node. */
  readonly logBytes: number;
  readonly statements: number;
}

export interface ClusterCosts {
  /** Creations by one client that waits for each response. */
  readonly creations: OperationCost;
  /** Creations by 64 concurrent clients. */
  readonly sharedCreations: OperationCost;
  readonly runs: OperationCost;
}

const OPERATIONS = 1_000;
const CLIENTS = 64;
const RUN_INTERVAL_MS = 2;
const LOOP_TURN_MS = 0.1;
/** The simulated duration of a turn while nothing is being measured. */
const LONG_TURN_MS = 2;
/** The client round trip: the time from a response until the client's next request reaches the node. */
const CLIENT_ROUND_TRIP_MS = 0.5;
const START_MS = Date.UTC(2027, 0, 1);
const YEARLY = '0 0 1 1 *';

export async function measureClusterCosts(nodes: number): Promise<ClusterCosts> {
  const clock = createSteppedClock(START_MS);
  const random = createRandom(1, 'counts');
  const names = Array.from({ length: nodes }, (_, at) => `n${at + 1}`);
  const reproducible = { random: () => random.next(), writesAfterSends: true };
  const cluster = startMemoryCluster(names, clock, DEFAULT_LOOK_AHEAD_MS, ENTRY_VERSION, ENTRY_VERSION, reproducible);

  async function passUntil(isDone: () => boolean, turnMs = LOOP_TURN_MS): Promise<void> {
    while (!isDone()) {
      await new Promise((resolve) => setImmediate(resolve));
      clock.pass(turnMs);
    }
  }
  const idleUntil = (atMs: number): Promise<void> => passUntil(() => clock.nowMs() >= atMs, LONG_TURN_MS);
  async function advanceWhile<T>(work: Promise<T>): Promise<T> {
    let isDone = false;
    const end = (): void => {
      isDone = true;
    };
    work.then(end, end);
    await passUntil(() => isDone);
    return work;
  }

  async function create(clients: number, schedule: (nth: number) => string): Promise<void> {
    const { node } = leaderOf(cluster);
    let nth = 0;
    const client = async (): Promise<void> => {
      while (nth < OPERATIONS) {
        const command = { type: 'CreateTask', draft: draft({ schedule: schedule(nth) }), idempotency: null } as const;
        nth += 1;
        committedTaskIdOf(await node.submit(command, by));
        await new Promise<void>((resolve) => clock.setTimer(CLIENT_ROUND_TRIP_MS, resolve));
      }
    };
    await advanceWhile(Promise.all(Array.from({ length: clients }, client)));
  }

  const measured: { readonly from: Totals; readonly to: Totals }[] = [];
  async function measure(work: () => Promise<void>): Promise<void> {
    const from = totalsOf(cluster);
    await work();
    measured.push({ from, to: totalsOf(cluster) });
  }

  try {
    await passUntil(() => cluster.leader() !== undefined && cluster.nodes().every(({ node }) => node.health().ready));
    await idleUntil(clock.nowMs() + 1_000);
    await measure(() => create(1, () => YEARLY));
    await measure(() => create(CLIENTS, () => YEARLY));
    const firstMs = clock.nowMs() + 3 * DEFAULT_LOOK_AHEAD_MS;
    await create(CLIENTS, (nth) => new Date(firstMs + nth * RUN_INTERVAL_MS).toISOString());
    await idleUntil(firstMs - DEFAULT_LOOK_AHEAD_MS - RUN_INTERVAL_MS);
    const endMs = firstMs + (OPERATIONS + 10) * RUN_INTERVAL_MS;
    await measure(() => passUntil(() => clock.nowMs() >= endMs));
    if (cluster.sent.length !== OPERATIONS)
      throw new Error(`${cluster.sent.length} of ${OPERATIONS} callbacks were sent`);
    const statements = await countStatements(
      leaderOf(cluster).entries(),
      measured.flatMap(({ from, to }) => [from.entries, to.entries]),
    );
    const [creations, sharedCreations, runs] = measured.map(({ from, to }) => costOf(from, to, statements));
    return { creations, sharedCreations, runs } as ClusterCosts;
  } finally {
    await advanceWhile(cluster.stop());
  }
}

interface Totals extends Omit<OperationCost, 'statements'> {
  readonly entries: number;
}

function totalsOf(cluster: MemoryCluster): Totals {
  const nodes = cluster.nodes().map(({ node }) => node.metrics());
  const sum = (count: (metrics: NodeMetrics) => number): number => nodes.reduce((all, one) => all + count(one), 0);
  const entries = leaderOf(cluster).entries();
  return {
    messages: sum(({ transport }) => transport.sentMessages),
    messageBytes: sum(({ transport }) => transport.sentBytes),
    leaderTurns: leaderOf(cluster).node.metrics().turns,
    turns: sum(({ turns }) => turns),
    fsyncs: sum(({ fsyncs }) => fsyncs),
    logBytes: entries.reduce((bytes, data) => bytes + data.length, 0),
    entries: entries.length,
  };
}

const costOf = (from: Totals, to: Totals, statements: ReadonlyMap<number, number>): OperationCost => ({
  messages: (to.messages - from.messages) / OPERATIONS,
  messageBytes: (to.messageBytes - from.messageBytes) / OPERATIONS,
  leaderTurns: (to.leaderTurns - from.leaderTurns) / OPERATIONS,
  turns: (to.turns - from.turns) / OPERATIONS,
  fsyncs: (to.fsyncs - from.fsyncs) / OPERATIONS,
  logBytes: (to.logBytes - from.logBytes) / OPERATIONS,
  statements: ((statements.get(to.entries) ?? 0) - (statements.get(from.entries) ?? 0)) / OPERATIONS,
});
