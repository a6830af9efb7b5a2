import { maskEchoedUrl } from '../../tasks/notifications/url-setting.ts';
import { isSuccessResponse } from '../../tasks/runs/outcome.ts';
import { RECORDED_WAIT_MIN_MS, totalWaitMs, type WithheldCause } from '../../tasks/runs/waits.ts';
import type { AttemptReport } from '../rpc/messages.ts';
import type { CallbackOutcome, WithheldReason } from './http/callback.ts';
import type { InFlightAttempt } from './in-flight-attempts.ts';

/**
 * The reasons for which a withheld run is retried without delay. For example, a worker connected to another node may be
 * able to take the run.
 */
const IMMEDIATE_RETRY_REASONS: ReadonlySet<WithheldReason> = new Set(['may_not_send', 'given_back', 'no_receiver']);

/**
 * Converts the sender's outcome to the form that is reported to the leader. `isJob` means that the target may accept
 * the run and report later.
 */
export function toAttemptOutcome(outcome: CallbackOutcome, isJob: boolean): AttemptReport['outcome'] {
  // If the attempt is still open, this node's term has ended, and the lease goes into the log as after a failover.
  if (outcome.kind === 'leased') return { kind: 'lost' };
  if (outcome.kind === 'lease-expired') return { kind: 'silent', isHandedOut: true, isOverdue: outcome.isOverdue };
  if (outcome.kind === 'withheld') return { kind: 'withheld', changed: IMMEDIATE_RETRY_REASONS.has(outcome.reason) };
  // No report follows a status of `or_status`, so it ends the run.
  const isAccepted = isJob && outcome.kind === 'response' && isSuccessResponse(outcome) && outcome.status < 300;
  return isAccepted ? { ...outcome, isAccepted } : outcome;
}

/** Keeps a node's alert URL out of the log. An error page or a redirect can repeat it. */
export function maskOutcome(outcome: CallbackOutcome, url: string): CallbackOutcome {
  if (outcome.kind === 'error') return { ...outcome, detail: maskEchoedUrl(outcome.detail, url) };
  if (outcome.kind !== 'response') return outcome;
  const { output: _, excerpt, ...rest } = outcome;
  return { ...rest, excerpt: excerpt && maskEchoedUrl(excerpt, url) };
}

/** The causes that the sender knows by itself. For the other reasons, the dispatcher knows why it has refused. */
const SENDER_CAUSES: Readonly<Partial<Record<WithheldReason, WithheldCause>>> = {
  target_line_full: 'queue_full',
  no_receiver: 'no_worker',
  given_back: 'worker_declined',
  waited_too_long: 'slot_timeout',
  closed: 'shutdown',
};

/** Adds to a report what the attempt has waited for on this node, and why it was withheld. */
export function explainReport(
  report: AttemptReport,
  outcome: CallbackOutcome,
  { waits, withheldCause }: InFlightAttempt,
): AttemptReport {
  const cause = outcome.kind === 'withheld' ? (SENDER_CAUSES[outcome.reason] ?? withheldCause) : undefined;
  const hasWaited = waits !== undefined && totalWaitMs(waits) >= RECORDED_WAIT_MIN_MS;
  if (cause === undefined && !hasWaited) return report;
  const explained = cause && report.outcome.kind === 'withheld' ? { ...report.outcome, cause } : report.outcome;
  return { ...report, outcome: { ...explained, ...(hasWaited && { waits }) } };
}

/**
 * Whether this outcome frees the target's slot immediately. The slot of an accepted job is freed only on commit,
 * because a named limit has to count the run until it ends.
 */
export const outcomeFreesSlot = (outcome: AttemptReport['outcome']): boolean =>
  outcome.kind === 'response' ? outcome.isAccepted !== true : outcome.kind === 'error' || outcome.kind === 'withheld';
