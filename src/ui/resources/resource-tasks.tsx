import { CalendarClock } from 'lucide-preact';
import { useState } from 'preact/hooks';
import type { QueryParams } from '../api/client.ts';
import type { TaskListWithRuns, TaskWithRuns } from '../api/responses.ts';
import { useFetch } from '../api/use-fetch.ts';
import { Button } from '../components/button.tsx';
import { Fetched } from '../components/fetched.tsx';
import { HealthBadge } from '../components/health-badge.tsx';
import { scopePath } from '../components/namespace.tsx';
import { Pagination, toPagePosition } from '../components/pagination.tsx';
import { Panel } from '../components/panel.tsx';
import { type Column, Table } from '../components/table.tsx';
import { TaskLink } from '../components/task-name.tsx';
import type { PageContext } from '../page.ts';
import { RunMarks } from '../runs/run-marks.tsx';
import { NextRun } from '../tasks/next-run.tsx';
import { ScheduleText } from '../tasks/schedule-views.tsx';

const REFRESH_INTERVAL_MS = 10_000;
const PAGE_SIZE = 20;
const RECENT_RUNS = 10;
const STATE_LABELS = { scheduled: 'Scheduled', paused: 'Paused', completed: 'Completed' };

const COLUMNS: readonly Column<TaskWithRuns>[] = [
  { title: 'Task', cell: (task) => <TaskLink class="resource-name" task={task} /> },
  { title: 'Health', cell: ({ health }) => <HealthBadge health={health} /> },
  {
    title: 'Callback',
    cell: ({ callback }) => <code class="resource-name quiet">{callback.url.split('?', 1)[0]}</code>,
  },
  { title: 'Schedule', cell: (task) => <ScheduleText task={task} words={task.schedule_text} /> },
  { title: 'Last runs', cell: (task) => <RunMarks task={task} /> },
  { title: 'Next run', isNumeric: true, cell: (task) => <NextRun task={task} /> },
];

interface ResourceTasksProps {
  readonly page: PageContext;
  /** The empty string means all namespaces. */
  readonly namespace: string;
  /** The parameters of `GET /v1/tasks` that select the resource. */
  readonly filter: QueryParams;
  /** Omits tasks that the API's filter cannot exclude. */
  readonly isUser?: (task: TaskWithRuns) => boolean;
}

/** Lists the tasks that use a target, a limit or a calendar. */
export function ResourceTasks({ page, namespace, filter, isUser = () => true }: ResourceTasksProps) {
  const [{ state, cursors }, setView] = useState({ state: 'scheduled', cursors: [] as readonly string[] });
  const position = toPagePosition(cursors, (to) => setView({ state, cursors: to }));
  const { cursor } = position;
  const { value, problem, current } = useFetch<TaskListWithRuns>(
    page.client,
    scopePath(namespace, 'v1/tasks'),
    { notifications: 'false', ...filter, state, cursor, order: 'newest', limit: PAGE_SIZE, runs: RECENT_RUNS },
    REFRESH_INTERVAL_MS,
  );
  const stateButtons = Object.entries(STATE_LABELS).map(([name, label]) => (
    <Button key={name} kind="chip" pressed={name === state} onClick={() => setView({ state: name, cursors: [] })}>
      {label}
    </Button>
  ));
  const tasks = current ? value?.items.filter(isUser) : undefined;
  const next = value?.next_cursor ?? null;
  const emptyText = `No ${state} tasks${(cursor ?? next) === null ? '' : ' on this page'}.`;
  return (
    <Panel
      title="Tasks"
      note={filter.one_time_jobs ? 'without one-time jobs' : undefined}
      icon={CalendarClock}
      actions={stateButtons}
    >
      <Fetched
        state={{ value: tasks ?? null, problem }}
        lines={3}
        empty={(rows) => rows.length === 0 && <p class="card-body quiet">{emptyText}</p>}
      >
        {(rows) => <Table label="Tasks" columns={COLUMNS} rows={rows} keyOf={({ id }) => id} />}
      </Fetched>
      {(cursor ?? next) === null ? null : (
        <div class="card-body">
          <Pagination position={position} next={next} busy={!current} />
        </div>
      )}
    </Panel>
  );
}
