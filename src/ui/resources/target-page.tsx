import { Timer } from 'lucide-preact';
import { shellQuote } from '../../lib/text/shell-quote.ts';
import { MAIL_TARGET } from '../../tasks/callbacks/mail-url.ts';
import { parseWorkerTarget } from '../../tasks/callbacks/receiver.ts';
import { formatTarget } from '../../tasks/callbacks/target-filter.ts';
import type { PathLatencyResponse, TargetUsageResponse } from '../api/responses.ts';
import { Alert } from '../components/alert.tsx';
import { Badge } from '../components/badge.tsx';
import { type KeyFigure, KeyFigures } from '../components/key-figures.tsx';
import { useSelectedNamespace } from '../components/namespace.tsx';
import { formatCount, formatMilliseconds, pluralize } from '../components/numbers.ts';
import { PageHeader } from '../components/page-header.tsx';
import { Panel } from '../components/panel.tsx';
import { useUser } from '../components/permission.tsx';
import { EmptyState } from '../components/placeholders.tsx';
import { type Column, Table } from '../components/table.tsx';
import { useTitle } from '../components/title.ts';
import type { PageContext } from '../page.ts';
import { inspectorUrl, runsUrl } from '../route.ts';
import { describeFailureReason } from '../runs/run-labels.ts';
import { countUnpaused, formatPath, HTTP_TERMS, isSlow, JOB_TERMS, type TargetTerms } from './resource-labels.ts';
import { Bar, countColumn, FetchStatus, listBacklogFigures, QueuesPanel } from './resource-parts.tsx';
import { ResourceTasks } from './resource-tasks.tsx';
import { TargetActions } from './target-actions.tsx';
import { Condition, hasNoWorker, latencyColumn, Since, useTargetStats } from './target-stats.tsx';
import { WorkerProcesses } from './worker-processes.tsx';

/** The page of one origin or worker. */
export function TargetPage({ page, target }: { readonly page: PageContext; readonly target: string }) {
  const isApp = parseWorkerTarget(target) !== null;
  const terms = isApp ? JOB_TERMS : HTTP_TERMS;
  const { state, note, windowButtons } = useTargetStats(page, terms, target);
  const namespace = useSelectedNamespace();
  const canInspect = useUser()?.namespace === null;
  const [usage] = state.value?.items ?? [];
  const since = state.value?.since ?? null;
  // The statistics of attempts omit notifications, so only the relay's queue is known.
  const isRelay = target === MAIL_TARGET;
  const pathsTitle = `${terms.latency} by ${terms.path.toLowerCase()}`;
  const parent = isApp ? { label: 'Workers', href: '#/workers' } : { label: 'Targets', href: '#/targets' };
  useTitle(formatTarget(target));
  return (
    <>
      <PageHeader
        title={formatTarget(target)}
        breadcrumbs={[parent]}
        status={usage && <Condition usage={usage} countedSince={since} />}
      >
        {usage && <TargetActions client={page.client} usage={usage} onDone={state.reload} />}
        <a class="button" href={runsUrl({ target })}>
          Runs
        </a>
        {usage && canInspect ? (
          <a class="button" href={inspectorUrl('target', findInspectedTarget(usage))}>
            Inspect
          </a>
        ) : null}
      </PageHeader>
      <FetchStatus state={state} />
      {state.value !== null && usage === undefined ? (
        <div class="card">
          <EmptyState title={isRelay ? 'No mail is queued' : 'No activity'}>
            {isRelay ? (
              <p>
                <a href={runsUrl({ target })}>Show the sent and failed mail</a>
              </p>
            ) : (
              <p>There are no queues or recent attempts{namespace === '' ? '' : ` in the namespace ${namespace}`}.</p>
            )}
          </EmptyState>
        </div>
      ) : null}
      {usage && (
        <>
          <Outages usage={usage} />
          <LoweredSlots usage={usage} />
          <BacklogWindows usage={usage} />
          <KeyFigures label="Key figures" figures={isRelay ? listBacklogFigures(usage) : listFigures(usage, terms)} />
          {isApp ? <WorkerProcesses page={page} target={target} /> : null}
          <QueuesPanel backlog={usage} hasNoWorker={hasNoWorker(usage)} />
          {isRelay ? null : (
            <Panel title={pathsTitle} icon={Timer} note={note} actions={windowButtons}>
              <PathTable label={pathsTitle} terms={terms} paths={usage.paths} />
            </Panel>
          )}
        </>
      )}
      <ResourceTasks
        page={page}
        namespace={namespace}
        filter={{
          target,
          one_time_jobs: isApp ? 'false' : null,
          ...(isRelay && { notifications: null }),
        }}
      />
    </>
  );
}

/** An origin and its paths have separate actors. Returns the part that is down, or else the one that is recovering. */
function findInspectedTarget({ target, state, outages }: TargetUsageResponse): string {
  if (state === 'down') return target;
  return (outages.find((outage) => outage.state === 'down') ?? outages[0])?.target ?? target;
}

function Outages({ usage }: { readonly usage: TargetUsageResponse }) {
  const queued = countUnpaused(usage);
  if (hasNoWorker(usage))
    return (
      <Alert kind={queued ? 'bad' : 'quiet'} title="No worker is connected">
        {queued ? `${pluralize(queued, 'run is', 'runs are')} queued` : 'Runs will be queued'} until a worker with this
        name connects.
      </Alert>
    );
  const down = usage.outages.filter(({ state }) => state === 'down');
  if (down.length === 0) return null;
  return (
    <Alert kind="bad" title={usage.state === 'down' ? 'The target is down' : 'Part of the target is down'}>
      {down.map(({ target, since, reason }) => (
        <div key={target} class="resource-name">
          <code>{target}</code> <Since at={since} />
          {reason === null ? null : ` (${/^\d+$/.test(reason) ? `HTTP ${reason}` : describeFailureReason(reason)})`}
        </div>
      ))}
    </Alert>
  );
}

function LoweredSlots({ usage }: { readonly usage: TargetUsageResponse }) {
  const { target, concurrency, lowered_concurrency: slots } = usage;
  if (slots === undefined) return null;
  return (
    <Alert kind="warn" title={`Slots lowered from ${concurrency} to ${slots}`}>
      Requests have timed out in the host’s queue. The slots return as it responds. To override them, an operator can
      set a little more than its number of workers:
      <div class="resource-name">
        <code>xcron target set {shellQuote(target)} --concurrency N</code>
      </div>
    </Alert>
  );
}

function BacklogWindows({ usage: { target, backlog_windows: windows } }: { readonly usage: TargetUsageResponse }) {
  if (windows === undefined) return null;
  return (
    <Alert kind="warn" title="Backlog window active">
      {windows.map(({ route, namespace, size, held }) => (
        <div key={`${namespace} ${route}`} class="resource-name">
          <code>{route}</code>
          {namespace && ` in ${namespace}`}: {pluralize(size, 'run', 'runs')} at once, {formatCount(held)} held
        </div>
      ))}
      Every request timed out, so the backlog is throttled. It speeds up as responses return. To override the window, an
      operator can set a little more than the host’s number of workers:
      <div class="resource-name">
        <code>xcron target set {shellQuote(target)} --concurrency N</code>
      </div>
    </Alert>
  );
}

function listFigures(usage: TargetUsageResponse, terms: TargetTerms): readonly KeyFigure[] {
  const { in_flight: inFlight, requests, failures, p50_ms: p50, p99_ms: p99 } = usage;
  const concurrency = usage.lowered_concurrency ?? usage.concurrency;
  return [
    ...listBacklogFigures(usage),
    {
      label: terms.inFlight,
      value: inFlight === null ? null : formatCount(inFlight),
      detail: concurrency ? `of ${pluralize(concurrency, 'slot', 'slots')}` : undefined,
    },
    { label: terms.requests, value: formatCount(requests) },
    { label: 'Failed', value: formatCount(failures), tone: failures > 0 ? 'bad' : undefined },
    { label: `${terms.latency} p50`, value: p50 === null ? null : formatMilliseconds(p50) },
    {
      label: `${terms.latency} p99`,
      value: p99 === null ? null : formatMilliseconds(p99),
      tone: isSlow(usage) ? 'warn' : undefined,
    },
    { label: 'Tasks', value: formatCount(usage.tasks) },
  ];
}

interface PathTableProps {
  readonly label: string;
  readonly terms: TargetTerms;
  readonly paths: readonly PathLatencyResponse[];
}

function PathTable({ label, terms, paths }: PathTableProps) {
  if (paths.length === 0) return <p class="card-body quiet">No attempt has ended in this period.</p>;
  const slowestMs = Math.max(1, ...paths.map(({ p99_ms: ms }) => ms ?? 0));
  const p99Column = latencyColumn('p99', 'p99_ms');
  const columns: readonly Column<PathLatencyResponse>[] = [
    {
      title: terms.path,
      sortBy: formatPath,
      cell: (path) => (
        <span class="resource-name">
          <code>{terms === JOB_TERMS ? (path.path?.slice(1) ?? 'other jobs') : formatPath(path)}</code>{' '}
          {isSlow(path) ? <Badge tone="warn">slow</Badge> : null}
        </span>
      ),
    },
    countColumn(terms.requests, ({ requests }) => requests),
    countColumn('Failed', ({ failures }) => failures, 'bad'),
    latencyColumn('p50', 'p50_ms'),
    {
      ...p99Column,
      cell: (path) => (
        <span class="usage usage-wide">
          {p99Column.cell(path)}
          <Bar share={(path.p99_ms ?? 0) / slowestMs} isHighlighted={isSlow(path)} />
        </span>
      ),
    },
    latencyColumn('Max', 'max_ms'),
  ];
  return <Table label={label} columns={columns} rows={paths} keyOf={formatPath} />;
}
