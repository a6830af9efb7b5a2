import { hasRole, type Role } from '../../tasks/grant.ts';
import type { ExecutionAnswer, NamedTaskAnswer, TaskAnswer } from '../api/answers.ts';
import { type Operation, pauseScheduling, resumeScheduling } from '../cluster/operation.ts';
import { taskLabel } from '../parts/names.ts';
import { labelledInstant } from '../parts/relative-time.ts';
import { listAddress, runAddress } from '../route.ts';
import { stateWord } from '../tasks/run-words.ts';

/** What the search finds: tasks and runs, which the node looks for, and pages and actions, which this file lists. */
export interface Find {
  readonly id: string;
  readonly kind: 'Task' | 'Run' | 'Page' | 'Action';
  readonly title: string;
  readonly detail: string;
  /** Where it leads to, or the operation that it asks about. */
  readonly leadsTo: string | Operation;
}

interface Entry extends Omit<Find, 'id' | 'detail'> {
  /** Other words for the same. */
  readonly words?: string;
  readonly role: Role;
}

const page = (title: string, leadsTo: string, words = ''): Entry => ({
  kind: 'Page',
  title,
  leadsTo,
  words,
  role: 'viewer',
});
const action = (title: string, leadsTo: string | Operation, role: Role, words = ''): Entry => ({
  kind: 'Action',
  title,
  leadsTo,
  words,
  role,
});

const ENTRIES: readonly Entry[] = [
  action('New task', '#/new', 'editor', 'create add'),
  page('Now', '#/', 'home start'),
  page('Tasks', '#/tasks', 'list'),
  page('Failing tasks', listAddress({ state: 'failing' }), 'errors'),
  page('Failures', '#/failed', 'errors dead letters retry'),
  page('Missed', '#/missed', 'skipped'),
  page('Cluster', '#/cluster', 'members nodes leader'),
  page('Debugger', './debug', 'trace'),
  page('Sandbox', './sandbox', 'raft election learn'),
  action('Pause all scheduling', pauseScheduling, 'operator', 'stop'),
  action('Resume all scheduling', resumeScheduling, 'operator', 'start continue'),
];

/** The pages and actions in which words begin with those of the text. All of them if there is no text. */
export function entriesFor(text: string, role: Role | null): readonly Find[] {
  const asked = text.toLowerCase().split(/\s+/);
  return ENTRIES.filter((entry) => role !== null && hasRole(role, entry.role))
    .filter(({ title, words }) => {
      const own = `${title} ${words}`.toLowerCase().split(' ');
      return asked.every((word) => own.some((one) => one.startsWith(word)));
    })
    .map(({ kind, title, leadsTo }) => ({ id: `entry-${title}`, kind, title, detail: '', leadsTo }));
}

type FoundTask = Pick<TaskAnswer, 'id' | 'namespace' | 'key' | 'name' | 'callback'>;

export const taskFind = (task: FoundTask): Find => ({
  id: `task-${task.id}`,
  kind: 'Task',
  title: taskLabel(task),
  detail: [task.name === null ? null : task.key, task.callback.url].filter((part) => part !== null).join(' · '),
  leadsTo: `#/tasks/${task.id}`,
});

/** The id of a run, which its target gets as `webhook-id`: it has the task, and the due time or the number of the run. */
export interface RunId {
  readonly taskId: string;
  readonly id: string;
  /** Null if the id has the due time. */
  readonly run: number | null;
}

export function readRunId(text: string): RunId | null {
  const [id, taskId = '', run] = /^([1-9]\d{0,18})-(?:run-([1-9]\d{0,14})|\d{1,15})$/.exec(text) ?? [];
  return id === undefined ? null : { taskId, id, run: run === undefined ? null : Number(run) };
}

export const runFind = (task: NamedTaskAnswer, execution: ExecutionAnswer): Find => {
  const { id, run, scheduled_at, ended_at, state, attempts } = execution;
  const { status = null, error = null } = attempts.at(-1) ?? {};
  const summary = { id, state, scheduled_at, ended_at, status, error, attempts: attempts.length };
  return {
    id: `run-${id}`,
    kind: 'Run',
    title: `Run ${run} of ${taskLabel(task)}`,
    detail: `${labelledInstant(Date.parse(scheduled_at))}, ${stateWord(summary)}`,
    leadsTo: runAddress(task.id, run),
  };
};
