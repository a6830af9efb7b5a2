import { ArrowRight } from 'lucide-preact';
import { useState } from 'preact/hooks';
import type { ApiClient } from '../api/client.ts';
import type { TaskListWithRuns, TaskWithHealth } from '../api/responses.ts';
import { useFetch } from '../api/use-fetch.ts';
import { Badge, StateBadge } from '../components/badge.tsx';
import { Button } from '../components/button.tsx';
import { HEALTH_STYLES, HealthBadge } from '../components/health-badge.tsx';
import { escapeBidiOverrides, formatTaskLabel } from '../components/names.ts';
import { scopePath } from '../components/namespace.tsx';
import { LINK_POLL_INTERVAL_MS, useUpstreamTask } from './upstream-task.ts';

const DEPENDENTS_READ_MAX = 100;
const COLLAPSED_DEPENDENTS = 6;
const WORST_FIRST: readonly string[] = Object.keys(HEALTH_STYLES);

interface DependencyStripProps {
  readonly client: ApiClient;
  readonly task: TaskWithHealth;
}

/** Shows a task between its upstream tasks and its dependent tasks. Renders nothing if it has neither. */
export function DependencyStrip({ client, task }: DependencyStripProps) {
  const [isExpanded, setExpanded] = useState(false);
  const { key, namespace } = task;
  const after = task.after ?? [];
  const path = key === null ? null : scopePath(namespace ?? '', 'v1/tasks');
  // With `runs`, the list includes the health of each task.
  const query = { upstream: key, runs: 1, order: 'newest', limit: DEPENDENTS_READ_MAX };
  const { value, current } = useFetch<TaskListWithRuns>(client, path, query, LINK_POLL_INTERVAL_MS);
  const page = current ? value : null;
  // A path without a namespace lists the tasks of all namespaces.
  const dependents = (page?.items ?? [])
    .filter((one) => one.namespace === namespace && one.finished_at === null)
    .toReversed()
    .toSorted((one, other) => WORST_FIRST.indexOf(one.health) - WORST_FIRST.indexOf(other.health));
  if (after.length === 0 && dependents.length === 0) return null;
  const shown = isExpanded ? dependents : dependents.slice(0, COLLAPSED_DEPENDENTS);
  return (
    <section class="card dependency-strip" aria-label="Dependencies">
      {after.length === 0 ? null : (
        <>
          <ul aria-label="Upstream tasks">
            {after.map((one) => (
              <UpstreamTask key={one} client={client} namespace={namespace} taskKey={one} />
            ))}
          </ul>
          <ArrowRight size={15} aria-hidden="true" />
        </>
      )}
      <span class="dependency dependency-current">
        <span class="strong">This task</span> <TaskBadge task={task} />
      </span>
      {dependents.length === 0 ? null : (
        <>
          <ArrowRight size={15} aria-hidden="true" />
          <ul aria-label="Dependent tasks">
            {shown.map((one) => (
              <LinkedTask key={one.id} task={one} />
            ))}
            {shown.length < dependents.length ? (
              <li>
                <Button onClick={() => setExpanded(true)}>Show {dependents.length - shown.length} more</Button>
              </li>
            ) : page?.next_cursor == null ? null : (
              <li class="quiet small">Only the newest are shown.</li>
            )}
          </ul>
        </>
      )}
    </section>
  );
}

interface UpstreamTaskProps {
  readonly client: ApiClient;
  readonly namespace: string | null;
  readonly taskKey: string;
}

function UpstreamTask({ client, namespace, taskKey }: UpstreamTaskProps) {
  const task = useUpstreamTask(client, namespace, taskKey);
  if (task !== null && task !== 'missing') return <LinkedTask task={task} />;
  return (
    <li class="dependency">
      <bdi>{escapeBidiOverrides(taskKey)}</bdi> {task === 'missing' ? <Badge tone="bad">missing</Badge> : null}
    </li>
  );
}

type LinkedTaskProps = {
  readonly task: Pick<TaskWithHealth, 'id' | 'key' | 'name' | 'callback' | 'state' | 'health' | 'finished_at'>;
};

function LinkedTask({ task }: LinkedTaskProps) {
  // Links name keys, and all tasks of the strip share their namespace.
  const label = escapeBidiOverrides(task.key ?? formatTaskLabel({ ...task, namespace: null }));
  return (
    <li class="dependency">
      <a href={`#/tasks/${task.id}`} title={label}>
        <bdi>{label}</bdi>
      </a>{' '}
      <TaskBadge task={task} />
    </li>
  );
}

const TaskBadge = ({ task: { health, state, finished_at } }: LinkedTaskProps) =>
  health === 'healthy' && finished_at !== null ? <StateBadge state={state} /> : <HealthBadge health={health} />;
