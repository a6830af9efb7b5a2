import { formatDuration } from '../../lib/text/format-duration.ts';
import type { LongRequestCause } from '../health/long-requests.ts';

/** Why a run was not sent earlier: the stored form, the API form and the wording that the CLI and the dashboard share. */

export const RUN_WAIT_REASONS = [
  'target_concurrency',
  'task_concurrency',
  'limit_concurrency',
  'node_concurrency',
  'namespace_quota',
  'rate_limit',
  'circuit_breaker',
  'retry_budget',
  'no_worker',
  'overlap',
  'backoff',
  'paused',
  'no_leader',
  'no_sender',
] as const;
export type WaitReason = (typeof RUN_WAIT_REASONS)[number];

/** A wait as the API returns it. `name` is the limit or the target, if the reason has one. */
export interface Wait {
  readonly reason: WaitReason;
  readonly name: string | null;
  readonly duration_ms: number;
}

/** A wait in log entries and rows. A tuple is short and has only one JSON encoding (I4). */
export type StoredWait = readonly [reason: WaitReason, durationMs: number, name?: string];

/** The live status of a run that is due and whose request is not in flight. A null `reason` is not known. */
export interface QueuedStatus {
  readonly reason: WaitReason | null;
  readonly name: string | null;
  readonly sinceMs: number;
  /** Set if the run waits for a slot behind long requests. */
  readonly longRequests?: LongRequestCause | undefined;
}

/**
 * The leader and the sender each store the waits of an attempt only if they add up to this. Until then the waits are in
 * memory, so those on an earlier leader or a lost node have no recorded reason. Neither do a stall of the leader and the
 * wait for a worker's next poll.
 */
export const RECORDED_WAIT_MIN_MS = 500;

export const toWait = ([reason, durationMs, name]: StoredWait): Wait => ({
  reason,
  name: name ?? null,
  duration_ms: durationMs,
});

export const totalWaitMs = (waits: readonly StoredWait[]): number => waits.reduce((sum, [, ms]) => sum + ms, 0);

export const withDuration = ([reason, , name]: StoredWait, durationMs: number): StoredWait =>
  name === undefined ? [reason, durationMs] : [reason, durationMs, name];

/** Sums the waits per reason and name, in the order of their first appearance. */
export function sumWaits(waits: readonly StoredWait[]): readonly StoredWait[] {
  const sums: StoredWait[] = [];
  for (const wait of waits) {
    const index = sums.findIndex(([reason, , name]) => reason === wait[0] && name === wait[2]);
    if (index < 0) sums.push(wait);
    else sums[index] = withDuration(wait, wait[1] + (sums[index]?.[1] ?? 0));
  }
  return sums;
}

/** Rounds the waits down, and shortens the last ones until the total is at most `maxMs`. */
export function capWaits(waits: readonly StoredWait[], maxMs: number): readonly StoredWait[] {
  let remainingMs = maxMs;
  const capped: StoredWait[] = [];
  for (const wait of waits) {
    const durationMs = Math.floor(Math.min(wait[1], remainingMs));
    if (durationMs <= 0) continue;
    remainingMs -= durationMs;
    capped.push(withDuration(wait, durationMs));
  }
  return capped;
}

/** Describes the cause as a phrase that follows "queued": "behind limit `warehouse-db`". */
export function describeWaitCause({
  reason,
  name,
}: Pick<Wait, 'name'> & { readonly reason: WaitReason | null }): string {
  const named = (noun: string): string => (name === null ? `its ${noun}` : `${noun} \`${name}\``);
  switch (reason) {
    case 'target_concurrency':
      return `for a slot at ${named('target')}`;
    case 'task_concurrency':
      return `for the task's share of the slots at ${named('target')}`;
    case 'limit_concurrency':
      return name === null ? 'behind the concurrency limit of its group' : `behind ${named('limit')}`;
    case 'node_concurrency':
      return 'for a slot on a node';
    case 'namespace_quota':
      return 'behind the in-flight quota of its namespace';
    case 'rate_limit':
      return `behind ${named('rate limit')}`;
    case 'circuit_breaker':
      return `behind the circuit breaker of ${named('target')}`;
    case 'retry_budget':
      return `for the retry budget or backlog window of ${named('target')}`;
    case 'no_worker':
      return name === null ? 'with no worker connected' : `with no worker connected to \`${name}\``;
    case 'overlap':
      return 'behind an earlier run of the task';
    case 'backoff':
      return 'in retry backoff';
    case 'paused':
      return 'during a pause';
    case 'no_leader':
      return 'while xcron was down or had no leader';
    case 'no_sender':
      return 'with no node available to send';
    case null:
      return 'for an unknown reason';
  }
}

/** Describes a wait: "queued 45 s behind limit `warehouse-db`". */
export const describeWait = (wait: Wait): string =>
  `${wait.reason === 'backoff' ? 'waited' : 'queued'} ${formatDuration(wait.duration_ms)} ${describeWaitCause(wait)}`;

/** Why a node returned a claim without sending the request. Each text follows "not sent: ". */
const WITHHELD_DESCRIPTIONS = {
  task_changed: 'the task was changed',
  paused: 'the task or all scheduling was paused',
  shutdown: 'the node was shutting down',
  no_lease: 'the node had no confirmation from the leader',
  misfire: 'the node missed the due time',
  expired: 'the run had expired',
  slot_timeout: 'the wait for a slot timed out',
  queue_full: "the node's queue for the target was full",
  no_worker: 'no worker was connected to the node',
  worker_declined: 'the worker did not take the job',
} as const;
export type WithheldCause = keyof typeof WITHHELD_DESCRIPTIONS;
export const WITHHELD_CAUSES = Object.keys(WITHHELD_DESCRIPTIONS) as readonly WithheldCause[];

export const describeWithheld = (cause: WithheldCause | null): string =>
  cause === null ? 'the reason was not recorded' : WITHHELD_DESCRIPTIONS[cause];

/** Takes the fields of an attempt in the API. Returns null if no worker has returned it. */
export function describeDeferral(attempt: {
  readonly deferred?: unknown;
  readonly interrupted?: unknown;
}): string | null {
  if (attempt.interrupted === true) return 'interrupted: its worker was stopping';
  if (attempt.deferred === 'snoozed') return 'snoozed by its handler';
  return attempt.deferred === 'rejected' ? 'deferred: the worker rejected the payload' : null;
}
