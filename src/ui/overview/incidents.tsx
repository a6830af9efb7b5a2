import { CircleCheck, Siren } from 'lucide-preact';
import { useState } from 'preact/hooks';
import { formatIncident } from '../../tasks/health/incident-title.ts';
import { LONG_REQUEST_ADVICE } from '../../tasks/health/long-requests.ts';
import { adviseOnTimeouts } from '../../tasks/health/timeout-advice.ts';
import { UNKNOWN_OUTCOME_ADVICE } from '../../tasks/runs/failure-reason.ts';
import type { ApiClient } from '../api/client.ts';
import type { HealthReport, Incident, Task } from '../api/responses.ts';
import { useFetch } from '../api/use-fetch.ts';
import { Button } from '../components/button.tsx';
import { HealthBadge } from '../components/health-badge.tsx';
import { escapeBidiOverrides, formatTaskLabel } from '../components/names.ts';
import { formatCount } from '../components/numbers.ts';
import { Panel } from '../components/panel.tsx';
import { SkeletonLines } from '../components/placeholders.tsx';
import { formatStartTime } from '../components/relative-time.ts';
import { type Column, Table } from '../components/table.tsx';
import { TaskName } from '../components/task-name.tsx';
import { Timestamp } from '../components/timestamp.tsx';
import { failuresUrl } from '../route.ts';
import { FailureActions } from '../runs/failure-actions.tsx';
import { toSharedQuery } from '../runs/run-query.ts';
import { Excerpt } from '../runs/run-table.tsx';
import { useUpstreamTask } from '../tasks/upstream-task.ts';
import { hasOwnFilter, incidentUrl, toDeadLetterFilter } from './incident-links.ts';

const COLLAPSED_ROWS = 8;
const NAMED_TASKS_MAX = 3;
const TASK_POLL_INTERVAL_MS = 10_000;

interface IncidentsPanelProps {
  readonly client: ApiClient;
  readonly report: HealthReport | null;
  /** Whether the node could not confirm the report. */
  readonly isStale: boolean;
  readonly onChange: () => void;
}

/** Lists the incidents by cause, worst first. Only a current and complete report can show that there are none. */
export function IncidentsPanel({ client, report, isStale, onChange }: IncidentsPanelProps) {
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
          columns={buildColumns(client, onChange)}
          rows={isExpanded ? incidents : incidents.slice(0, COLLAPSED_ROWS)}
          keyOf={keyOf}
        />
      ) : isStale ? (
        <p class="card-body quiet">Unknown: the node has no current data.</p>
      ) : report === null ? (
        <SkeletonLines lines={2} />
      ) : report.truncated ? (
        <p class="card-body quiet">Unknown: the cluster has too many unhealthy tasks to check them all.</p>
      ) : (
        <p class="status-line">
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

const keyOf = (incident: Incident): string =>
  JSON.stringify([
    incident.kind,
    incident.target,
    incident.limit,
    incident.job,
    incident.error_type ?? [incident.cause, incident.reason],
    incident.outcome_unknown,
    incident.heartbeats_stopped,
    incident.upstream,
    incident.missing_upstream,
  ]);

type CauseProps = Pick<IncidentsPanelProps, 'client' | 'onChange'> & { readonly incident: Incident };

const formatTitle = (incident: Incident): string => escapeBidiOverrides(formatIncident(incident));

function DeadLetterActions({ client, incident, onChange }: CauseProps) {
  const title = formatTitle(incident);
  const filter = toDeadLetterFilter(incident);
  return (
    <>
      <a class="small quiet" href={failuresUrl(filter)} aria-label={`Failed runs: ${title}`}>
        Failed runs
      </a>
      {hasOwnFilter(incident) && (
        <FailureActions
          client={client}
          filter={toSharedQuery(filter, Date.now())}
          description={title}
          onDone={onChange}
        />
      )}
    </>
  );
}

function Cause({ client, incident, onChange }: CauseProps) {
  const advice = incident.outcome_unknown
    ? UNKNOWN_OUTCOME_ADVICE
    : (adviseOnTimeouts(incident) ?? (incident.long_requests && LONG_REQUEST_ADVICE[incident.long_requests]));
  const upstream = useUpstreamTask(client, incident.tasks[0]?.namespace, incident.upstream);
  const href = upstream === null || upstream === 'missing' ? incidentUrl(incident) : `#/tasks/${upstream.id}`;
  return (
    <div class="incident-cause">
      <a class="row-link" href={href}>
        {formatTitle(incident)}
      </a>
      {incident.kind === 'failed_runs' && incident.job !== undefined && (
        <HandlerMessage client={client} incident={incident} />
      )}
      {advice && <span class="small quiet">{advice}</span>}
      {incident.dead_letters ? <DeadLetterActions client={client} incident={incident} onChange={onChange} /> : null}
    </div>
  );
}

/** An incident groups jobs by the type of their error, so this is the message of only one of them. */
function HandlerMessage({ client, incident }: { readonly client: ApiClient; readonly incident: Incident }) {
  const [first] = incident.tasks;
  const { value } = useFetch<Task>(client, first === undefined ? null : `v1/tasks/${first.id}`, {}, 0);
  const message = value?.last_run?.error_message;
  return <Excerpt text={message && incident.task_count > 1 ? `For example, ${message}` : message} />;
}

/** Splits the count if the tasks have different states. */
const formatTaskCount = ({ health, task_count, blocked }: Incident): string =>
  health === 'failing' && blocked > 0
    ? `${formatCount(task_count - blocked)} failing, ${formatCount(blocked)} blocked`
    : formatCount(task_count);

/** Marks a task that is paused. The health report does not include the state of a task. */
function PausedMark({ client, taskId }: { readonly client: ApiClient; readonly taskId: string }) {
  const { value } = useFetch<Task>(client, `v1/tasks/${taskId}`, {}, TASK_POLL_INTERVAL_MS);
  return value?.state === 'paused' ? <span class="quiet"> (paused)</span> : null;
}

function AffectedTasks({ client, incident }: { readonly client: ApiClient; readonly incident: Incident }) {
  const { kind, tasks, task_count } = incident;
  // The jobs of one type share their label, and so do the unnamed tasks of one route.
  const labels = tasks.map(formatTaskLabel);
  const named = tasks.filter((task, at) => at === labels.indexOf(formatTaskLabel(task))).slice(0, NAMED_TASKS_MAX);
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

const buildColumns = (client: ApiClient, onChange: () => void): readonly Column<Incident>[] => [
  { title: 'Cause', cell: (incident) => <Cause client={client} incident={incident} onChange={onChange} /> },
  { title: 'Health', cell: ({ health }) => <HealthBadge health={health} /> },
  { title: 'Affected', cell: (incident) => <AffectedTasks client={client} incident={incident} /> },
  { title: 'Tasks', isNumeric: true, cell: formatTaskCount },
  { title: 'Queued', isNumeric: true, cell: ({ queued }) => formatCount(queued) },
  { title: 'Since', isNumeric: true, cell: ({ since }) => <Timestamp at={since} format={formatStartTime} /> },
];
