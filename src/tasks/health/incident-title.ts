import { formatTarget } from '../callbacks/target-filter.ts';
import { describeAttemptError } from '../runs/attempt-errors.ts';
import { formatTaskLabel, type LabelledTask } from '../task-label.ts';
import { describeBlockCause, describeMissingUpstream } from '../upstream/upstream.ts';
import type { CauseKind } from './health-states.ts';

/** The fields of an incident in `GET /v1/health` that its title is made of. */
interface ReportedIncident {
  readonly kind: CauseKind;
  readonly target: string | null;
  readonly limit: string | null;
  readonly cause: string | null;
  readonly job?: string;
  readonly error_type?: string;
  readonly heartbeats_stopped?: boolean;
  readonly outcome_unknown?: boolean;
  readonly interrupted?: boolean;
  readonly long_requests?: string;
  readonly upstream?: string;
  readonly missing_upstream?: string;
  readonly task_count: number;
  readonly tasks: readonly LabelledTask[];
}

/** Names the cause of an incident, for the dashboard and the CLI. The result contains users' text, unescaped. */
export function formatIncident(incident: ReportedIncident): string {
  const { kind, target, limit, job } = incident;
  const name = target === null ? 'the target' : formatTarget(target);
  const subject = job === undefined ? name : `${name}:${job}`;
  const failure = describeFailure(incident);
  const reason = failure === null ? '' : ` (${failure})`;
  switch (kind) {
    case 'missed_deadline':
      return `Success deadline missed: ${describeTasks(incident)}`;
    case 'target_down':
      // There is no outage, but slow start, the retry budget or a backlog window holds the runs.
      if (incident.cause === null) return `Queued for a failing or recovering target: ${name}`;
      return incident.cause === 'timeout' ? `Target not responding in time: ${name}` : `Target down: ${name}${reason}`;
    case 'no_worker':
      return incident.heartbeats_stopped ? `No heartbeat from running jobs: ${name}` : `No worker connected: ${name}`;
    case 'failed_runs':
      // The target was not called.
      if (incident.cause === 'upstream_missing')
        return `Runs failing: ${describeTasks(incident)} (${describeMissingUpstream(incident.missing_upstream)})`;
      if (incident.outcome_unknown) return `Outcome unknown: ${subject}${reason}`;
      return `${job === undefined ? 'Runs' : 'Jobs'} failing: ${subject}${reason}`;
    case 'notification_failed':
      return `Notification not delivered: ${name}${reason}`;
    case 'limit':
      return limit === null ? 'Queued behind the concurrency limit of a group' : `Queued behind limit ${limit}`;
    case 'target_concurrency':
      return incident.long_requests ? `Queued behind long requests: ${name}` : `Concurrency limit reached: ${name}`;
    case 'namespace_quota':
      return 'Queued behind the in-flight quota of a namespace';
    case 'node_concurrency':
      return 'All slots of the nodes are in use';
    case 'scheduling_paused':
      return target === null ? 'All scheduling is paused' : `Jobs paused: ${subject}`;
    case 'no_leader':
      return 'The cluster has no leader';
    case 'no_sender':
      return 'No node is available to send callbacks';
    case 'queued':
      if (incident.upstream === undefined) return 'Runs are late, and the cause is not known';
      return `Blocked by upstream task ${incident.upstream}, which ${describeBlockCause(incident.cause)}`;
  }
}

function describeFailure({ cause, job, error_type, interrupted }: ReportedIncident): string | null {
  if (interrupted) return 'repeatedly interrupted by stopping workers';
  if (error_type !== undefined) return error_type;
  // The status of a job is only a detail of the worker protocol.
  if (cause === null || (job !== undefined && cause.startsWith('HTTP '))) return null;
  return describeAttemptError(cause);
}

function describeTasks({ task_count, tasks: [first] }: ReportedIncident): string {
  return task_count > 1 || first === undefined ? `${task_count} tasks` : formatTaskLabel(first);
}
