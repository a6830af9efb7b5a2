import type { ComponentChildren } from 'preact';
import { formatDuration } from '../../lib/text/format-duration.ts';
import { LONG_REQUEST_ADVICE } from '../../tasks/health/long-requests.ts';
import { UNKNOWN_OUTCOME_ADVICE } from '../../tasks/runs/failure-reason.ts';
import { describeMissingUpstream } from '../../tasks/upstream/upstream.ts';
import type { Execution, TaskWithHealth } from '../api/responses.ts';
import { Alert } from '../components/alert.tsx';
import { wasNeverSent } from '../components/badge.tsx';
import { HEALTH_STYLES } from '../components/health-badge.tsx';
import { isolateBidi } from '../components/names.ts';
import { pluralize } from '../components/numbers.ts';
import { formatStartTime } from '../components/relative-time.ts';
import { useNow } from '../components/timestamp.tsx';
import { failuresUrl, limitUrl, runsUrl, targetUrl } from '../route.ts';
import { WaitCause } from '../runs/wait-cause.tsx';
import { describeHealthCause, isLatestFailureUnknown, type Subject } from './health-cause.ts';

const adviseOnMissingUpstream = (key: string | undefined): string =>
  `${describeMissingUpstream(key && isolateBidi(key))}. Create it again and retry the run, or change “Runs after”`;

interface TaskStatusProps {
  readonly task: TaskWithHealth;
  readonly runs: readonly Execution[];
}

/** Explains why a task is not healthy, and what its queued runs wait for. Renders nothing if there is neither. */
export function TaskStatus({ task, runs }: TaskStatusProps) {
  const nowMs = useNow();
  const { health, health_since, health_cause } = task;
  const queued = [task, ...runs].flatMap((one) => one.queued ?? []);
  const [oldest] = queued.toSorted((a, b) => Date.parse(a.since) - Date.parse(b.since));
  if (health_cause === null && oldest === undefined) return <NeverSentAlert task={task} />;
  const { tone, icon: Icon } = HEALTH_STYLES[health_cause === null ? 'blocked' : health];
  // Such a run has not called the target that the cause names.
  const lacksUpstream = health_cause?.kind === 'failed_runs' && task.last_run?.error === 'upstream_missing';
  // The alert about the target gives the start of an outage.
  const since =
    health_since === null || health_cause?.kind === 'target_down'
      ? ''
      : ` since ${formatStartTime(Date.parse(health_since), nowMs)}`;
  return (
    <section class={`notice notice-${tone}`} aria-label="Health">
      <div class="task-status">
        <Icon size={15} aria-hidden="true" />
        <div>
          {health_cause === null ? null : (
            <p>
              <strong>{`${health.charAt(0).toUpperCase()}${health.slice(1)}${since}:`}</strong>{' '}
              {lacksUpstream
                ? adviseOnMissingUpstream(health_cause.missing_upstream)
                : describeHealthCause(health_cause, runs).map(renderPart)}
              .{health === 'overdue' && task.state === 'paused' ? ' The task is paused.' : ''}
            </p>
          )}
          {isLatestFailureUnknown(runs) && (
            <p>
              {UNKNOWN_OUTCOME_ADVICE} <a href={failuresUrl({ task: task.id })}>Resolve the run</a>
            </p>
          )}
          {oldest === undefined ? null : (
            <p>
              {queued.length === 1 ? 'A run' : `The oldest of ${pluralize(queued.length, 'run', 'runs')}`} has been
              queued {formatDuration(Math.max(0, nowMs - Date.parse(oldest.since)))}{' '}
              <WaitCause reason={oldest.reason} name={oldest.name} />.
            </p>
          )}
          {health_cause?.long_requests && <p>{LONG_REQUEST_ADVICE[health_cause.long_requests]}</p>}
        </div>
      </div>
    </section>
  );
}

function NeverSentAlert({ task }: Pick<TaskStatusProps, 'task'>) {
  if (!wasNeverSent(task)) return null;
  return (
    <Alert kind="warn" title="The task has ended, and was never sent">
      <a href={runsUrl({ task: task.id }, 'missed')}>Show its missed runs</a>
    </Alert>
  );
}

function renderPart(part: string | Subject): ComponentChildren {
  if (typeof part === 'string') return part;
  const { kind, label } = part;
  return <a href={kind === 'cluster' ? '#/cluster' : kind === 'limit' ? limitUrl(label) : targetUrl(label)}>{label}</a>;
}
