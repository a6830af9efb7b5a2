import { LATE_AFTER_MS } from '../../tasks/limits.ts';
import {
  describeDeferral,
  describeWait,
  describeWaitCause,
  describeWithheld,
  formatWaitDuration,
  RUN_WAIT_REASONS,
  WITHHELD_CAUSES,
} from '../../tasks/runs/waits.ts';
import { escapeControlCharacters } from '../../text/untrusted-text.ts';
import { getArrayField, getJsonField, getStringField } from '../client/task-responses.ts';

/** Explains the delays of a run from its JSON. The node may be newer than the CLI, so an unknown reason is shown as is. */

const timeOf = (json: unknown, field: string): number => Date.parse(getStringField(json, field));
const readCause = (json: unknown) => ({
  reason: RUN_WAIT_REASONS.find((reason) => reason === getJsonField(json, 'reason')) ?? null,
  name: getStringField(json, 'name') || null,
});

/** Describes the `queued` field of a task or a run. Returns an empty string if it is not queued. */
export function describeQueued(json: unknown): string {
  const queued = getJsonField(json, 'queued');
  if (queued == null) return '';
  const cause = readCause(queued);
  const reason = getStringField(queued, 'reason');
  return `${cause.reason === null && reason !== '' ? reason : describeWaitCause(cause)}, due since ${getStringField(queued, 'since')}`;
}

/** Returns one line for each attempt that was delayed or withheld, and one if the run is queued now. */
export function describeRunDelays(execution: unknown): readonly string[] {
  const run = `Run ${getStringField(execution, 'run')}`;
  const attempts = getArrayField(execution, 'attempts');
  const isScheduled = getStringField(execution, 'trigger') === 'schedule';
  const dueAtMs = timeOf(execution, isScheduled ? 'scheduled_at' : 'created_at');
  const lines = attempts.flatMap((attempt, index) => {
    const number = getStringField(attempt, 'number');
    // NaN if the previous attempt is no longer retained.
    const fromMs = number === '1' ? dueAtMs : Math.max(dueAtMs, timeOf(attempts[index - 1], 'ended_at'));
    const facts = describeAttempt(attempt, fromMs, attempts[index - 1]);
    return facts.length === 0 ? [] : [`${run}, attempt ${number}: ${facts.join('; ')}`];
  });
  const queued = describeQueued(execution);
  return [...lines, ...(queued === '' ? [] : [`${run} is queued ${queued}`])].map(escapeControlCharacters);
}

const readDeferral = (attempt: unknown): string | null =>
  describeDeferral({ deferred: getJsonField(attempt, 'deferred'), interrupted: getJsonField(attempt, 'interrupted') });

function describeAttempt(attempt: unknown, fromMs: number, previous: unknown): readonly string[] {
  const deferral = readDeferral(attempt);
  const isWithheld = deferral === null && getStringField(attempt, 'result') === 'withheld';
  const sentAtMs = timeOf(attempt, isWithheld ? 'ended_at' : 'started_at');
  let unrecordedMs = (Number.isNaN(sentAtMs) ? timeOf(attempt, 'claimed_at') : sentAtMs) - fromMs;
  const facts: string[] = [];
  for (const wait of getArrayField(attempt, 'waits')) {
    const { reason, name } = readCause(wait);
    const durationMs = Number(getJsonField(wait, 'duration_ms'));
    unrecordedMs -= durationMs;
    const duration = formatWaitDuration(durationMs);
    if (reason === null) facts.push(`queued ${duration} (${getStringField(wait, 'reason')})`);
    // The wait after a deferral is stored as a backoff, although nothing has failed.
    else if (reason === 'backoff' && readDeferral(previous) !== null)
      facts.push(
        `waited ${duration} after the ${getStringField(previous, 'deferred') === 'snoozed' ? 'snooze' : 'deferral'}`,
      );
    else facts.push(describeWait({ reason, name, duration_ms: durationMs }));
  }
  if (unrecordedMs > LATE_AFTER_MS) facts.push(`delayed ${formatWaitDuration(unrecordedMs)} with no recorded reason`);
  if (!isWithheld) return deferral === null ? facts : [...facts, deferral];
  const reason = getStringField(attempt, 'withheld_reason');
  const cause = WITHHELD_CAUSES.find((known) => known === reason) ?? null;
  return [...facts, `not sent: ${cause === null && reason !== '' ? reason : describeWithheld(cause)}`];
}
