import { refused } from '../result.ts';
import type { Schedule } from '../schedule/types.ts';
import { createRefusal, type Refusal } from './command.ts';
import { hasReachedMaxRuns, type SchedulePlanner } from './due-times.ts';
import type { LogDecision, Precondition } from './entry.ts';
import type { SuccessExpected } from './event.ts';
import { type Execution, formatScheduledExecutionId } from './execution.ts';
import type { SuccessDeadline } from './fields/field-codecs.ts';
import { DEADLINE_CHECK_MAX_MS } from './monitored-tasks.ts';
import { listManuallySkippedSpans } from './replan.ts';
import type { Task, TaskDefinition, TaskId } from './task.ts';

/**
 * Success deadlines (a dead man's switch): detects that a task has not succeeded in time for any reason. Its runs may
 * fail, hang or wait for their target, the task may have been paused and forgotten, or no node may have been running.
 * The check is therefore based on the schedule, not on the runs that were sent.
 */

type DeadlineWatch = NonNullable<SuccessExpected['watch']>;

const timezoneOf = (schedule: Schedule): string | undefined =>
  schedule.kind === 'once' ? undefined : (schedule.timezone ?? schedule.within?.except?.timezone);

/** Rejects a time-of-day deadline if the schedule has no time zone. */
export function validateSuccessDeadline({ expect }: Pick<TaskDefinition, 'expect'>, schedule: Schedule) {
  if (expect === undefined || 'withinMs' in expect || timezoneOf(schedule) !== undefined) return null;
  const message =
    'is a time of day, but an instant or an interval has no time zone: use "within", which counts from the due time';
  return refused<Refusal>(createRefusal('schedule_refused', `expect: succeeded_by ${message}`, '/expect/succeeded_by'));
}

/** Returns the time by which the run due at `dueAtMs` must have succeeded. */
function successDeadlineMs(
  expected: SuccessDeadline,
  schedule: Schedule,
  dueAtMs: number,
  planner: SchedulePlanner,
): number | null {
  if ('withinMs' in expected) return dueAtMs + expected.withinMs;
  return planner.nextFireMs(dailyScheduleAt(expected, schedule), dueAtMs);
}

function dailyScheduleAt({ byMinutes }: { readonly byMinutes: number }, schedule: Schedule): Schedule {
  const fields = `0 ${byMinutes % 60} ${Math.floor(byMinutes / 60)} * * *`;
  return { kind: 'cron', format: fields, fields, timezone: timezoneOf(schedule) ?? 'UTC', dst: 'once' };
}

/** The first due time after `afterMs` that should have a run, whether the task is paused or not. */
function firstExpectedMs(task: Task, afterMs: number, planner: SchedulePlanner): number | null {
  const { definition, lastScheduledAtMs, finishedAtMs } = task;
  const skipped = [...listManuallySkippedSpans(task), ...(task.sentEarly ?? [])];
  for (let atMs = planner.nextFireMs(definition.schedule, afterMs); atMs !== null; ) {
    // There are no due times after the last allowed run or after the task has finished.
    if ((hasReachedMaxRuns(task) || finishedAtMs !== null) && atMs > (lastScheduledAtMs ?? 0)) return null;
    const dueAtMs: number = atMs;
    const span = skipped.find(({ fromMs, throughMs }) => fromMs <= dueAtMs && dueAtMs <= throughMs);
    if (span === undefined) return dueAtMs;
    atMs = planner.nextFireMs(definition.schedule, span.throughMs);
  }
  return null;
}

/** Returns when the task's success deadline must be checked next, or null if it has no pending deadline. */
export function nextDeadlineWatch(task: Task, sinceMs: number, planner: SchedulePlanner): DeadlineWatch | null {
  const { expect, schedule } = task.definition;
  if (expect === undefined || task.finishedAtMs !== null) return null;
  const dueAtMs = firstExpectedMs(task, sinceMs, planner);
  const checkAtMs = dueAtMs === null ? null : successDeadlineMs(expect, schedule, dueAtMs, planner);
  return checkAtMs === null || checkAtMs > DEADLINE_CHECK_MAX_MS ? null : { sinceMs, checkAtMs };
}

/** Recomputes the success deadline after due times have moved. Returns null if it is unchanged. */
export function decideDeadlineReplan(
  task: Task,
  current: DeadlineWatch | null,
  nowMs: number,
  planner: SchedulePlanner,
): LogDecision | null {
  const recomputed = nextDeadlineWatch(task, Math.min(current?.sinceMs ?? nowMs, nowMs), planner);
  // A past day that was excluded until now had no deadline.
  const watch =
    recomputed !== null && recomputed.checkAtMs <= nowMs ? nextDeadlineWatch(task, nowMs, planner) : recomputed;
  const isDue = current !== null && current.sinceMs <= nowMs && current.checkAtMs <= nowMs;
  if (isDue || (watch?.checkAtMs === current?.checkAtMs && watch?.sinceMs === current?.sinceMs)) return null;
  return decideSuccessDeadline(task, { missing: null, watch });
}

interface DeadlineCheckContext {
  readonly nowMs: number;
  readonly planner: SchedulePlanner;
  /** The newest runs, newest first. */
  readonly newest: readonly Execution[];
}

/** The run that should have succeeded. It may never have started. */
interface MissingRun extends Pick<Execution, 'executionId' | 'run' | 'scheduledAtMs'> {
  readonly attempts: number;
}

interface DeadlineCheckResult {
  readonly missing: MissingRun | null;
  readonly watch: DeadlineWatch | null;
}

/** Checks the success deadline of the first due time after `sinceMs`. */
export function checkSuccessDeadline(
  task: Task,
  sinceMs: number,
  { nowMs, planner, newest }: DeadlineCheckContext,
): DeadlineCheckResult {
  const { expect, schedule } = task.definition;
  const dueAtMs = firstExpectedMs(task, sinceMs, planner);
  const untilMs =
    expect === undefined || dueAtMs === null ? null : successDeadlineMs(expect, schedule, dueAtMs, planner);
  const next = (fromMs: number): DeadlineWatch | null => nextDeadlineWatch(task, fromMs, planner);
  // The schedule or calendar has changed since the check was scheduled.
  if (task.state === 'cancelled' || expect === undefined || dueAtMs === null || untilMs === null || untilMs > nowMs)
    return { missing: null, watch: next(sinceMs) };
  const isDaily = 'byMinutes' in expect;
  // The clock may have been ahead, in which case runs of later days were already sent.
  const due = newest.filter(({ scheduledAtMs }) => dueAtMs <= scheduledAtMs && scheduledAtMs < untilMs);
  const inTime = due.find(({ state, endedAtMs }) => state === 'succeeded' && (endedAtMs ?? nowMs) <= untilMs);
  if (isDaily) {
    // Only the newest runs were loaded, so the task's last success is checked too.
    const { lastSuccessMs = 0 } = task;
    if (inTime !== undefined || (dueAtMs <= lastSuccessMs && lastSuccessMs <= untilMs))
      return { missing: null, watch: next(untilMs - 1) };
    // If the cluster was down for several days, one notification is enough.
    const lastUntilMs = planner.latestFireMs(dailyScheduleAt(expect, schedule), untilMs, nowMs);
    return { missing: missingRunOf(task, due, dueAtMs), watch: next(lastUntilMs - 1) };
  }
  if (inTime !== undefined) return { missing: null, watch: next(Math.max(dueAtMs, inTime.scheduledAtMs)) };
  // If several deadlines have passed by now, one notification is enough.
  const missing = missingRunOf(task, due.toReversed(), dueAtMs);
  return { missing, watch: next(Math.max(dueAtMs, nowMs - expect.withinMs)) };
}

function missingRunOf(task: Task, due: readonly Execution[], dueAtMs: number): MissingRun {
  const started = due.find(({ trigger }) => trigger === 'schedule');
  if (started !== undefined) return { ...started, attempts: started.attempts.at(-1)?.number ?? 0 };
  const executionId = formatScheduledExecutionId(task.taskId, dueAtMs);
  return { executionId, run: task.runCount + 1, scheduledAtMs: dueAtMs, attempts: 0 };
}

/** Turns the result of a deadline check into a decision. The caller adds the notification. */
export function decideSuccessDeadline(task: Task, { missing, watch }: DeadlineCheckResult): LogDecision {
  const { taskId, version, finishedAtMs } = task;
  const expected = { type: 'SuccessExpected', taskId, watch } as const;
  const isCurrent: Precondition =
    finishedAtMs === null ? { type: 'task-version', taskId, version } : { type: 'task-finished', taskId };
  if (missing === null) return { requires: [isCurrent], events: [expected], by: 'schedule' };
  const { run, attempts: attempt } = missing;
  return {
    requires: [isCurrent],
    events: [expected, { type: 'SuccessMissed', taskId, run, attempt }],
    by: 'schedule',
  };
}

/** Clears the success deadline of a task that no longer exists. */
export const decideClearDeadline = (taskId: TaskId): LogDecision => ({
  requires: [],
  events: [{ type: 'SuccessExpected', taskId, watch: null }],
  by: 'schedule',
});
