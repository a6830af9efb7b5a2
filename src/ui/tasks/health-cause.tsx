import type { CauseKind } from '../../tasks/health/health-states.ts';
import type { Task } from '../api/responses.ts';
import { limitUrl, targetUrl } from '../route.ts';

const CAUSE_LABELS: Readonly<Record<CauseKind, string>> = {
  missed_deadline: 'missed its deadline',
  target_down: 'target down',
  no_worker: 'no worker',
  failed_runs: 'last run failed',
  notification_failed: 'notification failed',
  scheduling_paused: 'scheduling paused',
  no_leader: 'no leader',
  no_sender: 'no node can send',
  limit: 'limit',
  target_concurrency: 'no slot at target',
  node_concurrency: 'no slot on a node',
  namespace_quota: 'in-flight quota reached',
  queued: 'queued, reason not known',
};

/** Names the cause of a task's health state, and links to the limit or target behind it. */
export function HealthCause({ cause }: { readonly cause: Task['health_cause'] | undefined }) {
  if (cause == null) return null;
  const { kind, name } = cause;
  const label = CAUSE_LABELS[kind];
  if (name === null) return <>{label}</>;
  return kind === 'limit' ? <a href={limitUrl(name)}>{`${label} ${name}`}</a> : <a href={targetUrl(name)}>{label}</a>;
}
