import { CalendarClock } from 'lucide-preact';
import type { ForecastResponse } from '../api/responses.ts';
import { useFetch } from '../api/use-fetch.ts';
import { TimeSeriesChart } from '../charts/time-series-chart.tsx';
import { useSelectedNamespace } from '../components/namespace.tsx';
import { formatCount, pluralize } from '../components/numbers.ts';
import { Panel } from '../components/panel.tsx';
import { SkeletonLines } from '../components/placeholders.tsx';
import { formatTimeOfDay } from '../components/relative-time.ts';
import { type LiveEvent, useReloadOnEvent } from '../live/live-events.ts';
import type { PageContext } from '../page.ts';
import { taskListUrl } from '../route.ts';
import { bucketForecast, findPeakMinutes } from './forecast-buckets.ts';
import { MissingData } from './missing-data.tsx';

const REFRESH_INTERVAL_MS = 60_000;
const RELOAD_THROTTLE_MS = 15_000;
const MINUTES_PER_BUCKET = 15;

const changesSchedule = ({ kind }: LiveEvent): boolean => kind.startsWith('Task');

/** Charts the runs that are due in the next 24 hours, and names the peak minutes. */
export function ForecastPanel({ page: { client, events } }: { readonly page: PageContext }) {
  const { value, problem, reload } = useFetch<ForecastResponse>(
    client,
    'v1/schedule/forecast',
    {},
    REFRESH_INTERVAL_MS,
  );
  useReloadOnEvent(events, changesSchedule, reload, RELOAD_THROTTLE_MS);
  const scope = useSelectedNamespace() === '' ? '' : ', all namespaces';
  // The forecast covers all tasks, so a scoped token may not read it.
  if (problem?.code === 'forbidden') return null;
  return (
    <Panel
      title="Forecast"
      icon={CalendarClock}
      note={`next 24 hours${scope}`}
      actions={
        <a class="row-link" href={taskListUrl({ order: 'next' })}>
          Tasks by next run
        </a>
      }
    >
      {value !== null ? (
        <ForecastChart forecast={value} />
      ) : problem === null ? (
        <SkeletonLines lines={5} />
      ) : (
        <MissingData />
      )}
    </Panel>
  );
}

function ForecastChart({ forecast }: { readonly forecast: ForecastResponse }) {
  const buckets = bucketForecast(forecast, MINUTES_PER_BUCKET);
  const countDue = (minutes: readonly number[]): number => minutes.reduce((sum, runs) => sum + runs, 0);
  const due = `${forecast.complete ? '' : 'At least '}${pluralize(countDue(forecast.minutes), 'run is', 'runs are')} due, ${countDue(forecast.minutes.slice(0, 60)).toLocaleString('en')} in the next hour.`;
  const peaks = findPeakMinutes(forecast).map(({ atMs, runs }) => `${formatTimeOfDay(atMs)} (${formatCount(runs)})`);
  const summary = peaks.length === 0 ? due : `${due} Peak minutes: ${peaks.join(', ')}.`;
  return (
    <div class="card-body">
      <p class="small quiet">{summary}</p>
      <TimeSeriesChart
        label="Forecast"
        summary={summary}
        kind="bars"
        unit="count"
        timesMs={buckets.map(({ atMs }) => atMs)}
        bucketMs={MINUTES_PER_BUCKET * 60_000}
        series={[
          { name: 'Runs in the busiest minute', tone: 'accent', values: buckets.map(({ peakRuns }) => peakRuns) },
        ]}
      />
    </div>
  );
}
