import { useState } from 'preact/hooks';
import type { ApiClient } from '../api/client.ts';
import type { RequestProblem } from '../api/problem.ts';
import type { MissedRuns, NamedTask, PaginatedResponse, Task } from '../api/responses.ts';
import { useFetch } from '../api/use-fetch.ts';
import { ProblemAlert } from '../components/alert.tsx';
import { StateBadge } from '../components/badge.tsx';
import { Button } from '../components/button.tsx';
import { formatTaskLabel, isolateBidi } from '../components/names.ts';
import { getPagePosition, Pagination } from '../components/pagination.tsx';
import { useHasRole } from '../components/permission.tsx';
import { EmptyState, Skeleton } from '../components/placeholders.tsx';
import { TaskName } from '../components/task-name.tsx';
import { Timestamp } from '../components/timestamp.tsx';
import { LiveBadge } from '../live/live-badge.tsx';
import { useReloadOnEvent } from '../live/live-events.ts';
import type { PageContext } from '../page.ts';
import type { PageCursors } from '../route.ts';
import { describeMissedRuns } from '../tasks/history-labels.ts';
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
    'v1/missed',
    query,
    FALLBACK_POLL_INTERVAL_MS,
  );
  useReloadOnEvent(events, ({ kind }) => kind === 'DueTimesSkipped', reload);
  return (
    <>
      <div class="task-title">
        <h1>Failures</h1>
        <LiveBadge events={events} />
      </div>
      <FailureTabs current="missed" />
      <p class="quiet">
        Runs that were due but skipped according to their task’s settings, newest first, with the reason. Each is
        retained until its task has 50 newer history records.
      </p>
      {problem === null ? null : <ProblemAlert problem={problem} />}
      {value === null ? (
        problem === null ? (
          <Skeleton lines={6} />
        ) : null
      ) : (
        <div class="card" aria-busy={!current}>
          {value.items.length === 0 ? (
            <EmptyState title="Nothing was missed">
              <p>Skipped runs appear here.</p>
            </EmptyState>
          ) : (
            <ol class="timeline" aria-label="Missed due times">
              {value.items.map((missed) => (
                <MissedRow key={`${missed.task.id} ${missed.at} ${missed.from}`} missed={missed} client={client} />
              ))}
            </ol>
          )}
        </div>
      )}
      <Pagination position={position} next={value?.next_cursor ?? null} busy={!current} />
    </>
  );
}

function MissedRow({ missed, client }: { readonly missed: MissedRuns; readonly client: ApiClient }) {
  const { task, at } = missed;
  return (
    <li class="execution">
      <div class="title-row">
        <div class="execution-head">
          <a class="strong" href={`#/tasks/${task.id}`}>
            <TaskName task={task} />
          </a>
          <Timestamp at={at} full />
          {task.state === 'scheduled' ? null : <StateBadge state={task.state} />}
        </div>
        <RunNowButton task={task} client={client} />
      </div>
      <p class="small">{describeMissedRuns(missed)}</p>
    </li>
  );
}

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
    <div class="buttons">
      <span class="small quiet" role="status">
        {statusText}
      </span>
      <Button disabled={busy} onClick={() => void run()} label={`Run now: ${isolateBidi(formatTaskLabel(task))}`}>
        Run now
      </Button>
      {problem === null ? null : <ProblemAlert problem={problem} onDismiss={() => setProblem(null)} />}
    </div>
  );
}
