import { ListOrdered } from 'lucide-preact';
import { formatWholeSeconds } from '../../lib/text/format-duration.ts';
import { formatTarget } from '../../tasks/callbacks/target-filter.ts';
import type { QueueResponse } from '../api/responses.ts';
import type { FetchState } from '../api/use-fetch.ts';
import { Alert } from '../components/alert.tsx';
import { Fetched } from '../components/fetched.tsx';
import type { KeyFigure } from '../components/key-figures.tsx';
import { formatCount } from '../components/numbers.ts';
import { Panel } from '../components/panel.tsx';
import { type Column, Table } from '../components/table.tsx';
import { Timestamp } from '../components/timestamp.tsx';
import { limitUrl, targetUrl } from '../route.ts';
import { getBlockingLimit, mergeQueues } from './merge-queues.ts';
import { describeBlocker } from './resource-labels.ts';

/** Components that the pages of several resources share. */

export const REFRESH_INTERVAL_MS = 5_000;

export const Missing = () => <span class="quiet">–</span>;

/** Shows a count. Null means that it is not known. */
function Count({ value, tone }: { readonly value: number | null; readonly tone?: 'warn' | 'bad' }) {
  if (value === null) return <Missing />;
  return <span class={value === 0 ? 'quiet' : tone && `strong tone-${tone}`}>{formatCount(value)}</span>;
}

export function countColumn<Row>(
  title: string,
  countOf: (row: Row) => number | null,
  tone?: 'warn' | 'bad',
): Column<Row> {
  return {
    title,
    isNumeric: true,
    sortBy: countOf,
    cell: (row) => <Count value={countOf(row)} {...(tone === undefined ? {} : { tone })} />,
    total: (rows) =>
      rows.some((row) => countOf(row) === null)
        ? '–'
        : formatCount(rows.reduce((sum, row) => sum + (countOf(row) ?? 0), 0)),
  };
}

/** Shows the time that has passed since an instant. */
export const Age = ({ since }: { readonly since: string | null }) => (
  <Timestamp at={since} format={(sinceMs, nowMs) => formatWholeSeconds(nowMs - sinceMs)} />
);

interface Backlog {
  readonly queued: number | null;
  readonly oldest_scheduled_at: string | null;
  readonly queues: readonly QueueResponse[];
}

export const ageColumn = <Row,>(title: string, sinceOf: (row: Row) => string | null): Column<Row> => ({
  title,
  isNumeric: true,
  sortBy: (row) => -Date.parse(sinceOf(row) ?? '') || null,
  cell: (row) => <Age since={sinceOf(row)} />,
});

export const OLDEST_COLUMN = ageColumn(
  'Oldest',
  (row: Pick<Backlog, 'oldest_scheduled_at'>) => row.oldest_scheduled_at,
);

export const listBacklogFigures = ({ queued, oldest_scheduled_at: oldest }: Backlog): readonly KeyFigure[] => [
  { label: 'Queued', value: queued === null ? null : formatCount(queued), tone: queued ? 'warn' : undefined },
  { label: 'Oldest queued', value: oldest === null ? null : <Age since={oldest} /> },
];

/** A horizontal bar for a share between 0 and 1. It only repeats the number beside it. */
export const Bar = ({ share, isHighlighted }: { readonly share: number; readonly isHighlighted: boolean }) => (
  <span class={`usage-bar${isHighlighted ? ' usage-bar-high' : ''}`} aria-hidden="true">
    <span style={{ width: `${Math.min(100, share * 100)}%` }} />
  </span>
);

/** Shows how many slots are in use. */
export function SlotUsage({ used, slots }: { readonly used: number | null; readonly slots: number | null }) {
  if (slots === null || slots === 0) return <Count value={used} />;
  return (
    <span class="usage">
      <span>
        {used === null ? '–' : formatCount(used)} <span class="quiet">/ {formatCount(slots)}</span>
      </span>
      <Bar share={(used ?? 0) / slots} isHighlighted={(used ?? 0) >= slots} />
    </span>
  );
}

/** Shows what blocks a queue, with a link if that is a named limit. */
export function Blocker({ queue, hasNoWorker }: { readonly queue: QueueResponse; readonly hasNoWorker: boolean }) {
  const limit = getBlockingLimit(queue);
  return (
    <span>
      {describeBlocker(queue, hasNoWorker)} {limit !== null ? <a href={limitUrl(limit)}>{limit}</a> : null}
    </span>
  );
}

/** Lists the queues of a target or a limit. Renders nothing if no run is queued. */
export function QueuesPanel({ backlog, hasNoWorker }: { readonly backlog: Backlog; readonly hasNoWorker: boolean }) {
  if (backlog.queues.length === 0) return null;
  const rows = mergeQueues(backlog.queues);
  const columns: readonly Column<(typeof rows)[number]>[] = [
    { title: 'Blocked by', cell: (queue) => <Blocker queue={queue} hasNoWorker={hasNoWorker} /> },
    {
      title: 'Target',
      cell: ({ target }) => (target === null ? 'several' : <a href={targetUrl(target)}>{formatTarget(target)}</a>),
    },
    { title: 'Namespace', cell: ({ namespaces }) => namespaces.join(', ') || <Missing /> },
    { title: 'Queued', isNumeric: true, cell: ({ depth }) => formatCount(depth) },
    OLDEST_COLUMN,
  ];
  return (
    <Panel title="Queues" icon={ListOrdered} note="runs that are due and not sent yet">
      <Table label="Queues" columns={columns} rows={rows} keyOf={({ key }) => key} />
    </Panel>
  );
}

interface ResourceList {
  readonly complete?: boolean;
  readonly items: readonly object[];
}

/** Shows that a page is loading or has failed, or that its data is incomplete. */
export const FetchStatus = ({ state }: { readonly state: FetchState<ResourceList> }) => (
  <Fetched state={state}>{renderIncompleteNote}</Fetched>
);

function renderIncompleteNote(value: ResourceList) {
  if (value.items.some((item) => 'queued' in item && item.queued === null))
    return (
      <Alert kind="warn" title="Queue depths are not known">
        Only the leader has them, and this node cannot reach one.
      </Alert>
    );
  return value.complete === false ? (
    <p class="quiet small">There is too much to count everything. The numbers are lower bounds.</p>
  ) : null;
}
