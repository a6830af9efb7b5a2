/**
 * A dashboard route, parsed from the URL fragment. The server never sees the fragment, so routing works under any base
 * path.
 */
export type Route =
  | { readonly page: 'now' }
  | { readonly page: 'tasks'; readonly filter: TaskListFilter; readonly cursors: PageCursors }
  | { readonly page: 'task'; readonly taskId: string }
  | { readonly page: 'run'; readonly taskId: string; readonly run: number }
  | { readonly page: 'edit'; readonly taskId: string }
  /** `like` is the ID of the task whose fields prefill the form. */
  | { readonly page: 'new'; readonly like: string | null }
  | { readonly page: RunView; readonly filter: RunListFilter; readonly cursors: PageCursors }
  | { readonly page: 'jobs' | 'targets' | 'workers' | 'limits' | 'calendars' }
  | { readonly page: 'target' | 'limit' | 'calendar'; readonly name: string }
  | { readonly page: 'cluster' }
  | { readonly page: 'nowhere' };

/** The pagination cursors of all pages up to and including the current one. Empty on the first page. */
export type PageCursors = readonly string[];

/**
 * The maximum number of cursors in a URL; each takes about 20 characters. Older cursors are dropped, so paging back
 * past the oldest one jumps to the first page.
 */
export const URL_CURSORS_MAX = 100;

export type TaskListFilter = Readonly<typeof EMPTY_TASK_FILTER>;

export const EMPTY_TASK_FILTER = {
  name: '',
  /** A task state, or `failing`. */
  state: '',
  health: '',
  tag: '',
  /** The name of a target, as the Targets page shows it. */
  target: '',
  payload: '',
  /** `next` sorts by the next run. Otherwise the newest tasks come first. */
  order: '',
  /** `true` or `false` shows or hides one-time jobs. Otherwise the other filters decide. */
  jobs: '',
  /** `true` selects schedules, and `false` one-time work. Otherwise the other filters decide. */
  recurring: '',
};

export type RunView = 'runs' | 'failed' | 'missed';

/** The filter that all views of the Runs page share. */
export type RunListFilter = Readonly<typeof EMPTY_RUN_FILTER>;

export const EMPTY_RUN_FILTER = {
  state: '',
  /** A task ID. */
  task: '',
  /** A part of the task's name. */
  name: '',
  /** A job type. `target` selects its app. */
  job: '',
  tag: '',
  target: '',
  /** The status or the error code of the latest failed attempt. */
  reason: '',
  /** The type of the error that its handler threw, or `-` for none. */
  error_type: '',
  /** A duration before now, a timestamp, or `yesterday`. */
  from: '',
  to: '',
  /** `true` includes the runs of notification tasks. */
  notifications: '',
  /** The failure cause that is expanded to show its tasks. */
  open: '',
};

/** Bookmarks may have `since` in place of `from`. */
const FROM_BY_SINCE: ReadonlyMap<string, string> = new Map([
  ['hour', '1h'],
  ['yesterday', 'yesterday'],
  ['week', '7d'],
]);

export const TASK_ID_PATTERN = /^[1-9][0-9]{0,18}$/;
export const RUN_NUMBER_PATTERN = /^[1-9][0-9]{0,14}$/;

/** Returns the task that a route shows, edits or copies, or null if it has none. */
export function findTaskId(route: Route): string | null {
  if (route.page === 'new') return route.like;
  return 'taskId' in route ? route.taskId : null;
}

export const runUrl = (taskId: string, run: number): string => `#/tasks/${taskId}/runs/${run}`;

export const targetUrl = (name: string): string => `#/targets/${encodeURIComponent(name)}`;
export const limitUrl = (name: string): string => `#/limits/${encodeURIComponent(name)}`;
export const calendarUrl = (name: string): string => `#/calendars/${encodeURIComponent(name)}`;

/** Returns the URL of an actor in the debugger. The ID of a run is `TASK_ID/RUN`. */
export const inspectorUrl = (kind: 'node' | 'task' | 'run' | 'target', id: string): string =>
  `./debug#actor=${kind}:${kind === 'run' ? id : encodeURIComponent(id)}`;

const RESOURCE_PAGES: ReadonlyMap<string, 'target' | 'limit' | 'calendar'> = new Map([
  ['targets', 'target'],
  ['limits', 'limit'],
  ['calendars', 'calendar'],
]);

function parseResourceRoute(list: string, encodedName: string): Route {
  const page = RESOURCE_PAGES.get(list);
  try {
    return page === undefined ? { page: 'nowhere' } : { page, name: decodeURIComponent(encodedName) };
  } catch {
    return { page: 'nowhere' };
  }
}

export function parseRoute(hash: string): Route {
  const [path = '', query = ''] = hash.replace(/^#?\/?/, '').split('?', 2);
  const params = new URLSearchParams(query);
  const [page = '', id = '', more, ...rest] = path.split('/');
  const [run = ''] = rest;
  if (
    page === 'tasks' &&
    TASK_ID_PATTERN.test(id) &&
    more === 'runs' &&
    rest.length === 1 &&
    RUN_NUMBER_PATTERN.test(run)
  )
    return { page: 'run', taskId: id, run: Number(run) };
  if (rest.length > 0) return { page: 'nowhere' };
  if (page === 'tasks' && TASK_ID_PATTERN.test(id)) {
    if (more === undefined) return { page: 'task', taskId: id };
    return more === 'edit' ? { page: 'edit', taskId: id } : { page: 'nowhere' };
  }
  if (more !== undefined) return { page: 'nowhere' };
  if (id !== '') return parseResourceRoute(page, id);
  const cursors = params.getAll('cursor').slice(-URL_CURSORS_MAX);
  const text = (name: string): string => params.get(name) ?? '';
  const parseFilter = <Filter extends object>(all: Filter): Filter =>
    Object.fromEntries(Object.keys(all).map((name) => [name, text(name)])) as Filter;
  if (page === '' || page === 'now') return { page: 'now' };
  if (page === 'tasks') return { page, filter: parseFilter(EMPTY_TASK_FILTER), cursors };
  if (page === 'new') return { page, like: TASK_ID_PATTERN.test(text('like')) ? text('like') : null };
  if (page === 'runs' || page === 'failed' || page === 'missed') {
    const from = FROM_BY_SINCE.get(text('since')) ?? text('from');
    return { page, filter: { ...parseFilter(EMPTY_RUN_FILTER), from }, cursors };
  }
  if (page === 'cluster') return { page };
  if (page === 'jobs' || page === 'targets' || page === 'workers' || page === 'limits' || page === 'calendars')
    return { page };
  return { page: 'nowhere' };
}

/** Returns the URL of the task list with its filter, so that searches can be bookmarked and the back button works. */
export const taskListUrl = (filter: Partial<TaskListFilter>): string => appendFilter('#/tasks', filter);
export const runsUrl = (filter: Partial<RunListFilter>, view: RunView = 'runs'): string =>
  appendFilter(`#/${view}`, filter);
export const failuresUrl = (filter: Partial<RunListFilter>): string => appendFilter('#/failed', filter);

function appendFilter(list: string, filter: Partial<TaskListFilter & RunListFilter>): string {
  const params = new URLSearchParams();
  for (const [name, value] of Object.entries(filter)) if (value !== '') params.set(name, value);
  return params.size === 0 ? list : `${list}?${params}`;
}

/** Returns the URL of one page of a paginated list, so that the back button returns to the same page. */
export function paginatedUrl(list: string, cursors: PageCursors): string {
  const [path = '', query = ''] = list.split('?', 2);
  const params = new URLSearchParams(query);
  for (const cursor of cursors.slice(-URL_CURSORS_MAX)) params.append('cursor', cursor);
  return params.size === 0 ? path : `${path}?${params}`;
}
