/** What the variables of a run need to know of its schedule. A claim stores it in the run, so that a retry sends the same. */

import { isManual } from '../../schedule/cron/expressions.ts';
import type { Schedule } from '../../schedule/types.ts';
import { createRefusal, type Refusal, type TaskDraft } from '../decide/command.ts';
import { type Execution, nominalMsOf, type RunTimes } from '../execution.ts';
import type { SchedulePlanner } from '../occurrences/due-times.ts';
import type { TaskDefinition } from '../task.ts';
import { lastNominalMs } from '../upstream/nominal-times.ts';
import { findPreviousReference } from './references.ts';

type RecurringSchedule = Exclude<Schedule, { kind: 'once' }>;

export function planRunTimes(definition: TaskDefinition, nominalMs: number, planner: SchedulePlanner): RunTimes {
  const { schedule, variables } = definition;
  if (variables === undefined) return {};
  const gapDelayMs = planner.gapDelayMs(schedule, nominalMs);
  return { ...(gapDelayMs > 0 && { gapDelayMs }), ...planPrevious(definition, nominalMs, planner) };
}

/** Returns the times that a claim adds to an existing run. It changes no value that the run may have sent. */
export function planMissingRunTimes(definition: TaskDefinition, run: Execution, planner: SchedulePlanner): RunTimes {
  if (run.previous !== undefined) return {};
  const mayHaveSentValues = run.zone !== undefined && run.attempts.length > 0;
  return mayHaveSentValues || run.trigger === 'manual'
    ? planPrevious(definition, nominalMsOf(run), planner)
    : planRunTimes(definition, nominalMsOf(run), planner);
}

/** Without due times, `run.previous` would be the run's own time. */
export function checkPreviousTime(
  { callback, variables }: Pick<TaskDraft, 'callback' | 'variables'>,
  schedule: Schedule,
): Refusal | null {
  if (variables == null || variables === 'off' || !isManual(schedule)) return null;
  if (findPreviousReference(callback, variables) === undefined) return null;
  const message = `@manual has no previous time for "run.previous": use an offset, such as \${run.time-1d}`;
  return createRefusal('schedule_refused', message, '/schedule');
}

/** Only a callback that uses `run.previous` pays for the search. */
function planPrevious(definition: TaskDefinition, nominalMs: number, planner: SchedulePlanner): RunTimes {
  const { schedule, callback, variables } = definition;
  if (variables === undefined || schedule.kind === 'once' || !findPreviousReference(callback, variables)) return {};
  const previousMs = findPreviousMs(schedule, nominalMs, planner);
  const gapDelayMs = planner.gapDelayMs(schedule, previousMs);
  return { previous: { nominalMs: previousMs, ...(gapDelayMs > 0 && { gapDelayMs }) } };
}

/** The first run has a previous time too: an expression extends before `starts_at`, and an interval by one period. */
function findPreviousMs(schedule: RecurringSchedule, nominalMs: number, planner: SchedulePlanner): number {
  const { jitter: _jitter, endsAtMs: _end, ...started } = schedule.within ?? {};
  const { startsAtMs: _start, ...unbounded } = started;
  const within = schedule.kind === 'every' ? started : unbounded;
  const previousMs = lastNominalMs({ definition: { schedule: { ...schedule, within } } }, 0, nominalMs - 1, planner);
  return previousMs ?? (schedule.kind === 'every' ? nominalMs - schedule.everyMs : nominalMs);
}
