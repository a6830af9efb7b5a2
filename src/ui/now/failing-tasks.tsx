import type { PaginatedResponse, TaskWithRuns } from '../api/responses.ts';
import { type DownTargetList, isTargetDown } from '../cluster/down-targets.tsx';
import { pluralize } from '../components/numbers.ts';
import { formatDateTimeWithZone, formatRelativeTime, formatStartTime } from '../components/relative-time.ts';
import { TaskName } from '../components/task-name.tsx';
import { Timestamp, useNow } from '../components/timestamp.tsx';
import { taskListUrl } from '../route.ts';
import { RunMarks } from '../tasks/run-marks.tsx';
import { describeFailingRun, findFailingRun } from './failing-labels.ts';

export const FAILING_TASKS_SHOWN_MAX = 10;

export interface FailingTasksResponse extends PaginatedResponse<TaskWithRuns> {
  readonly total: number;
  /** Whether more tasks than `total` may be failing. */
  readonly more: boolean;
}

interface FailingTasksProps {
  readonly page: FailingTasksResponse;
  readonly downTargets: DownTargetList;
}

/** Lists the tasks whose latest run has failed, or is failing and will be retried. */
export function FailingTasks({ page: { items: listed, total, more }, downTargets }: FailingTasksProps) {
  const items = listed.filter((task) => findFailingRun(task.recent_runs) !== null);
  const count = total - listed.length + items.length;
  if (count === 0 && !more) {
    return (
      <section class="card card-body all-well" aria-labelledby="failing">
        <h2 id="failing">Nothing is failing</h2>
        <p class="quiet">
          No task’s latest run has failed. <a href="#/failed">Earlier failures</a>
        </p>
      </section>
    );
  }
  return (
    <section class="card" aria-labelledby="failing">
      <div class="card-head title-row">
        <h2 id="failing">
          {more ? 'At least ' : ''}
          {pluralize(count, 'task is', 'tasks are')} failing
        </h2>
        <div class="buttons">
          <a class="button" href={taskListUrl({ state: 'failing' })}>
            Show these tasks
          </a>
          <a class="button" href="#/failed?since=yesterday">
            Failures since yesterday
          </a>
        </div>
      </div>
      <ul class="rows" aria-labelledby="failing">
        {items.map((task) => (
          <li key={task.id} class="row-failing">
            <a class="strong" href={`#/tasks/${task.id}`}>
              <TaskName task={task} />
            </a>
            <RunMarks runs={task.recent_runs} />
            <Reason task={task} isTargetDown={isTargetDown(task, downTargets)} />
            <span class="small quiet">
              since <Timestamp at={task.failing_since ?? null} format={formatStartTime} />
            </span>
          </li>
        ))}
      </ul>
      {count === items.length && !more ? null : (
        <p class="card-foot small">
          <a href={taskListUrl({ state: 'failing' })}>Show {more ? 'all of them' : `all ${count}`}</a>
        </p>
      )}
    </section>
  );
}

function Reason({ task, isTargetDown }: { readonly task: TaskWithRuns; readonly isTargetDown: boolean }) {
  const nowMs = useNow();
  const run = findFailingRun(task.recent_runs);
  if (run === null) return <span />;
  const at = run.ended_at ?? run.scheduled_at;
  const atMs = Date.parse(at);
  return (
    <time dateTime={at} title={formatDateTimeWithZone(atMs)} class="run-words run-words-bad">
      {describeFailingRun(run, formatRelativeTime(atMs, nowMs), { isPaused: task.state === 'paused', isTargetDown })}
    </time>
  );
}
