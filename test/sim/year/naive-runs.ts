import type { TaskDraft } from '../../../src/tasks/decide/command.ts';

/**
 * A naive model of which due times of a task are sent, computed from a plain list. It shares no logic with xcron's
 * scheduler.
 */

/**
 * An event in the model's timeline. At a `look`, the node polls for due times: `nowMs` is its own clock, which may be
 * wrong, and `trueMs` is true time.
 */
export type TimelineEvent =
  | { readonly kind: 'look'; readonly nowMs: number; readonly trueMs: number }
  /** The node restarted. Runs that were in flight when it was killed are sent again. */
  | { readonly kind: 'restart'; readonly killedMs: number; readonly trueMs: number }
  /** The clock was stepped back to `nowMs`, after being wrong since `sinceMs`. */
  | { readonly kind: 'set-back'; readonly nowMs: number; readonly sinceMs: number };

const LATE_MS = 10_000;

/** A contiguous range of excluded days, on which the task does not fire. */
export interface ExcludedPeriod {
  readonly fromMs: number;
  readonly untilMs: number;
}

export function modelSentRuns(
  { misfire, misfireMax = 100, overlap, maxRuns = Number.POSITIVE_INFINITY, endsAtMs }: TaskDraft,
  excluded: ExcludedPeriod | null,
  dueMs: readonly number[],
  responseTimeMs: number,
  timeline: readonly TimelineEvent[],
): readonly number[] {
  const sent = new Set<number>();
  let takenThroughMs = Number.NEGATIVE_INFINITY;
  /** Index of the first due time after `takenThroughMs`. */
  let first = 0;
  let openUntilMs = Number.NEGATIVE_INFINITY;

  const poll = (nowMs: number, trueMs: number): void => {
    for (;;) {
      while ((dueMs[first] ?? Number.POSITIVE_INFINITY) <= takenThroughMs) first += 1;
      const waiting: number[] = [];
      for (let at = first; (dueMs[at] ?? Number.POSITIVE_INFINITY) <= nowMs; at += 1)
        if (!sent.has(dueMs[at] ?? 0)) waiting.push(dueMs[at] ?? 0);
      const missed = waiting.filter((atMs) => atMs < nowMs - LATE_MS);
      const isOpen = openUntilMs > trueMs;
      if (waiting.length === 0 || sent.size >= (maxRuns ?? Number.POSITIVE_INFINITY)) return;
      if (isOpen && overlap === 'skip') {
        takenThroughMs = nowMs;
        return;
      }
      const isExcluded = excluded !== null && excluded.fromMs <= nowMs && nowMs < excluded.untilMs;
      const hasEnded = (isExcluded ? excluded.untilMs : nowMs) > (endsAtMs ?? Number.POSITIVE_INFINITY);
      if ((misfire === 'skip' || hasEnded) && missed.length > 0) {
        takenThroughMs = missed.at(-1) ?? nowMs;
        continue;
      }
      if ((isExcluded && missed.length > 0) || (isOpen && overlap === 'queue')) return;
      const wantsAll = misfire === 'all' && overlap !== 'skip' && overlap !== 'replace';
      const kept = wantsAll ? (misfireMax ?? 100) : 1;
      const next = overlap === 'queue' && !wantsAll ? waiting.at(-1) : (missed.slice(-kept)[0] ?? waiting[0]);
      takenThroughMs = next ?? nowMs;
      sent.add(takenThroughMs);
      openUntilMs = trueMs + responseTimeMs;
    }
  };

  for (const event of timeline) {
    if (event.kind === 'look') poll(event.nowMs, event.trueMs);
    else if (event.kind === 'restart') {
      if (openUntilMs > event.killedMs) openUntilMs = event.trueMs + responseTimeMs;
    } else {
      takenThroughMs = Math.max(event.sinceMs, ...[...sent].filter((atMs) => atMs <= event.nowMs));
      first = 0;
    }
  }
  return [...sent];
}
