/**
 * Did an upstream occurrence succeed, if its run is deleted and the ledger has only counts for its day?
 *
 * Suppose that the ledger counts 207 successes and 27 failures between 00:05 and 19:30. Retention deletes successful
 * runs early, but keeps dead letters. If all 27 are retained, every other occurrence in that range has succeeded.
 */

import { outcomeOfRun } from '../evolve/evolve-occurrences.ts';
import { type Execution, nominalMsOf } from '../execution.ts';
import { clipSpan, type LedgerSpan } from '../ledger/ledger.ts';
import { overlaps, takeContiguousRuns } from '../occurrences/backfill.ts';
import type { SchedulePlanner } from '../occurrences/due-times.ts';
import type { UpstreamFacts } from './match.ts';
import { nextNominalMs } from './nominal-times.ts';

/** `unknown` means that some occurrences around this one have succeeded, and nothing shows which. */
type CountedOutcome = 'succeeded' | 'not_succeeded' | 'unknown';

export function readCountedOutcome(nominalMs: number, facts: UpstreamFacts, planner: SchedulePlanner): CountedOutcome {
  const outcomes = facts.spans
    .filter((span) => span.isApproximate && span.outcome === 'succeeded' && overlaps(nominalMs)(span))
    .map((successes) => readSuccesses(successes, nominalMs, facts, planner));
  if (outcomes.includes('succeeded')) return 'succeeded';
  return outcomes.includes('unknown') ? 'unknown' : 'not_succeeded';
}

/** The ledger counts first outcomes and repeats separately, so `successes` is compared with its own kind only. */
function readSuccesses(
  successes: LedgerSpan,
  nominalMs: number,
  facts: UpstreamFacts,
  planner: SchedulePlanner,
): CountedOutcome {
  const { task } = facts;
  const { isRepeat } = successes;
  const runs = facts.runs.filter(({ trigger }) => trigger === (isRepeat ? 'backfill' : 'schedule'));
  const others = facts.spans.filter((span) => span.isRepeat === isRepeat && span.outcome !== 'succeeded');
  const hasOtherOutcome =
    runs.some((run) => nominalMsOf(run) === nominalMs) ||
    others.some((span) => !span.isApproximate && clipSpan(span, nominalMs, nominalMs + 1).length > 0);
  if (hasOtherOutcome) return 'not_succeeded';
  if ((task.ledger?.changedAtMs ?? 0) > successes.fromMs)
    return isRetained(nominalMs, facts) ? 'not_succeeded' : 'unknown';
  if (nextNominalMs(task, nominalMs - 1, planner) !== nominalMs) return 'not_succeeded';
  if (isRepeat ? !wasBackfilled(nominalMs, facts, planner) : isRetained(nominalMs, facts)) return 'not_succeeded';
  const counted = others.filter((span) => span.isApproximate && overlaps(nominalMs)(span));
  return counted.every((span) => hasAllDeadLetters(span, runs)) ? 'succeeded' : 'unknown';
}

/** Whether every run since this time is retained, so that an occurrence without a run had none. */
export const isRetained = (nominalMs: number, { runs }: Pick<UpstreamFacts, 'runs'>): boolean =>
  takeContiguousRuns(runs).some((run) => run.trigger === 'schedule' && nominalMsOf(run) < nominalMs);

function wasBackfilled(nominalMs: number, { task }: UpstreamFacts, planner: SchedulePlanner): boolean {
  const dueAtMs = planner.firstFireFromNominalMs(task.definition.schedule, nominalMs) ?? nominalMs;
  return dueAtMs >= (task.backfilledExactFromMs ?? 0) && task.backfilled?.some(overlaps(dueAtMs)) === true;
}

function hasAllDeadLetters(span: LedgerSpan, runs: readonly Execution[]): boolean {
  const isCounted = (run: Execution): boolean =>
    isDeadLetter(run) && outcomeOfRun(run) === span.outcome && overlaps(nominalMsOf(run))(span);
  return runs.filter(isCounted).length >= span.count;
}

const isDeadLetter = ({ state }: Execution): boolean => state === 'failed' || state === 'unknown';
