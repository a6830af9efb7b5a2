import { parentPort } from 'node:worker_threads';
import { simulateDowntime } from './nodes/downtime/simulate-downtime.ts';
import { simulateLinks } from './nodes/links/simulate-links.ts';
import { simulateBacklogs } from './nodes/simulate-backlogs.ts';
import { simulateNodes } from './nodes/simulate-nodes.ts';
import { simulatePolling } from './nodes/simulate-polling.ts';
import { type SimulationOptions, type SimulationReport, simulate } from './simulate.ts';

/** Runs seeds in a worker thread. Each seed runs twice to verify that the simulation is deterministic. */

const SCENARIOS = {
  raft: simulate,
  nodes: simulateNodes,
  polling: simulatePolling,
  backlogs: simulateBacklogs,
  downtime: simulateDowntime,
  links: simulateLinks,
  'mixed-timeouts': (options: SimulationOptions) => simulateNodes(options, { mixedTimeouts: true }),
};
export type Scenario = keyof typeof SCENARIOS;

export interface SeedJob {
  readonly seed: number;
  readonly steps: number;
  readonly scenario: Scenario;
}

export const runSimulation = (
  scenario: Scenario,
  options: SimulationOptions,
): SimulationReport | Promise<SimulationReport> => SCENARIOS[scenario](options);

async function runTwice({ seed, steps, scenario }: SeedJob): Promise<SimulationReport> {
  const first = await runSimulation(scenario, { seed, steps });
  const { traceHash } = await runSimulation(scenario, { seed, steps });
  if (traceHash === first.traceHash) return first;
  const message = `two runs of seed ${seed} differ: traces ${first.traceHash} and ${traceHash}`;
  return { ...first, failure: { rule: 'Determinism', message, step: first.steps, atMs: 0, stack: '' } };
}

parentPort?.on('message', (job: SeedJob) => {
  void runTwice(job).then((report) => parentPort?.postMessage(report));
});
