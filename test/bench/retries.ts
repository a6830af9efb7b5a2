import { fileURLToPath } from 'node:url';
import { findProgram } from '../../ops/tools/system-tools.ts';
import { startSingleNode, startThreeNodes } from './backlog/fixture.ts';
import { createWordUrls, formatTally, type Result, SCENARIOS } from './retries/scenarios.ts';
import { END_SECOND, getLateness, SECOND_MS, Testbed } from './retries/testbed.ts';

/**
 * Checks that failing tasks cost healthy ones no run and that retry policies hold, on real processes behind nginx. All
 * scenarios run concurrently on the same nodes, each with its own origins, namespace and rate limit.
 */
const TOPOLOGIES = { '--one-node': 'one node', '--three-nodes': 'three nodes, leader killed' };
export const TOPOLOGY_FLAGS = Object.keys(TOPOLOGIES);

const PROGRAM = fileURLToPath(new URL('../../src/cli/main.ts', import.meta.url));
const SETUP_SECONDS = 10;
/** The leader is killed during the outages of all scenarios, and between two runs of the 20 s tasks. */
const KILL_SECOND = 47.5;
/** A longer disruption is not accepted as part of the failover. */
const FAILOVER_SECONDS_MAX = 15;

const toFailure = (error: Error): Result => ({ observed: `failed: ${error.message}`, isMet: false });

/** Resolves to the result of the control tasks, followed by those of the scenarios. */
async function measure(nginx: string, isCluster: boolean): Promise<Result[]> {
  await using cleanup = new AsyncDisposableStack();
  const { urls, killLeader } = await (isCluster ? startThreeNodes : startSingleNode)(cleanup, PROGRAM);
  const testbed = new Testbed(cleanup, nginx, urls, (Math.ceil(Date.now() / SECOND_MS) + SETUP_SECONDS) * SECOND_MS);
  const control = await testbed.startApp(() => 'succeed');
  const controlRuns = await testbed.createRecurring('control', createWordUrls(`${control.origin}/ok`, 20), 1);
  const evaluations: (() => Result | Promise<Result>)[] = [];
  for (const [at, { prepare }] of SCENARIOS.entries())
    evaluations.push(await prepare(testbed, `scenario-${at}`).catch((error) => () => toFailure(error)));
  if (Date.now() > testbed.startAtMs) throw new Error(`the setup took more than ${SETUP_SECONDS} s`);

  if (isCluster) await testbed.waitUntil(KILL_SECOND).then(killLeader);
  await testbed.waitUntil(END_SECOND);
  if (isCluster) {
    // The failover lasts as long as it disrupts the control tasks. It includes runs in flight at the kill.
    const fromMs = testbed.toMs(KILL_SECOND - 1);
    const disrupted = controlRuns
      .filter((run) => (getLateness(control, run) ?? Number.POSITIVE_INFINITY) > SECOND_MS)
      .map(({ dueAtMs }) => dueAtMs)
      .filter((dueAtMs) => dueAtMs <= testbed.toMs(KILL_SECOND + FAILOVER_SECONDS_MAX));
    testbed.failover = { fromMs, throughMs: Math.max(testbed.toMs(KILL_SECOND), ...disrupted) + SECOND_MS };
  }
  const tally = testbed.tally(control, controlRuns);
  const results = evaluations.map((evaluate) => Promise.resolve(evaluate()).catch(toFailure));
  return [{ observed: formatTally(tally), isMet: tally.failed + tally.unsent === 0 }, ...(await Promise.all(results))];
}

/** `args` may select a topology. By default both run, one after the other. */
export async function benchRetries(args: readonly string[]): Promise<void> {
  const nginx = findProgram('nginx');
  if (nginx === null) {
    console.error('this bench needs nginx: run "sudo apt-get install nginx-light" or "brew install nginx"');
    process.exitCode = 1;
    return;
  }
  const selected = Object.entries(TOPOLOGIES).filter(([flag]) => args.includes(flag));
  const topologies = selected.length > 0 ? selected : Object.entries(TOPOLOGIES);
  console.log(`Each topology takes ${SETUP_SECONDS + END_SECOND} s. A lost run has failed or was not sent by then.\n`);
  const columns: Result[][] = [];
  for (const [flag] of topologies) columns.push(await measure(nginx, flag === '--three-nodes'));

  const printRow = (cells: readonly string[]): void => console.log(`| ${cells.join(' | ')} |`);
  const header = ['scenario', 'goal', ...topologies.flatMap(([, title]) => [title, 'met'])];
  printRow(header);
  printRow(header.map(() => '---'));
  const rows = [
    { title: 'control: 20 healthy tasks every 1 s on their own origin', goal: 'no run lost' },
    ...SCENARIOS,
  ];
  for (const [at, { title, goal }] of rows.entries()) {
    const results = columns.flatMap((column) => column[at] ?? []);
    printRow([title, goal, ...results.flatMap(({ observed, isMet }) => [observed, isMet ? 'yes' : 'NO'])]);
  }
}
