import type { WaitReason } from '../../tasks/runs/waits.ts';
import type { Execution } from '../api/responses.ts';
import { describeAttemptError } from '../tasks/run-labels.ts';

/** The values that a table of runs shows for one run. */

export interface WaitSummary {
  readonly durationMs: number;
  /** The current reason of a queued run, or else the reason of the longest wait. Null if none was recorded. */
  readonly cause: { readonly reason: WaitReason | null; readonly name: string | null } | null;
  /** The number of further reasons that `durationMs` includes. */
  readonly otherReasons: number;
}

/** A shorter delay without a recorded reason is ordinary latency. */
const UNEXPLAINED_DELAY_MIN_MS = 1_000;

export const summarizeQueuedWait = (queued: NonNullable<Execution['queued']>, nowMs: number): WaitSummary => ({
  durationMs: Math.max(0, nowMs - Date.parse(queued.since)),
  cause: queued,
  otherReasons: 0,
});

/** Summarizes the wait of a run. Returns null if the run has not waited. */
export function summarizeWait(execution: Execution, nowMs: number): WaitSummary | null {
  const { queued, waits, attempts, trigger, scheduled_at } = execution;
  if (queued !== null) return summarizeQueuedWait(queued, nowMs);
  const [longest] = waits.toSorted((a, b) => b.duration_ms - a.duration_ms);
  if (longest !== undefined) {
    const durationMs = waits.reduce((sum, { duration_ms }) => sum + duration_ms, 0);
    return { durationMs, cause: longest, otherReasons: waits.length - 1 };
  }
  // A backfill run is due in the past, and the first attempts of a run with many retries are not retained.
  if (trigger === 'backfill' || attempts[0]?.number !== 1) return null;
  const startedAt = attempts.find(({ started_at }) => started_at !== null)?.started_at;
  const durationMs = startedAt == null ? 0 : Date.parse(startedAt) - Date.parse(scheduled_at);
  return durationMs < UNEXPLAINED_DELAY_MIN_MS ? null : { durationMs, cause: null, otherReasons: 0 };
}

/** Returns the duration of the last attempt, or null if that attempt was not sent or has no reported start yet. */
export function lastAttemptDurationMs({ attempts, state }: Execution, nowMs: number): number | null {
  const last = attempts.at(-1);
  if (last?.started_at == null) return null;
  const endMs = last.ended_at === null ? (state === 'running' ? nowMs : null) : Date.parse(last.ended_at);
  return endMs === null ? null : Math.max(0, endMs - Date.parse(last.started_at));
}

/** Describes the result of the last attempt that was sent and has ended. Returns null if there is none. */
export function describeResult({ attempts }: Execution): string | null {
  const last = attempts.findLast(({ result }) => result !== 'open' && result !== 'withheld');
  if (last === undefined) return null;
  if (last.result === 'lost') return 'the sending node failed';
  const parts = [last.status && `HTTP ${last.status}`, last.error && describeAttemptError(last.error)];
  return parts.filter(Boolean).join(': ') || null;
}
