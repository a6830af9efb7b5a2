import { Table2, ZoomOut } from 'lucide-preact';
import { useEffect, useLayoutEffect, useRef, useState } from 'preact/hooks';
import uPlot from 'uplot';
import { formatCount, formatMilliseconds } from '../components/numbers.ts';
import { formatDateTime, formatDateTimeWithZone } from '../components/relative-time.ts';
import { type Column, Table } from '../components/table.tsx';
import { formatDisplayZoneName, useDisplayZone } from '../components/time-zone.ts';
import { type ChartData, type ChartUnit, computeFullRange, snapRange, type TimeRange } from './chart-data.ts';
import { buildPlotOptions, type ChartCursor, type PlotListeners, TOKEN_BY_TONE, toPlotData } from './uplot-options.ts';

export interface TimeSeriesChartProps extends ChartData {
  /** The name of the chart for screen readers. The surrounding panel shows the visible title. */
  readonly label: string;
  /** What the chart shows, in one or two sentences for screen readers. */
  readonly summary: string;
  /** Returns the heading of a tooltip or table row. The default is the time. */
  readonly describePoint?: (index: number) => string;
  /** Returns the URL that a click on a value opens. The table has the same links. */
  readonly pointUrl?: (index: number) => string | null;
}

/** A stacked bar chart over time, with a tooltip, drag to zoom, and a table of its values as the text alternative. */
export function TimeSeriesChart(props: TimeSeriesChartProps) {
  const { label, summary, series, pointUrl } = props;
  const [zoom, setZoom] = useState<TimeRange | null>(null);
  const [cursor, setCursor] = useState<ChartCursor | null>(null);
  const [isTableShown, setTableShown] = useState(false);
  const container = usePlot(props, zoom ?? computeFullRange(props), {
    onCursor: setCursor,
    onSelect: (range) => setZoom(snapRange(range, props)),
    onPick(index) {
      const url = pointUrl?.(index) ?? null;
      if (url !== null) location.assign(url);
    },
  });
  const isLinked = cursor !== null && (pointUrl?.(cursor.index) ?? null) !== null;
  return (
    <figure class="time-chart stack-small" aria-label={label}>
      <div class={isLinked ? 'time-chart-area time-chart-linked' : 'time-chart-area'}>
        <div ref={container} class="time-chart-canvas" role="img" aria-label={summary} />
        {cursor === null || cursor.index >= props.timesMs.length ? null : <Tooltip chart={props} cursor={cursor} />}
      </div>
      <div class="time-chart-foot">
        <ul class="time-chart-legend">
          {series.map(({ name, tone }) => (
            <li key={name}>
              <span class="time-chart-swatch" style={{ background: `var(${TOKEN_BY_TONE[tone]})` }} />
              {name}
            </li>
          ))}
        </ul>
        {zoom === null ? null : (
          <button type="button" class="time-chart-tool" onClick={() => setZoom(null)}>
            <ZoomOut size={14} aria-hidden="true" />
            Reset zoom
          </button>
        )}
        <button
          type="button"
          class="time-chart-tool"
          aria-label={`Table: ${label}`}
          aria-expanded={isTableShown}
          onClick={() => setTableShown(!isTableShown)}
        >
          <Table2 size={14} aria-hidden="true" />
          Table
        </button>
      </div>
      {isTableShown ? <ValueTable chart={props} zoom={zoom} /> : null}
    </figure>
  );
}

interface ChartListeners extends PlotListeners {
  onPick(index: number): void;
}

/** Draws the chart into the returned element. New data reuses the plot, so that a refresh does not end a drag. */
function usePlot(data: ChartData, { fromMs, toMs }: TimeRange, listeners: ChartListeners) {
  const container = useRef<HTMLDivElement>(null);
  const [plot, setPlot] = useState<uPlot | null>(null);
  const latest = useRef({ data, listeners });
  latest.current = { data, listeners };
  const optionsKey = [data.unit, data.series.map(({ tone }) => tone), useDisplayZone(), useStyleVersion()];
  useLayoutEffect(() => {
    const element = container.current;
    if (element === null) return;
    const options = buildPlotOptions(element, latest.current.data, {
      onCursor: (cursor) => latest.current.listeners.onCursor(cursor),
      onSelect: (range) => latest.current.listeners.onSelect(range),
    });
    const created = new uPlot(options, toPlotData(latest.current.data), element);
    // uPlot suppresses the click that ends a drag. A tap shows the tooltip and does not navigate.
    created.over.addEventListener('click', (event) => {
      const index = created.cursor.idx;
      if (index != null && event.pointerType !== 'touch') latest.current.listeners.onPick(index);
    });
    const observer = new ResizeObserver(() =>
      created.setSize({ width: element.clientWidth, height: element.clientHeight }),
    );
    observer.observe(element);
    setPlot(created);
    return () => {
      observer.disconnect();
      created.destroy();
    };
  }, [optionsKey.join()]);
  const plotData = toPlotData(data);
  useLayoutEffect(() => {
    if (plot === null || !plot.root.isConnected) return;
    plot.setData(plotData, false);
    plot.setScale('x', { min: fromMs, max: toMs });
  }, [plot, JSON.stringify(plotData), fromMs, toMs]);
  return container;
}

/** Returns a number that changes when the theme changes or a font has loaded. A canvas does not follow either. */
function useStyleVersion(): number {
  const [version, setVersion] = useState(0);
  useEffect(() => {
    const increment = (): void => setVersion((before) => before + 1);
    const systemTheme = matchMedia('(prefers-color-scheme: dark)');
    const observer = new MutationObserver(increment);
    observer.observe(document.documentElement, { attributeFilter: ['data-theme'] });
    systemTheme.addEventListener('change', increment);
    document.fonts.addEventListener('loadingdone', increment);
    return () => {
      observer.disconnect();
      systemTheme.removeEventListener('change', increment);
      document.fonts.removeEventListener('loadingdone', increment);
    };
  }, []);
  return version;
}

function formatValue(value: number | null | undefined, unit: ChartUnit): string {
  if (value == null) return 'no data';
  return unit === 'count' ? formatCount(value) : formatMilliseconds(value);
}

function formatPointHeading({ describePoint, timesMs, bucketMs }: TimeSeriesChartProps, index: number): string {
  if (describePoint !== undefined) return describePoint(index);
  const atMs = timesMs[index] ?? 0;
  if (bucketMs === undefined) return formatDateTimeWithZone(atMs);
  const end = bucketMs % 60_000 === 0 ? -3 : undefined;
  const from = formatDateTime(atMs).slice(0, end);
  return `${from}–${formatDateTime(atMs + bucketMs).slice(11, end)} ${formatDisplayZoneName(atMs)}`;
}

function Tooltip({ chart, cursor }: { readonly chart: TimeSeriesChartProps; readonly cursor: ChartCursor }) {
  const { index, left, isInRightHalf } = cursor;
  const known = chart.series.filter(({ values }) => values[index] != null);
  return (
    <div
      class={`tooltip time-chart-tooltip${isInRightHalf ? ' time-chart-tooltip-left' : ''}`}
      role="tooltip"
      style={{ '--cursor-left': `${left}px` }}
    >
      <div class="quiet">{formatPointHeading(chart, index)}</div>
      {known.length === 0 ? <div>No data</div> : null}
      {known.map(({ name, tone, values }) => (
        <div key={name} class="time-chart-tooltip-row">
          <span class="time-chart-swatch" style={{ background: `var(${TOKEN_BY_TONE[tone]})` }} />
          {name}
          <strong>{formatValue(values[index], chart.unit)}</strong>
        </div>
      ))}
    </div>
  );
}

/** Lists the visible values, without the times at which no series has data. */
function ValueTable({ chart, zoom }: { readonly chart: TimeSeriesChartProps; readonly zoom: TimeRange | null }) {
  const { label, timesMs, series, unit, pointUrl } = chart;
  const indexes = timesMs.flatMap((atMs, index) => {
    const isVisible = zoom === null || (atMs >= zoom.fromMs && atMs < zoom.toMs);
    return isVisible && series.some(({ values }) => values[index] != null) ? [index] : [];
  });
  const columns: readonly Column<number>[] = [
    {
      title: 'Time',
      cell(index) {
        const url = pointUrl?.(index) ?? null;
        const heading = formatPointHeading(chart, index);
        return url === null ? heading : <a href={url}>{heading}</a>;
      },
    },
    ...series.map(({ name, values }) => ({ title: name, cell: (index: number) => formatValue(values[index], unit) })),
  ];
  return (
    <div class="chart-values">
      <Table label={label} columns={columns} rows={indexes} keyOf={String} />
    </div>
  );
}
