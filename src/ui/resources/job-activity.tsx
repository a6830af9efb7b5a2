import { formatWholeSeconds } from '../../lib/text/format-duration.ts';
import type { JobTypeResponse } from '../api/responses.ts';
import { formatCount, formatMilliseconds } from '../components/numbers.ts';
import type { Column } from '../components/table.tsx';
import { Missing } from './resource-parts.tsx';

/** The recent activity of a job type. Only the leader has it. */

/** Smaller changes of the p95 duration are noise. */
const SLOWER_RATIO = 1.5;
const SLOWER_MIN_MS = 50;

const percent = new Intl.NumberFormat('en', { style: 'percent', maximumSignificantDigits: 2 });
const keepTogether = (text: string): string => text.replaceAll(' ', '\u00a0');

/** The chart starts at zero, and omits the unfinished step, so that a steady rate looks steady. */
function Sparkline({ steps }: { readonly steps: readonly number[] }) {
  const values = steps.slice(0, -1);
  const peak = Math.max(1, ...values);
  const points = values.map((value, step) => `${step},${1 - value / peak}`).join(' ');
  return (
    <svg
      class="sparkline"
      viewBox={`0 0 ${Math.max(1, values.length - 1)} 1`}
      preserveAspectRatio="none"
      aria-hidden="true"
    >
      <polyline points={points} />
    </svg>
  );
}

export const RATE_COLUMN: Column<JobTypeResponse> = {
  title: 'Rate',
  isNumeric: true,
  sortBy: ({ activity }) => activity?.rate_per_minute ?? null,
  cell: ({ activity }) =>
    activity == null ? (
      <Missing />
    ) : (
      <span class="job-figure">
        {formatCount(activity.rate_per_minute)}/min <Sparkline steps={activity.finished} />
      </span>
    ),
};

export const DURATION_COLUMN: Column<JobTypeResponse> = {
  title: 'p95',
  isNumeric: true,
  sortBy: ({ activity }) => activity?.p95_ms ?? null,
  cell({ activity }) {
    if (activity?.p95_ms == null) return <Missing />;
    const { p95_ms: ms, previous_p95_ms: beforeMs } = activity;
    const isSlower = beforeMs !== null && ms >= Math.max(beforeMs * SLOWER_RATIO, beforeMs + SLOWER_MIN_MS);
    return (
      <span class="job-figure">
        {formatMilliseconds(ms)}{' '}
        {isSlower ? (
          <span class="small tone-warn">slower, was {keepTogether(formatMilliseconds(beforeMs))}</span>
        ) : null}
      </span>
    );
  },
};

export function describeDrain({ activity, counts }: JobTypeResponse): string | null {
  if (activity == null || counts.queued === 0 || activity.drain_ms === 0) return null;
  return activity.drain_ms === null
    ? 'not draining'
    : `drains in ${keepTogether(formatWholeSeconds(activity.drain_ms))}`;
}

export const describeFailureShare = ({ activity }: JobTypeResponse): string | null =>
  activity?.failure_share ? `${percent.format(activity.failure_share)} of attempts` : null;

/** Adds a line of small text to the cells of a column. */
export const withNote = <Row,>(column: Column<Row>, noteOf: (row: Row) => string | null): Column<Row> => ({
  ...column,
  cell: (row) => (
    <span class="job-figure">
      {column.cell(row)} <span class="small quiet">{noteOf(row)}</span>
    </span>
  ),
});
