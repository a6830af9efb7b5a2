import type { Execution, Task } from '../api/responses.ts';
import { isolateBidi } from '../components/names.ts';

/** The wait of a run for its upstream tasks, which comes before its first request. */

export type UpstreamRun = NonNullable<Execution['upstream']>[number];

export const awaitsUpstream = ({ state, upstream, next_attempt_at }: Execution): boolean =>
  state === 'waiting' && upstream !== undefined && next_attempt_at === null;

/** A trial is the manual run of a chain. Its run of a task without `after` has an empty `upstream`. */
export const isTrialRun = ({ trigger, upstream }: Execution): boolean => trigger === 'manual' && upstream !== undefined;

export const hasUpstream = ({ upstream = [] }: Execution): boolean => upstream.length > 0;

/** Whether the last run of a task waits. Lists have only a summary of the run, without its upstream runs. */
export function seemsToAwaitUpstream({ after, last_run: run, health_cause: cause }: Task): boolean {
  if (after == null || run?.state !== 'waiting') return false;
  if (cause?.upstream !== undefined || run.error === 'upstream_missing') return true;
  // Any other cause holds back a run that has been released.
  return run.attempts === 0 && (cause == null || cause.kind === 'failed_runs' || cause.kind === 'missed_deadline');
}

/** If this is empty and the run still waits, `overlap` or a pause holds it. */
export const listUnmetUpstream = ({ upstream = [] }: Execution): readonly UpstreamRun[] =>
  upstream.filter(({ state }) => state !== 'succeeded');

/** Describes what a run waits for, as a phrase that follows "waits": "for dump (failed), load (pending)". */
export function describeUpstreamWait(run: Execution): string {
  const unmet = listUnmetUpstream(run).map(({ key, state }) => `${isolateBidi(key)} (${state})`);
  if (unmet.length === 0) return 'for its previous run to end, or for its task to be resumed';
  return `for upstream ${unmet.length === 1 ? 'task' : 'tasks'} ${unmet.join(', ')}`;
}
