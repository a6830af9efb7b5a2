import { ChartColumn } from 'lucide-preact';
import { useState } from 'preact/hooks';
import type { CountsResponse, StatisticsResponse } from '../api/responses.ts';
import { useFetch } from '../api/use-fetch.ts';
import { TimeSeriesChart } from '../charts/time-series-chart.tsx';
import { Fetched } from '../components/fetched.tsx';
import { findLastActivityMs, isLeaderless, useLastKnownStatus } from '../components/last-known-status.ts';
import { useSelectedNamespace } from '../components/namespace.tsx';
import { formatMilliseconds, pluralize } from '../components/numbers.ts';
import { Panel } from '../components/panel.tsx';
import { type LiveEvent, useReloadOnEvent } from '../live/live-events.ts';
import type { PageContext } from '../page.ts';
import { failuresUrl } from '../route.ts';
import {
  chooseDefaultRange,
  formatStatisticsPeriod,
  formatSuccessRate,
  STATISTICS_RANGES,
  type StatisticsRange,
  selectSeries,
} from './statistics-series.ts';

const RANGES = Object.keys(STATISTICS_RANGES) as readonly StatisticsRange[];
const REFRESH_INTERVAL_MS = 30_000;

const isRunEvent = ({ kind }: LiveEvent): boolean => kind.startsWith('Execution') || kind.startsWith('Attempt');

/** Charts the results of the whole cluster, as this node has counted them. */
export function ActivityPanel({ page: { client, events } }: { readonly page: PageContext }) {
  const [chosen, setChosen] = useState<StatisticsRange | null>(null);
  const { window } = STATISTICS_RANGES[chosen ?? '1 h'];
  const stats = useFetch<StatisticsResponse>(client, 'v1/stats', { window }, REFRESH_INTERVAL_MS);
  useReloadOnEvent(events, isRunEvent, stats.reload, REFRESH_INTERVAL_MS);
  const note = useSelectedNamespace() === '' ? undefined : 'all namespaces';
  // The statistics cover all tasks, so a scoped token may not read them.
  if (stats.problem?.code === 'forbidden') return null;
  const range = chosen ?? (stats.value === null ? '1 h' : chooseDefaultRange(stats.value, Date.now()));
  const picker = (
    <fieldset class="range-picker" aria-label="Time range">
      {RANGES.map((one) => (
        <button key={one} type="button" aria-pressed={one === range} onClick={() => setChosen(one)}>
          {one}
        </button>
      ))}
    </fieldset>
  );
  return (
    <Panel title="Activity" icon={ChartColumn} note={note} actions={picker} isPadded>
      <Fetched state={stats}>{(value) => <ActivityChart key={range} stats={value} range={range} />}</Fetched>
    </Panel>
  );
}

function ActivityChart({ stats, range }: { readonly stats: StatisticsResponse; readonly range: StatisticsRange }) {
  const status = useLastKnownStatus();
  const knownUntilMs = isLeaderless(status)
    ? (status.hadLeaderAtMs ?? findLastActivityMs(stats))
    : Number.POSITIVE_INFINITY;
  const { bucketMs, timesMs, counts } = selectSeries(stats, STATISTICS_RANGES[range].durationMs, knownUntilMs);
  const select = (read: (bucket: CountsResponse) => number | null): readonly (number | null)[] =>
    counts.map((bucket) => (bucket === null ? null : read(bucket)));
  const deadLetters = select(({ dead_letters }) => dead_letters);
  const deadLettersUrl = (index: number): string | null => {
    const fromMs = timesMs[index];
    if (fromMs === undefined || !deadLetters[index]) return null;
    return failuresUrl({ from: new Date(fromMs).toISOString(), to: new Date(fromMs + bucketMs).toISOString() });
  };
  const { fires, lateness } = stats.total;
  const successRate = formatSuccessRate(stats.total);
  const summary = [
    `${pluralize(fires, 'run', 'runs')} started, ${formatStatisticsPeriod(stats, Date.now())}`,
    ...(successRate === null ? [] : [`success rate ${successRate}`]),
    ...(lateness === null ? [] : [`p99 delay ${formatMilliseconds(lateness.p99_ms)}`]),
    `one bar per ${formatMilliseconds(bucketMs)}`,
  ].join(' · ');
  return (
    <>
      <p class="quiet small">{summary}</p>
      <TimeSeriesChart
        label="Activity"
        summary={`The results of runs in the last ${range}.`}
        unit="count"
        timesMs={timesMs}
        bucketMs={bucketMs}
        series={[
          { name: 'Succeeded', tone: 'good', values: select(({ succeeded }) => succeeded) },
          { name: 'Retried', tone: 'warn', values: select((one) => one.failed_attempts - one.dead_letters) },
          { name: 'Failed', tone: 'bad', values: deadLetters },
          {
            name: 'Missed or lost',
            tone: 'idle',
            values: select((one) => one.skips + one.unknown + one.lost_attempts),
          },
        ]}
        pointUrl={deadLettersUrl}
      />
    </>
  );
}
