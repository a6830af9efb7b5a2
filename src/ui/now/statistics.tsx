import { ChartColumn, Timer, TriangleAlert } from 'lucide-preact';
import { useState } from 'preact/hooks';
import type { CountsResponse, StatisticsResponse } from '../api/responses.ts';
import type { TimeRange } from '../charts/chart-data.ts';
import { TimeSeriesChart } from '../charts/time-series-chart.tsx';
import { findLastActivityMs, isLeaderless, useLastKnownStatus } from '../components/last-known-status.ts';
import { useSelectedNamespace } from '../components/namespace.tsx';
import { formatCount, formatMilliseconds, pluralize } from '../components/numbers.ts';
import { Panel } from '../components/panel.tsx';
import { formatDateTimeWithZone } from '../components/relative-time.ts';
import { failuresUrl } from '../route.ts';
import { STATISTICS_RANGES, type StatisticsRange, selectSeries } from './statistics-series.ts';

const RANGES = Object.keys(STATISTICS_RANGES) as readonly StatisticsRange[];

interface StatisticsChartsProps {
  readonly stats: StatisticsResponse;
  readonly range: StatisticsRange;
  readonly onRange: (range: StatisticsRange) => void;
}

/** Charts the throughput, the start delay and the failures of the whole cluster. The charts zoom together. */
export function StatisticsCharts({ stats, range, onRange }: StatisticsChartsProps) {
  const zoomState = useState<TimeRange | null>(null);
  const status = useLastKnownStatus();
  const knownUntilMs = isLeaderless(status)
    ? (status.hadLeaderAtMs ?? findLastActivityMs(stats))
    : Number.POSITIVE_INFINITY;
  const { bucketMs, timesMs, counts } = selectSeries(stats, STATISTICS_RANGES[range].durationMs, knownUntilMs);
  const select = (read: (bucket: CountsResponse) => number | null): readonly (number | null)[] =>
    counts.map((bucket) => (bucket === null ? null : read(bucket)));
  const sum = (values: readonly (number | null)[]): number =>
    values.reduce<number>((total, value) => total + (value ?? 0), 0);
  const started = select(({ fires }) => fires);
  const retried = select(({ failed_attempts, dead_letters }) => failed_attempts - dead_letters);
  const deadLetters = select(({ dead_letters }) => dead_letters);
  const lost = select(({ unknown, lost_attempts, skips }) => unknown + lost_attempts + skips);
  const p99 = select(({ lateness }) => lateness?.p99_ms ?? null);
  const knownP99 = p99.filter((value) => value !== null);
  const deadLettersUrl = (index: number): string | null => {
    const fromMs = timesMs[index];
    if (fromMs === undefined || !deadLetters[index]) return null;
    return failuresUrl({ from: new Date(fromMs).toISOString(), to: new Date(fromMs + bucketMs).toISOString() });
  };
  const shared = { timesMs, bucketMs, zoomState };
  const perBucket = `per ${formatMilliseconds(bucketMs)}`;
  return (
    <section class="stack-small" aria-labelledby="activity">
      <div class="title-row">
        <div class="page-title">
          <h2 id="activity">Activity</h2>
          <span class="quiet small">
            {useSelectedNamespace() === '' ? 'Counted' : 'All namespaces, counted'} by this node since{' '}
            {formatDateTimeWithZone(Date.parse(stats.since))}. Drag to zoom.
          </span>
        </div>
        <TimeRangePicker
          ranges={RANGES}
          selected={range}
          onSelect={(next) => {
            zoomState[1](null);
            onRange(next);
          }}
        />
      </div>
      <div class="chart-grid">
        <Panel title="Throughput" icon={ChartColumn} note={perBucket} isPadded>
          <TimeSeriesChart
            {...shared}
            label="Throughput"
            summary={`${pluralize(sum(started), 'run', 'runs')} started in the last ${range}.`}
            kind="bars"
            unit="count"
            series={[{ name: 'Runs started', tone: 'accent', values: started }]}
          />
        </Panel>
        <Panel title="Start delay" icon={Timer} note="due time to first attempt" isPadded>
          <TimeSeriesChart
            {...shared}
            label="Start delay"
            summary={
              knownP99.length === 0
                ? `No delay was measured in the last ${range}.`
                : `The highest p99 in the last ${range} was ${formatMilliseconds(Math.max(...knownP99))}.`
            }
            kind="lines"
            unit="milliseconds"
            series={[
              { name: 'p50', tone: 'idle', values: select(({ lateness }) => lateness?.p50_ms ?? null) },
              { name: 'p99', tone: 'accent', values: p99 },
            ]}
          />
        </Panel>
        <Panel title="Errors" icon={TriangleAlert} note={perBucket} isPadded>
          <TimeSeriesChart
            {...shared}
            label="Errors"
            summary={`In the last ${range}: ${formatCount(sum(deadLetters))} dead letters, ${formatCount(sum(retried))} retried attempts, ${formatCount(sum(lost))} lost, unknown or skipped runs.`}
            kind="bars"
            unit="count"
            series={[
              { name: 'Dead letters', tone: 'bad', values: deadLetters },
              { name: 'Retried', tone: 'warn', values: retried },
              { name: 'Lost or skipped', tone: 'idle', values: lost },
            ]}
            pointUrl={deadLettersUrl}
          />
        </Panel>
      </div>
    </section>
  );
}

interface TimeRangePickerProps<Range extends string> {
  readonly ranges: readonly Range[];
  readonly selected: Range;
  readonly onSelect: (range: Range) => void;
}

/** A segmented control that selects the time range of the charts next to it. */
function TimeRangePicker<Range extends string>({ ranges, selected, onSelect }: TimeRangePickerProps<Range>) {
  return (
    <fieldset class="range-picker" aria-label="Time range">
      {ranges.map((range) => (
        <button key={range} type="button" aria-pressed={range === selected} onClick={() => onSelect(range)}>
          {range}
        </button>
      ))}
    </fieldset>
  );
}
