import { execFileSync } from 'node:child_process';
import { readFileSync } from 'node:fs';
import type { Machine } from '../../harness/chaos-cluster.ts';
import { sleep } from '../../harness/wait.ts';
import { type Scenario, withScenarioFixture } from './scenario.ts';

/**
 * For more than a minute after startup, V8 compiles hot code and frees startup memory. A follower used 1.9 % of a core
 * in the first half of that minute, and 1.3 % from 80 s on.
 */
const SETTLE_MS = 80_000;
const MEASURED_MS = 30_000;
const SHARE_MAX = 0.02;

export const idleCpuScenario: Scenario = {
  name: 'at-rest',
  goal: `a cluster at rest costs < ${SHARE_MAX * 100} % of a core per node`,
  run: (context) =>
    withScenarioFixture(context, {}, async ({ cluster }) => {
      await sleep(SETTLE_MS);
      const before = cluster.machines.map(cpuMsOf);
      await sleep(MEASURED_MS);
      const shares = cluster.machines.map((machine, at) => (cpuMsOf(machine) - (before[at] ?? 0)) / MEASURED_MS);
      const labels = cluster.machines.map(({ node }, at) => `${node.nodeId} ${((shares[at] ?? 0) * 100).toFixed(2)} %`);
      return { figure: labels.join(', '), met: shares.every((share) => share < SHARE_MAX), broken: [] };
    }),
};

/**
 * Returns the user and kernel CPU time of all threads of the process (proc(5): utime and stime, which follow the
 * parenthesized name).
 */
function cpuMsOf({ node }: Machine): number {
  const fields = readFileSync(`/proc/${node.pid}/stat`, 'utf8').split(') ')[1]?.split(' ') ?? [];
  return (Number(fields[11]) + Number(fields[12])) * (1_000 / ticksPerSecond());
}

const ticksPerSecond = (): number => Number(execFileSync('getconf', ['CLK_TCK'], { encoding: 'utf8' }));
