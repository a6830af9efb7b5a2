import { Boxes, Globe } from 'lucide-preact';
import { parseWorkerTarget } from '../../tasks/callbacks/receiver.ts';
import { formatTarget } from '../../tasks/callbacks/target-filter.ts';
import type { TargetUsageResponse } from '../api/responses.ts';
import { formatMilliseconds } from '../components/numbers.ts';
import { PageHeader } from '../components/page-header.tsx';
import { Panel } from '../components/panel.tsx';
import { EmptyState } from '../components/placeholders.tsx';
import { type Column, Table } from '../components/table.tsx';
import type { PageContext } from '../page.ts';
import { targetUrl } from '../route.ts';
import { describeCondition, formatPath, HTTP_TERMS, isSlow, JOB_TERMS, type TargetTerms } from './resource-labels.ts';
import { Blocker, countColumn, FetchStatus, OLDEST_COLUMN, SlotUsage } from './resource-parts.tsx';
import { Condition, hasNoWorker, latencyColumn, useTargetStats } from './target-stats.tsx';
import { WorkerProcesses } from './worker-processes.tsx';

const TONES_WORST_FIRST = ['bad', 'warn', 'idle', 'good'];

/** Shows what blocks the target's largest queue, and its slowest path if that is slow. */
function Details({ usage }: { readonly usage: TargetUsageResponse }) {
  const queue = usage.queues.find(({ blocked_by: blocker }) => blocker !== null);
  const path = parseWorkerTarget(usage.target) ? undefined : usage.paths.find(isSlow);
  if (queue === undefined && path === undefined) return null;
  return (
    <span class="resource-details small quiet">
      {queue === undefined ? null : (
        <span>
          Blocked: <Blocker queue={queue} hasNoWorker={hasNoWorker(usage)} />
        </span>
      )}
      {path === undefined ? null : (
        <span>
          Slow path: <code>{formatPath(path)}</code> (p99 {formatMilliseconds(path.p99_ms ?? 0)})
        </span>
      )}
    </span>
  );
}

const buildColumns = (terms: TargetTerms, since: string | null): readonly Column<TargetUsageResponse>[] => [
  {
    title: terms.target,
    sortBy: ({ target }) => formatTarget(target),
    cell: (usage) => (
      <span class="resource-name">
        <a href={targetUrl(usage.target)}>{formatTarget(usage.target)}</a>
        <Details usage={usage} />
      </span>
    ),
  },
  {
    title: 'State',
    sortBy: (usage) => TONES_WORST_FIRST.indexOf(describeCondition(usage).tone),
    cell: (usage) => <Condition usage={usage} countedSince={since} />,
  },
  countColumn('Tasks', ({ tasks }) => tasks),
  countColumn('Queued', ({ queued }) => queued, 'warn'),
  OLDEST_COLUMN,
  {
    ...countColumn(terms.inFlight, ({ in_flight }: TargetUsageResponse) => in_flight),
    cell: (usage) => <SlotUsage used={usage.in_flight} slots={usage.lowered_concurrency ?? usage.concurrency} />,
  },
  countColumn(terms.requests, ({ requests }) => requests),
  countColumn('Failed', ({ failures }) => failures, 'bad'),
  latencyColumn('p50', 'p50_ms'),
  latencyColumn('p99', 'p99_ms'),
];

const KINDS = {
  targets: {
    title: 'Targets',
    icon: Globe,
    terms: HTTP_TERMS,
    description: 'The hosts that tasks call over HTTP.',
    hint: 'A host appears here when a task has its URL as the callback.',
  },
  workers: {
    title: 'Workers',
    icon: Boxes,
    terms: JOB_TERMS,
    description: 'The processes that run your jobs. Those of one app share its queues.',
    hint: 'An app appears here when one of its workers connects, or when it has a job.',
  },
};

export function TargetList({ page, kind }: { readonly page: PageContext; readonly kind: keyof typeof KINDS }) {
  const { title, icon, terms, description, hint } = KINDS[kind];
  const label = `${terms.target}s`;
  const { state, note, windowButtons } = useTargetStats(page, terms);
  const rows = state.value?.items.filter(({ target }) => (parseWorkerTarget(target) !== null) === (kind === 'workers'));
  return (
    <>
      <PageHeader title={title} description={description} />
      {kind === 'workers' && state.problem?.code !== 'forbidden' ? <WorkerProcesses page={page} /> : null}
      <FetchStatus state={state} />
      {rows === undefined ? null : (
        <Panel title={`All ${label.toLowerCase()}`} icon={icon} note={note} actions={windowButtons}>
          {rows.length === 0 ? (
            <EmptyState title={`No ${label.toLowerCase()}`}>
              <p>{hint}</p>
            </EmptyState>
          ) : (
            <div class="resource-table">
              <Table
                label={label}
                columns={buildColumns(terms, state.value?.since ?? null)}
                rows={rows}
                keyOf={({ target }) => target}
              />
            </div>
          )}
        </Panel>
      )}
    </>
  );
}
