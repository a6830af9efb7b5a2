import type { Attempt, Execution } from '../api/responses.ts';
import { formatDateTime, formatDateTimeWithZone } from '../components/relative-time.ts';
import { formatElapsed, startDelayMs } from './run-labels.ts';

/** Explains what delayed a run and for how long, as far as its timestamps show. */

/** The shortest start delay that the dashboard explains. Shorter delays are normal. */
export const START_DELAY_THRESHOLD_MS = 1_000;

const formatTime = (at: string): string => formatDateTime(Date.parse(at)).slice(11);

/**
 * Describes when a run was due and how much later it was sent. `earlier` is the previous run, if this run may have
 * waited for it to finish.
 */
export function describeRunStart(run: Execution, earlier: Execution | null): string {
  const { trigger, scheduled_at, created_at, attempts } = run;
  const isDue = trigger === 'schedule';
  const beganAt = isDue ? scheduled_at : created_at;
  const what = isDue ? 'Due' : trigger === 'manual' ? 'Started manually' : 'Backfill requested';
  const began = `${what} at ${formatDateTimeWithZone(Date.parse(beganAt))}`;
  const lateMs = startDelayMs(beganAt, attempts);
  if (lateMs === null) return `${began}.`;
  if (lateMs < START_DELAY_THRESHOLD_MS) return `${began}, sent ${formatElapsed(Math.max(0, lateMs))} later.`;
  return `${began}, sent ${formatElapsed(lateMs)} late${explainDelay(beganAt, attempts[0], earlier)}.`;
}

function explainDelay(beganAt: string, first: Attempt | undefined, earlier: Execution | null): string {
  if (first === undefined) return '';
  const [dueMs, claimedMs] = [Date.parse(beganAt), Date.parse(first.claimed_at)];
  const endedMs = earlier?.ended_at == null ? 0 : Date.parse(earlier.ended_at);
  if (endedMs > dueMs && endedMs <= claimedMs)
    return `: run ${earlier?.run} was still in progress until ${formatTime(earlier?.ended_at ?? '')}`;
  const heldMs = first.started_at === null ? 0 : Date.parse(first.started_at) - Math.max(claimedMs, dueMs);
  // Any remaining delay occurred before the claim.
  return heldMs < START_DELAY_THRESHOLD_MS
    ? ''
    : `: ${first.node_id} held it for ${formatElapsed(heldMs)} before it could send it`;
}

/** Describes when an attempt was sent, and how long after the previous attempt. */
export function describeSendTime({ started_at }: Attempt, before: Attempt | undefined): string {
  if (started_at === null) return 'not sent yet, or send time unknown';
  const sent = `sent at ${formatTime(started_at)}`;
  if (before?.ended_at == null) return sent;
  return `${sent}, ${formatElapsed(Date.parse(started_at) - Date.parse(before.ended_at))} after the previous attempt`;
}
