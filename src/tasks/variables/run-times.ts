/** What the variables of a run need to know of its schedule. A claim stores it in the run, so that a retry sends the same. */

import { type Execution, nominalMsOf, type RunTimes } from '../execution.ts';
import type { SchedulePlanner } from '../occurrences/due-times.ts';
import type { TaskDefinition } from '../task.ts';

/** The feature level from which every member stores `gapDelayMs`. */
const GAP_DELAY_LEVEL = 20;

interface RunTimesContext {
  readonly planner: SchedulePlanner;
  /** The cluster's feature level. It is absent if the claim sends nothing. */
  readonly level?: number | undefined;
}

export function planRunTimes(definition: TaskDefinition, nominalMs: number, context: RunTimesContext): RunTimes {
  const { planner, level = 0 } = context;
  const { schedule, variables } = definition;
  if (variables === undefined || schedule.kind === 'once') return {};
  const gapDelayMs = level < GAP_DELAY_LEVEL ? 0 : planner.gapDelayMs(schedule, nominalMs);
  return gapDelayMs === 0 ? {} : { gapDelayMs };
}

/** Returns the times that a claim adds to an existing run. It changes no value that the run may have sent. */
export function planMissingRunTimes(definition: TaskDefinition, run: Execution, context: RunTimesContext): RunTimes {
  const mayHaveSentValues = run.zone !== undefined && run.attempts.length > 0;
  return mayHaveSentValues || run.trigger === 'manual' ? {} : planRunTimes(definition, nominalMsOf(run), context);
}
