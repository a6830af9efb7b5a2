import { getDueTimeFacts, getRunFacts } from '../../../../node/delivery/run-facts.ts';
import { formatManualExecutionId } from '../../../../tasks/execution.ts';
import type { SchedulePlanner } from '../../../../tasks/occurrences/due-times.ts';
import type { Task } from '../../../../tasks/task.ts';
import { expandText } from '../../../../tasks/variables/expand.ts';
import { findCallbackReferences } from '../../../../tasks/variables/references.ts';
import { planRunTimes } from '../../../../tasks/variables/run-times.ts';
import { getVariableZone } from '../../../../tasks/variables/variable-zone.ts';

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

/** Returns the value that each variable would have in a manual run that starts now. */
export function evaluateCurrentValues({ taskId, runCount, definition }: Task, nowMs: number, planner: SchedulePlanner) {
  const { callback, variables } = definition;
  if (variables === undefined) return undefined;
  const facts = getRunFacts({
    ...planRunTimes(definition, nowMs, planner),
    executionId: formatManualExecutionId(taskId, runCount + 1),
    scheduledAtMs: nowMs,
    zone: getVariableZone(definition),
  });
  const references = findCallbackReferences(callback, variables);
  return Object.fromEntries(references.map(({ text }) => [text, expandText(text, facts)]));
}
