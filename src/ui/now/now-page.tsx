import type { ActiveRunsResponse, Execution, ForecastResponse, PaginatedResponse } from '../api/responses.ts';
import { useFetch } from '../api/use-fetch.ts';
import { DownTargetsCard, useDownTargets } from '../cluster/down-targets.tsx';
import { ProblemAlert } from '../components/alert.tsx';
import { escapeBidiOverrides } from '../components/names.ts';
import { formatCount } from '../components/numbers.ts';
import { NewTaskLink } from '../components/permission.tsx';
import { NoTasksPlaceholder, Skeleton, SkeletonLines } from '../components/placeholders.tsx';
import { formatDuration, formatTimeOfDay } from '../components/relative-time.ts';
import { TaskName } from '../components/task-name.tsx';
import { formatDisplayZoneName } from '../components/time-zone.ts';
import { Timestamp } from '../components/timestamp.tsx';
import { LiveBadge } from '../live/live-badge.tsx';
import { type LiveEvent, useReloadOnEvent } from '../live/live-events.ts';
import type { PageContext } from '../page.ts';
import { Plot } from '../plots/plot.tsx';
import { taskListUrl } from '../route.ts';
import { ClusterWarnings } from './cluster-warnings.tsx';
import { FAILING_TASKS_SHOWN_MAX, FailingTasks, type FailingTasksResponse } from './failing-tasks.tsx';
import { bucketForecast, findPeakMinutes } from './forecast-buckets.ts';
import { StatisticsPanel } from './statistics.tsx';

const REFRESH_INTERVAL_MS = 10_000;
/**
 * The minimum time between event-triggered reloads. It is slightly longer than the node takes to update its list of
 * failing tasks.
 */
const RELOAD_THROTTLE_MS = 2_000;

/** The overview page: current problems, runs in flight, and the forecast. */
export function OverviewPage({ page }: { readonly page: PageContext }) {
  const { client, events } = page;
  const failing = useFetch<FailingTasksResponse>(
    client,
    'v1/tasks',
    { failing: 'true', runs: 10, limit: FAILING_TASKS_SHOWN_MAX },
    REFRESH_INTERVAL_MS,
  );
  useReloadOnEvent(events, isRunOutcomeEvent, failing.reload, RELOAD_THROTTLE_MS);
  const firstTask = useFetch<PaginatedResponse<unknown>>(client, 'v1/tasks', { limit: 1 }, 0);
  useReloadOnEvent(
    events,
    ({ kind }) => kind === 'TaskCreated' && firstTask.value?.items.length === 0,
    firstTask.reload,
  );
  const downTargets = useDownTargets(page);
  return (
    <>
      <div class="title-row">
        <div class="task-title">
          <h1>Now</h1>
          <LiveBadge events={events} />
        </div>
        <NewTaskLink>New task</NewTaskLink>
      </div>
      {failing.problem === null ? null : <ProblemAlert problem={failing.problem} />}
      <ClusterWarnings />
      {firstTask.value?.items.length === 0 ? (
        <div class="card">
          <NoTasksPlaceholder />
        </div>
      ) : (
        <>
          <DownTargetsCard page={page} downTargets={downTargets} />
          {failing.value !== null ? (
            <FailingTasks page={failing.value} downTargets={downTargets} />
          ) : failing.problem === null ? (
            <Skeleton lines={4} />
          ) : null}
          <ActiveRuns page={page} />
          <Forecast page={page} />
          <StatisticsPanel page={page} />
        </>
      )}
    </>
  );
}

const isRunOutcomeEvent = ({ kind }: LiveEvent): boolean =>
  kind === 'AttemptFailed' || (kind.startsWith('Execution') && kind !== 'ExecutionClaimed');

const RUNNING_REFRESH_INTERVAL_MS = 5_000;
const RUNNING_ROWS_MAX = 8;

/** Lists the runs in flight, longest running first. */
function ActiveRuns({ page }: { readonly page: PageContext }) {
  const { client, events } = page;
  const { value, reload } = useFetch<ActiveRunsResponse>(
    client,
    'v1/running',
    { limit: RUNNING_ROWS_MAX },
    RUNNING_REFRESH_INTERVAL_MS,
  );
  useReloadOnEvent(events, isRunEvent, reload, RELOAD_THROTTLE_MS);
  return (
    <section class="card" aria-labelledby="running">
      <div class="card-head">
        <h2 id="running">Running</h2>
      </div>
      {value === null ? (
        <SkeletonLines lines={1} />
      ) : value.items.length === 0 ? (
        <p class="card-body quiet">No runs are in progress.</p>
      ) : (
        <ul class="rows" aria-labelledby="running">
          {value.items.map(({ task, execution }) => (
            <li key={execution.id} class="row-running">
              <a class="strong" href={`#/tasks/${task.id}`}>
                <TaskName task={task} />
              </a>
              <span class="small quiet">{describeProgress(execution)}</span>
              <span class="number">
                for{' '}
                <Timestamp
                  at={startTimeOf(execution)}
                  format={(atMs, nowMs) => formatDuration(Math.max(0, nowMs - atMs))}
                />
              </span>
            </li>
          ))}
        </ul>
      )}
      {value?.more ? <p class="card-foot small quiet">Only the longest-running runs are shown.</p> : null}
    </section>
  );
}

/**
 * Describes a run's progress, such as "run 3, attempt 2, 40 %: copying files". The target reports the percentage and
 * the message.
 */
function describeProgress({ run, attempts }: Execution): string {
  const last = attempts.at(-1);
  const { progress = null, message = null } = last?.report ?? {};
  const parts = [
    `run ${run}`,
    last === undefined || last.number < 2 ? null : `attempt ${last.number}`,
    progress === null ? null : `${formatCount(progress)} %`,
  ];
  return `${parts.filter((part) => part !== null).join(', ')}${message === null ? '' : `: ${escapeBidiOverrides(message)}`}`;
}

const startTimeOf = ({ attempts, created_at }: Execution): string => {
  const last = attempts.at(-1);
  return last?.started_at ?? last?.claimed_at ?? created_at;
};

const isRunEvent = ({ kind }: LiveEvent): boolean => kind.startsWith('Execution') || kind.startsWith('Attempt');

const MINUTES_PER_BUCKET = 15;

/** Charts the runs that are due in the next 24 hours, and names the peak minutes. */
function Forecast({ page }: { readonly page: PageContext }) {
  const { value, problem } = useFetch<ForecastResponse>(page.client, 'v1/schedule/forecast', {}, REFRESH_INTERVAL_MS);
  if (value === null) return problem === null ? <Skeleton lines={6} /> : null;
  const buckets = bucketForecast(value, MINUTES_PER_BUCKET);
  const peaks = findPeakMinutes(value);
  const runs = value.minutes.reduce((sum, one) => sum + one, 0);
  const due = `${formatCount(runs)} ${runs === 1 ? 'run is' : 'runs are'} due`;
  const zone = formatDisplayZoneName(Date.parse(value.from));
  return (
    <section class="stack" aria-labelledby="next-day">
      <div class="title-row">
        <h2 id="next-day">The next 24 hours</h2>
        <a class="button" href={taskListUrl({ order: 'next' })}>
          Tasks by next run
        </a>
      </div>
      <Plot
        title="Runs per minute"
        summary={`${due} in the next 24 hours. ${describePeaks(peaks)}`}
        kind="bars"
        series={[
          {
            name: `in the busiest minute of each 15-minute interval, ${zone}`,
            tone: 'accent',
            values: buckets.map(({ peakRuns }) => peakRuns),
          },
        ]}
        times={buckets.map(({ atMs }) => formatTimeOfDay(atMs))}
        end={formatTimeOfDay(Date.parse(value.from))}
        format={formatCount}
      />
      <p class="small quiet">
        {value.complete ? '' : 'At least '}
        {due}. {describePeaks(peaks)}
      </p>
    </section>
  );
}

const describePeaks = (peaks: ReturnType<typeof findPeakMinutes>): string =>
  peaks.length === 0
    ? 'There are no peaks.'
    : `Peak minutes: ${peaks.map(({ atMs, runs }) => `${formatTimeOfDay(atMs)} (${formatCount(runs)})`).join(', ')}.`;
