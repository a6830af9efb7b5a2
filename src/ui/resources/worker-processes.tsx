import { Cpu } from 'lucide-preact';
import { parseWorkerTarget } from '../../tasks/callbacks/receiver.ts';
import { formatTarget } from '../../tasks/callbacks/target-filter.ts';
import type { WorkerListResponse, WorkerProcessResponse } from '../api/responses.ts';
import { useFetch } from '../api/use-fetch.ts';
import { Badge } from '../components/badge.tsx';
import { Fetched } from '../components/fetched.tsx';
import { useNamespacedPath } from '../components/namespace.tsx';
import { formatCount } from '../components/numbers.ts';
import { Panel } from '../components/panel.tsx';
import { type Column, Table } from '../components/table.tsx';
import { Timestamp } from '../components/timestamp.tsx';
import type { PageContext } from '../page.ts';
import { runUrl, targetUrl } from '../route.ts';
import { getAppTarget } from './resource-labels.ts';
import { Age, Missing, REFRESH_INTERVAL_MS, SlotUsage } from './resource-parts.tsx';

const JOB_NAMES_SHOWN_MAX = 6;

function JobNames({ jobs }: Pick<WorkerProcessResponse, 'jobs'>) {
  const names = <span class="resource-name">{jobs?.join(', ') ?? 'all'}</span>;
  if (jobs === null || jobs.length <= JOB_NAMES_SHOWN_MAX) return names;
  return (
    <details>
      <summary>{formatCount(jobs.length)} job types</summary>
      {names}
    </details>
  );
}

function RunningJobs({ worker: { runs, running, connected } }: { readonly worker: WorkerProcessResponse }) {
  if (runs[0] === undefined) return <Missing />;
  return (
    <div class="running-jobs">
      {runs.map(({ task_id: taskId, run, job }) => (
        <a key={`${taskId}/${run}`} class="tag" href={runUrl(taskId, run)}>
          {job ?? taskId}
        </a>
      ))}
      {running > runs.length ? <span class="quiet small">and {formatCount(running - runs.length)} more</span> : null}
      {connected ? null : (
        <span class="small tone-bad">
          no heartbeat for <Age since={runs[0].last_heartbeat_at} />
        </span>
      )}
    </div>
  );
}

const COLUMNS: readonly Column<WorkerProcessResponse>[] = [
  {
    title: 'Process',
    sortBy: ({ host, id }) => host ?? id,
    cell: ({ id, host, pid, sdk }) => (
      <span class="resource-name" title={id}>
        <bdi class="strong">{host ?? id}</bdi> {pid === null ? null : <span class="quiet">pid {pid}</span>}
        <bdi class="resource-details small quiet">{sdk}</bdi>
      </span>
    ),
  },
  {
    title: 'State',
    cell: ({ connected, running }) => (
      <Badge tone={connected ? 'good' : running > 0 ? 'bad' : 'idle'}>{connected ? 'connected' : 'disconnected'}</Badge>
    ),
  },
  {
    title: 'App',
    sortBy: (worker) => formatTarget(getAppTarget(worker)),
    cell: (worker) => <a href={targetUrl(getAppTarget(worker))}>{formatTarget(getAppTarget(worker))}</a>,
  },
  { title: 'Job types', cell: ({ jobs }) => <JobNames jobs={jobs} /> },
  { title: 'Running jobs', cell: (worker) => <RunningJobs worker={worker} /> },
  { title: 'Slots', isNumeric: true, cell: ({ running, slots }) => <SlotUsage used={running} slots={slots} /> },
  { title: 'Last heartbeat', isNumeric: true, cell: ({ last_heartbeat_at: at }) => <Timestamp at={at} /> },
];

const NO_PROCESSES = <p class="card-body quiet">No process has polled the current leader recently.</p>;

/** Lists the worker processes of one app, or of all. */
export function WorkerProcesses({ page, target }: { readonly page: PageContext; readonly target?: string }) {
  const app = parseWorkerTarget(target)?.name ?? '';
  const state = useFetch<WorkerListResponse>(
    page.client,
    useNamespacedPath('v1/workers'),
    { app },
    REFRESH_INTERVAL_MS,
  );
  // Other namespaces may have an app of the same name.
  const rows = state.value?.items.filter((worker) => target === undefined || getAppTarget(worker) === target) ?? [];
  return (
    <Panel title="Processes" icon={Cpu} note={state.value?.truncated ? 'too many to list them all' : undefined}>
      <Fetched state={state} lines={3} empty={() => rows.length === 0 && NO_PROCESSES}>
        {() => (
          <Table label="Processes" columns={COLUMNS} rows={rows} keyOf={(one) => `${getAppTarget(one)} ${one.id}`} />
        )}
      </Fetched>
    </Panel>
  );
}
