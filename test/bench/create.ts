import { assertTasksExist, createSampleTasks } from './answers.ts';
import type { LoadResult } from './load.ts';
import { CREATE_TASK_REQUEST, median, runHttpLoad, startBaselineServer } from './measuring.ts';
import { createTempDir, startNodeIn } from './own-servers.ts';

/**
 * Compares createTask on one node with the minimal baseline server (`bare-sketch.ts`). The two alternate, so that both
 * see the same disk conditions.
 */
const ROUNDS = 3;
const SECONDS = 5;
const RATIO_MIN = 0.7;

interface ClientConfig {
  readonly connections: number;
  /** Opens a new connection for each request. */
  readonly closing: boolean;
}
const CLIENTS: readonly ClientConfig[] = [
  ...[1, 16, 64, 256].map((connections) => ({ connections, closing: false })),
  { connections: 64, closing: true },
];

const runLoad = (port: number, { connections, closing }: ClientConfig): Promise<LoadResult> =>
  runHttpLoad(port, connections, SECONDS, { ...CREATE_TASK_REQUEST, closing });

async function measureBaseline(http: 'node:http' | 'fastify', clients: ClientConfig): Promise<LoadResult> {
  const sketch = await startBaselineServer(http);
  const result = await runLoad(sketch.port, clients);
  await sketch.kill('SIGTERM');
  return result;
}

/**
 * Runs the load against a node, kills it, restarts it on the same data, and checks that every acknowledged task exists.
 */
async function measureNode(clients: ClientConfig): Promise<LoadResult> {
  await using cleanup = new AsyncDisposableStack();
  const directory = createTempDir(cleanup, 'create');
  const node = await startNodeIn(cleanup, directory);
  const result = await runLoad(node.port, clients);
  const ids = await createSampleTasks(node.port);
  await node.kill('SIGKILL');
  const restarted = await startNodeIn(cleanup, directory);
  // When a load ends, each connection has one request without a response. That happens twice: after the warm-up and
  // after the measurement.
  await assertTasksExist(restarted, ids, result.responses + ids.length, 2 * clients.connections);
  await restarted.kill('SIGTERM');
  return result;
}

const formatResult = ({ perSecond, p50Ms, p99Ms }: LoadResult): string =>
  `${perSecond}/s (p50 ${p50Ms.toFixed(2)} ms, p99 ${p99Ms.toFixed(1)} ms)`;

export async function benchCreate(): Promise<void> {
  for (const clients of CLIENTS) {
    const { connections, closing } = clients;
    const label = closing ? `${connections} clients, a connection for each request` : `${connections} connections`;
    const toBare: number[] = [];
    const toFastify: number[] = [];
    for (let round = 1; round <= ROUNDS; round += 1) {
      const bare = await measureBaseline('node:http', clients);
      const framework = await measureBaseline('fastify', clients);
      const xcron = await measureNode(clients);
      toBare.push(xcron.perSecond / bare.perSecond);
      toFastify.push(xcron.perSecond / framework.perSecond);
      console.log(
        `createTask, ${label}, round ${round}: bare sketch on node:http ${formatResult(bare)}; on fastify ${formatResult(framework)}; xcron ${formatResult(xcron)}, ${xcron.errors} errors`,
      );
    }
    const goal = connections === 64 && !closing ? ` (goal ≥ ${RATIO_MIN})` : '';
    console.log(
      `createTask, ${label}: ${median(toBare).toFixed(2)} of the bare sketch on node:http${goal}, ${median(toFastify).toFixed(2)} of the one on fastify`,
    );
  }
}
