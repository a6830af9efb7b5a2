import { useEffect, useId, useRef } from 'preact/hooks';
import { buildSvgLinePath, roundUpAxisMax } from './scale.ts';

/** One series of a plot. All series have the same number of values. */
export interface PlotSeries {
  readonly name: string;
  readonly tone: 'accent' | 'good' | 'warn' | 'bad' | 'idle';
  readonly values: readonly (number | null)[];
}

export interface PlotProps {
  readonly title: string;
  /** The heading level. The default, `h3`, assumes a section heading above the plot. */
  readonly heading?: 'h2' | 'h3';
  /** A text description of the plot for screen readers. */
  readonly summary: string;
  /** `bars` are stacked, `lines` are not. */
  readonly kind: 'bars' | 'lines';
  readonly series: readonly PlotSeries[];
  /** The time of each bucket, oldest first. */
  readonly times: readonly string[];
  readonly format: (value: number) => string;
  /** The x-axis labels, from left to right. Defaults to the bucket times. */
  readonly marks?: readonly string[];
  /** The label at the right end of the x-axis. */
  readonly end?: string;
  /** Called with the index of the clicked bucket. The table beside the plots has equivalent links. */
  readonly onPick?: (at: number) => void;
}

/** The SVG viewBox size, not pixels. The SVG is stretched to its container, so all text is rendered outside it. */
const VIEWBOX_WIDTH = 600;
const VIEWBOX_HEIGHT = 100;

export function Plot({
  title,
  heading: Heading = 'h3',
  summary,
  kind,
  series,
  times,
  format,
  end = 'now',
  marks,
  onPick,
}: PlotProps) {
  const id = useId();
  const svg = useRef<SVGSVGElement>(null);
  const buckets = times.length;
  useEffect(() => {
    const { current } = svg;
    if (current === null || onPick === undefined) return;
    const pick = (event: MouseEvent): void => {
      const { left, width } = current.getBoundingClientRect();
      onPick(Math.min(buckets - 1, Math.floor(((event.clientX - left) / width) * buckets)));
    };
    current.addEventListener('click', pick);
    return () => current.removeEventListener('click', pick);
  }, [onPick, buckets]);
  const max = roundUpAxisMax(kind === 'bars' ? highestStack(series, times.length) : highest(series));
  return (
    <figure class="plot card">
      <figcaption class="plot-head">
        <Heading id={id}>{title}</Heading>
        <ul class="legend">
          {series.map(({ name, tone }) => (
            <li key={name}>
              <svg class={`swatch plot-${tone}`} viewBox="0 0 10 10" aria-hidden="true">
                <rect width="10" height="10" rx="2" />
              </svg>
              {name}
            </li>
          ))}
        </ul>
      </figcaption>
      <div class="plot-area">
        <div class="plot-ticks" aria-hidden="true">
          <span>{format(max)}</span>
          <span>{max > 1 ? format(max / 2) : ''}</span>
          <span>{format(0)}</span>
        </div>
        <svg
          ref={svg}
          class="plot-drawing"
          viewBox={`0 0 ${VIEWBOX_WIDTH} ${VIEWBOX_HEIGHT}`}
          preserveAspectRatio="none"
          role="img"
          aria-label={summary}
        >
          {[0, 0.5, 1].map((at) => (
            <path key={at} class="plot-line-quiet" d={`M0 ${at * VIEWBOX_HEIGHT}H${VIEWBOX_WIDTH}`} />
          ))}
          {kind === 'bars' ? (
            <Bars series={series} max={max} count={times.length} />
          ) : (
            series.map(({ name, tone, values }) => (
              <path
                key={name}
                class={`plot-line plot-${tone}`}
                d={buildSvgLinePath(values, max, VIEWBOX_WIDTH, VIEWBOX_HEIGHT)}
              />
            ))
          )}
          {times.map((time, at) => (
            <rect
              key={time}
              class={onPick === undefined ? 'plot-touch' : 'plot-touch plot-pick'}
              x={(at * VIEWBOX_WIDTH) / times.length}
              width={VIEWBOX_WIDTH / times.length}
              height={VIEWBOX_HEIGHT}
            >
              <title>{tooltipOf(time, at, series, format)}</title>
            </rect>
          ))}
        </svg>
        <div class="plot-times" aria-hidden="true">
          {(marks ?? [times[0], times[Math.floor(times.length / 2)], end]).map((mark, at) => (
            <span key={`${at} ${mark}`}>{mark}</span>
          ))}
        </div>
      </div>
    </figure>
  );
}

function Bars({
  series,
  max,
  count,
}: {
  readonly series: readonly PlotSeries[];
  readonly max: number;
  readonly count: number;
}) {
  const step = VIEWBOX_WIDTH / count;
  const below = new Array<number>(count).fill(0);
  return series.map(({ name, tone, values }) => {
    let d = '';
    for (const [at, value] of values.entries()) {
      if (value === null || value === 0) continue;
      const from = VIEWBOX_HEIGHT - ((below[at] ?? 0) / max) * VIEWBOX_HEIGHT;
      below[at] = (below[at] ?? 0) + value;
      const to = VIEWBOX_HEIGHT - ((below[at] ?? 0) / max) * VIEWBOX_HEIGHT;
      d += `M${at * step + step * 0.1} ${from}V${to}H${(at + 1) * step - step * 0.1}V${from}Z`;
    }
    return <path key={name} class={`plot-bar plot-${tone}`} d={d} />;
  });
}

function tooltipOf(time: string, at: number, series: readonly PlotSeries[], format: PlotProps['format']): string {
  const values = series.map(({ name, values: all }) => {
    const value = all[at] ?? null;
    return `${name}: ${value === null ? '–' : format(value)}`;
  });
  return `${time}\n${values.join('\n')}`;
}

const highest = (series: readonly PlotSeries[]): number =>
  Math.max(0, ...series.flatMap(({ values }) => values.map((value) => value ?? 0)));

const highestStack = (series: readonly PlotSeries[], count: number): number =>
  Math.max(
    0,
    ...Array.from({ length: count }, (_, at) => series.reduce((sum, { values }) => sum + (values[at] ?? 0), 0)),
  );
