import { randomUUID } from 'node:crypto';
import { call } from '../../harness/call.ts';
import { sleep, until } from '../../harness/wait.ts';
import type { NodeDiagnostics } from '../node-diagnostics.ts';
import type { Sink } from '../sink.ts';
import type { ScenarioContext, ScenarioOutcome } from './scenario.ts';

/** Support for round-based scenarios, whose faults crash nothing. They check what every node reports afterwards. */

/** The result of one round: each node's diagnostics, and the violated guarantees. */
export interface RoundResult {
  readonly diagnostics: ReadonlyMap<string, NodeDiagnostics>;
  readonly broken: readonly string[];
}

export interface CreatedTask {
  readonly id: string;
  readonly name: string;
}

const CREATE_TIMEOUT_MS = 60_000;
const CALLBACK_TIMEOUT_MS = 90_000;
/** A duplicate callback would arrive within this time, which is longer than a lease plus an election. */
const DUPLICATE_WINDOW_MS = 5_000;

/** Runs the rounds of a scenario, and tallies what each node reported. */
export async function runRounds(
  context: ScenarioContext,
  runRound: (round: number) => Promise<RoundResult>,
): Promise<ScenarioOutcome> {
  const counts = new Map<string, number>();
  const broken: string[] = [];
  for (let round = context.fromRound; round < context.fromRound + context.rounds; round += 1) {
    const { diagnostics, broken: found } = await runRound(round);
    for (const [nodeId, each] of diagnostics) {
      const summary = formatDiagnostics(each);
      context.log(`round ${round}: ${nodeId} ${summary}`);
      // Numbers are masked, because they differ between rounds and are unrelated to the fault.
      const normalized = `${nodeId} ${summary.replaceAll(/\d[\d.:TZ-]*/g, '…')}`;
      counts.set(normalized, (counts.get(normalized) ?? 0) + 1);
    }
    context.log(`round ${round}: ${found.length === 0 ? 'each due task was called once' : found.join('; ')}`);
    broken.push(...found.map((what) => `round ${round}: ${what}`));
  }
  for (const [summary, count] of [...counts].sort()) context.log(`${count} × ${summary}`);
  const passed = context.rounds - new Set(broken.map((what) => what.split(':')[0])).size;
  return { figure: `${passed} of ${context.rounds} rounds held`, met: broken.length === 0, broken };
}

function formatDiagnostics({ role, isReady, tasks, readyz, log, doctor }: NodeDiagnostics): string {
  const list = (lines: readonly string[]): string => (lines.length === 0 ? 'nothing' : lines.join(' | '));
  return `${role}, ${isReady ? 'ready' : 'NOT READY'}, ${tasks.length} tasks; /readyz: ${list(readyz)}; doctor: ${list(doctor)}; log: ${list(log)}`;
}

/** Creates a task, retrying until it succeeds. Its callback path is its name. */
export async function createTask(url: () => string, sink: Sink, name: string, schedule: string): Promise<CreatedTask> {
  const key = randomUUID();
  const body = { name, schedule, callback: { url: `${sink.url}/${name}` } };
  let id = '';
  await until(
    async () => {
      const response = await call({ method: 'POST', url: `${url()}/v1/tasks`, key, body });
      if (response.kind !== 'answered') return false;
      if (response.status !== 201) throw new Error(`${name} was refused: ${JSON.stringify(response.value)}`);
      id = String(response.value.id);
      return true;
    },
    () => `${name} is not created`,
    CREATE_TIMEOUT_MS,
  );
  return { id, name };
}

/**
 * Waits until each task has been called, and a little longer for duplicates. Returns a message for each task that was
 * not called exactly once.
 */
export async function checkCalledOnce(sink: Sink, tasks: readonly CreatedTask[]): Promise<readonly string[]> {
  const calls = (id: string): number => sink.callbacks.filter(({ taskId }) => taskId === id).length;
  const untilMs = Date.now() + CALLBACK_TIMEOUT_MS;
  while (Date.now() < untilMs && tasks.some(({ id }) => calls(id) === 0)) await sleep(DUPLICATE_WINDOW_MS / 10);
  await sleep(DUPLICATE_WINDOW_MS);
  return tasks.filter(({ id }) => calls(id) !== 1).map(({ id, name }) => `${name} was called ${calls(id)} times`);
}

/** Checks that a node is ready and lists exactly the created tasks. Returns the violations. */
export function checkNodeState(
  nodeId: string,
  { isReady, tasks }: NodeDiagnostics,
  created: readonly CreatedTask[],
): readonly string[] {
  const names = created.map(({ name }) => name);
  const missing = names.filter((name) => !tasks.includes(name));
  const unexpected = tasks.filter((name) => !names.includes(name));
  return [
    ...(isReady ? [] : [`${nodeId} is not ready`]),
    ...missing.map((name) => `${nodeId} does not show ${name}`),
    ...unexpected.map((name) => `${nodeId} shows ${name}, which was never created`),
  ];
}

/** Returns a one-off schedule that is due `ms` from now. */
export const dueIn = (ms: number): string => String(Math.ceil((Date.now() + ms) / 1_000));
