import { SkipForward } from 'lucide-preact';
import { useState } from 'preact/hooks';
import type { ApiClient } from '../api/client.ts';
import type { RequestProblem } from '../api/problem.ts';
import type { MissedRuns, NamedTask, PaginatedResponse, Task } from '../api/responses.ts';
import { useFetch } from '../api/use-fetch.ts';
import { ProblemAlert } from '../components/alert.tsx';
import { StateBadge } from '../components/badge.tsx';
import { Button } from '../components/button.tsx';
import { formatTaskLabel, isolateBidi } from '../components/names.ts';
import { scopePath, useSelectedNamespace } from '../components/namespace.tsx';
import { PageHeader } from '../components/page-header.tsx';
import { getPagePosition, Pagination } from '../components/pagination.tsx';
import { Panel } from '../components/panel.tsx';
import { useHasRole } from '../components/permission.tsx';
import { EmptyState, Skeleton } from '../components/placeholders.tsx';
import { type Column, Table } from '../components/table.tsx';
import { TaskName } from '../components/task-name.tsx';
import { Timestamp } from '../components/timestamp.tsx';
import { LiveBadge } from '../live/live-badge.tsx';
import { useReloadOnEvent } from '../live/live-events.ts';
import type { PageContext } from '../page.ts';
import type { PageCursors } from '../route.ts';
import { describeSkipReason, formatDueTimeRange } from '../tasks/history-labels.ts';
import { FailureTabs } from './failure-tabs.tsx';

const PAGE_SIZE = 20;
/** The list is also polled, because the live event stream may disconnect. */
const FALLBACK_POLL_INTERVAL_MS = 15_000;

/** Lists the due times that were skipped. */
export function MissedRunsList({ page, cursors }: { readonly page: PageContext; readonly cursors: PageCursors }) {
  const { client, events } = page;
  const position = getPagePosition('#/missed', cursors);
  const query = { limit: PAGE_SIZE, cursor: position.cursor };
  const { value, problem, current, reload } = useFetch<PaginatedResponse<MissedRuns>>(
    client,
    scopePath(useSelectedNamespace(), 'v1/missed'),
    query,
    FALLBACK_POLL_INTERVAL_MS,
  );
  useReloadOnEvent(events, ({ kind }) => kind === 'DueTimesSkipped', reload);
  return (
    <>
      <PageHeader title="Failures" status={<LiveBadge events={events} />} />
      <FailureTabs current="missed" />
      <ProblemAlert problem={problem} />
      {value === null ? (
        problem === null && <Skeleton lines={6} />
      ) : (
        <Panel title="Skipped runs" icon={SkipForward} note="from the last 50 history records of each task">
          <div aria-busy={!current}>
            {value.items.length === 0 ? (
              <EmptyState title={value.next_cursor === null ? 'No skipped runs' : 'No skipped runs on this page'}>
                <p>Runs that a misfire or overlap policy skips appear here, with the reason.</p>
              </EmptyState>
            ) : (
              <Table
                label="Skipped runs"
                columns={buildColumns(client)}
                rows={value.items}
                keyOf={({ task, at, from }) => `${task.id} ${at} ${from}`}
              />
            )}
          </div>
        </Panel>
      )}
      <Pagination position={position} next={value?.next_cursor ?? null} busy={!current} />
    </>
  );
}

const buildColumns = (client: ApiClient): readonly Column<MissedRuns>[] => [
  {
    title: 'Task',
    cell: ({ task }) => (
      <span class="member">
        <a class="row-link" href={`#/tasks/${task.id}`}>
          <TaskName task={task} />
        </a>
        {task.state === 'scheduled' ? null : <StateBadge state={task.state} />}
      </span>
    ),
  },
  { title: 'Due', cell: ({ from, through }) => formatDueTimeRange(Date.parse(from), Date.parse(through)) },
  { title: 'Reason', cell: ({ reason }) => describeSkipReason(reason) },
  { title: 'Skipped', isNumeric: true, cell: ({ at }) => <Timestamp at={at} /> },
  { title: 'Actions', isNumeric: true, cell: ({ task }) => <RunNowButton task={task} client={client} /> },
];

/**
 * Starts a manual run, which is a new execution with its own ID. A cancelled task cannot run again, so the button
 * offers to duplicate the task instead.
 */
function RunNowButton({ task, client }: { readonly task: NamedTask; readonly client: ApiClient }) {
  const [busy, setBusy] = useState(false);
  const [statusText, setStatusText] = useState('');
  const [problem, setProblem] = useState<RequestProblem | null>(null);
  if (!useHasRole('editor')) return null;
  if (task.state === 'paused') {
    return (
      <a class="button" href={`#/tasks/${task.id}`}>
        Resume it first
      </a>
    );
  }
  if (task.state === 'cancelled') {
    return (
      <a class="button" href={`#/new?like=${task.id}`}>
        Duplicate
      </a>
    );
  }
  const run = async (): Promise<void> => {
    setBusy(true);
    setProblem(null);
    const result = await client.send<Task>('POST', `v1/tasks/${task.id}/run`);
    setBusy(false);
    setProblem(result.ok ? null : result.problem);
    setStatusText(result.ok ? `Run ${result.value.run_count} was started.` : '');
  };
  return (
    <div class="buttons row-actions">
      <span class="small quiet" role="status">
        {statusText}
      </span>
      <Button disabled={busy} onClick={() => void run()} label={`Run now: ${isolateBidi(formatTaskLabel(task))}`}>
        Run now
      </Button>
      <ProblemAlert problem={problem} onDismiss={() => setProblem(null)} />
    </div>
  );
}
