import { hasRole, type Role } from '../../tasks/access/grant.ts';
import { destinationOf } from '../../tasks/callbacks/destination.ts';
import type { Execution, Task, TaskWithRuns } from '../api/responses.ts';
import { type ClusterOperation, pauseScheduling, resumeScheduling } from '../cluster/operation.ts';
import { formatTaskLabel } from '../components/names.ts';
import { formatDateTimeWithZone } from '../components/relative-time.ts';
import { runUrl, taskListUrl } from '../route.ts';
import { formatHandlerMessage, formatRunState, withoutStatus } from '../runs/run-labels.ts';

/** One search result: a task or run that the node found, or a page or action from this file's static list. */
export interface SearchResult {
  readonly id: string;
  readonly kind: 'Task' | 'Run' | 'Page' | 'Action';
  readonly title: string;
  readonly detail: string;
  /** The URL to open, or the cluster operation to confirm. */
  readonly destination: string | ClusterOperation;
}

interface StaticEntry extends Omit<SearchResult, 'id' | 'detail'> {
  /** Synonyms that also match the entry. */
  readonly keywords?: string;
  readonly role: Role;
}

const page = (title: string, destination: string, keywords = ''): StaticEntry => ({
  kind: 'Page',
  title,
  destination,
  keywords,
  role: 'viewer',
});
const action = (title: string, destination: string | ClusterOperation, role: Role, keywords = ''): StaticEntry => ({
  kind: 'Action',
  title,
  destination,
  keywords,
  role,
});

const STATIC_ENTRIES: readonly StaticEntry[] = [
  action('New task', '#/new', 'editor', 'create add'),
  page('Overview', '#/', 'home start now incidents'),
  page('Tasks', '#/tasks', 'list'),
  page('Jobs', '#/jobs', 'types queues'),
  page('Runs', '#/runs', 'executions'),
  page('Failing tasks', taskListUrl({ health: 'failing' }), 'errors'),
  page('Failures', '#/failed', 'errors dead letters retry'),
  page('Missed', '#/missed', 'skipped'),
  page('Targets', '#/targets', 'hosts latency'),
  page('Workers', '#/workers', 'receivers'),
  page('Limits', '#/limits', 'concurrency rate'),
  page('Calendars', '#/calendars', 'holidays'),
  page('Cluster', '#/cluster', 'members nodes leader'),
  page('Debugger', './debug', 'trace'),
  action('Pause all scheduling', pauseScheduling, 'operator', 'stop'),
  action('Resume all scheduling', resumeScheduling, 'operator', 'start continue'),
];

/** Returns the pages and actions that have a word starting with each search term. Empty text matches all of them. */
export function searchPagesAndActions(text: string, role: Role | null): readonly SearchResult[] {
  const terms = text.toLowerCase().split(/\s+/);
  return STATIC_ENTRIES.filter((entry) => role !== null && hasRole(role, entry.role))
    .filter(({ title, keywords }) => {
      const entryWords = `${title} ${keywords}`.toLowerCase().split(' ');
      return terms.every((word) => entryWords.some((one) => one.startsWith(word)));
    })
    .map(({ kind, title, destination }) => ({ id: `entry-${title}`, kind, title, detail: '', destination }));
}

type MatchedTask = Pick<
  TaskWithRuns,
  'id' | 'namespace' | 'key' | 'name' | 'schedule' | 'state' | 'callback' | 'payload_match'
>;

export function toTaskResult(task: MatchedTask): SearchResult {
  const { id, key, state, callback, payload_match: match } = task;
  const title = formatTaskLabel(task);
  const details = [state === 'scheduled' ? null : state, match, key && !title.endsWith(key) && key, callback.url];
  return {
    id: `task-${id}`,
    kind: 'Task',
    title,
    detail: details.filter(Boolean).join(' · '),
    destination: `#/tasks/${id}`,
  };
}

/**
 * A parsed run ID, which the target receives as `webhook-id`. It consists of the task ID and either the due time or the
 * run number.
 */
export interface ParsedRunId {
  readonly taskId: string;
  readonly id: string;
  /** The run number, or null if the ID contains the due time instead. */
  readonly run: number | null;
}

export function parseRunId(text: string): ParsedRunId | null {
  const [id, taskId = '', run] = /^([1-9]\d{0,18})-(?:run-([1-9]\d{0,14})|\d{1,15})$/.exec(text) ?? [];
  return id === undefined ? null : { taskId, id, run: run === undefined ? null : Number(run) };
}

export const toRunResult = (task: Task, execution: Execution): SearchResult => {
  const { id, run, scheduled_at, ended_at, state, attempts } = execution;
  const last = attempts.at(-1);
  const { status = null, error = null } = last ?? {};
  const hasWorker = destinationOf(task).kind === 'worker';
  const message = last && formatHandlerMessage(last, hasWorker);
  const summary = {
    id,
    state,
    scheduled_at,
    ended_at,
    status,
    error,
    attempts: attempts.length,
    ...(message ? { error_message: message } : {}),
  };
  return {
    id: `run-${id}`,
    kind: 'Run',
    title: `Run ${run} of ${formatTaskLabel(task)}`,
    detail: `${formatDateTimeWithZone(Date.parse(scheduled_at))}, ${formatRunState(hasWorker ? withoutStatus(summary) : summary)}`,
    destination: runUrl(task.id, run),
  };
};
