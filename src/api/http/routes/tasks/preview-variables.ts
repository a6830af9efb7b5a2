import { getDueTimeFacts } from '../../../../node/delivery/run-facts.ts';
import type { SchedulePlanner } from '../../../../tasks/occurrences/due-times.ts';
import type { Task } from '../../../../tasks/task.ts';
import { expandText } from '../../../../tasks/variables/expand.ts';
import { findCallbackReferences } from '../../../../tasks/variables/references.ts';

/** Returns a function that gives the notes of a due time, such as `${run.date-1d} = 2027-01-04`. */
export function createVariableNotes(task: Task, planner: SchedulePlanner): (dueAtMs: number) => readonly string[] {
  const { callback, variables } = task.definition;
  if (variables === undefined) return () => [];
  const texts = new Set(Array.from(findCallbackReferences(callback, variables), ({ text }) => text));
  return (dueAtMs) => {
    const facts = getDueTimeFacts(task, dueAtMs, planner);
    return [...texts].map((text) => `${text} = ${expandText(text, facts)}`);
  };
}
