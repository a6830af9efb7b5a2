import { Lock } from 'lucide-preact';
import type { LimitListResponse, LimitResponse } from '../api/responses.ts';
import { useFetch } from '../api/use-fetch.ts';
import { Badge } from '../components/badge.tsx';
import { type KeyFigure, KeyFigures } from '../components/key-figures.tsx';
import { useSelectedNamespace } from '../components/namespace.tsx';
import { formatCount, pluralize } from '../components/numbers.ts';
import { PageHeader } from '../components/page-header.tsx';
import { Panel } from '../components/panel.tsx';
import { useUser } from '../components/permission.tsx';
import { EmptyState } from '../components/placeholders.tsx';
import { type Column, Table } from '../components/table.tsx';
import { TaskLink, TaskName } from '../components/task-name.tsx';
import { useTitle } from '../components/title.ts';
import type { PageContext } from '../page.ts';
import { limitUrl, runUrl } from '../route.ts';
import {
  Age,
  countColumn,
  FetchStatus,
  listBacklogFigures,
  Missing,
  OLDEST_COLUMN,
  QueuesPanel,
  REFRESH_INTERVAL_MS,
  SlotUsage,
} from './resource-parts.tsx';
import { ResourceTasks } from './resource-tasks.tsx';

function useLimits({ client }: PageContext, name?: string) {
  const query = { name, namespace: useSelectedNamespace() || undefined };
  return useFetch<LimitListResponse>(client, 'v1/limits', query, REFRESH_INTERVAL_MS);
}

function LimitBadge({ limit }: { readonly limit: LimitResponse }) {
  const { concurrency, in_use: inUse, queued, queues } = limit;
  const namespace = useSelectedNamespace();
  const user = useUser();
  if (concurrency !== null && inUse >= concurrency) return <Badge tone={queued ? 'warn' : 'accent'}>full</Badge>;
  if (queues.some(({ blocked_by: blocker }) => blocker === 'rate_limit'))
    return <Badge tone="warn">rate limited</Badge>;
  if (queued === null) return <Badge tone="idle">unknown</Badge>;
  if (queued > 0) return <Badge tone="warn">runs queued</Badge>;
  // The queues of other namespaces are not listed, and they may be using up the rate.
  if (limit.rate !== null && (namespace || user?.namespace))
    return <Badge tone="idle">none queued in this namespace</Badge>;
  return <Badge tone="good">available</Badge>;
}

function HeldBy({ limit: { holders, in_use: inUse } }: { readonly limit: LimitResponse }) {
  const [longest] = holders;
  if (longest === undefined) return inUse === 0 ? <Missing /> : <span class="quiet">other namespaces</span>;
  return (
    <span class="resource-name">
      <a href={runUrl(longest.task.id, longest.run)}>
        <TaskName task={longest.task} />
      </a>
      {inUse > 1 ? <span class="quiet"> and {formatCount(inUse - 1)} more</span> : null}
    </span>
  );
}

const LIMIT_COLUMNS: readonly Column<LimitResponse>[] = [
  {
    title: 'Limit',
    sortBy: ({ name }) => name,
    cell: ({ name }) => (
      <a class="resource-name" href={limitUrl(name)}>
        {name}
      </a>
    ),
  },
  { title: 'State', cell: (limit) => <LimitBadge limit={limit} /> },
  { title: 'Held by', cell: (limit) => <HeldBy limit={limit} /> },
  {
    ...countColumn('Slots in use', ({ in_use }: LimitResponse) => in_use),
    cell: ({ in_use, concurrency }) => <SlotUsage used={in_use} slots={concurrency} />,
  },
  { title: 'Rate', isNumeric: true, cell: ({ rate }) => rate ?? <Missing /> },
  countColumn('Queued', ({ queued }) => queued, 'warn'),
  OLDEST_COLUMN,
  countColumn('Tasks', ({ tasks }) => tasks),
];

export function LimitList({ page }: { readonly page: PageContext }) {
  const state = useLimits(page);
  const limits = state.value?.items;
  return (
    <>
      <PageHeader title="Limits" description="Concurrency and rate limits that tasks of all namespaces can share." />
      <FetchStatus state={state} />
      {limits === undefined ? null : (
        <div class="card resource-table">
          {limits.length === 0 ? (
            <EmptyState title="No limits">
              <p>A limit protects a resource that several tasks use, such as a database.</p>
            </EmptyState>
          ) : (
            <Table label="Limits" columns={LIMIT_COLUMNS} rows={limits} keyOf={({ name }) => name} />
          )}
        </div>
      )}
      <p class="small quiet">
        An operator creates or changes a limit with <code>xcron cluster set-limit warehouse-db --concurrency 2</code>
      </p>
    </>
  );
}

const HOLDER_COLUMNS: readonly Column<LimitResponse['holders'][number]>[] = [
  { title: 'Task', cell: ({ task }) => <TaskLink class="resource-name" task={task} /> },
  { title: 'Run', cell: ({ task, run }) => <a href={runUrl(task.id, run)}>Run {run}</a> },
  { title: 'Held for', isNumeric: true, cell: ({ since }) => <Age since={since} /> },
];

function HoldersPanel({ limit: { holders, in_use: inUse } }: { readonly limit: LimitResponse }) {
  const omitted = inUse - holders.length;
  return (
    <Panel title="Slot holders" icon={Lock} note="longest first">
      {holders.length === 0 ? null : (
        <Table
          label="Slot holders"
          columns={HOLDER_COLUMNS}
          rows={holders}
          keyOf={({ task, run }) => `${task.id}/${run}`}
        />
      )}
      {inUse === 0 ? <p class="card-body quiet">No run holds a slot.</p> : null}
      {omitted === 0 ? null : (
        <p class="card-body quiet">
          {pluralize(omitted, 'slot is', 'slots are')} held by runs that are not listed, such as those of other
          namespaces.
        </p>
      )}
    </Panel>
  );
}

const listFigures = (limit: LimitResponse): readonly KeyFigure[] => [
  { label: 'Concurrency', value: limit.concurrency === null ? 'unlimited' : formatCount(limit.concurrency) },
  { label: 'Rate', value: limit.rate ?? 'unlimited' },
  { label: 'Slots in use', value: formatCount(limit.in_use) },
  ...listBacklogFigures(limit),
  { label: 'Tasks', value: formatCount(limit.tasks) },
];

export function LimitPage({ page, name }: { readonly page: PageContext; readonly name: string }) {
  const state = useLimits(page, name);
  const namespace = useSelectedNamespace();
  const [limit] = state.value?.items ?? [];
  useTitle(name);
  return (
    <>
      <PageHeader
        title={name}
        breadcrumbs={[{ label: 'Limits', href: '#/limits' }]}
        status={limit && <LimitBadge limit={limit} />}
      />
      <FetchStatus state={state} />
      {state.value !== null && limit === undefined ? (
        <div class="card">
          <EmptyState title="Limit not found">
            <p>Tasks that still refer to this name run without a limit.</p>
          </EmptyState>
        </div>
      ) : null}
      {limit && (
        <>
          <KeyFigures label="Key figures" figures={listFigures(limit)} />
          <HoldersPanel limit={limit} />
          <QueuesPanel backlog={limit} hasNoWorker={false} />
        </>
      )}
      <ResourceTasks page={page} namespace={namespace} filter={{ limit_name: name }} />
    </>
  );
}
