import { TIMING_FIELDS } from '../../../tasks/fields/task-fields.ts';
import { INHERITED_SCHEDULE } from '../../../tasks/upstream/upstream.ts';
import { parseList } from './list-input.ts';
import { DEFAULT_POLICIES, type PolicyForm } from './policy-form.ts';

/** How the task form treats a schedule that is inherited from an upstream task. */

type ScheduleForm = PolicyForm & Readonly<Record<'schedule' | 'timezone' | 'after', string>>;

/** The policies that are a part of the schedule, and so are inherited with it. */
export const INHERITED_POLICIES: readonly (keyof PolicyForm)[] = [
  'dst',
  ...TIMING_FIELDS.map(([name]) => name).filter((name) => name !== 'max_runs'),
];

export const namesInheritedSchedule = ({ schedule }: ScheduleForm): boolean =>
  schedule.trim().toLowerCase() === INHERITED_SCHEDULE;

/** Returns the key of the task whose schedule the form inherits, or null if it inherits none. */
export function findScheduleSource(form: ScheduleForm): string | null {
  if (form.schedule.trim() !== '' && !namesInheritedSchedule(form)) return null;
  return parseList(form.after)[0] ?? null;
}

/** Resets the fields that the form hides for an inherited schedule. The draft keeps them, in case it gets its own. */
export function omitInheritedFields<Form extends ScheduleForm>(form: Form): Form {
  if (findScheduleSource(form) === null) return form;
  const policies = Object.fromEntries(INHERITED_POLICIES.map((name) => [name, DEFAULT_POLICIES[name]]));
  return { ...form, ...policies, schedule: INHERITED_SCHEDULE, timezone: '' };
}
