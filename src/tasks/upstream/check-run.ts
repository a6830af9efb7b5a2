import { type Execution, nominalMsOf, type UpstreamRun } from '../execution.ts';
import type { SchedulePlanner } from '../occurrences/due-times.ts';
import { matchUpstream, nextNominalMs, type UpstreamFacts, type WaitingRun } from './match.ts';

/** The upstream tasks by key. A key is absent if no recurring task has it. */
export type FactsByKey = ReadonlyMap<string, UpstreamFacts>;

/** A waiting run, and the present state of its upstream tasks. */
export interface CheckedRun {
  readonly run: Execution;
  readonly upstream: readonly UpstreamRun[];
  /** A key whose task can no longer release the run. */
  readonly missingKey: string | undefined;
}

export function checkRun(waiting: WaitingRun, factsByKey: FactsByKey, planner: SchedulePlanner): CheckedRun {
  const { task, run } = waiting;
  const upstream = (task.definition.after ?? []).map((key): UpstreamRun => {
    // A recorded success is final (U3).
    const success = run.upstream?.find((one) => one.key === key && one.state === 'succeeded');
    if (success !== undefined) return success;
    const facts = factsByKey.get(key);
    if (facts === undefined || hadFinishedBefore(waiting, facts, planner)) return { key, state: 'missed' };
    return { key, ...matchUpstream(waiting, facts, planner) };
  });
  return { run, upstream, missingKey: upstream.find((one) => isMissing(one, factsByKey.get(one.key)))?.key };
}

/** The last run of a completed task counts for one more due time. Otherwise it would release runs forever. */
function hadFinishedBefore({ task, run }: WaitingRun, facts: UpstreamFacts, planner: SchedulePlanner): boolean {
  const { state, definition, finishedAtMs, lastScheduledAtMs } = facts.task;
  if ((finishedAtMs ?? Infinity) >= run.scheduledAtMs) return false;
  if (state !== 'completed' || lastScheduledAtMs == null) return true;
  const lastMs = planner.nominalMs(definition.schedule, lastScheduledAtMs);
  return nextNominalMs(task, lastMs - 1, planner) < nominalMsOf(run);
}

function isMissing({ state, run }: UpstreamRun, facts: UpstreamFacts | undefined): boolean {
  if (state === 'succeeded' || facts?.task.finishedAtMs === null) return false;
  const mayBeRetried = facts?.task.state === 'completed' && state === 'failed' && run !== undefined;
  return !mayBeRetried;
}
