import { useState } from 'preact/hooks';
import { formatWholeSeconds } from '../../lib/text/format-duration.ts';
import { formatTarget } from '../../tasks/callbacks/target-filter.ts';
import type { RequestProblem } from '../api/problem.ts';
import type { JobTypeListResponse, JobTypeResponse } from '../api/responses.ts';
import { useFetch } from '../api/use-fetch.ts';
import { SchedulingPausedAlert, useSchedulingPaused } from '../cluster/scheduling-paused.tsx';
import { ProblemAlert } from '../components/alert.tsx';
import { Badge } from '../components/badge.tsx';
import { Button } from '../components/button.tsx';
import { openDialog } from '../components/dialog.tsx';
import { Fetched } from '../components/fetched.tsx';
import { useNamespacedPath } from '../components/namespace.tsx';
import { PageHeader } from '../components/page-header.tsx';
import { useHasRole, useUser } from '../components/permission.tsx';
import { EmptyState } from '../components/placeholders.tsx';
import { type Column, Table } from '../components/table.tsx';
import type { PageContext } from '../page.ts';
import { failuresUrl, runsUrl, targetUrl } from '../route.ts';
import { CancelQueuedDialog } from './cancel-queued.tsx';
import { DURATION_COLUMN, describeDrain, describeFailureShare, RATE_COLUMN, withNote } from './job-activity.tsx';
import { getAppTarget, toJobTypeFilter } from './resource-labels.ts';
import { ageColumn, countColumn, REFRESH_INTERVAL_MS } from './resource-parts.tsx';

/** In-process workers are not counted, so the badge does not claim that there is no worker at all. */
function JobTypeBadge({ type: { paused, workers, counts, has_endpoint } }: { readonly type: JobTypeResponse }) {
  if (paused) return <Badge tone="warn">paused</Badge>;
  if (has_endpoint) return <Badge tone="idle">endpoint</Badge>;
  return workers === 0 && counts.queued + counts.running > 0 ? <Badge tone="bad">no worker polls</Badge> : null;
}

const FAILED_COLUMN = countColumn<JobTypeResponse>('Failed', ({ counts }) => counts.failed, 'bad');
const renderFailed = (type: JobTypeResponse) =>
  type.counts.failed === 0 ? (
    FAILED_COLUMN.cell(type)
  ) : (
    <a href={failuresUrl(toJobTypeFilter(type))}>{FAILED_COLUMN.cell(type)}</a>
  );
const COLUMNS: readonly Column<JobTypeResponse>[] = [
  {
    title: 'Job',
    sortBy: ({ job }) => job,
    cell: (type) => (
      <span class="resource-name">
        <a href={runsUrl(toJobTypeFilter(type))}>{type.job}</a> <JobTypeBadge type={type} />
        {type.has_endpoint ? (
          <span class="resource-details small quiet">{formatTarget(getAppTarget(type))}</span>
        ) : (
          <a class="resource-details small quiet" href={targetUrl(getAppTarget(type))}>
            {formatTarget(getAppTarget(type))}
          </a>
        )}
      </span>
    ),
  },
  RATE_COLUMN,
  DURATION_COLUMN,
  // A process can run several job types, so this column has no total.
  { ...countColumn('Workers', ({ workers }: JobTypeResponse) => workers), total: () => null },
  countColumn('Scheduled', ({ counts }) => counts.scheduled),
  countColumn('Paused', ({ counts }) => counts.paused),
  withNote(
    countColumn('Queued', ({ counts }) => counts.queued, 'warn'),
    describeDrain,
  ),
  ageColumn('Oldest', ({ oldest_queued_at }) => oldest_queued_at),
  countColumn('Running', ({ counts }) => counts.running),
  withNote({ ...FAILED_COLUMN, cell: renderFailed }, describeFailureShare),
  countColumn('Finished', ({ counts }) => counts.completed + counts.cancelled),
];

const NO_JOBS = (
  <EmptyState title="No jobs">
    <p>A job type appears here when a worker declares it, or when you enqueue a job with an SDK.</p>
  </EmptyState>
);

export function JobList({ page }: { readonly page: PageContext }) {
  const state = useFetch<JobTypeListResponse>(page.client, useNamespacedPath('v1/job-types'), {}, REFRESH_INTERVAL_MS);
  const [problem, setProblem] = useState<RequestProblem | null>(null);
  const isOperator = useHasRole('operator');
  const user = useUser();
  const isSchedulingPaused = useSchedulingPaused(page);
  async function togglePause({ namespace, app, job, paused, app_paused }: JobTypeResponse): Promise<void> {
    const body = JSON.stringify({ namespace: namespace ?? undefined, app, job: app_paused ? undefined : job });
    const result = await page.client.send('POST', `v1/cluster/${paused ? 'resume' : 'pause'}-jobs`, { body });
    setProblem(result.ok ? null : result.problem);
    state.reload();
  }
  const actionColumn: Column<JobTypeResponse> = {
    title: 'Actions',
    isNumeric: true,
    cell(type) {
      const verb = type.app_paused ? 'Resume app' : type.paused ? 'Resume' : 'Pause';
      const openCancel = (): void =>
        openDialog((close) => (
          <CancelQueuedDialog client={page.client} type={type} onDone={state.reload} onClose={close} />
        ));
      return (
        <div class="job-actions">
          {type.counts.queued + type.counts.scheduled + type.counts.paused === 0 ? null : (
            <Button label={`Cancel queued ${type.job}`} onClick={openCancel}>
              Cancel queued
            </Button>
          )}
          {isOperator && user?.namespace === null ? (
            <Button label={`${verb} ${type.app_paused ? type.app : type.job}`} onClick={() => void togglePause(type)}>
              {verb}
            </Button>
          ) : null}
        </div>
      );
    },
  };
  const columns = useHasRole('editor') ? [...COLUMNS, actionColumn] : COLUMNS;
  const windowMs = state.value?.items.find(({ activity }) => activity != null)?.activity?.window_ms;
  return (
    <>
      <PageHeader
        title="Jobs"
        description="The job types that workers and endpoints run. Select one to see its runs."
      />
      {isSchedulingPaused ? <SchedulingPausedAlert /> : null}
      <ProblemAlert problem={problem} onDismiss={() => setProblem(null)} />
      <Fetched state={state} empty={({ items, partial }) => items.length === 0 && !partial && NO_JOBS}>
        {({ items, partial, truncated }) => (
          <>
            {partial ? <p class="quiet small">Not all jobs have been counted. The numbers are lower bounds.</p> : null}
            {truncated ? <p class="quiet small">There are too many job types to list them all.</p> : null}
            <div class="card resource-table count-table">
              <Table
                label="Jobs"
                columns={columns}
                rows={items}
                keyOf={(type) => `${getAppTarget(type)}/${type.job}`}
              />
            </div>
            <p class="quiet small">
              Jobs of a paused type stay queued. Failed runs count until they are retried or discarded. Finished
              includes failed and cancelled jobs.
              {windowMs === undefined
                ? ''
                : ` The chart, p95 duration and share of failures cover the last ${formatWholeSeconds(windowMs)}.`}
            </p>
          </>
        )}
      </Fetched>
    </>
  );
}
