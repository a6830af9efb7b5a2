import { formatDuration } from '../../lib/text/format-duration.ts';
import { EXPIRY_ERRORS } from '../../tasks/runs/attempt-errors.ts';
import { describeDeferral, describeWait, type Wait } from '../../tasks/runs/waits.ts';
import type { Attempt, Execution } from '../api/responses.ts';
import { awaitsUpstream, hasUpstream } from './upstream-wait.ts';

/** Divides the lifetime of a run into spans. Time for which the node recorded no reason is labelled as such. */

/** The shortest time without a recorded reason that is shown. Shorter delays are normal. */
const UNEXPLAINED_MIN_MS = 1_000;

export type TimelineSpan = {
  readonly fromMs: number;
  readonly toMs: number;
  /** The span has not ended. */
  readonly isOpen?: true;
} & (
  | { readonly kind: 'wait'; readonly reason: Wait['reason'] | null; readonly name: string | null }
  | { readonly kind: 'unexplained' | 'not_retained' | 'upstream' | 'manual_retry' }
  | { readonly kind: 'attempt'; readonly attempt: Attempt }
);

/** When the run could first start. A manual or backfill run starts when it is requested. */
export const getRunStartMs = ({ trigger, scheduled_at, created_at }: Execution): number =>
  Date.parse(trigger === 'schedule' ? scheduled_at : created_at);

/** Whether the attempt has tried to send its request, or will. */
export const hasMadeRequest = (attempt: Attempt): boolean =>
  attempt.result === 'withheld'
    ? describeDeferral(attempt) !== null
    : attempt.started_at !== null || !EXPIRY_ERRORS.some((error) => error === attempt.error);

const sumDurations = (waits: readonly Wait[]): number => waits.reduce((sum, wait) => sum + wait.duration_ms, 0);

/** Waits are sums per reason. They are laid out in their stored order, and end where the request starts. */
export function buildRunTimeline(run: Execution, nowMs: number): readonly TimelineSpan[] {
  const spans: TimelineSpan[] = [];
  let atMs = getRunStartMs(run);
  const skipTo = (toMs: number, kind: 'unexplained' | 'not_retained' | 'manual_retry' = 'unexplained'): void => {
    if (kind === 'not_retained' || toMs - atMs >= UNEXPLAINED_MIN_MS)
      spans.push({ kind, fromMs: atMs, toMs: Math.max(atMs, toMs) });
    atMs = Math.max(atMs, toMs);
  };
  const { attempts, queued, next_attempt_at: nextAttemptAt, ended_at: endedAt } = run;
  const retriedAtMs = run.manual_retry === undefined ? Number.NEGATIVE_INFINITY : Date.parse(run.manual_retry.at);
  // An attempt precedes the release only if the run failed while it waited, and was retried.
  const awaitUpstream = (untilMs: number, isOpen = false): void => {
    const toMs = run.released_at == null ? untilMs : Math.min(untilMs, Date.parse(run.released_at));
    if (!hasUpstream(run) || toMs <= atMs) return;
    spans.push({ kind: 'upstream', fromMs: atMs, toMs, ...(isOpen && { isOpen }) });
    atMs = toMs;
  };
  for (const [index, attempt] of attempts.entries()) {
    const { waits = [], result, number, claimed_at, started_at, ended_at } = attempt;
    const sentMs = Date.parse(started_at ?? (result === 'withheld' ? ended_at : null) ?? claimed_at);
    // The waits of an attempt can begin before the release, if xcron was down when the run became ready.
    awaitUpstream(Math.min(Date.parse(claimed_at), sentMs - sumDurations(waits)));
    const [backoffs, others] = [true, false].map((is) => waits.filter(({ reason }) => (reason === 'backoff') === is));
    if (number > (attempts[index - 1]?.number ?? 0) + 1) skipTo(sentMs - sumDurations(waits), 'not_retained');
    // Only the last manual retry is recorded, but an automatic retry would have a backoff.
    const wasRetried =
      attempts[index - 1]?.result === 'failed' ? backoffs?.length === 0 : index > 0 && retriedAtMs <= sentMs;
    if (wasRetried) skipTo(Math.min(retriedAtMs, sentMs - sumDurations(waits)), 'manual_retry');
    const add = ({ reason, name, duration_ms }: Wait): void => {
      spans.push({ kind: 'wait', reason, name, fromMs: atMs, toMs: atMs + duration_ms });
      atMs += duration_ms;
    };
    backoffs?.forEach(add);
    skipTo(sentMs - sumDurations(others ?? []));
    others?.forEach(add);
    if (result === 'open' && queued != null) break;
    const toMs = Math.max(atMs, ended_at === null ? nowMs : Date.parse(ended_at));
    spans.push({ kind: 'attempt', attempt, fromMs: atMs, toMs, ...(result === 'open' ? { isOpen: true } : {}) });
    atMs = toMs;
  }
  awaitUpstream(endedAt === null ? nowMs : Date.parse(endedAt), awaitsUpstream(run));
  if (attempts.length > 0) skipTo(retriedAtMs, 'manual_retry');
  if (endedAt !== null) skipTo(Date.parse(endedAt));
  const isDelayed = attempts.at(-1)?.result === 'failed' || describeDeferral(attempts.at(-1) ?? {}) !== null;
  const isBackoff = run.state === 'waiting' && isDelayed && nextAttemptAt !== null;
  if (isBackoff && Date.parse(nextAttemptAt) > atMs) {
    const toMs = Date.parse(nextAttemptAt);
    spans.push({
      kind: 'wait',
      reason: 'backoff',
      name: null,
      fromMs: atMs,
      toMs,
      ...(toMs > nowMs ? { isOpen: true } : {}),
    });
    atMs = toMs;
  }
  if (queued != null) {
    const { reason, name } = queued;
    spans.push({ kind: 'wait', reason, name, fromMs: atMs, toMs: Math.max(atMs, nowMs), isOpen: true });
  }
  return spans;
}

/** Explains the delay before the run's first request: "queued 45 s behind limit `warehouse-db`". Null if there was none. */
export function describeStartDelay(spans: readonly TimelineSpan[]): string | null {
  const firstSent = spans.findIndex(
    (span) =>
      span.kind === 'attempt' && (span.attempt.result !== 'withheld' || describeDeferral(span.attempt) !== null),
  );
  const before = firstSent < 0 ? spans : spans.slice(0, firstSent);
  if (before.some(({ kind }) => kind === 'not_retained')) return null;
  const sums = new Map<string, Wait>();
  let unexplainedMs = 0;
  let upstreamMs = 0;
  for (const span of before) {
    const durationMs = span.toMs - span.fromMs;
    if (span.kind === 'wait' && span.reason !== null) {
      const { reason, name } = span;
      const key = JSON.stringify([reason, name]);
      sums.set(key, { reason, name, duration_ms: durationMs + (sums.get(key)?.duration_ms ?? 0) });
    } else if (span.kind === 'upstream') upstreamMs += durationMs;
    else if (span.kind !== 'attempt') unexplainedMs += durationMs;
  }
  const parts = [...sums.values()].map(describeWait);
  if (upstreamMs > 0) parts.unshift(`waited ${formatDuration(upstreamMs)} for upstream tasks`);
  if (unexplainedMs >= UNEXPLAINED_MIN_MS)
    parts.push(`waited ${formatDuration(unexplainedMs)} for which no reason was recorded`);
  return parts.length === 0 ? null : parts.join(', and ');
}
