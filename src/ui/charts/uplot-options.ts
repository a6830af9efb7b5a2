import uPlot from 'uplot';
import { DAY_MS } from '../../lib/base/time-units.ts';
import { formatDateTime } from '../components/relative-time.ts';
import { getDisplayZone } from '../components/time-zone.ts';
import {
  type ChartData,
  type ChartSeries,
  computeValueTicks,
  formatValueTick,
  stackSeries,
  type TimeRange,
} from './chart-data.ts';

/** Translates chart data into the options and the data layout of uPlot. */

export interface ChartCursor {
  readonly index: number;
  /** The distance from the left edge of the chart, in pixels. */
  readonly left: number;
  readonly isInRightHalf: boolean;
}

export interface PlotListeners {
  onCursor(cursor: ChartCursor | null): void;
  onSelect(range: TimeRange): void;
}

export const TOKEN_BY_TONE: Readonly<Record<ChartSeries['tone'], string>> = {
  accent: '--accent',
  good: '--good',
  warn: '--warn',
  bad: '--bad',
  idle: '--line-strong',
};

/** A shorter drag counts as a click. */
const DRAG_PIXELS_MIN = 6;
const BAR_PIXELS_MAX = 28;

/** Places each value at the centre of its bucket. Stacked bars are drawn tallest first, so their order is reversed. */
export function toPlotData({ timesMs, bucketMs = 0, series }: ChartData): uPlot.AlignedData {
  const rows = stackSeries(series).toReversed();
  return [timesMs.map((atMs) => atMs + bucketMs / 2), ...rows.map((values) => [...values])];
}

/** Builds the options. A canvas cannot use CSS variables, so the design tokens are resolved on `container`. */
export function buildPlotOptions(
  container: HTMLElement,
  { unit, series }: ChartData,
  { onCursor, onSelect }: PlotListeners,
): uPlot.Options {
  const style = getComputedStyle(container);
  const token = (name: string): string => style.getPropertyValue(name).trim();
  const axis = { stroke: token('--text-quiet'), font: `11px ${style.fontFamily}`, ticks: { show: false } };
  const toSeries = ({ tone }: ChartSeries): uPlot.Series => {
    const colour = token(TOKEN_BY_TONE[tone]);
    const bars = uPlot.paths.bars?.({ size: [0.75, BAR_PIXELS_MAX, 1] });
    return { fill: colour, width: 0, ...(bars && { paths: bars }), points: { show: false } };
  };
  return {
    width: container.clientWidth,
    height: container.clientHeight,
    ms: 1,
    ...(getDisplayZone() === 'utc' ? { tzDate: (atMs: number) => uPlot.tzDate(new Date(atMs), 'Etc/UTC') } : {}),
    padding: [8, 16, 0, 0],
    legend: { show: false },
    cursor: { y: false, points: { show: false }, drag: { x: true, y: false, setScale: false, dist: DRAG_PIXELS_MIN } },
    scales: { y: { range: (_plot, _min, max) => [0, computeValueTicks(max, unit).at(-1) ?? 1] } },
    series: [{}, ...series.toReversed().map(toSeries)],
    axes: [
      {
        ...axis,
        size: 24,
        space: 64,
        grid: { show: false },
        values: (_plot, ticks, _axis, _space, stepMs) => ticks.map((atMs) => formatTimeTick(Math.round(atMs), stepMs)),
      },
      {
        ...axis,
        size: unit === 'count' ? 42 : 54,
        grid: { stroke: token('--line'), width: 1 },
        splits: (_plot, _axis, _min, max) => [...computeValueTicks(max, unit)],
        values: (_plot, ticks) => ticks.map((value) => formatValueTick(value, unit)),
      },
    ],
    hooks: {
      setCursor: [
        ({ cursor: { idx, left = -1 }, over }) =>
          onCursor(
            idx == null || left < 0
              ? null
              : { index: idx, left: over.offsetLeft + left, isInRightHalf: left > over.clientWidth / 2 },
          ),
      ],
      setSelect: [
        (plot) => {
          const { left, width } = plot.select;
          if (width < DRAG_PIXELS_MIN) return;
          plot.setSelect({ left: 0, top: 0, width: 0, height: 0 }, false);
          onSelect({ fromMs: plot.posToVal(left, 'x'), toMs: plot.posToVal(left + width, 'x') });
        },
      ],
    },
  };
}

/** Formats a tick in the display time zone. A tick at midnight shows the date. */
function formatTimeTick(atMs: number, stepMs: number): string {
  const [date = '', time = ''] = formatDateTime(atMs).split(' ');
  if (stepMs >= DAY_MS || time === '00:00:00') return stepMs >= 28 * DAY_MS ? date.slice(0, 7) : date.slice(5);
  return stepMs < 60_000 ? time : time.slice(0, 5);
}
