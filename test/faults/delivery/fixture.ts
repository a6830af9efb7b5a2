import { mkdtempSync } from 'node:fs';
import { join } from 'node:path';
import { type ChaosCluster, type ClusterOptions, openCluster } from '../../harness/chaos-cluster.ts';
import { LONG_ELECTION_TIMEOUT } from '../../harness/election-timeout.ts';
import type { ScenarioContext, ScenarioOutcome } from '../scenarios/scenario.ts';
import { ClusterApi } from './api.ts';

export interface DeliveryFixture {
  readonly cluster: ChaosCluster;
  readonly api: ClusterApi;
  readonly cleanup: AsyncDisposableStack;
  readonly directory: string;
  /** Returns the number of leaders that were elected after the first one. */
  countElections(): number;
}

/** For scenarios that an unplanned election would fail, because it may cost as much as a crash. */
export const STABLE_LEADER = { flags: ['--election-timeout', LONG_ELECTION_TIMEOUT] };

/** Runs a case on three new voters. A node that exits by itself is a violation. */
export async function withCluster(
  context: ScenarioContext,
  shape: Partial<Pick<ClusterOptions, 'senderNodes' | 'flags' | 'shiftableClocks'>>,
  run: (fixture: DeliveryFixture) => Promise<ScenarioOutcome>,
): Promise<ScenarioOutcome> {
  await using cleanup = new AsyncDisposableStack();
  const directory = mkdtempSync(join(context.directory, 'cluster-'));
  let elections = 0;
  const cluster = await openCluster({
    directory,
    onLogLine(_, line) {
      if (line.includes('"role":"leader"')) elections += 1;
    },
    ...shape,
  });
  cleanup.defer(() => cluster.close());
  elections = 0;
  const api = new ClusterApi(cluster);
  const outcome = await run({ cluster, api, cleanup, directory, countElections: () => elections });
  const exits = cluster.machines.flatMap(({ node }) => node.takeUnexpectedExit() ?? []);
  return { ...outcome, broken: [...outcome.broken, ...exits.map(({ logTail }) => `a node exited: ${logTail}`)] };
}

/** Runs named cases in turn, and combines their outcomes. */
export async function runCases<Case>(
  cases: Iterable<readonly [name: string, Case]>,
  run: (one: Case) => Promise<ScenarioOutcome>,
): Promise<ScenarioOutcome> {
  const outcomes: (ScenarioOutcome & { readonly name: string })[] = [];
  for (const [name, one] of cases) outcomes.push({ name, ...(await run(one)) });
  return {
    figure: `${outcomes.map(({ name, figure }) => `\n  ${name}: ${figure}`).join('')}\n`,
    met: outcomes.every(({ met }) => met),
    broken: outcomes.flatMap(({ name, broken }) => broken.map((what) => `${name}: ${what}`)),
  };
}

/** Returns the definitions of `count` tasks for one URL. */
export const defineTasks = (count: number, url: string, fieldsOf: (at: number) => object = () => ({})): object[] =>
  Array.from({ length: count }, (_, at) => ({ callback: { url }, ...fieldsOf(at) }));

export const AT_MOST_ONCE = { delivery: 'at_most_once' } as const;
export const dueAt = (atMs: number): object => ({ schedule: new Date(atMs).toISOString() });
