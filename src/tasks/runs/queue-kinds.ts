/** The kinds of queues and the reasons for waiting, as the API and the metrics name them. */

/**
 * - `first_attempt`: runs that have not reached their target yet.
 * - `retry`: later attempts.
 * - `unchecked`: runs whose policies (deadline, overlap, misfire) the scheduler has yet to evaluate.
 * - `circuit_breaker`: runs that an open circuit breaker holds, and jobs that are on hold.
 */
export const QUEUE_KINDS = ['first_attempt', 'retry', 'unchecked', 'circuit_breaker'] as const;
export type QueueKind = (typeof QUEUE_KINDS)[number];

export const WAIT_REASONS = [
  /** The target has as many requests in flight as its concurrency allows. */
  'target_concurrency',
  /** The task has used up its share of the target's slots. */
  'task_concurrency',
  'limit_concurrency',
  'rate_limit',
  /** The namespace has as many requests in flight as its quota allows. */
  'namespace_quota',
  /** The namespace has used up its share of the slots of all nodes (`--max-in-flight`). */
  'node_concurrency',
  'target_down',
  /** No request on the route succeeds, so the route gets only a few retries a second. */
  'retry_budget',
  /** Scheduling or the job type is paused, or every node is drained or unreachable. */
  'no_sender',
] as const;
export type WaitReason = (typeof WAIT_REASONS)[number];

/** Why jobs are on hold: their type or worker name is paused, or no connected worker declares their type. */
export const JOB_HOLD_REASONS = ['paused', 'undeclared'] as const;
export type JobHoldReason = (typeof JOB_HOLD_REASONS)[number];
