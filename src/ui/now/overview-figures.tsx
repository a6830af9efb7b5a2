import { CirclePlay, ListOrdered, Percent, Timer } from 'lucide-preact';
import { HEALTH_STATES } from '../../tasks/health/health-states.ts';
import type { ActiveRunsResponse, HealthReport, StatisticsResponse } from '../api/responses.ts';
import { HEALTH_STYLES } from '../components/health-badge.tsx';
import { type KeyFigure, KeyFigures } from '../components/key-figures.tsx';
import { useSelectedNamespace } from '../components/namespace.tsx';
import { formatCount, formatMilliseconds } from '../components/numbers.ts';
import { taskListUrl } from '../route.ts';
import { formatStatisticsPeriod, formatSuccessRate } from './statistics-series.ts';

/** Each response is null while it is missing or stale. */
interface OverviewFiguresProps {
  readonly health: HealthReport | null;
  readonly runs: ActiveRunsResponse | null;
  /** `forbidden` if the token is scoped: the statistics cover all tasks. */
  readonly stats: StatisticsResponse | null | 'forbidden';
}

export function OverviewFigures({ health, runs, stats }: OverviewFiguresProps) {
  const isFiltered = useSelectedNamespace() !== '';
  return (
    <div class="overview-figures">
      <KeyFigures label="Tasks by health" figures={buildHealthFigures(health)} />
      <KeyFigures
        label="Runs"
        figures={[
          ...buildRunFigures(runs),
          ...(stats === 'forbidden' ? [] : buildStatisticsFigures(stats, isFiltered)),
        ]}
      />
    </div>
  );
}

const buildHealthFigures = (report: HealthReport | null): readonly KeyFigure[] =>
  HEALTH_STATES.map((health) => {
    const { tone, icon } = HEALTH_STYLES[health];
    const count = report?.tasks[health] ?? null;
    const isProblem = tone === 'bad' || tone === 'warn';
    const bound = report?.truncated !== true ? '' : isProblem ? '≥ ' : '≤ ';
    return {
      label: health.charAt(0).toUpperCase() + health.slice(1),
      icon,
      value: count === null ? null : bound + formatCount(count),
      detail: health === 'healthy' && report !== null ? `of ${formatCount(report.tasks.total)}` : undefined,
      tone: isProblem && count ? tone : undefined,
      href: taskListUrl({ health }),
    };
  });

const formatKnownCount = (count: number | null | undefined): string | null =>
  count == null ? null : formatCount(count);

const buildRunFigures = (runs: ActiveRunsResponse | null): readonly KeyFigure[] => [
  { label: 'Running', icon: CirclePlay, value: formatKnownCount(runs?.running_count) },
  { label: 'Queued', icon: ListOrdered, value: formatKnownCount(runs?.queued_count) },
];

function buildStatisticsFigures(stats: StatisticsResponse | null, isFiltered: boolean): readonly KeyFigure[] {
  const period = stats === null ? undefined : formatStatisticsPeriod(stats, Date.now());
  const scope = isFiltered ? ', all namespaces' : '';
  const lateness = stats?.total.lateness ?? null;
  return [
    {
      label: 'Success rate',
      icon: Percent,
      value: stats === null ? null : formatSuccessRate(stats.total),
      detail: period && `of finished runs, ${period}${scope}`,
    },
    {
      label: 'Delay p99',
      icon: Timer,
      value: lateness === null ? null : formatMilliseconds(lateness.p99_ms),
      detail: lateness === null ? undefined : `p50 ${formatMilliseconds(lateness.p50_ms)}${scope}`,
    },
  ];
}
