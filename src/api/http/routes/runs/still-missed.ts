import type { SchedulerNode } from '../../../../node/api.ts';
import { overlaps } from '../../../../tasks/occurrences/due-spans.ts';
import { createStatusReader } from '../../../../tasks/occurrences/time-status.ts';
import type { DueSpan } from '../../../../tasks/task.ts';
import type { TaskSummary } from '../../../../tasks/task-summary.ts';
import type { ApiError } from '../../responses/api-error.ts';
import { readAllExecutions, readOccurrences } from './backfill-scan.ts';

/** After this many due times of a range, a backfill counts as a whole, so that a long outage costs no more. */
const SINGLE_CHECKS_MAX = 100;

/** Removes the due times that are no longer missed from both ends of a skipped range. Returns null if none is left. */
export type RangeTrimmer = (range: DueSpan) => DueSpan | null;

export async function createRangeTrimmer(summary: TaskSummary, node: SchedulerNode): Promise<RangeTrimmer | ApiError> {
  const { planner } = node;
  const occurrences = await readOccurrences(summary, node);
  if ('failed' in occurrences) return occurrences;
  const { task, history } = occurrences;
  const runs = await readAllExecutions(task, node);
  if ('failed' in runs) return runs;
  const { schedule } = task.definition;
  const readStatus = createStatusReader({ task, runs, ...history }, planner);
  const backfills = [...(task.backfilled ?? []), ...(task.backfills ?? [])];

  /** A run that failed in an outage and was skipped has no dead letter, so it is in no other list. */
  function isListed(dueAtMs: number): boolean {
    const { status, run } = readStatus(planner.nominalMs(schedule, dueAtMs));
    const isInDoubt = status === 'unrecorded' || (status === 'failed' && run?.state !== 'failed');
    return status === 'missed' || (isInDoubt && !backfills.some(overlaps(dueAtMs)));
  }
  const skipFrom = (atMs: number, checks: number): DueSpan =>
    (checks < SINGLE_CHECKS_MAX ? undefined : backfills.find(overlaps(atMs))) ?? { fromMs: atMs, throughMs: atMs };

  return (range) => {
    const findNextMs = (afterMs: number): number => planner.nextFireMs(schedule, afterMs) ?? Infinity;
    const firstMs = findNextMs(range.fromMs - 1);
    // A change of the schedule has removed these times.
    if (firstMs > range.throughMs) return range;
    let fromMs = firstMs;
    for (let checks = 0; fromMs <= range.throughMs && !isListed(fromMs); checks += 1)
      fromMs = findNextMs(skipFrom(fromMs, checks).throughMs);
    if (fromMs > range.throughMs) return null;
    const lastMs = planner.latestFireMs(schedule, fromMs, range.throughMs);
    let throughMs = lastMs;
    for (let checks = 0; throughMs > fromMs && !isListed(throughMs); checks += 1)
      throughMs = planner.latestFireMs(schedule, fromMs, Math.max(fromMs, skipFrom(throughMs, checks).fromMs - 1));
    return {
      fromMs: fromMs === firstMs ? range.fromMs : fromMs,
      // Like an untrimmed range, it ends just before the due time that was sent.
      throughMs: throughMs === lastMs ? range.throughMs : findNextMs(throughMs) - 1,
    };
  };
}
