import type { HealthReport } from '../api/responses.ts';
import { useFetch } from '../api/use-fetch.ts';
import { ProblemAlert } from '../components/alert.tsx';
import { isLeaderless, useLastKnownStatus } from '../components/last-known-status.ts';
import { useSelectedNamespace } from '../components/namespace.tsx';
import { PageHeader } from '../components/page-header.tsx';
import { NewTaskLink } from '../components/permission.tsx';
import { NoTasksPlaceholder } from '../components/placeholders.tsx';
import { type LiveEvent, useReloadOnEvent } from '../live/live-events.ts';
import type { PageContext } from '../page.ts';
import { OneTimeWork } from '../tasks/list/one-time-work.tsx';
import { ActivityPanel } from './activity.tsx';
import { ClusterState, ClusterWarnings } from './cluster-state.tsx';
import { HealthTiles } from './health-tiles.tsx';
import { IncidentsPanel } from './incidents.tsx';
import { NextRunsPanel } from './next-runs.tsx';
import { UnresolvedRunsPanel } from './unresolved-runs.tsx';

/** Events trigger reloads. Polling is needed as well, because a run becomes blocked without an event. */
const HEALTH_REFRESH = { intervalMs: 5_000, throttleMs: 4_000 };

const affectsHealth = ({ kind }: LiveEvent): boolean => !kind.endsWith('Claimed');

/** The first page: the health of schedules, incidents, next runs, one-time work, the cluster, and recent activity. */
export function OverviewPage({ page }: { readonly page: PageContext }) {
  const { client, events } = page;
  const namespace = useSelectedNamespace();
  const { value, problem, reload } = useFetch<HealthReport>(
    client,
    'v1/health',
    { namespace },
    HEALTH_REFRESH.intervalMs,
  );
  useReloadOnEvent(events, affectsHealth, reload, HEALTH_REFRESH.throttleMs);
  const isStale = isLeaderless(useLastKnownStatus()) || problem !== null;
  const isEmpty = !isStale && value?.tasks.total === 0 && value.incidents.length === 0;
  return (
    <>
      <PageHeader title="Overview">
        <NewTaskLink>New task</NewTaskLink>
      </PageHeader>
      {/* The page frame already reports a missing leader. */}
      <ProblemAlert problem={problem?.code === 'no_leader' ? null : problem} />
      <ClusterWarnings />
      {isEmpty ? (
        <div class="card">
          <NoTasksPlaceholder />
        </div>
      ) : (
        <>
          <HealthTiles report={isStale ? null : value} />
          <IncidentsPanel client={client} report={value} isStale={isStale} onChange={reload} />
          {isStale ? null : <UnresolvedRunsPanel page={page} />}
          {isStale ? null : <NextRunsPanel page={page} />}
          {!isStale && value ? <OneTimeWork page={page} kinds={value.kinds} /> : null}
        </>
      )}
      <ClusterState page={page} />
      {isEmpty ? null : <ActivityPanel page={page} />}
    </>
  );
}
