/** Pure checks of what targets and workers received, for scenarios in which a fault must have no effect. */
import type { Execution } from '../../../src/client/types.ts';

/** A request at a target, or the start of a job in a worker. */
export interface Delivery {
  /** The `webhook-id`, which is the ID of the run. */
  readonly id: string;
  readonly attempt: number;
}

/** A request arrived between these two times. They are far apart if the observing process has stalled. */
export interface Arrival {
  readonly notBeforeMs: number;
  readonly receivedAtMs: number;
}

/** Descriptions of the affected runs, by the kind of harm. */
export type Anomalies = Readonly<Record<'repeated' | 'lost' | 'unknown' | 'charged', readonly string[]>>;

const EXAMPLES_MAX = 3;

/** Finds the one-time tasks that did not succeed with exactly one delivery, as attempt 1. */
export function findAnomalies(
  taskIds: readonly string[],
  runs: readonly Execution[],
  deliveries: readonly Delivery[],
): Anomalies {
  const anomalies: Record<keyof Anomalies, string[]> = { repeated: [], lost: [], unknown: [], charged: [] };
  const runsByTask = Map.groupBy(runs, ({ task_id }) => task_id);
  const deliveriesByRun = Map.groupBy(deliveries, ({ id }) => id);
  for (const taskId of taskIds) {
    const own = runsByTask.get(taskId) ?? [];
    const attempts = own.flatMap(({ id }) => deliveriesByRun.get(id) ?? []).map(({ attempt }) => attempt);
    const kind = classify(own, attempts);
    if (kind !== null) anomalies[kind].push(`task ${taskId} arrived as [${attempts}]: ${own.map(describeRun)}`);
  }
  for (const { id } of runs) deliveriesByRun.delete(id);
  for (const id of deliveriesByRun.keys()) anomalies.repeated.push(`run ${id} arrived, but is in no history`);
  return anomalies;
}

function classify([run, ...others]: readonly Execution[], attempts: readonly number[]): keyof Anomalies | null {
  if (run?.state === 'unknown') return 'unknown';
  if (run?.state !== 'succeeded' || attempts.length === 0) return 'lost';
  if (attempts.length > 1 || others.length > 0) return 'repeated';
  const counted = run.attempts.filter(({ result }) => result !== 'withheld');
  return run.failures > 0 || counted.length > 1 || attempts[0] !== 1 ? 'charged' : null;
}

export function describeRun({ state, attempts }: Execution): string {
  const history = attempts.map(({ node_id, claimed_at, ended_at, result, error, withheld_reason }) =>
    [node_id, claimed_at, ended_at, result, error ?? withheld_reason].join(' ').trim(),
  );
  return `${state} (${history.join('; ')})`;
}

export const formatAnomalyCounts = (anomalies: Readonly<Record<string, readonly string[]>>): string =>
  Object.entries(anomalies)
    .map(([kind, found]) => `${kind} ${found.length}`)
    .join(', ');

export const listExamples = (anomalies: Readonly<Record<string, readonly string[]>>): readonly string[] =>
  Object.entries(anomalies).flatMap(([kind, found]) => found.slice(0, EXAMPLES_MAX).map((one) => `${kind}: ${one}`));

/** Returns the most requests that certainly arrived within one second. The arrivals must be in order. */
export function findPeakRate(arrivals: readonly Arrival[]): number {
  const counts = arrivals.map(
    ({ notBeforeMs }, at) => arrivals.slice(at).filter(({ receivedAtMs }) => receivedAtMs < notBeforeMs + 1_000).length,
  );
  return Math.max(0, ...counts);
}

export const checkLimit = (name: string, peak: number, limit: number): readonly string[] =>
  peak > limit ? [`${name} is ${limit}, but reached ${peak}`] : [];
