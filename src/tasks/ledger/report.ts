import type { TaskSummary } from '../task-summary.ts';
import { LEDGER_RETENTION_MS } from './ledger.ts';
import {
  type OccurrenceHistory,
  OUTCOME_CATEGORIES,
  type Outcome,
  type OutcomeCategory,
  type OutcomeSpan,
  resolveOutcomes,
} from './ledger-history.ts';

/** The accounting of a report: counts and exceptions of one task, computed from its occurrence history. */

/** A period of nominal times. `toMs` is exclusive. */
interface Period {
  readonly fromMs: number;
  readonly toMs: number;
}

export interface ReportPeriod extends Period {
  /** The boundaries of the days, in the part of the period that ledgers still retain. */
  readonly boundariesMs: readonly number[];
}

export interface OccurrenceCounts extends Readonly<Record<'due' | OutcomeCategory, number>> {
  readonly outcomes: Readonly<Partial<Record<Outcome, number>>>;
  /** Whether the ledger kept only counts for some of the occurrences. */
  readonly isApproximate: boolean;
}

interface ExceptionSpan extends OutcomeSpan {
  readonly category: 'failed' | 'missed';
}

interface TaskReport {
  readonly total: OccurrenceCounts;
  /** The days that have occurrences. `index` is the position of the day's start in `boundariesMs`. */
  readonly days: readonly { readonly index: number; readonly counts: OccurrenceCounts }[];
  /** The newest ranges of failed and missed occurrences, newest first. */
  readonly exceptions: readonly ExceptionSpan[];
  readonly moreExceptions: number;
  /** The part of the period in which the task existed, but that its ledger does not cover. */
  readonly unknown: Period | null;
}

export const REPORT_EXCEPTIONS_MAX = 20;

/** Builds the report of a task. `nowMs` is when its history was read. */
export function buildTaskReport(
  task: TaskSummary,
  history: OccurrenceHistory,
  period: ReportPeriod,
  nowMs: number,
): TaskReport {
  const spansByDay = resolveOutcomes(history.spans, period.boundariesMs);
  const spans = spansByDay.flat();
  const exceptions = listExceptions(spans);
  // The period was fixed shortly before the history was read, and its own retention limit applies.
  const ledgerSinceMs = history.sinceMs > nowMs - LEDGER_RETENTION_MS ? history.sinceMs : 0;
  const fromMs = Math.max(period.fromMs, task.createdAtMs);
  const toMs = Math.min(period.toMs, Math.max(period.boundariesMs[0] ?? 0, ledgerSinceMs));
  return {
    total: countOccurrences(spans),
    days: spansByDay.flatMap((ofDay, index) =>
      ofDay.length === 0 ? [] : [{ index, counts: countOccurrences(ofDay) }],
    ),
    exceptions: exceptions.slice(-REPORT_EXCEPTIONS_MAX).reverse(),
    moreExceptions: Math.max(0, exceptions.length - REPORT_EXCEPTIONS_MAX),
    unknown: fromMs < toMs ? { fromMs, toMs } : null,
  };
}

/**
 * Selects the failed and missed spans, which must be ordered by their start. Spans with the same outcome are joined if
 * no other outcome lies between them, so that a long outage is one exception.
 */
function listExceptions(spans: readonly OutcomeSpan[]): readonly ExceptionSpan[] {
  const joined: OutcomeSpan[] = [];
  let earlierThroughMs = Number.NEGATIVE_INFINITY;
  for (const span of spans) {
    const last = joined.at(-1);
    if (last?.outcome === span.outcome && earlierThroughMs < last.throughMs) {
      const throughMs = Math.max(last.throughMs, span.throughMs);
      joined[joined.length - 1] = { ...last, ...span, fromMs: last.fromMs, throughMs, count: last.count + span.count };
    } else {
      earlierThroughMs = Math.max(earlierThroughMs, last?.throughMs ?? earlierThroughMs);
      joined.push(span);
    }
  }
  return joined.flatMap((span) => {
    const category = OUTCOME_CATEGORIES[span.outcome];
    return category === 'failed' || category === 'missed' ? { ...span, category } : [];
  });
}

function countOccurrences(spans: readonly OutcomeSpan[]): OccurrenceCounts {
  const outcomes: Partial<Record<Outcome, number>> = {};
  const counts = { due: 0, succeeded: 0, failed: 0, skipped: 0, missed: 0, pending: 0, outcomes, isApproximate: false };
  for (const { outcome, count, isApproximate } of spans) {
    counts.due += count;
    counts[OUTCOME_CATEGORIES[outcome]] += count;
    outcomes[outcome] = (outcomes[outcome] ?? 0) + count;
    counts.isApproximate ||= isApproximate === true;
  }
  return counts;
}
