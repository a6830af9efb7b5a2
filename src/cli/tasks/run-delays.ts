import { formatDuration } from '../../lib/text/format-duration.ts';
import { LATE_AFTER_MS } from '../../tasks/limits.ts';
import {
  describeDeferral,
  describeWait,
  describeWaitCause,
  describeWithheld,
  RUN_WAIT_REASONS,
  WITHHELD_CAUSES,
} from '../../tasks/runs/waits.ts';
import type { ReceivedAttempt, ReceivedRun } from '../client/task-responses.ts';

/** Explains the delays of a run. The node may be newer than the CLI, so an unknown reason is shown as is. */

/** Returns NaN for a missing timestamp. */
const toMs = (timestamp: string | null | undefined): number => Date.parse(timestamp ?? '');

/** Describes the `queued` field of a task or a run. Returns an empty string if it is not queued. */
export function describeQueued(queued: ReceivedRun['queued']): string {
  if (queued == null) return '';
  const { reason = null, name = null, since = '' } = queued;
  const isKnown = reason === null || RUN_WAIT_REASONS.includes(reason);
  return `${isKnown ? describeWaitCause({ reason, name }) : reason}, due since ${since}`;
}

/** The waits of the first attempt begin before the release, if xcron was down when the run became ready. */
function findUpstreamWaitEndMs({ released_at, attempts: [first] = [] }: ReceivedRun): number {
  const releasedAtMs = toMs(released_at);
  const waitedMs = (first?.waits ?? []).reduce((sum, { duration_ms = 0 }) => sum + duration_ms, 0);
  const sentAtMs = toMs(first?.started_at ?? first?.ended_at ?? first?.claimed_at);
  // An attempt precedes the release only if the run failed while it waited, and was retried.
  return sentAtMs >= releasedAtMs ? Math.min(releasedAtMs, sentAtMs - waitedMs) : releasedAtMs;
}

/** Returns one line for each attempt that was delayed or withheld, and one if the run is queued now. */
export function describeRunDelays(execution: ReceivedRun, hasWorker: boolean): readonly string[] {
  const { run = '', attempts = [] } = execution;
  const openedAt = execution.trigger === 'schedule' ? execution.scheduled_at : execution.created_at;
  const dueAtMs = execution.released_at == null ? toMs(openedAt) : findUpstreamWaitEndMs(execution);
  // A dead letter is not due until it is retried. Only the last manual retry is recorded, so any earlier gap between
  // attempts may have ended with one too.
  const retriedAtMs = execution.manual_retry === undefined ? dueAtMs : toMs(execution.manual_retry.at);
  const lines = attempts.flatMap((attempt, index) => {
    const previous = attempts[index - 1] ?? {};
    // NaN if the previous attempt is no longer retained.
    const fromMs = attempt.number === 1 ? dueAtMs : Math.max(dueAtMs, retriedAtMs, toMs(previous.ended_at));
    const facts = describeAttempt(attempt, fromMs, previous, hasWorker);
    return facts.length === 0 ? [] : [`Run ${run}, attempt ${attempt.number ?? ''}: ${facts.join('; ')}`];
  });
  const upstreamWaitMs = dueAtMs - toMs(openedAt);
  if (upstreamWaitMs > LATE_AFTER_MS)
    lines.unshift(`Run ${run} waited ${formatDuration(upstreamWaitMs)} for its upstream tasks`);
  const queued = describeQueued(execution.queued);
  return queued === '' ? lines : [...lines, `Run ${run} is queued ${queued}`];
}

function describeAttempt(
  attempt: ReceivedAttempt,
  fromMs: number,
  previous: ReceivedAttempt,
  hasWorker: boolean,
): readonly string[] {
  const deferral = describeDeferral(attempt);
  const isWithheld = deferral === null && attempt.result === 'withheld';
  // After a change of leader, the start of a polled job may be the time of the election, so only its claim is reliable.
  const startedAt = hasWorker ? attempt.claimed_at : attempt.started_at;
  const sentAt = isWithheld ? attempt.ended_at : startedAt;
  let unrecordedMs = toMs(sentAt ?? attempt.claimed_at) - fromMs;
  const facts: string[] = [];
  for (const { reason, name = null, duration_ms = Number.NaN } of attempt.waits ?? []) {
    unrecordedMs -= duration_ms;
    const duration = formatDuration(duration_ms);
    if (reason === undefined || !RUN_WAIT_REASONS.includes(reason)) facts.push(`queued ${duration} (${reason ?? ''})`);
    // The wait after a deferral is stored as a backoff, although nothing has failed.
    else if (reason === 'backoff' && describeDeferral(previous) !== null)
      facts.push(`waited ${duration} after the ${previous.deferred === 'snoozed' ? 'snooze' : 'deferral'}`);
    else facts.push(describeWait({ reason, name, duration_ms }));
  }
  if (unrecordedMs > LATE_AFTER_MS) facts.push(`delayed ${formatDuration(unrecordedMs)} with no recorded reason`);
  if (!isWithheld) return deferral === null ? facts : [...facts, deferral];
  const { withheld_reason: cause = null } = attempt;
  const isKnown = cause === null || WITHHELD_CAUSES.includes(cause);
  return [...facts, `not sent: ${isKnown ? describeWithheld(cause) : cause}`];
}
