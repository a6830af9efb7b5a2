/** The rules for a write that sets `after` (U6). The leader orders such writes (`link-locks.ts`). */

import { ok, type Result, refused } from '../../lib/base/result.ts';
import type { Schedule } from '../../schedule/types.ts';
import { isInScope } from '../access/access-scope.ts';
import { type AccessScope, createRefusal, type Refusal, type TaskDraft } from '../decide/command.ts';
import { ANCESTORS_MAX, DEPENDENT_TASKS_MAX } from '../limits.ts';
import { getNamespacedKey, toNamespacedKey } from '../namespaced-key.ts';
import { differsInJitterOnly, isSameSchedule } from '../occurrences/same-schedule.ts';
import type { TaskId } from '../task.ts';
import type { DefinitionSummary, TaskSummary } from '../task-summary.ts';
import type { LinkGraph } from './link-graph.ts';
import { INHERITED_SCHEDULE, isInherited, toInheritedSchedule } from './upstream.ts';

/** A task as a write would leave it. */
export interface LinkedDraft extends Pick<TaskDraft, 'namespace' | 'key' | 'schedule'> {
  readonly after: readonly string[];
}

/** `assumed` stands for a task that the caller of a dry run has promised, and whose definition is unknown. */
export type Ancestor = Pick<TaskSummary, 'definition' | 'state' | 'finishedAtMs'> | 'assumed';

/** The keys that a task would wait for, directly or not, with their tasks. */
export type Ancestors = ReadonlyMap<string, Ancestor | undefined>;

/** A dry run validates a task with this schedule if it would inherit that of an assumed task. */
const ASSUMED_SCHEDULE: Schedule = { kind: 'cron', format: '', fields: '0 0 0 * * *', timezone: 'UTC', dst: 'once' };

const refuse = (message: string) => refused(createRefusal('schedule_refused', message, '/after'));

const TOO_MANY_ANCESTORS = `a task can wait for at most ${ANCESTORS_MAX} tasks, directly or through others`;

/** Checks the upstream tasks. Returns the schedule that the task inherits, or null if it has its own. */
export function checkLinks(
  draft: LinkedDraft,
  ancestors: Ancestors,
  scope: AccessScope,
): Result<Schedule | null, Refusal> {
  if (draft.key != null && draft.after.includes(draft.key)) return refuse('the task would wait for itself');
  const schedules = new Map<string, Schedule>();
  for (const key of draft.after) {
    const task = ancestors.get(key);
    if (task === 'assumed') continue;
    // A task outside the caller's scope looks like a missing one.
    if (task?.finishedAtMs !== null || !isInScope(task, scope))
      return refuse(`no scheduled or paused task has the key ${JSON.stringify(key)}: ${suggestRemedy(key)}`);
    if (task.definition.schedule.kind === 'once')
      return refuse(`${JSON.stringify(key)} is a one-time task, and only recurring tasks can be linked`);
    schedules.set(key, findSourceSchedule(task.definition, ancestors));
  }
  if (draft.key != null && ancestors.has(draft.key))
    return refuse(`the links would form a cycle, because one of these tasks waits for ${JSON.stringify(draft.key)}`);
  if (ancestors.size > ANCESTORS_MAX) return refuse(TOO_MANY_ANCESTORS);
  return draft.schedule === INHERITED_SCHEDULE ? inheritSchedule(schedules) : ok(null);
}

/** Other commands take `key:KEY` or an ID. The remedy depends only on the text, so it reveals no task. */
function suggestRemedy(key: string): string {
  const [, bareKey] = /^key:\s*(.+)$/.exec(key) ?? [];
  if (bareKey !== undefined) return `write ${JSON.stringify(bareKey)}, without "key:"`;
  const commands = `"xcron task show NAME" shows a task's key, and "xcron task update ID --key KEY" sets one`;
  return /^\d{15,19}$/.test(key)
    ? `write the key of the task, not its ID. ${commands}`
    : `"after" takes one key per item, not a name or an ID. ${commands}. If the task does not exist, create it first`;
}

/** Follows an inherited schedule to its source, which may have changed before the copies have. */
function findSourceSchedule(definition: DefinitionSummary, ancestors: Ancestors): Schedule {
  let current = definition;
  // The bound ends a cycle, which the caller then refuses.
  for (let steps = 0; steps < ancestors.size && isInherited(current.schedule); steps += 1) {
    const source = ancestors.get(current.after?.[0] ?? '');
    if (source === 'assumed' || source?.finishedAtMs !== null || source.definition.schedule.kind === 'once') break;
    current = source.definition;
  }
  return current.schedule;
}

function inheritSchedule(schedules: ReadonlyMap<string, Schedule>): Result<Schedule, Refusal> {
  const [[firstKey, source] = ['', ASSUMED_SCHEDULE]] = schedules;
  for (const [key, schedule] of schedules) {
    if (isSameSchedule(source, schedule) || differsInJitterOnly(source, schedule)) continue;
    const keys = `${JSON.stringify(firstKey)} and ${JSON.stringify(key)}`;
    return refuse(`${keys} have different schedules, so there is none to inherit: give the task a schedule`);
  }
  return ok(toInheritedSchedule(source));
}

/** Checks the limits that depend on other tasks with `after`. `taskId` is undefined for a new task. */
export function checkGraphLimits(draft: LinkedDraft, taskId: TaskId | undefined, graph: LinkGraph): Refusal | null {
  const isAdded = taskId === undefined || !graph.has(taskId);
  if (isAdded && graph.size >= DEPENDENT_TASKS_MAX)
    return refuse(`a cluster can have at most ${DEPENDENT_TASKS_MAX} tasks with "after"`).error;
  const key = getNamespacedKey(draft);
  if (key === null) return null;
  const changed = { key, after: draft.after.map((one) => toNamespacedKey(draft.namespace, one)) };
  if (graph.hasLinks(key, changed.after)) return null;
  const isTooDeep = graph.descendantsOf(key).some((link) => graph.countAncestors(link, changed) > ANCESTORS_MAX);
  return isTooDeep
    ? refuse(`${TOO_MANY_ANCESTORS}, and a task that runs after this one would exceed that`).error
    : null;
}
