import { CircleCheck, Siren } from 'lucide-preact';
import { useState } from 'preact/hooks';
import type { ApiClient } from '../api/client.ts';
import type { HealthReport, Incident, Task } from '../api/responses.ts';
import { useFetch } from '../api/use-fetch.ts';
import { Button } from '../components/button.tsx';
import { HealthBadge } from '../components/health-badge.tsx';
import { formatCount } from '../components/numbers.ts';
import { Panel } from '../components/panel.tsx';
import { SkeletonLines } from '../components/placeholders.tsx';
import { formatStartTime } from '../components/relative-time.ts';
import { type Column, Table } from '../components/table.tsx';
import { TaskName } from '../components/task-name.tsx';
import { Timestamp } from '../components/timestamp.tsx';
import { describeIncident, findDeadLettersUrl } from './incident-labels.ts';
import { MissingData } from './missing-data.tsx';

const COLLAPSED_ROWS = 8;
const NAMED_TASKS_MAX = 3;
const TASK_POLL_INTERVAL_MS = 10_000;

interface IncidentsPanelProps {
  readonly client: ApiClient;
  readonly report: HealthReport | null;
  /** Whether the node could not confirm the report. */
  readonly isStale: boolean;
}

/** Lists the incidents by cause, worst first. Only a current and complete report can show that there are none. */
export function IncidentsPanel({ client, report, isStale }: IncidentsPanelProps) {
  const [isExpanded, setExpanded] = useState(false);
  const incidents = report?.incidents ?? [];
  const count = `${report?.truncated ? 'at least ' : ''}${incidents.length}${isStale ? ', last known' : ''}`;
  return (
    <Panel
      title="Incidents"
      icon={Siren}
      note={incidents.length === 0 ? undefined : count}
      actions={
        <a class="row-link" href="#/failed?since=yesterday">
          Failures since yesterday
        </a>
      }
    >
      {incidents.length > 0 ? (
        <Table
          label="Incidents"
          columns={buildColumns(client)}
          rows={isExpanded ? incidents : incidents.slice(0, COLLAPSED_ROWS)}
          keyOf={({ kind, target, limit, cause }) => JSON.stringify([kind, target, limit, cause])}
        />
      ) : isStale ? (
        <MissingData />
      ) : report === null ? (
        <SkeletonLines lines={2} />
      ) : report.truncated ? (
        <p class="card-body quiet">Unknown: the cluster has too many unhealthy tasks to check them all.</p>
      ) : (
        <p class="no-incidents">
          <CircleCheck size={16} class="tone-good" aria-hidden="true" />
          No incidents: no task is overdue, failing or blocked.
        </p>
      )}
      {isExpanded || incidents.length <= COLLAPSED_ROWS ? null : (
        <div class="card-foot">
          <Button onClick={() => setExpanded(true)}>Show all {incidents.length}</Button>
        </div>
      )}
    </Panel>
  );
}

function Cause({ incident }: { readonly incident: Incident }) {
  const { title, href } = describeIncident(incident);
  const deadLettersUrl = findDeadLettersUrl(incident);
  return (
    <span class="member">
      <a class="row-link" href={href}>
        {title}
      </a>
      {deadLettersUrl === null ? null : (
        <a class="small quiet" href={deadLettersUrl} aria-label={`Dead letters: ${title}`}>
          Dead letters
        </a>
      )}
    </span>
  );
}

/** Marks a task that is paused. The health report does not include the state of a task. */
function PausedMark({ client, taskId }: { readonly client: ApiClient; readonly taskId: string }) {
  const { value } = useFetch<Task>(client, `v1/tasks/${taskId}`, {}, TASK_POLL_INTERVAL_MS);
  return value?.state === 'paused' ? <span class="quiet"> (paused)</span> : null;
}

function AffectedTasks({ client, incident }: { readonly client: ApiClient; readonly incident: Incident }) {
  const { kind, tasks, task_count } = incident;
  const named = tasks.slice(0, NAMED_TASKS_MAX);
  return (
    <span class="incident-tasks">
      {named.map((task) => (
        <a key={task.id} href={`#/tasks/${task.id}`}>
          <TaskName task={task} />
          {kind === 'missed_deadline' ? <PausedMark client={client} taskId={task.id} /> : null}
        </a>
      ))}
      {task_count > named.length ? (
        <span class="quiet small">+{formatCount(task_count - named.length)} more</span>
      ) : null}
    </span>
  );
}

const buildColumns = (client: ApiClient): readonly Column<Incident>[] => [
  { title: 'Cause', cell: (incident) => <Cause incident={incident} /> },
  { title: 'Health', cell: ({ health }) => <HealthBadge health={health} /> },
  { title: 'Affected', cell: (incident) => <AffectedTasks client={client} incident={incident} /> },
  { title: 'Tasks', isNumeric: true, cell: ({ task_count }) => formatCount(task_count) },
  { title: 'Queued', isNumeric: true, cell: ({ queued }) => formatCount(queued) },
  { title: 'Since', isNumeric: true, cell: ({ since }) => <Timestamp at={since} format={formatStartTime} /> },
];
