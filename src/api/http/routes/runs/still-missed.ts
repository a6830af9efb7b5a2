import type { SchedulerNode } from '../../../../node/api.ts';
import { overlaps } from '../../../../tasks/occurrences/due-spans.ts';
import { createStatusReader } from '../../../../tasks/occurrences/time-status.ts';
import type { DueSpan } from '../../../../tasks/task.ts';
import type { TaskSummary } from '../../../../tasks/task-summary.ts';
import type { ApiError } from '../../responses/api-error.ts';
import { readAllExecutions, readOccurrences } from './backfill-scan.ts';

/** After this many due times of a range, a backfill counts as a whole, so that a long outage costs no more. */
const SINGLE_CHECKS_MAX = 100;

/** `lastMs` is its last due time. That and `count` are absent if a change of the schedule has removed its times. */
export type MissedRange = DueSpan & { readonly lastMs?: number; readonly count?: number };

/** Removes the due times that are no longer missed from both ends of a skipped range. Returns null if none is left. */
export type RangeTrimmer = (range: DueSpan) => MissedRange | null;

export async function createRangeTrimmer(
  summary: TaskSummary,
  node: SchedulerNode,
  omitsDeadLetters: boolean,
): Promise<RangeTrimmer | ApiError> {
  const { planner } = node;
  const occurrences = await readOccurrences(summary, node);
  if ('failed' in occurrences) return occurrences;
  const { task, history } = occurrences;
  const runs = await readAllExecutions(task, node);
  if ('failed' in runs) return runs;
  const { schedule } = task.definition;
  const readStatus = createStatusReader({ task, runs, ...history }, planner);
  const backfills = [...(task.backfilled ?? []), ...(task.backfills ?? [])].sort((a, b) => a.fromMs - b.fromMs);

  /** A run that failed in an outage and was skipped has no dead letter, so it is in no other list. */
  function isListed(dueAtMs: number): boolean {
    const { status, run } = readStatus(planner.nominalMs(schedule, dueAtMs));
    if (run?.state === 'failed') return status === 'missed' && !omitsDeadLetters;
    const isInDoubt = status === 'unrecorded' || status === 'failed';
    return status === 'missed' || (isInDoubt && !backfills.some(overlaps(dueAtMs)));
  }
  const skipFrom = (atMs: number, checks: number): DueSpan =>
    (checks < SINGLE_CHECKS_MAX ? undefined : backfills.find(overlaps(atMs))) ?? { fromMs: atMs, throughMs: atMs };
  const findNextMs = (afterMs: number): number => planner.nextFireMs(schedule, afterMs) ?? Infinity;

  function countListed({ fromMs, throughMs }: DueSpan): number {
    let count = 0;
    let atMs = fromMs;
    for (let checks = 0; atMs <= throughMs && checks < SINGLE_CHECKS_MAX; checks += 1, atMs = findNextMs(atMs))
      if (isListed(atMs)) count += 1;
    for (const sent of [...backfills, { fromMs: Infinity, throughMs: Infinity }]) {
      const endMs = Math.min(throughMs, sent.fromMs - 1);
      if (atMs <= endMs) for (const span of planner.listOccurrences(schedule, atMs, endMs)) count += span.count;
      atMs = Math.max(atMs, sent.throughMs + 1);
    }
    return count;
  }

  return (range) => {
    const firstMs = findNextMs(range.fromMs - 1);
    // A change of the schedule has removed these times.
    if (firstMs > range.throughMs) return range;
    let fromMs = firstMs;
    for (let checks = 0; fromMs <= range.throughMs && !isListed(fromMs); checks += 1)
      fromMs = findNextMs(skipFrom(fromMs, checks).throughMs);
    if (fromMs > range.throughMs) return null;
    let lastMs = planner.latestFireMs(schedule, fromMs, range.throughMs);
    for (let checks = 0; lastMs > fromMs && !isListed(lastMs); checks += 1)
      lastMs = planner.latestFireMs(schedule, fromMs, Math.max(fromMs, skipFrom(lastMs, checks).fromMs - 1));
    // It ends just before the due time that was sent, so that it can be the exclusive end of a backfill.
    const throughMs = Math.min(range.throughMs, findNextMs(lastMs) - 1);
    return { fromMs, throughMs, lastMs, count: countListed({ fromMs, throughMs }) };
  };
}
