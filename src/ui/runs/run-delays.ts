import { formatDuration } from '../../lib/text/format-duration.ts';
import { isPreRequestError } from '../../tasks/runs/attempt-errors.ts';
import type { Attempt, Execution } from '../api/responses.ts';
import { formatDateTime, formatDateTimeWithZone } from '../components/relative-time.ts';
import { startDelayMs } from './run-labels.ts';
import { buildRunTimeline, describeStartDelay, getRunStartMs } from './run-timeline.ts';
import { isTrialRun } from './upstream-wait.ts';

const formatTime = (at: string): string => formatDateTime(Date.parse(at)).slice(11);
const startVerbOf = (error: string | null): string => (isPreRequestError(error) ? 'attempted' : 'sent');

/** Describes when a run was due, and what it waited for before its first request. */
export function describeRunStart(run: Execution, nowMs: number): string {
  const { trigger, attempts } = run;
  const startMs = getRunStartMs(run);
  const manual = isTrialRun(run) ? 'Trial of the chain requested' : 'Started manually';
  const due = `Due at ${formatDateTimeWithZone(Date.parse(run.scheduled_at))}`;
  const what = trigger === 'manual' ? manual : `${due}. Backfill requested`;
  const start = trigger === 'schedule' ? due : `${what} at ${formatDateTimeWithZone(startMs)}`;
  const delay = describeStartDelay(buildRunTimeline(run, nowMs));
  if (delay !== null) return `${start}, ${delay}.`;
  const lateMs = startDelayMs(new Date(startMs).toISOString(), attempts);
  if (lateMs === null) return `${start}.`;
  return `${start}, ${startVerbOf(attempts[0]?.error ?? null)} ${formatDuration(Math.max(0, lateMs))} later.`;
}

/** Describes when an attempt was sent, and how long after the previous attempt. */
export function describeSendTime(startedAt: string, before: Attempt | undefined, error: string | null): string {
  const sent = `${startVerbOf(error)} at ${formatTime(startedAt)}`;
  if (before?.ended_at == null) return sent;
  return `${sent}, ${formatDuration(Date.parse(startedAt) - Date.parse(before.ended_at))} after the previous attempt`;
}
