import { Layers } from 'lucide-preact';
import { useEffect } from 'preact/hooks';
import { formatTarget } from '../../../tasks/callbacks/target-filter.ts';
import { HEALTH_STATES } from '../../../tasks/health/health-states.ts';
import type { HealthReport, JobTypeListResponse, JobTypeResponse, TaskListWithRuns } from '../../api/responses.ts';
import { useFetch } from '../../api/use-fetch.ts';
import { useNamespacedPath } from '../../components/namespace.tsx';
import { formatCount } from '../../components/numbers.ts';
import { Panel } from '../../components/panel.tsx';
import { useReloadOnEvent } from '../../live/live-events.ts';
import type { PageContext } from '../../page.ts';
import { getAppTarget, toJobTypeFilter } from '../../resources/resource-labels.ts';
import { EMPTY_TASK_FILTER, failuresUrl, runsUrl, type TaskListFilter, taskListUrl } from '../../route.ts';
import { KIND_FILTERS, toListQuery } from './list-filters.ts';
import { TaskTable } from './task-table.tsx';
import './one-time-work.css';

/** More one-time HTTP tasks than this are only counted. */
const LISTED_TASKS_MAX = 20;
const REFRESH_INTERVAL_MS = 10_000;

type KindCounts = HealthReport['kinds']['schedules'];

interface OneTimeWorkProps {
  readonly page: PageContext;
  readonly kinds: HealthReport['kinds'];
  /** A health state. Kinds that have no task in it are omitted. */
  readonly health?: string;
}

/** Sums the tasks that are not schedules: one row for each job type, and one for one-time HTTP tasks. */
export function OneTimeWork({
  page,
  kinds: { one_time_jobs: jobs, one_time_http: http },
  health = '',
}: OneTimeWorkProps) {
  const counted = HEALTH_STATES.find((state) => state === health) ?? 'total';
  const mayHaveTasks = (counts: KindCounts): boolean => counts[counts.truncated ? 'total' : counted] > 0;
  const typesPath = useNamespacedPath('v1/job-types');
  const types = useFetch<JobTypeListResponse>(
    page.client,
    mayHaveTasks(jobs) ? typesPath : null,
    {},
    REFRESH_INTERVAL_MS,
  );
  if (!mayHaveTasks(jobs) && !mayHaveTasks(http)) return null;
  const allFilter = { ...EMPTY_TASK_FILTER, ...KIND_FILTERS['one-time work'], health };
  const httpFilter = { ...allFilter, ...KIND_FILTERS['one-time HTTP'] };
  // A token for tags may not read job types.
  const jobRows =
    types.problem === null ? (
      types.current &&
      types.value?.items
        .filter((type) => type.has_one_time_jobs)
        .map((type) => <JobTypeRow key={`${getAppTarget(type)}/${type.job}`} type={type} />)
    ) : (
      <KindRow name="Jobs" counts={jobs} filter={allFilter} />
    );
  return (
    <Panel
      title="One-time work"
      icon={Layers}
      actions={
        <a class="row-link" href={taskListUrl(allFilter)}>
          List all {health}
        </a>
      }
    >
      <ul class="work-rows">
        {mayHaveTasks(jobs) && jobRows}
        {mayHaveTasks(http) && <KindRow name="One-time HTTP tasks" counts={http} filter={httpFilter} />}
      </ul>
      {mayHaveTasks(http) && http[counted] <= LISTED_TASKS_MAX && (
        <ListedTasks page={page} filter={httpFilter} count={http[counted]} />
      )}
    </Panel>
  );
}

function JobTypeRow({ type }: { readonly type: JobTypeResponse }) {
  const { counts } = type;
  const states = (['queued', 'running', 'scheduled', 'paused'] as const).filter((state) => counts[state] > 0);
  return (
    <li>
      <a class="row-link" href={runsUrl(toJobTypeFilter(type))}>{`${formatTarget(getAppTarget(type))}:${type.job}`}</a>
      <span class="work-counts">
        {counts.failed > 0 && (
          <a class="tone-bad" href={failuresUrl(toJobTypeFilter(type))}>
            {formatCount(counts.failed)} failed
          </a>
        )}
        {states.map((state) => (
          <span key={state}>{`${formatCount(counts[state])} ${state}`}</span>
        ))}
        <span class="quiet">{formatCount(counts.completed + counts.cancelled)} finished</span>
      </span>
    </li>
  );
}

function KindRow({
  name,
  counts,
  filter,
}: {
  readonly name: string;
  readonly counts: KindCounts;
  readonly filter: TaskListFilter;
}) {
  return (
    <li>
      <a class="row-link" href={taskListUrl(filter)}>
        {name}
      </a>
      <span class="work-counts">
        {HEALTH_STATES.filter((health) => health !== 'healthy' && counts[health] > 0).map((health) => (
          <a
            key={health}
            class={health === 'failing' ? 'tone-bad' : undefined}
            href={taskListUrl({ ...filter, health })}
          >
            {`${counts.truncated ? '≥ ' : ''}${formatCount(counts[health])} ${health}`}
          </a>
        ))}
        <span class="quiet">{formatCount(counts.total)} in total</span>
      </span>
    </li>
  );
}

function ListedTasks({
  page,
  filter,
  count,
}: {
  readonly page: PageContext;
  readonly filter: TaskListFilter;
  readonly count: number;
}) {
  const query = { ...toListQuery(filter), runs: 1, limit: LISTED_TASKS_MAX };
  const { value, current, reload } = useFetch<TaskListWithRuns>(
    page.client,
    useNamespacedPath('v1/tasks'),
    query,
    REFRESH_INTERVAL_MS,
  );
  const tasks = value?.items ?? [];
  useEffect(reload, [count]);
  useReloadOnEvent(page.events, (event) => tasks.some(({ id }) => id === event.task_id), reload);
  if (!current || tasks.length === 0) return null;
  return <TaskTable label="One-time HTTP" tasks={tasks} filter={filter} selection={null} />;
}
