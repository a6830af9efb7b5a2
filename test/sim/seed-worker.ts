import { parentPort } from 'node:worker_threads';
import { simulateNodes } from './nodes/simulate-nodes.ts';
import { type SimulationOptions, type SimulationReport, simulate } from './simulate.ts';

/** Runs seeds in a worker thread. Each seed runs twice to verify that the simulation is deterministic. */

export interface SeedJob {
  readonly seed: number;
  readonly steps: number;
  readonly nodes: boolean;
}

export const runSimulation = (
  nodes: boolean,
  options: SimulationOptions,
): SimulationReport | Promise<SimulationReport> => (nodes ? simulateNodes(options) : simulate(options));

async function runTwice({ seed, steps, nodes }: SeedJob): Promise<SimulationReport> {
  const first = await runSimulation(nodes, { seed, steps });
  const { traceHash } = await runSimulation(nodes, { seed, steps });
  if (traceHash === first.traceHash) return first;
  const message = `two runs of seed ${seed} differ: traces ${first.traceHash} and ${traceHash}`;
  return { ...first, failure: { rule: 'Determinism', message, step: first.steps, atMs: 0, stack: '' } };
}

parentPort?.on('message', (job: SeedJob) => {
  void runTwice(job).then((report) => parentPort?.postMessage(report));
});
