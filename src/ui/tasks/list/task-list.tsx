import { useState } from 'preact/hooks';
import { HEALTH_STATES } from '../../../tasks/health/health-states.ts';
import type { HealthReport, TaskListWithRuns, TaskWithRuns } from '../../api/responses.ts';
import { useFetch } from '../../api/use-fetch.ts';
import { SchedulingPausedAlert, useSchedulingPaused } from '../../cluster/scheduling-paused.tsx';
import { Button } from '../../components/button.tsx';
import { useDebouncedFilter } from '../../components/debounced-filter.ts';
import { Fetched } from '../../components/fetched.tsx';
import { InputField, SelectField } from '../../components/field.tsx';
import { formatTaskLabel, isolateBidi } from '../../components/names.ts';
import { useNamespacedPath } from '../../components/namespace.tsx';
import { PageHeader } from '../../components/page-header.tsx';
import { getPagePosition, Pagination } from '../../components/pagination.tsx';
import { NewTaskLink, useHasRole } from '../../components/permission.tsx';
import { EmptyState, NoTasksPlaceholder } from '../../components/placeholders.tsx';
import { loadPreference, savePreference } from '../../components/preferences.ts';
import { useReloadOnEvent } from '../../live/live-events.ts';
import type { PageContext } from '../../page.ts';
import { type PageCursors, type TaskListFilter, taskListUrl } from '../../route.ts';
import { openSearch } from '../../search/open-search.ts';
import { useSelection } from './bulk.ts';
import { RowMenu, SelectionBar, useBulkActions } from './bulk-actions.tsx';
import {
  addSavedView,
  getListKind,
  KIND_FILTERS,
  type ListKind,
  matchesNewTask,
  parseSavedViews,
  SAVED_VIEWS_MAX,
  type SavedView,
  sumsOneTimeWork,
  toListQuery,
} from './list-filters.ts';
import { OneTimeWork } from './one-time-work.tsx';
import { TaskTable } from './task-table.tsx';

const PAGE_SIZE = 50;
const RECENT_RUNS = 10;
/** The list is also polled, because the live event stream may disconnect, and no event announces a blocked task. */
const FALLBACK_POLL_INTERVAL_MS = 10_000;
const COUNTS_THROTTLE_MS = 4_000;

interface TaskListProps {
  readonly page: PageContext;
  readonly filter: TaskListFilter;
  readonly cursors: PageCursors;
}

export function TaskList({ page, filter, cursors }: TaskListProps) {
  const health = useFetch<HealthReport>(page.client, useNamespacedPath('v1/health'), {}, FALLBACK_POLL_INTERVAL_MS);
  const kinds = health.value?.kinds;
  const address = taskListUrl(filter);
  const position = getPagePosition(address, cursors);
  const query = { ...toListQuery(filter), runs: RECENT_RUNS, limit: PAGE_SIZE, cursor: position.cursor };
  const listPath = useNamespacedPath('v1/tasks');
  const fetched = useFetch<TaskListWithRuns>(page.client, listPath, query, FALLBACK_POLL_INTERVAL_MS);
  const { value, current } = fetched;
  const isSchedulingPaused = useSchedulingPaused(page);
  // While a new list is loading, the rows of the previous list cannot be selected.
  const shown = value?.items.map(({ id }) => id) ?? [];
  const selection = useSelection(page.client, listPath, current ? shown : [], filter);
  const bulk = useBulkActions(page.client, shown, () => {
    selection.clear();
    fetched.reload();
    health.reload();
  });
  useReloadOnEvent(
    page.events,
    (event) =>
      (position.cursor === null && matchesNewTask(filter, event)) ||
      value?.items.some(({ id }) => id === event.task_id) === true,
    fetched.reload,
  );
  useReloadOnEvent(page.events, ({ kind }) => kind === 'TaskCreated', health.reload, COUNTS_THROTTLE_MS);
  const mayEdit = useHasRole('editor');
  const menuOf = (task: TaskWithRuns) => (
    <RowMenu
      task={task}
      act={(verb) => bulk.act({ verb, ids: [task.id], description: isolateBidi(formatTaskLabel(task)) })}
    />
  );
  const hasMore = value?.next_cursor != null || position.cursor !== null;
  return (
    <>
      <PageHeader title="Tasks">
        <NewTaskLink>New task</NewTaskLink>
      </PageHeader>
      <SavedViews filter={filter} health={health.problem === null ? health.value : null} />
      <FilterBar filter={filter} />
      {value?.note === undefined ? null : <p class="small quiet">{value.note}</p>}
      {isSchedulingPaused ? <SchedulingPausedAlert /> : null}
      <SelectionBar bulk={bulk} selection={selection} maySelectAll={hasMore && filter.payload === ''} />
      {bulk.feedback}
      <Fetched state={fetched} lines={8}>
        {(value) => (
          <div class="card" aria-busy={!current}>
            {value.items.length === 0 ? (
              <EmptyTaskList
                filter={filter}
                hasMore={value.next_cursor !== null}
                hasTasks={Boolean(health.value?.tasks.total)}
              />
            ) : (
              <TaskTable
                label="Tasks"
                tasks={value.items}
                filter={filter}
                selection={mayEdit ? selection : null}
                menuOf={menuOf}
              />
            )}
          </div>
        )}
      </Fetched>
      <Pagination
        position={position}
        next={value?.next_cursor ?? null}
        busy={!current}
        sorted={filter.order === 'next'}
      />
      {kinds && sumsOneTimeWork(filter) ? <OneTimeWork page={page} kinds={kinds} health={filter.health} /> : null}
    </>
  );
}

interface EmptyTaskListProps {
  readonly filter: TaskListFilter;
  readonly hasMore: boolean;
  readonly hasTasks: boolean;
}

function EmptyTaskList({ filter, hasMore, hasTasks }: EmptyTaskListProps) {
  const jobsHint =
    getListKind(filter) !== 'schedules and HTTP' ? null : (
      <p>
        One-time jobs are on the <a href="#/jobs">Jobs page</a>.
      </p>
    );
  if (hasMore) {
    return (
      <EmptyState title="No matches on this page">
        <p>None of the tasks scanned so far match. The next page may have matches.</p>
      </EmptyState>
    );
  }
  if (!sumsOneTimeWork(filter)) {
    return (
      <EmptyState title="No matching tasks">
        <p>A name or payload may contain your text anywhere, in upper or lower case. A tag must match exactly.</p>
        {jobsHint}
        {filter.name === '' ? null : (
          <Button onClick={() => openSearch(filter.name)}>Search in keys, URLs, payloads and ids</Button>
        )}
        <a class="button" href={taskListUrl({ jobs: 'true' })}>
          Show all tasks
        </a>
      </EmptyState>
    );
  }
  return hasTasks ? <p class="card-body quiet">No {filter.health} schedules.</p> : <NoTasksPlaceholder />;
}

const VIEWS_STORAGE_KEY = 'xcron-views';

/** Links to the built-in filters and to the filters that the user has saved in this browser. */
function SavedViews({ filter, health }: { readonly filter: TaskListFilter; readonly health: HealthReport | null }) {
  const [views, setViews] = useState(() => parseSavedViews(loadPreference(VIEWS_STORAGE_KEY)));
  const address = taskListUrl(filter);
  const saveViews = (next: readonly SavedView[]): void => {
    savePreference(VIEWS_STORAGE_KEY, JSON.stringify(next));
    setViews(next);
  };
  const builtIn = listBuiltInViews(health);
  const currentView = views.find((view) => view.address === address);
  const isKnown = currentView !== undefined || builtIn.some((view) => view.address === address);
  return (
    <nav class="views buttons" aria-label="Views">
      {[...builtIn, ...views].map((view) => (
        <a
          key={view.address}
          class="button button-chip"
          href={view.address}
          aria-current={view.address === address ? 'page' : undefined}
        >
          {view.name}
        </a>
      ))}
      {isKnown || views.length >= SAVED_VIEWS_MAX ? null : (
        <Button kind="plain" onClick={() => saveViews(addSavedView(views, filter))}>
          Save this view
        </Button>
      )}
      {currentView === undefined ? null : (
        <Button kind="plain" onClick={() => saveViews(views.filter((view) => view !== currentView))}>
          Delete this view
        </Button>
      )}
    </nav>
  );
}

/** One view for each health state, with its number of schedules if that is known. */
function listBuiltInViews(health: HealthReport | null): readonly SavedView[] {
  const counts = health?.kinds.schedules ?? null;
  const count = (key: keyof HealthReport['tasks']): string =>
    counts === null ? '' : ` ${counts.truncated && key !== 'total' ? '~' : ''}${counts[key].toLocaleString('en')}`;
  return [
    { name: `Schedules${count('total')}`, address: taskListUrl({}) },
    ...HEALTH_STATES.map((state) => ({
      name: `${state.charAt(0).toUpperCase()}${state.slice(1)}${count(state)}`,
      address: taskListUrl({ health: state }),
    })),
    { name: `All tasks ${health?.tasks.total.toLocaleString('en') ?? ''}`, address: taskListUrl({ jobs: 'true' }) },
  ];
}

/** `failing` is offered only while the URL has it, because the health state has replaced it. */
const STATES = ['failing', 'scheduled', 'paused', 'completed', 'cancelled'] as const;

const TEXT_FILTERS = [
  ['name', 'Name', 'contains …'],
  ['tag', 'Tag', 'is …'],
  ['target', 'Target', 'https://…'],
  ['payload', 'Payload', 'contains …'],
] as const;

/** The filter controls of the task list. The filter is stored in the URL, and typed text is debounced. */
function FilterBar({ filter }: { readonly filter: TaskListFilter }) {
  const [typed, setTyped] = useDebouncedFilter(filter, taskListUrl);
  return (
    <search class="task-filters">
      {TEXT_FILTERS.map(([field, label, placeholder]) => (
        <InputField
          key={field}
          label={label}
          type="search"
          placeholder={placeholder}
          value={typed[field]}
          onValue={(value) => setTyped({ ...typed, [field]: value })}
        />
      ))}
      <SelectField
        label="State"
        value={typed.state}
        onValue={(value) => setTyped({ ...typed, state: value })}
        options={[['', 'all'], ...STATES.filter((state) => state !== 'failing' || filter.state === state)]}
      />
      <SelectField
        label="Kind"
        value={getListKind(typed)}
        onValue={(kind) => setTyped({ ...typed, ...KIND_FILTERS[kind as ListKind] })}
        options={Object.keys(KIND_FILTERS)}
      />
      <SelectField
        label="Order"
        disabled={typed.state === 'failing'}
        value={typed.order}
        onValue={(value) => setTyped({ ...typed, order: value })}
        options={[
          ['', 'newest first'],
          ['oldest', 'oldest first'],
          ['next', 'next run'],
        ]}
      />
    </search>
  );
}
