import { HOUR_MS, MINUTE_MS, SECOND_MS } from '../../lib/base/time-units.ts';
import { formatCount } from '../components/numbers.ts';

/** The data of a time series chart, and the arithmetic for its axes. */

export interface ChartSeries {
  readonly name: string;
  readonly tone: 'accent' | 'good' | 'warn' | 'bad' | 'idle';
  /** One value for each time of the chart. Null means that there is no data, and is drawn as a gap. */
  readonly values: readonly (number | null)[];
}

export type ChartUnit = 'count' | 'milliseconds';

export interface TimeRange {
  readonly fromMs: number;
  readonly toMs: number;
}

export interface ChartData {
  readonly unit: ChartUnit;
  /** The time of each value, in ascending order. */
  readonly timesMs: readonly number[];
  /** The length of the interval that begins at each time. Omit it for values that belong to an instant. */
  readonly bucketMs?: number;
  readonly series: readonly ChartSeries[];
}

const VALUE_INTERVALS_MAX = 4;

/** The tick steps from 10 seconds to 12 hours, where decimal steps would not be round. */
const DURATION_STEPS_MS = [
  ...[10, 15, 30].map((seconds) => seconds * SECOND_MS),
  ...[1, 2, 5, 10, 15, 30].map((minutes) => minutes * MINUTE_MS),
  ...[1, 2, 3, 6, 12].map((hours) => hours * HOUR_MS),
];

/** Returns the smallest whole number of the form 1, 2 or 5 times a power of ten that is at least `value`. */
function roundUpToDecimalStep(value: number): number {
  const magnitude = 10 ** Math.max(0, Math.floor(Math.log10(value)));
  return magnitude * ([1, 2, 5].find((factor) => factor * magnitude >= value) ?? 10);
}

function chooseStep(stepMin: number, unit: ChartUnit): number {
  if (unit === 'count' || stepMin <= 5 * SECOND_MS) return roundUpToDecimalStep(stepMin);
  return DURATION_STEPS_MS.find((step) => step >= stepMin) ?? roundUpToDecimalStep(stepMin / HOUR_MS) * HOUR_MS;
}

/** Returns evenly spaced round ticks from zero to at least `max`. */
export function computeValueTicks(max: number, unit: ChartUnit): readonly number[] {
  // biome-ignore lint/complexity/useMathMinMax: `max` can be NaN.
  const top = max >= 1 ? max : 1;
  const step = chooseStep(top / VALUE_INTERVALS_MAX, unit);
  return Array.from({ length: Math.ceil(top / step) + 1 }, (_, index) => index * step);
}

/** Formats a tick. A duration uses the largest unit in which it is a whole number. */
export function formatValueTick(value: number, unit: ChartUnit): string {
  if (value === 0) return '0';
  if (unit === 'count') return formatCount(value);
  if (value % HOUR_MS === 0) return `${value / HOUR_MS} h`;
  if (value % MINUTE_MS === 0) return `${value / MINUTE_MS} min`;
  return value % SECOND_MS === 0 ? `${value / SECOND_MS} s` : `${value} ms`;
}

/** Returns the running totals of the series, which are the upper edges of stacked bars. Gaps stay gaps. */
export function stackSeries(series: readonly ChartSeries[]): readonly (readonly (number | null)[])[] {
  const totals: number[] = [];
  return series.map(({ values }) =>
    values.map((value, index) => {
      if (value === null) return null;
      totals[index] = (totals[index] ?? 0) + value;
      return totals[index];
    }),
  );
}

/** Returns the time range that shows all values, with a margin around instants so that their bars are not cut. */
export function computeFullRange({ timesMs, bucketMs = 0 }: Pick<ChartData, 'timesMs' | 'bucketMs'>): TimeRange {
  const firstMs = timesMs[0] ?? 0;
  const lastMs = timesMs.at(-1) ?? 0;
  if (bucketMs > 0) return { fromMs: firstMs, toMs: lastMs + bucketMs };
  const marginMs = Math.max(SECOND_MS, Math.ceil((lastMs - firstMs) / Math.max(1, timesMs.length)));
  return { fromMs: firstMs - marginMs, toMs: lastMs + marginMs };
}

/** Widens a dragged range to whole buckets, or to whole seconds if the chart has no buckets. */
export function snapRange({ fromMs, toMs }: TimeRange, { timesMs, bucketMs }: ChartData): TimeRange {
  const stepMs = bucketMs ?? SECOND_MS;
  const originMs = bucketMs === undefined ? 0 : (timesMs[0] ?? 0);
  return {
    fromMs: originMs + Math.floor((fromMs - originMs) / stepMs) * stepMs,
    toMs: originMs + Math.ceil((toMs - originMs) / stepMs) * stepMs,
  };
}
