import { useState } from 'preact/hooks';
import type { FailureGroup, PaginatedResponse } from '../api/responses.ts';
import { useFetch } from '../api/use-fetch.ts';
import { ProblemAlert } from '../components/alert.tsx';
import { StateBadge } from '../components/badge.tsx';
import { Button } from '../components/button.tsx';
import { ResponseExcerpt } from '../components/copy-button.tsx';
import { formatTaskLabel, isolateBidi } from '../components/names.ts';
import { scopePath, useSelectedNamespace } from '../components/namespace.tsx';
import { pluralize } from '../components/numbers.ts';
import { SkeletonLines } from '../components/placeholders.tsx';
import { formatStartTime } from '../components/relative-time.ts';
import { TaskName } from '../components/task-name.tsx';
import { Timestamp } from '../components/timestamp.tsx';
import { useReloadOnEvent } from '../live/live-events.ts';
import type { PageContext } from '../page.ts';
import { runUrl } from '../route.ts';
import { FailureActions } from '../runs/failure-actions.tsx';

const COLLAPSED_TASKS = 10;
/** The API's maximum page size. */
const TASKS_MAX = 100;
/** The list is also polled, because the live event stream may disconnect. */
const FALLBACK_POLL_INTERVAL_MS = 15_000;
const RELOAD_THROTTLE_MS = 2_000;

interface FailureGroupsProps {
  readonly page: PageContext;
  /** The filter that selects the runs of one failure cause. */
  readonly filter: Readonly<Record<string, string>>;
  readonly tasks: number;
}

/** Lists the tasks that failed for one cause, each with its latest response. */
export function FailureGroups({ page: { client, events }, filter, tasks }: FailureGroupsProps) {
  const [limit, setLimit] = useState(COLLAPSED_TASKS);
  const { value, problem, reload } = useFetch<PaginatedResponse<FailureGroup>>(
    client,
    scopePath(useSelectedNamespace(), 'v1/dead-letters/groups'),
    { ...filter, limit },
    FALLBACK_POLL_INTERVAL_MS,
  );
  useReloadOnEvent(
    events,
    ({ kind }) => kind === 'ExecutionFailed' || kind === 'ExecutionRevived',
    reload,
    RELOAD_THROTTLE_MS,
  );
  if (value === null) return problem === null ? <SkeletonLines lines={2} /> : <ProblemAlert problem={problem} />;
  const remaining = tasks - value.items.length;
  return (
    <>
      <ol class="timeline cause-tasks" aria-label="Tasks">
        {value.items.map((group) => (
          <Group key={group.task.id} group={group} filter={filter} client={client} reload={reload} />
        ))}
      </ol>
      {remaining <= 0 || value.next_cursor === null ? null : limit < TASKS_MAX ? (
        <div class="card-foot">
          <Button onClick={() => setLimit(TASKS_MAX)}>Show more tasks</Button>
        </div>
      ) : (
        <p class="card-foot small quiet">
          {pluralize(remaining, 'other task', 'other tasks')} failed for the same reason. Search for a name or a tag
          above.
        </p>
      )}
    </>
  );
}

interface GroupProps extends Pick<FailureGroupsProps, 'filter'> {
  readonly client: PageContext['client'];
  readonly reload: () => void;
  readonly group: FailureGroup;
}

function Group({ group, filter, client, reload }: GroupProps) {
  const { task, count, first_at, last_at, newest } = group;
  const last = newest?.attempts.at(-1);
  const name = isolateBidi(formatTaskLabel(task));
  return (
    <li class="execution">
      <div class="title-row">
        <div class="execution-head">
          <a class="row-link" href={`#/tasks/${task.id}`}>
            <TaskName task={task} />
          </a>
          <span class="small quiet">
            {count === 1 ? (
              ''
            ) : (
              <>
                {pluralize(count, 'run', 'runs')} since <Timestamp at={first_at} format={formatStartTime} />, last{' '}
              </>
            )}
            {newest === null ? (
              <Timestamp at={last_at} />
            ) : (
              <a href={runUrl(task.id, newest.run)}>
                <Timestamp at={last_at} />
              </a>
            )}
            {last === undefined ? '' : `, after ${pluralize(last.number, 'attempt', 'attempts')}`}
          </span>
          {task.state === 'scheduled' ? null : <StateBadge state={task.state} />}
        </div>
        <FailureActions client={client} filter={{ ...filter, task_id: task.id }} description={name} onDone={reload} />
      </div>
      {last?.excerpt == null || last.excerpt === '' ? null : <ResponseExcerpt text={last.excerpt} />}
    </li>
  );
}
