import { useState } from 'preact/hooks';
import type { ActiveRunsResponse, HealthReport, StatisticsResponse, TargetStatsResponse } from '../api/responses.ts';
import { useFetch } from '../api/use-fetch.ts';
import { ProblemAlert } from '../components/alert.tsx';
import { isLeaderless, useLastKnownStatus } from '../components/last-known-status.ts';
import { scopePath, useSelectedNamespace } from '../components/namespace.tsx';
import { PageHeader } from '../components/page-header.tsx';
import { NewTaskLink } from '../components/permission.tsx';
import { NoTasksPlaceholder } from '../components/placeholders.tsx';
import { LiveBadge } from '../live/live-badge.tsx';
import { type LiveEvent, useReloadOnEvent } from '../live/live-events.ts';
import type { PageContext } from '../page.ts';
import { ACTIVE_RUNS_QUERY, QueuedPanel, RunningPanel } from './active-runs.tsx';
import { ClusterWarnings, RecentElection } from './cluster-warnings.tsx';
import { ForecastPanel } from './forecast.tsx';
import { IncidentsPanel } from './incidents.tsx';
import { OverviewFigures } from './overview-figures.tsx';
import { SlowPathsPanel } from './slow-paths.tsx';
import { StatisticsCharts } from './statistics.tsx';
import { chooseDefaultRange, STATISTICS_RANGES, type StatisticsRange } from './statistics-series.ts';

/**
 * Events trigger reloads, at most once per throttle time. Polling is needed as well, because a run becomes queued or
 * blocked without an event. The larger a response, the less often it is requested.
 */
const HEALTH_REFRESH = { intervalMs: 5_000, throttleMs: 4_000 };
const RUNS_REFRESH = { intervalMs: 6_000, throttleMs: 5_000 };
const TARGETS_REFRESH = { intervalMs: 30_000, whileQueuedMs: 15_000 };
const STATISTICS_REFRESH = { intervalMs: 30_000, throttleMs: 30_000 };

const isRunEvent = ({ kind }: LiveEvent): boolean => kind.startsWith('Execution') || kind.startsWith('Attempt');
const affectsHealth = ({ kind }: LiveEvent): boolean => !kind.endsWith('Claimed');

/** The first page: key figures, incidents by cause, active runs, statistics and the forecast. */
export function OverviewPage({ page }: { readonly page: PageContext }) {
  const { client, events } = page;
  const namespace = useSelectedNamespace();
  const [range, setRange] = useState<StatisticsRange | null>(null);
  const health = useFetch<HealthReport>(client, 'v1/health', { namespace }, HEALTH_REFRESH.intervalMs);
  useReloadOnEvent(events, affectsHealth, health.reload, HEALTH_REFRESH.throttleMs);
  const runs = useFetch<ActiveRunsResponse>(
    client,
    scopePath(namespace, 'v1/running'),
    ACTIVE_RUNS_QUERY,
    RUNS_REFRESH.intervalMs,
  );
  useReloadOnEvent(events, isRunEvent, runs.reload, RUNS_REFRESH.throttleMs);
  const targetsIntervalMs = runs.value?.queued_count ? TARGETS_REFRESH.whileQueuedMs : TARGETS_REFRESH.intervalMs;
  const targets = useFetch<TargetStatsResponse>(client, 'v1/targets/stats', { namespace }, targetsIntervalMs);
  const window = range === null ? 'hour' : STATISTICS_RANGES[range].window;
  const stats = useFetch<StatisticsResponse>(client, 'v1/stats', { window }, STATISTICS_REFRESH.intervalMs);
  useReloadOnEvent(events, isRunEvent, stats.reload, STATISTICS_REFRESH.throttleMs);

  const hasNoLeader = isLeaderless(useLastKnownStatus());
  const isHealthStale = hasNoLeader || health.problem !== null;
  const areRunsStale = hasNoLeader || runs.problem !== null;
  // The statistics cover all tasks, so a scoped token may not read them.
  const isScoped = stats.problem?.code === 'forbidden';
  // The page frame already reports a missing leader.
  const problem = [health.problem, runs.problem, isScoped ? null : stats.problem].find(
    (one) => one !== null && one.code !== 'no_leader',
  );
  const isEmpty = !isHealthStale && health.value?.tasks.total === 0 && health.value.incidents.length === 0;
  return (
    <>
      <PageHeader title="Overview" status={<LiveBadge events={events} />}>
        <NewTaskLink>New task</NewTaskLink>
      </PageHeader>
      {problem == null ? null : <ProblemAlert problem={problem} />}
      <ClusterWarnings />
      {isEmpty ? (
        <>
          <RecentElection page={page} />
          <div class="card">
            <NoTasksPlaceholder />
          </div>
        </>
      ) : (
        <>
          <OverviewFigures
            health={isHealthStale ? null : health.value}
            runs={areRunsStale ? null : runs.value}
            stats={isScoped ? 'forbidden' : isHealthStale || stats.problem !== null ? null : stats.value}
          />
          <IncidentsPanel client={client} report={health.value} isStale={isHealthStale} />
          <RecentElection page={page} />
          <div class="panel-grid active-runs">
            <RunningPanel runs={runs.value} isStale={areRunsStale} />
            <QueuedPanel
              runs={runs.value}
              isStale={areRunsStale}
              targets={targets.problem === null ? targets.value : null}
            />
          </div>
          <SlowPathsPanel targets={targets.value} />
          {stats.value === null ? null : (
            <StatisticsCharts
              stats={stats.value}
              range={range ?? chooseDefaultRange(stats.value, Date.now())}
              onRange={setRange}
            />
          )}
          <ForecastPanel page={page} />
        </>
      )}
    </>
  );
}
