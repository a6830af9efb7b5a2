import { ok, type Result, refused } from '../../lib/base/result.ts';
import type { Schedule } from '../../schedule/types.ts';
import { createRefusal, type Refusal, type TaskDraft } from '../decide/command.ts';
import { extractDraftRestrictions } from '../fields/stored-fields.ts';
import { TASK_FIELD_ENTRIES } from '../fields/task-fields.ts';
import type { TaskDefinition } from '../task.ts';
import { INHERITED_SCHEDULE, isInherited } from './upstream.ts';

/** Which schedules go together with `after`. */

const refuse = (message: string, path: string) => refused(createRefusal('schedule_refused', message, path));

const NEEDS_AFTER = refuse(
  `the schedule ${INHERITED_SCHEDULE} needs "after": name the upstream tasks, or give the task a schedule of its own`,
  '/schedule',
);

/** Refuses an inherited schedule without `after`, and `after` on a one-time task. */
export function checkLinkedSchedule({ after }: TaskDraft, schedule: Schedule): Result<never, Refusal> | null {
  if (after == null) return isInherited(schedule) ? NEEDS_AFTER : null;
  return schedule.kind === 'once' ? refuse('"after" applies only to recurring tasks', '/after') : null;
}

/** Returns the schedule that `@after` stands for in a draft. */
export function readInheritedSchedule(draft: TaskDraft): Result<Schedule, Refusal> {
  if (draft.after == null || draft.inherited === undefined) return NEEDS_AFTER;
  const [restriction] = Object.keys(extractDraftRestrictions(draft) ?? {});
  const [name] = TASK_FIELD_ENTRIES.find(([, { member }]) => member === restriction) ?? [];
  if (name === undefined) return ok(draft.inherited);
  const message = `a task that inherits its schedule also inherits "${name}": remove it, or give the task a schedule`;
  return refuse(message, `/${name}`);
}

/** Lets a draft that repeats `@after` and the first key keep the stored schedule, unless it has a newer one. */
export function keepInheritedSchedule<Draft extends TaskDraft>(
  draft: Draft,
  stored: TaskDefinition | undefined,
): Draft {
  const keeps = stored !== undefined && isInherited(stored.schedule) && stored.after?.[0] === draft.after?.[0];
  return keeps && draft.inherited === undefined ? { ...draft, inherited: stored.schedule } : draft;
}
