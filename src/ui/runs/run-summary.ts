import { describeAttemptError } from '../../tasks/runs/attempt-errors.ts';
import type { WaitReason } from '../../tasks/runs/waits.ts';
import type { Execution } from '../api/responses.ts';
import { formatHandlerMessage, formatStatus } from './run-labels.ts';
import { buildRunTimeline } from './run-timeline.ts';

/** The values that a table of runs shows for one run. */

export interface WaitSummary {
  readonly durationMs: number;
  /** The current reason of a queued run, or else the reason of the longest wait. Null if none was recorded. */
  readonly cause: {
    readonly reason: WaitReason | 'upstream' | 'manual_retry' | null;
    readonly name: string | null;
  } | null;
  /** Whether `cause` explains only a part of `durationMs`. */
  readonly isPartlyExplained: boolean;
}

/** A shorter delay without a recorded reason is ordinary latency. */
const UNEXPLAINED_DELAY_MIN_MS = 1_000;

const toSummary = (durationMs: number, cause: WaitSummary['cause'], explainedMs: number): WaitSummary => ({
  durationMs,
  cause,
  isPartlyExplained: cause !== null && durationMs - explainedMs >= UNEXPLAINED_DELAY_MIN_MS,
});

/** Counts from the due time, because a leader change resets `queued.since`. */
export const summarizeQueuedWait = (
  queued: NonNullable<Execution['queued']>,
  dueAt: string,
  nowMs: number,
): WaitSummary => toSummary(Math.max(0, nowMs - Date.parse(dueAt)), queued, nowMs - Date.parse(queued.since));

/** Sums all the time that a run has spent outside its attempts, with or without a reason. Null if it has not waited. */
export function summarizeWait(execution: Execution, nowMs: number): WaitSummary | null {
  const { queued, waits } = execution;
  const gaps = buildRunTimeline(execution, nowMs).filter(({ kind }) =>
    ['wait', 'unexplained', 'upstream', 'manual_retry'].includes(kind),
  );
  const gapsMs = gaps.reduce((sum, { fromMs, toMs, isOpen }) => sum + Math.max(0, (isOpen ? nowMs : toMs) - fromMs), 0);
  // The recorded waits also cover attempts that are no longer retained.
  const durationMs = Math.max(
    gapsMs,
    waits.reduce((sum, { duration_ms }) => sum + duration_ms, 0),
  );
  if (queued !== null) return toSummary(durationMs, queued, nowMs - Date.parse(queued.since));
  const [longest] = waits.toSorted((a, b) => b.duration_ms - a.duration_ms);
  for (const reason of ['manual_retry', 'upstream'] as const) {
    const sumMs = gaps.reduce((sum, { kind, fromMs, toMs }) => sum + (kind === reason ? toMs - fromMs : 0), 0);
    if (sumMs > (longest?.duration_ms ?? 0)) return toSummary(durationMs, { reason, name: null }, sumMs);
  }
  if (longest !== undefined) return toSummary(durationMs, longest, longest.duration_ms);
  const backoff = gaps.find((span) => span.kind === 'wait');
  if (backoff !== undefined) return toSummary(durationMs, backoff, nowMs - backoff.fromMs);
  return durationMs === 0 ? null : toSummary(durationMs, null, 0);
}

/** Returns the duration of the last attempt, or null if that attempt was not sent or has no reported start yet. */
export function lastAttemptDurationMs({ attempts, state }: Execution, nowMs: number): number | null {
  const last = attempts.at(-1);
  if (last?.started_at == null) return null;
  const endMs = last.ended_at === null ? (state === 'running' ? nowMs : null) : Date.parse(last.ended_at);
  return endMs === null ? null : Math.max(0, endMs - Date.parse(last.started_at));
}

/** Describes the result of the last attempt that was sent and has ended. Returns null if there is none. */
export function describeResult({ attempts }: Execution, target: string | null, isJob = false): string | null {
  const last = attempts.findLast(({ result }) => result !== 'open' && result !== 'withheld');
  if (last === undefined) return null;
  if (last.result === 'lost' && last.error === null) return 'ended by a cancellation or a node failure';
  const message = formatHandlerMessage(last, isJob);
  if (message !== null) return message;
  const parts = [
    !isJob && last.status && formatStatus(last.status, target),
    last.error && describeAttemptError(last.error),
  ];
  return parts.filter(Boolean).join(': ') || null;
}
