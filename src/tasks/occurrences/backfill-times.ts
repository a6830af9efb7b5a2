/** Selects the due times that a backfill sends, by their status. */

import { type BackfillSpan, type Execution, nominalMsOf } from '../execution.ts';
import type { OccurrenceHistory } from '../ledger/ledger-history.ts';
import { BACKFILL_SPANS_MAX } from '../limits.ts';
import type { TaskSummary } from '../task-summary.ts';
import { overlaps } from './due-spans.ts';
import { hasReachedMaxRuns, type TimeContext } from './due-times.ts';
import { createStatusReader, type TimeStatus } from './time-status.ts';

export interface BackfillRequest {
  readonly fromMs: number;
  /** The exclusive end of the range. */
  readonly toMs: number;
  readonly again: boolean;
  /** Also selects the due times that have failed. */
  readonly failed?: boolean;
}

export interface BackfillScan {
  /** The due times to run. Each span starts and ends on a due time. */
  readonly spans: readonly BackfillSpan[];
  readonly count: number;
  /** The number of due times that were skipped because they have already run or will run anyway. */
  readonly ranAlready: number;
  /** How many of `ranAlready` have failed. */
  readonly failed: number;
  /** The number of due times that were skipped because no record shows whether they have run. */
  readonly unknown: number;
  /** Where the next scan continues. Null if the scan is complete. */
  readonly nextFromMs: number | null;
  /** The last due time scanned, or null if that due time was skipped. */
  readonly lastMs: number | null;
  /** Set if the scan found due times from before this change of the expression. They may have run at other times. */
  readonly crossesChangeAtMs?: number;
}

interface ScanContext extends TimeContext {
  readonly limit: number;
  readonly history: OccurrenceHistory;
}

export const EMPTY_BACKFILL_SCAN: BackfillScan = {
  spans: [],
  count: 0,
  ranAlready: 0,
  failed: 0,
  unknown: 0,
  nextFromMs: null,
  lastMs: null,
};

/**
 * Scans a range for due times that have not run, continuing from `before` and stopping after `limit` due times.
 * `newest` holds the latest runs, newest first.
 */
export function scanBackfillDueTimes(
  task: TaskSummary,
  newest: readonly Execution[],
  request: BackfillRequest,
  context: ScanContext,
  before: BackfillScan = EMPTY_BACKFILL_SCAN,
): BackfillScan {
  const { fromMs, toMs, again } = request;
  const { nowMs, planner, limit, history } = context;
  // Due times that are still pending are sent by the schedule, not by the backfill.
  const endMs = Math.min(toMs, nowMs + 1, findPendingFromMs(task));
  const taken = task.backfills ?? [];
  const readStatus = createStatusReader({ ...history, task, runs: newest }, planner);
  // A run's id contains its due time, so a due time keeps its nominal time even if the schedule now gives it another.
  const nominalByDue = new Map(
    newest.filter(({ trigger }) => trigger !== 'manual').map((run) => [run.scheduledAtMs, nominalMsOf(run)]),
  );
  const spans = [...before.spans];
  let { count, ranAlready, failed, unknown, lastMs } = before;
  const stopAt = (nextFromMs: number | null): BackfillScan => {
    const { changedAtMs } = task.ledger ?? {};
    const crosses = !again && changedAtMs !== undefined && spans.some((span) => span.fromMs <= changedAtMs);
    const scan = { spans, count, ranAlready, failed, unknown, nextFromMs, lastMs };
    return crosses ? { ...scan, crossesChangeAtMs: changedAtMs } : scan;
  };
  let atMs = planner.nextFireMs(task.definition.schedule, (before.nextFromMs ?? fromMs) - 1);
  for (; atMs !== null && atMs < endMs; atMs = planner.nextFireMs(task.definition.schedule, atMs)) {
    const dueAtMs = atMs;
    if (count + ranAlready + unknown >= limit) return stopAt(dueAtMs);
    const nominalMs = planner.nominalMs(task.definition.schedule, dueAtMs);
    const records = [...new Set([nominalMs, nominalByDue.get(dueAtMs) ?? nominalMs])].map(readStatus);
    const omitted = taken.some(overlaps(dueAtMs))
      ? 'open'
      : records.find(({ status }) => !isSent(status, request))?.status;
    if (omitted !== undefined) {
      if (omitted === 'unrecorded') unknown += 1;
      else ranAlready += 1;
      if (omitted === 'failed') failed += 1;
      lastMs = null;
      continue;
    }
    // A repetition that is sent again keeps its number, and therefore its ids.
    const repetition = again ? undefined : records[0]?.repetition;
    const last = spans.at(-1);
    const extendsLastSpan =
      last?.throughMs === lastMs && last.repetition === repetition && !taken.some(overlaps(last.throughMs, dueAtMs));
    if (extendsLastSpan) spans[spans.length - 1] = { ...last, throughMs: dueAtMs };
    else if (spans.length === BACKFILL_SPANS_MAX) return stopAt(dueAtMs);
    else spans.push({ fromMs: dueAtMs, throughMs: dueAtMs, ...(repetition && { repetition }) });
    count += 1;
    lastMs = dueAtMs;
  }
  return stopAt(null);
}

const isSent = (status: TimeStatus, { again, failed = false }: BackfillRequest): boolean =>
  again ? status !== 'open' : status === 'missed' || (failed && status === 'failed');

/** Returns the time from which the schedule may still send due times, or Infinity. */
function findPendingFromMs(task: TaskSummary): number {
  if (task.state !== 'scheduled') return Infinity;
  // A task at its `max_runs` regains a due time if its waiting run is skipped.
  const mayRegainTime = hasReachedMaxRuns(task) && task.awaitingRuns !== undefined;
  return task.nextAtMs ?? (mayRegainTime ? (task.lastScheduledAtMs ?? Infinity) + 1 : Infinity);
}
