/** What `after` adds to a write: checks of the links, and the schedules that other tasks inherit. */

import { ok, type Result, refused } from '../../../lib/base/result.ts';
import type { Projection } from '../../../store/state/projection.ts';
import { createOutOfScopeKeyRefusal, isInScope } from '../../../tasks/access/access-scope.ts';
import { type Command, createEndedRefusal, type Refusal, type UpdateTask } from '../../../tasks/decide/command.ts';
import { type DecisionContext, definitionToDraft } from '../../../tasks/decide/decide.ts';
import { planPut } from '../../../tasks/decide/put.ts';
import { ANCESTORS_MAX } from '../../../tasks/limits.ts';
import type { LogDecision } from '../../../tasks/log/entry.ts';
import { getNamespacedKey, type NamespacedKey, toNamespacedKey } from '../../../tasks/namespaced-key.ts';
import { hasReachedMaxRuns } from '../../../tasks/occurrences/due-times.ts';
import type { Task } from '../../../tasks/task.ts';
import {
  type Ancestor,
  type Ancestors,
  checkGraphLimits,
  checkLinks,
  type LinkedDraft,
} from '../../../tasks/upstream/check-links.ts';
import { decideInheritSchedule, isSameInheritance } from '../../../tasks/upstream/inherit-schedule.ts';
import type { LinkGraph } from '../../../tasks/upstream/link-graph.ts';
import { INHERITED_SCHEDULE, isInherited, toInheritedSchedule } from '../../../tasks/upstream/upstream.ts';
import { checkPreviousTime } from '../../../tasks/variables/run-times.ts';
import { findKeyOwner, type KeyOwner } from '../../replication/task-by-key.ts';
import { INHERITED_UPDATES_CHARS_MAX, INHERITED_UPDATES_MAX } from '../limits.ts';
import type { Leader } from './write.ts';

/** Whether the write can add a link or an inherited schedule. */
export function mayLinkTasks(command: Command): boolean {
  if (command.type !== 'UpdateTask') return 'draft' in command && command.draft.after != null;
  const { after, key, schedule } = command.changes;
  return (after ?? key) != null || schedule === INHERITED_SCHEDULE;
}

/** The tasks that the earlier items of a dry run would have written, by key. */
export type PlannedTasks = Map<string, Ancestor>;

/** Only the leader has the graph, so a dry run does not check the limits that need it. */
type LinkSource = { readonly graph: LinkGraph } | { readonly planned: PlannedTasks };

/** Checks the upstream tasks of a write, and adds the schedule that its task inherits. */
export async function resolveLinks<C extends Command>(
  projection: Projection,
  command: C,
  source: LinkSource,
  context: DecisionContext,
): Promise<Result<C, Refusal>> {
  const { task: stored, past } = (await readWrittenTask(projection, command)) ?? {};
  const draft = toLinkedDraft(command, stored);
  if (draft === null) return ok(command);
  // A worker repeats its definitions at every start, which must not fail because an upstream task is gone.
  const put = command.type === 'PutTask' && (stored ?? past) != null ? planPut(command, stored, context, past) : null;
  const isRepeated = put?.ok === true && (put.value.kind === 'unchanged' || put.value.kind === 'over');
  // A task whose inherited schedule has ended runs again if that schedule has been extended since.
  const mayRunAgain = stored === undefined || (stored.finishedAtMs !== null && !hasReachedMaxRuns(stored));
  if (isRepeated && !mayRunAgain) return ok(command);

  const ancestors = await readAncestors(projection, draft, 'graph' in source ? new Map() : source.planned);
  const checked = checkLinks(draft, ancestors, command);
  if (!checked.ok) return isRepeated ? ok(command) : (checkCompletedUpstream(draft, ancestors, command) ?? checked);
  const refusal = 'graph' in source ? checkGraphLimits(draft, stored?.taskId, source.graph) : null;
  if (refusal !== null) return refused(refusal);

  const inherited = checked.value;
  if (inherited === null) return ok(command);
  if (command.type !== 'UpdateTask')
    return ok('draft' in command ? { ...command, draft: { ...command.draft, inherited } } : command);
  const current = stored?.definition.schedule;
  if (current !== undefined && isInherited(current) && isSameInheritance(current, inherited)) return ok(command);
  return ok({ ...command, changes: { ...command.changes, schedule: INHERITED_SCHEDULE, inherited } });
}

/** Tells an upstream task that has completed from a mistyped key, so that a client can continue with its other tasks. */
function checkCompletedUpstream({ after }: LinkedDraft, ancestors: Ancestors, command: Command) {
  const key = after.find((one) => {
    const task = ancestors.get(one);
    return task !== 'assumed' && task?.state === 'completed' && isInScope(task, command);
  });
  if (key === undefined) return null;
  const message = `${JSON.stringify(key)} has completed: give it further runs, or remove it from "after"`;
  return refused(createEndedRefusal('schedule_refused', message, '/after'));
}

export const setsInheritedSchedule = (command: Command): command is UpdateTask =>
  command.type === 'UpdateTask' && command.changes.inherited !== undefined;

/**
 * Reads the schedule to inherit again, after `task` was read. A change of the source may have updated the task since
 * `resolveLinks`, and this update must not put the old schedule back (U7).
 */
export async function refreshInherited(projection: Projection, command: UpdateTask, task: Task): Promise<UpdateTask> {
  const { namespace, after } = task.definition;
  const firstKey = (command.changes.after ?? after)?.[0];
  const owner = firstKey === undefined ? null : await findKeyOwner(projection, toNamespacedKey(namespace, firstKey));
  const source = owner?.task;
  if (source?.finishedAtMs !== null || source.definition.schedule.kind === 'once') return command;
  return { ...command, changes: { ...command.changes, inherited: toInheritedSchedule(source.definition.schedule) } };
}

/** Reads the task that an update names, or that has the key of a draft. */
async function readWrittenTask(
  projection: Projection,
  command: Command,
): Promise<Pick<KeyOwner, 'task' | 'past'> | null> {
  if (!('draft' in command)) return { task: await projection.readTask(command.taskId), past: null };
  const key = getNamespacedKey(command.draft);
  return key === null ? null : findKeyOwner(projection, key);
}

/** Returns null if the task will have no `after`, or if the write is refused for another reason anyway. */
function toLinkedDraft(command: Command, stored: Task | undefined): LinkedDraft | null {
  const mayUpdate = stored !== undefined && stored.state !== 'cancelled' && isInScope(stored, command);
  const updated = command.type === 'UpdateTask' && mayUpdate;
  const draft = updated
    ? { ...definitionToDraft(stored.definition), ...command.changes }
    : 'draft' in command && command.draft;
  return draft === false || draft.after == null ? null : { ...draft, after: draft.after };
}

/** Stops just beyond the limit. A completed task counts, because it can be reopened. */
async function readAncestors(
  projection: Projection,
  { namespace, key: ownKey, after }: LinkedDraft,
  planned: PlannedTasks,
): Promise<Ancestors> {
  const ancestors = new Map<string, Ancestor | undefined>(after.map((key) => [key, undefined]));
  for (const key of ancestors.keys()) {
    if (ancestors.size > ANCESTORS_MAX && !after.includes(key)) break;
    if (key === ownKey) continue;
    const stored = (await findKeyOwner(projection, toNamespacedKey(namespace, key)))?.task;
    const isKnown = planned.get(key) === 'assumed' && stored?.finishedAtMs === null;
    const task = isKnown ? stored : (planned.get(key) ?? stored);
    ancestors.set(key, task);
    if (task === undefined || task === 'assumed' || task.state === 'cancelled') continue;
    for (const earlier of task.definition.after ?? []) if (!ancestors.has(earlier)) ancestors.set(earlier, undefined);
  }
  return ancestors;
}

/**
 * Refuses a key that a task outside the caller's scope names in `after`, because the caller could then release its runs.
 * A caller whose own task last had the key may keep it.
 */
export async function checkTakenKey(
  projection: Projection,
  command: Command,
  graph: LinkGraph,
): Promise<Refusal | null> {
  const { within = [] } = command;
  const name = 'draft' in command ? command.draft.key : command.type === 'UpdateTask' ? command.changes.key : null;
  if (name == null) return null;
  const { namespace } =
    'draft' in command ? command.draft : ((await projection.readTaskSummary(command.taskId))?.definition ?? {});
  const key = toNamespacedKey(namespace, name);
  const dependents = graph.dependentsOf(key).values();
  if (dependents.every(({ tags }) => tags.some((tag) => within.includes(tag)))) return null;
  const holder = (await findKeyOwner(projection, key))?.task;
  return holder !== undefined && isInScope(holder, command) ? null : createOutOfScopeKeyRefusal(name);
}

/**
 * Extends a change of a task's schedule to the tasks that inherit it. With two entries, a due time could pass between
 * them (U7). The upstream monitor updates the tasks that do not fit into the decision.
 */
export async function addInheritedUpdates(
  { projection, readLinks }: Leader,
  before: Task,
  decision: LogDecision,
  command: Command,
  context: DecisionContext,
): Promise<Result<LogDecision, Refusal>> {
  const definition = decision.events.find((event) => event.type === 'TaskUpdated')?.definition;
  const key = definition === undefined ? null : getNamespacedKey(definition);
  if (definition === undefined || key === null || isSameInheritance(definition.schedule, before.definition.schedule))
    return ok(decision);
  const heirs = (await readLinks())?.descendantsOf(
    key,
    (link, from) => link.inheritsSchedule && link.after[0] === from,
  );

  const decisions = [decision];
  let chars = JSON.stringify(decision).length;
  // A finished task passes nothing on, because a new task may have its key.
  const sources = new Set<NamespacedKey | null | undefined>([key]);
  for (const heir of [...(heirs?.take(INHERITED_UPDATES_MAX) ?? [])]) {
    const task = sources.has(heir.after[0]) ? await projection.readTask(heir.taskId) : undefined;
    if (task?.finishedAtMs !== null) continue;
    sources.add(heir.key);
    const refusal = checkPreviousTime(task.definition, definition.schedule);
    if (refusal !== null) {
      const step = isInScope(task, command) ? (task.definition.key ?? task.taskId) : 'another task';
      return refused({ ...refusal, message: `${step} inherits this schedule, and ${refusal.message}` });
    }
    const update = decideInheritSchedule(task, definition.schedule, context);
    if (update === null) continue;
    chars += JSON.stringify(update).length;
    if (chars > INHERITED_UPDATES_CHARS_MAX) break;
    decisions.push(update);
  }
  return ok({
    ...decision,
    requires: decisions.flatMap(({ requires }) => requires),
    events: decisions.flatMap(({ events }) => events),
  });
}
