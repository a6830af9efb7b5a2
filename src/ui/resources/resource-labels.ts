import {
  formatReceiverUrl,
  NOT_CONNECTED_REASON,
  parseWorkerTarget,
  qualifyReceiverName,
} from '../../tasks/callbacks/receiver.ts';
import type { JobTypeResponse, PathLatencyResponse, QueueResponse, TargetUsageResponse } from '../api/responses.ts';
import { pluralize } from '../components/numbers.ts';

/** A path whose p99 latency reaches this value is marked as slow, as in the API's `slow_paths`. */
const SLOW_PATH_MS = 1_000;

export const isSlow = ({ p99_ms }: Pick<PathLatencyResponse, 'p99_ms'>): boolean => (p99_ms ?? 0) >= SLOW_PATH_MS;
export const formatPath = ({ path }: Pick<PathLatencyResponse, 'path'>): string => path ?? 'other paths';

export const getAppTarget = ({ namespace, app }: { readonly namespace: string | null; readonly app: string }): string =>
  formatReceiverUrl(qualifyReceiverName(namespace ?? undefined, app));

/** Counts the queued runs that need a worker now. Paused jobs do not. */
export const countUnpaused = ({ queued, queues }: Pick<TargetUsageResponse, 'queued' | 'queues'>): number =>
  queues.reduce((count, { hold, depth }) => (hold === 'paused' ? count - depth : count), queued ?? 0);

/** Jobs are described without HTTP terms. */
export const HTTP_TERMS = {
  target: 'Target',
  inFlight: 'In flight',
  requests: 'Requests',
  path: 'Path',
  latency: 'Latency',
};
export const JOB_TERMS = { target: 'App', inFlight: 'Running', requests: 'Attempts', path: 'Job', latency: 'Duration' };
export type TargetTerms = typeof HTTP_TERMS;

export interface TargetCondition {
  readonly label: string;
  readonly tone: 'good' | 'warn' | 'bad' | 'idle';
  readonly since: string | null;
}

type ConditionFields =
  'target' | 'state' | 'outages' | 'queued' | 'queues' | 'in_flight' | 'requests' | 'connected_since';

/** Summarizes a target's state. A target counts as up only if it has had requests, or a worker is connected. */
export function describeCondition(usage: Pick<TargetUsageResponse, ConditionFields>): TargetCondition {
  const { target, state, outages, requests, connected_since: connectedSince } = usage;
  if (state === null) return { label: 'unknown', tone: 'idle', since: null };
  const isWorker = parseWorkerTarget(target) !== null;
  const outage = outages.find((one) => one.target === target);
  const since = outage?.since ?? null;
  if (isWorker && connectedSince === null) {
    const isNeeded = countUnpaused(usage) > 0 || Boolean(usage.in_flight);
    return { label: isNeeded ? 'disconnected' : 'not connected', tone: isNeeded ? 'bad' : 'idle', since };
  }
  if (state === 'down' && outage?.reason !== NOT_CONNECTED_REASON) return { label: 'down', tone: 'bad', since };
  if (state === 'returning') return { label: 'recovering', tone: 'warn', since: null };
  const downPaths = outages.filter((one) => one !== outage && one.state === 'down');
  if (downPaths.length > 0) {
    const [earliest = null] = downPaths.flatMap((one) => one.since ?? []).sort();
    return { label: pluralize(downPaths.length, 'path down', 'paths down'), tone: 'bad', since: earliest };
  }
  // `connected_since` restarts with each leader, so it is not shown.
  if (isWorker) return { label: 'connected', tone: 'good', since: null };
  if (requests > 0) return { label: 'up', tone: 'good', since: null };
  return { label: usage.in_flight ? 'no response yet' : 'no requests', tone: 'idle', since: null };
}

const BLOCKER_LABELS: Readonly<Record<NonNullable<QueueResponse['blocked_by']>, string>> = {
  target_concurrency: 'target concurrency',
  task_concurrency: "the task's share of the slots",
  limit_concurrency: 'concurrency limit',
  rate_limit: 'rate limit',
  node_concurrency: 'node concurrency',
  namespace_quota: 'in-flight quota of the namespace',
  target_down: 'circuit breaker',
  retry_budget: 'retry budget or backlog window',
  no_sender: 'scheduling paused, or no node available',
};

/** Describes what blocks a queue. `hasNoWorker` is true if its target is a worker that is not connected. */
export function describeBlocker(
  { blocked_by: blocker, target, job = 'the job', hold, limit }: QueueResponse,
  hasNoWorker = false,
): string {
  if (blocker === null) return 'not blocked';
  if (hold !== undefined) return hold === 'paused' ? `${job} is paused` : `no worker declares ${job}`;
  if (parseWorkerTarget(target) && (blocker === 'target_down' || blocker === 'target_concurrency')) {
    if (hasNoWorker) return 'no worker connected';
    if (blocker === 'target_concurrency') return 'all workers busy';
  }
  if (blocker === 'limit_concurrency' && limit === null) return 'group concurrency';
  return BLOCKER_LABELS[blocker];
}

/** Returns the filter of the Runs page that selects a job type. */
export const toJobTypeFilter = (type: JobTypeResponse) =>
  type.has_endpoint
    ? { name: `${type.app}:${type.job}`, job: type.job }
    : { target: getAppTarget(type), job: type.job };
