import type { ComponentChildren } from 'preact';
import { isReceiverUrl } from '../../tasks/callbacks/receiver.ts';
import { formatWaitDuration } from '../../tasks/runs/waits.ts';
import type { Execution, TaskWithHealth } from '../api/responses.ts';
import { HEALTH_STYLES } from '../components/health-badge.tsx';
import { pluralize } from '../components/numbers.ts';
import { formatStartTime } from '../components/relative-time.ts';
import { useNow } from '../components/timestamp.tsx';
import { limitUrl, targetUrl } from '../route.ts';
import { WaitCause } from '../runs/wait-cause.tsx';

/** Explains why a task is not healthy, and what its queued runs wait for. Renders nothing if there is neither. */
export function TaskStatus({ task, runs }: { readonly task: TaskWithHealth; readonly runs: readonly Execution[] }) {
  const nowMs = useNow();
  const { health, health_since, health_cause } = task;
  const queued = [task, ...runs].flatMap((one) => one.queued ?? []);
  const [oldest] = queued.toSorted((a, b) => Date.parse(a.since) - Date.parse(b.since));
  if (health_cause === null && oldest === undefined) return null;
  const { tone, icon: Icon } = HEALTH_STYLES[health_cause === null ? 'blocked' : health];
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
              {describeHealthCause(health_cause)}.
              {health === 'overdue' && task.state === 'paused' ? ' The task is paused.' : ''}
            </p>
          )}
          {oldest === undefined ? null : (
            <p>
              {queued.length === 1 ? 'A run' : `The oldest of ${pluralize(queued.length, 'run', 'runs')}`} has been
              queued {formatWaitDuration(Math.max(0, nowMs - Date.parse(oldest.since)))}{' '}
              <WaitCause reason={oldest.reason} name={oldest.name} />.
            </p>
          )}
        </div>
      </div>
    </section>
  );
}

function describeHealthCause({ kind, name }: NonNullable<TaskWithHealth['health_cause']>): ComponentChildren {
  const link = (noun: string, toUrl = targetUrl) =>
    name === null
      ? `its ${noun}`
      : [
          `${noun} `,
          <a key={name} href={toUrl(name)}>
            {name}
          </a>,
        ];
  switch (kind) {
    case 'missed_deadline':
      return 'no run succeeded before the success deadline';
    case 'target_down':
      return [link('target'), ' is down'];
    case 'no_worker':
      return [link('worker'), ' is not connected'];
    case 'failed_runs':
      return name !== null && isReceiverUrl(name)
        ? 'the latest attempt failed'
        : ['the latest request to ', link('target'), ' failed'];
    case 'notification_failed':
      return 'this notification was not delivered';
    case 'scheduling_paused':
      return name === null ? 'all scheduling is paused' : ['this job of ', link('worker'), ' is paused'];
    case 'no_leader':
      return <a href="#/cluster">the cluster has no leader</a>;
    case 'no_sender':
      return <a href="#/cluster">no node is available to send</a>;
    case 'limit':
      return [link('limit', limitUrl), ' is exhausted'];
    case 'target_concurrency':
      return [link('target'), ' has no free slot'];
    case 'namespace_quota':
      return 'the namespace has reached its in-flight quota';
    case 'node_concurrency':
      return <a href="#/cluster">the nodes have no free slot</a>;
    case 'queued':
      return 'a due run has not been sent';
  }
}
