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

interface StaticEntry extends Pick<SearchResult, 'title' | 'destination'> {
  /** Synonyms that also match the entry. */
  readonly keywords: string;
  /** The role that an action requires. An entry without one is a page. */
  readonly role?: Role;
}

const STATIC_ENTRIES: readonly StaticEntry[] = [
  { title: 'New task', destination: '#/new', keywords: 'create add', role: 'editor' },
  { title: 'Overview', destination: '#/', keywords: 'home start now incidents' },
  { title: 'Tasks', destination: '#/tasks', keywords: 'list' },
  { title: 'Jobs', destination: '#/jobs', keywords: 'types queues' },
  { title: 'Runs', destination: '#/runs', keywords: 'executions' },
  { title: 'Failing tasks', destination: taskListUrl({ health: 'failing' }), keywords: 'errors' },
  { title: 'Failures', destination: '#/failed', keywords: 'errors dead letters retry' },
  { title: 'Missed', destination: '#/missed', keywords: 'skipped' },
  { title: 'Targets', destination: '#/targets', keywords: 'hosts latency' },
  { title: 'Workers', destination: '#/workers', keywords: 'receivers' },
  { title: 'Limits', destination: '#/limits', keywords: 'concurrency rate' },
  { title: 'Calendars', destination: '#/calendars', keywords: 'holidays' },
  { title: 'Cluster', destination: '#/cluster', keywords: 'members nodes leader' },
  { title: 'Debugger', destination: './debug', keywords: 'trace' },
  { title: 'Pause all scheduling', destination: pauseScheduling, keywords: 'stop', role: 'operator' },
  { title: 'Resume all scheduling', destination: resumeScheduling, keywords: 'start continue', role: 'operator' },
];

/** Returns the pages and actions that have a word starting with each search term. Empty text matches all of them. */
export function searchPagesAndActions(text: string, role: Role | null): readonly SearchResult[] {
  const terms = text.toLowerCase().split(/\s+/);
  return STATIC_ENTRIES.filter((entry) => role !== null && hasRole(role, entry.role ?? 'viewer'))
    .filter(({ title, keywords }) => {
      const entryWords = `${title} ${keywords}`.toLowerCase().split(' ');
      return terms.every((word) => entryWords.some((one) => one.startsWith(word)));
    })
    .map(({ title, destination, role: required }) => {
      const kind = required === undefined ? 'Page' : 'Action';
      return { id: `entry-${title}`, kind, title, detail: '', destination };
    });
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
