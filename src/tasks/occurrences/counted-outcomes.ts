/**
 * Did an occurrence succeed, if its run is deleted and the ledger has only counts for its day?
 *
 * Suppose that the ledger counts 207 successes and 27 failures between 00:05 and 19:30, when the schedule had 234
 * occurrences. Retention deletes successful runs early, but keeps dead letters. If all 27 are retained, every other
 * occurrence in that range has succeeded.
 */

import { DAY_MS } from '../../lib/base/time-units.ts';
import type { OccurrenceSpan } from '../../schedule/types.ts';
import { outcomeOfRun, toSingleSpan } from '../evolve/evolve-occurrences.ts';
import { type Execution, nominalMsOf } from '../execution.ts';
import { clipSpan } from '../ledger/ledger.ts';
import type { OutcomeSpan } from '../ledger/ledger-history.ts';
import { nextNominalMs } from '../upstream/nominal-times.ts';
import { overlaps } from './due-spans.ts';
import type { SchedulePlanner } from './due-times.ts';
import { isRetained, type TimeFacts } from './retained-history.ts';

/** `unknown` means that some occurrences around this one have succeeded, and nothing shows which. */
type CountedOutcome = 'succeeded' | 'not_succeeded' | 'unknown';

export function readCountedOutcome(
  nominalMs: number,
  successes: readonly OutcomeSpan[],
  facts: TimeFacts,
  planner: SchedulePlanner,
): CountedOutcome {
  const outcomes = successes.map((span) => readSuccesses(span, nominalMs, facts, planner));
  if (outcomes.includes('succeeded')) return 'succeeded';
  return outcomes.includes('unknown') ? 'unknown' : 'not_succeeded';
}

/** The ledger counts first outcomes and repeats separately, so `successes` is compared with its own kind only. */
function readSuccesses(
  successes: OutcomeSpan,
  nominalMs: number,
  facts: TimeFacts,
  planner: SchedulePlanner,
): CountedOutcome {
  const { task } = facts;
  const { isRepeat, fromMs, throughMs } = successes;
  // The two ends of a span are exact.
  if (nominalMs === fromMs || nominalMs === throughMs) return 'succeeded';
  const runs = facts.runs.filter(({ trigger }) => trigger === (isRepeat ? 'backfill' : 'schedule'));
  const spans = facts.spans.filter((span) => span.isRepeat === isRepeat);
  const others = spans.filter((span) => span.outcome !== 'succeeded' && overlaps(nominalMs)(span));
  const hasOtherOutcome =
    runs.some((run) => nominalMsOf(run) === nominalMs) ||
    others.some((span) => !span.isApproximate && clipSpan(span, nominalMs, nominalMs + 1).length > 0);
  const dueAtMs = planner.firstFireFromNominalMs(task.definition.schedule, nominalMs) ?? nominalMs;
  if (!isRepeat && (hasOtherOutcome || isRetained(dueAtMs, facts))) return 'not_succeeded';
  if (isRepeat) {
    // A time can have several repeats, but a later one would have replaced its dead letter.
    if (facts.runs.some((run) => run.state === 'failed' && nominalMsOf(run) === nominalMs)) return 'not_succeeded';
    if (task.backfilled?.some(overlaps(dueAtMs)) !== true)
      return mayHaveBeenRetried(nominalMs, facts) ? 'unknown' : 'not_succeeded';
    if (hasOtherOutcome || dueAtMs < (task.backfilledExactFromMs ?? 0)) return 'unknown';
  }
  // Today's schedule does not show which times an earlier one had.
  if ((task.ledger?.changedAtMs ?? 0) > fromMs) return 'unknown';
  if (nextNominalMs(task, nominalMs - 1, planner) !== nominalMs) return 'not_succeeded';
  const isProven =
    others.every((span) => !span.isApproximate || hasAllDeadLetters(span, runs)) &&
    countsEveryOccurrence(successes, { ...facts, spans, runs }, planner);
  return isProven ? 'succeeded' : 'unknown';
}

const mayHaveBeenRetried = (nominalMs: number, { spans }: TimeFacts): boolean =>
  spans.some((span) => (span.outcome === 'failed' || span.outcome === 'expired') && overlaps(nominalMs)(span));

/** Whether the day has no time without an outcome, as it has if the task's `ends_at` or `except` was lifted later. */
function countsEveryOccurrence(
  successes: OutcomeSpan,
  { task, spans, runs }: TimeFacts,
  planner: SchedulePlanner,
): boolean {
  const dayOf = ({ fromMs }: OutcomeSpan): number => Math.floor(fromMs / DAY_MS);
  const counted = spans.filter((span) => span.isApproximate && dayOf(span) === dayOf(successes));
  const fromMs = Math.min(...counted.map((span) => span.fromMs));
  const throughMs = Math.max(...counted.map((span) => span.throughMs));
  const isOpen = (run: Execution): boolean => task.openRuns.includes(run.run) && run.isRepeat === undefined;
  const open = runs.filter(isOpen).map((run) => toSingleSpan(nominalMsOf(run)));
  const { schedule } = task.definition;
  const firstDueMs = planner.firstFireFromNominalMs(schedule, fromMs) ?? fromMs;
  const lastDueMs = planner.firstFireFromNominalMs(schedule, throughMs) ?? throughMs;
  const sumCounts = (all: readonly OccurrenceSpan[]): number =>
    all.flatMap((span) => clipSpan(span, fromMs, throughMs + 1)).reduce((sum, { count }) => sum + count, 0);
  return sumCounts([...spans, ...open]) === sumCounts(planner.listOccurrences(schedule, firstDueMs, lastDueMs));
}

function hasAllDeadLetters(span: OutcomeSpan, runs: readonly Execution[]): boolean {
  const isCounted = (run: Execution): boolean =>
    isDeadLetter(run) && outcomeOfRun(run) === span.outcome && overlaps(nominalMsOf(run))(span);
  return runs.filter(isCounted).length >= span.count;
}

const isDeadLetter = ({ state }: Execution): boolean => state === 'failed' || state === 'unknown';
