/** The health states and their causes, as the API and the metrics name them. */

/** In order of precedence: a task has the first state that applies to it. */
export const HEALTH_STATES = ['overdue', 'failing', 'blocked', 'paused', 'healthy'] as const;
export type HealthState = (typeof HEALTH_STATES)[number];

export const CAUSE_KINDS = [
  'missed_deadline',
  'target_down',
  'no_worker',
  'failed_runs',
  'notification_failed',
  'scheduling_paused',
  'no_leader',
  'no_sender',
  'limit',
  'target_concurrency',
  'node_concurrency',
  'namespace_quota',
  /** A run is late, and the reason is not known. */
  'queued',
] as const;
export type CauseKind = (typeof CAUSE_KINDS)[number];

export const SCHEDULING_PAUSED_WARNING =
  'all scheduling is paused, so no task runs: resume it with "xcron cluster resume"';
