import { Fragment } from 'preact';
import { useEffect } from 'preact/hooks';
import type { ApiClient } from '../api/client.ts';
import { prettyPrintJson } from '../api/json-text.ts';
import {
  type LastRun,
  type PaginatedResponse,
  type Preview,
  parseTaskResponse,
  type Task,
  type TaskRecord,
  type TaskWithBody,
} from '../api/responses.ts';
import { useFetch } from '../api/use-fetch.ts';
import { findDownTarget, TargetDownAlert, useDownTargets } from '../cluster/down-targets.tsx';
import { SchedulingPausedAlert, useSchedulingPaused } from '../cluster/scheduling-paused.tsx';
import { ProblemAlert } from '../components/alert.tsx';
import { StateBadge } from '../components/badge.tsx';
import { CopyButton } from '../components/copy-button.tsx';
import { formatTaskLabel, isolateBidi } from '../components/names.ts';
import { LoadingPage } from '../components/placeholders.tsx';
import { type formatRelativeTime, getNextRunFormatter } from '../components/relative-time.ts';
import { TaskName } from '../components/task-name.tsx';
import { Timestamp } from '../components/timestamp.tsx';
import { useTitle } from '../components/title.ts';
import { LiveBadge } from '../live/live-badge.tsx';
import { useReloadOnEvent } from '../live/live-events.ts';
import type { PageContext } from '../page.ts';
import { taskListUrl } from '../route.ts';
import { RunChart, RunList } from './executions.tsx';
import { describeHistoryRecord, formatDueTimeRange, isMissedRunsRecord } from './history-labels.ts';
import { describePolicies, toPolicyForm } from './policy-form.ts';
import { describeRunDetails } from './run-labels.ts';
import { SchedulePreview, ScheduleText } from './schedule-views.tsx';
import { TaskActions } from './task-actions.tsx';

/** The task is also polled, because the live event stream may disconnect. */
const FALLBACK_POLL_INTERVAL_MS = 15_000;

export function TaskPage({ page, taskId }: { readonly page: PageContext; readonly taskId: string }) {
  const { client, events } = page;
  const path = `v1/tasks/${taskId}`;
  const {
    value: task,
    problem,
    reload,
  } = useFetch<TaskWithBody>(client, path, {}, FALLBACK_POLL_INTERVAL_MS, parseTaskResponse);
  useReloadOnEvent(events, (event) => event.task_id === taskId, reload);
  const isSchedulingPaused = useSchedulingPaused(page);
  const downTargets = useDownTargets(page);
  useTitle(isolateBidi(task ? formatTaskLabel(task) : `Task ${taskId}`));
  if (task === null) {
    if (problem === null) return <LoadingPage title="Task" />;
    return problem.code === 'task_not_found' ? (
      <>
        <h1>Task not found</h1>
        <p>
          It may have been deleted: finished tasks are kept for seven days by default.{' '}
          <a href="#/tasks">Show all tasks</a>
        </p>
      </>
    ) : (
      <ProblemAlert problem={problem} />
    );
  }
  const downTarget = task.finished_at === null ? findDownTarget(task, downTargets) : undefined;
  return (
    <>
      <div class="title-row">
        <div class="task-title">
          <h1>
            <TaskName task={task} />
          </h1>
          <StateBadge state={task.state} />
          <LiveBadge events={events} />
        </div>
        <TaskActions client={client} task={task} onDone={reload} />
      </div>
      {problem === null ? null : <ProblemAlert problem={problem} />}
      {isSchedulingPaused ? <SchedulingPausedAlert /> : null}
      {downTarget === undefined ? null : (
        <TargetDownAlert page={page} target={downTarget} onDone={downTargets.reload} />
      )}
      <div class="task-columns">
        <div class="stack">
          <RunChart page={page} taskId={taskId} />
          <RunList
            page={page}
            taskId={taskId}
            isPaused={isSchedulingPaused || task.state === 'paused'}
            intervalMs={FALLBACK_POLL_INTERVAL_MS}
          />
        </div>
        <div class="stack">
          <TaskDetails task={task} formatNextRun={getNextRunFormatter(isSchedulingPaused, downTarget !== undefined)} />
          <NextTimes client={client} task={task} />
          <TaskHistory page={page} task={task} />
        </div>
      </div>
    </>
  );
}

function TaskDetails({
  task,
  formatNextRun,
}: {
  readonly task: TaskWithBody;
  readonly formatNextRun: typeof formatRelativeTime;
}) {
  const { callback, retry } = task;
  const headers = Object.entries(callback.headers);
  return (
    <section class="card card-body" aria-label="Task details">
      <dl class="facts">
        <dt>Next</dt>
        <dd>
          <Timestamp
            at={task.next_at}
            full
            format={formatNextRun}
            none={task.state === 'paused' ? 'paused' : 'no more runs'}
          />
        </dd>
        {task.backfills.map(({ next, through }) => (
          <Fragment key={next}>
            <dt>Backfill</dt>
            <dd>
              {next === through ? 'one more run' : 'in progress'}, next for <Timestamp at={next} full />
            </dd>
          </Fragment>
        ))}
        <dt>Last run</dt>
        <dd>
          <LastRunResult run={task.last_run} />
        </dd>
        <dt>Schedule</dt>
        <dd>
          <ScheduleText task={task} />
        </dd>
        <dt>Callback</dt>
        <dd class="mono small">
          {callback.method} {callback.url} <CopyButton text={callback.url} subject="the URL" />
        </dd>
        {headers.length === 0 ? null : (
          <>
            <dt>Headers</dt>
            <dd class="mono small">
              {headers.map(([name, value]) => (
                <div key={name}>
                  {name}: {value}
                </div>
              ))}
            </dd>
          </>
        )}
        {task.bodyText === null ? null : (
          <>
            <dt>Body</dt>
            <dd>
              <pre class="code small">{prettyPrintJson(task.bodyText)}</pre>
            </dd>
          </>
        )}
        <dt>Retry</dt>
        <dd>
          {retry.attempts === 1
            ? 'one attempt'
            : `${retry.attempts} attempts, ${retry.backoff} doubling up to ${retry.backoff_max}`}
        </dd>
        <dt>Timeout</dt>
        <dd>{task.timeout} for each attempt</dd>
        <dt>Delivery</dt>
        <dd>{task.delivery.replaceAll('_', ' ')}</dd>
        {describePolicies(toPolicyForm(task)).map(([label, description]) => (
          <Fragment key={label}>
            <dt>{label}</dt>
            <dd>{description}</dd>
          </Fragment>
        ))}
        {task.tags.length === 0 ? null : (
          <>
            <dt>Tags</dt>
            <dd class="task-name">
              {task.tags.map((tag) => (
                <a key={tag} class="tag" href={taskListUrl({ tag })}>
                  {tag}
                </a>
              ))}
            </dd>
          </>
        )}
        {task.namespace == null ? null : (
          <>
            <dt>Namespace</dt>
            <dd class="mono small">{task.namespace}</dd>
          </>
        )}
        {task.key === null ? null : (
          <>
            <dt>Key</dt>
            <dd class="mono small">
              {task.key} <CopyButton text={task.key} subject="the key" />
            </dd>
          </>
        )}
        <dt>Id</dt>
        <dd class="mono small">
          {task.id} <CopyButton text={task.id} subject="the id" />
        </dd>
        <dt>Version</dt>
        <dd class="number">{task.version}</dd>
      </dl>
    </section>
  );
}

/** Shows the result of the latest run, which reveals whether a completed task succeeded or gave up. */
function LastRunResult({ run }: { readonly run: LastRun | null }) {
  if (run === null) return <span class="quiet">none yet</span>;
  const description = describeRunDetails(run);
  return (
    <span title={description}>
      <StateBadge state={run.state} attempts={run.attempts} /> <Timestamp at={run.ended_at ?? run.scheduled_at} />
      {description === '' ? null : <div class="small quiet">{description}</div>}
    </span>
  );
}

/** Previews the task's next runs, with all of its policies applied. */
function NextTimes({ client, task }: { readonly client: ApiClient; readonly task: Task }) {
  const path = task.finished_at === null ? `v1/tasks/${task.id}/preview` : null;
  const { value, reload } = useFetch<Preview>(client, path, {}, 0);
  useEffect(reload, [reload, task.next_at, task.version, task.open_executions]);
  // A single due time without remarks is already shown in the task details.
  const isKnown = value?.next.length === 1 && value.next[0]?.note === undefined && value.note === undefined;
  if (path === null || value === null || isKnown) return null;
  return (
    <section class="card card-body" aria-labelledby="next-times">
      <h2 id="next-times">Upcoming runs</h2>
      <SchedulePreview preview={value} schedule={task.schedule} />
    </section>
  );
}

/** Shows the task's own history, including missed due times. */
function TaskHistory({ page, task }: { readonly page: PageContext; readonly task: Task }) {
  const path = `v1/tasks/${task.id}/events`;
  const { value, reload } = useFetch<PaginatedResponse<TaskRecord>>(page.client, path, {}, FALLBACK_POLL_INTERVAL_MS);
  useReloadOnEvent(page.events, (event) => event.task_id === task.id, reload);
  if (value === null) return null;
  return (
    <section class="card card-body" aria-labelledby="records">
      <h2 id="records">Task history</h2>
      <ol class="records">
        {value.items.toReversed().map((record, position) => (
          <li
            key={`${record.at} ${value.items.length - position}`}
            class={isMissedRunsRecord(record) ? 'record-missed' : undefined}
          >
            <div>{describeHistoryRecord(record)}</div>
            <div class="quiet small">
              <Timestamp at={record.at} /> · by {record.by}
            </div>
            {record.from === undefined || record.through === undefined ? null : (
              <div class="small number">{formatDueTimeRange(Date.parse(record.from), Date.parse(record.through))}</div>
            )}
          </li>
        ))}
      </ol>
    </section>
  );
}
