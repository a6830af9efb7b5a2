import { parseDuration } from '../../lib/text/duration.ts';
import { formatDuration } from '../../lib/text/format-duration.ts';
import { destinationOf } from '../../tasks/callbacks/destination.ts';
import { DEFAULT_JOB_DEADLINE_MS } from '../../tasks/limits.ts';
import type { ApiClient } from '../api/client.ts';
import type { Execution, ResponseOf, Task } from '../api/responses.ts';
import { useFetch } from '../api/use-fetch.ts';

/** The live status of a run's open attempt. */

type Senders = ResponseOf<'readAttemptActor'>;
export type Sender = Senders['items'][number];

const POLL_INTERVAL_MS = 500;

/** Polls the member that has the run's open attempt. Returns null if there is none, or until it has reported. */
export function useSender(client: ApiClient, run: Execution | null | undefined): Sender | null {
  const attempt = run?.attempts.at(-1);
  const path = run != null && attempt?.result === 'open' ? `v1/debug/actors/${run.task_id}/${run.run}` : null;
  const { value, problem, current } = useFetch<Senders>(client, path, {}, POLL_INTERVAL_MS);
  if (path === null || !current || problem !== null) return null;
  return value?.items.find(({ node_id }) => node_id === attempt?.node_id) ?? null;
}

const formatSeconds = (ms: number): string => formatDuration(Math.max(0, ms < 1_000 ? ms : ms - (ms % 1_000)));

/** Says how long the open attempt has run, and its timeout. Only the sender knows these for an HTTP request. */
export function describeOpenAttempt(run: Execution, task: Task, sender: Sender | null, nowMs: number): string | null {
  const attempt = run.attempts.at(-1);
  if (attempt?.result !== 'open' || run.ended_at !== null) return null;
  const { running_ms, timeout_ms, extensible, rate_limit } = sender?.actors[0]?.context ?? {};
  if (running_ms === undefined && (run.queued != null || rate_limit !== undefined)) return null;
  const ageMs = nowMs - Date.parse(attempt.started_at ?? attempt.claimed_at);
  const age = formatSeconds(typeof running_ms === 'number' ? running_ms : ageMs);
  const elapsed =
    running_ms === undefined && attempt.started_at === null ? `Claimed ${age} ago.` : `Running for ${age}.`;
  const deadline = formatDuration(parseDuration(task.deadline ?? '') ?? DEFAULT_JOB_DEADLINE_MS);
  if (attempt.status !== null) return `${elapsed} Timeout: ${deadline}, extensible by reports.`;
  const isReported = typeof timeout_ms === 'number';
  // An attempt keeps the timeout that it started with.
  const storedMs = attempt.task_version === task.version ? parseDuration(task.timeout) : null;
  const timeoutMs = isReported ? timeout_ms : storedMs;
  if (timeoutMs === null) return `${elapsed} Its timeout is unknown, because the task has changed.`;
  const timeout = formatDuration(timeoutMs);
  if (destinationOf({ callback: run.sent ?? task.callback }).kind === 'worker')
    return `${elapsed} Timeout: ${timeout}, extensible by heartbeats up to ${deadline}.`;
  if (!isReported) return `${elapsed} Timeout: at least ${timeout}.`;
  return `${elapsed} Timeout: ${timeout}${extensible === true ? ', extensible' : ''}.`;
}
