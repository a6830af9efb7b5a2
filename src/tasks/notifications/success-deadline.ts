import { refused } from '../../lib/base/result.ts';
import type { Schedule } from '../../schedule/types.ts';
import { createRefusal, type Refusal } from '../decide/command.ts';
import type { DeadlineWatch, DueTimesSkipped, SuccessExpected } from '../evolve/event.ts';
import { type Execution, formatScheduledExecutionId, nominalMsOf } from '../execution.ts';
import type { SuccessDeadline } from '../fields/field-codecs.ts';
import { readLedger, type StoredOutcome } from '../ledger/ledger.ts';
import { MISFIRE_AFTER_MS, UNSENT_EXPECTED_MAX } from '../limits.ts';
import type { LogDecision, Precondition } from '../log/entry.ts';
import {
  hasReachedMaxRuns,
  latestDueMs,
  nextDueMs,
  occurrenceAt,
  restrictToCurrentSchedule,
  type SchedulePlanner,
  type TimeContext,
} from '../occurrences/due-times.ts';
import { listManuallySkippedSpans } from '../occurrences/replan.ts';
import { wasWithdrawnUnsent } from '../runs/preclaim.ts';
import type { DueSpan, Occurrence, Task, TaskDefinition, TaskId, TaskRecord } from '../task.ts';
import type { TaskSummary } from '../task-summary.ts';
import { DEADLINE_CHECK_MAX_MS, resumesAtMsOf } from './monitored-tasks.ts';

/**
 * Success deadlines (a dead man's switch): detects that a task has not succeeded in time for any reason. Its runs may
 * fail, hang or wait for their target, the task may have been paused and forgotten, or no node may have been running.
 * The check is therefore based on the schedule, not on the runs that were sent. A watch names the run that it expects,
 * so a later change cannot alter what was due.
 *
 * If the schedule and then `expect` change while a run is queued, an alert can name a time at which no run was due.
 */

type ExpectedRun = NonNullable<DeadlineWatch['expected']>;

const timezoneOf = (schedule: Schedule): string | undefined =>
  schedule.kind === 'once' ? undefined : (schedule.timezone ?? schedule.within?.except?.timezone);

/** Rejects a time-of-day deadline if the schedule has no time zone. */
export function validateSuccessDeadline({ expect }: Pick<TaskDefinition, 'expect'>, schedule: Schedule) {
  if (expect === undefined || 'withinMs' in expect || timezoneOf(schedule) !== undefined) return null;
  const message =
    'is a time of day, but an instant or an exact interval does not follow local time: use "within", which counts from the due time';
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

export function dailyScheduleAt({ byMinutes }: { readonly byMinutes: number }, schedule: Schedule): Schedule {
  const fields = `0 ${byMinutes % 60} ${Math.floor(byMinutes / 60)} * * *`;
  return { kind: 'cron', format: fields, fields, timezone: timezoneOf(schedule) ?? 'UTC', dst: 'once' };
}

/** Whether a client has skipped this due time, or it is after the last allowed run or the end of the task. */
function isExcused(task: TaskSummary, dueAtMs: number): boolean {
  if ((hasReachedMaxRuns(task) || task.finishedAtMs !== null) && dueAtMs > (task.lastScheduledAtMs ?? 0)) return true;
  return listExcusedSpans(task).some(({ fromMs, throughMs }) => fromMs <= dueAtMs && dueAtMs <= throughMs);
}

const listExcusedSpans = (task: TaskSummary): readonly DueSpan[] => [
  ...listManuallySkippedSpans(task),
  ...(task.sentEarly ?? []),
];

/** The first occurrence after `afterMs` that should have a run, whether the task is paused or not. */
function firstScheduledRun(task: TaskSummary, afterMs: number, planner: SchedulePlanner): ExpectedRun | null {
  // Occurrences that a pause has consumed are expected too.
  const lastScheduledAtMs = Math.max(task.lastScheduledAtMs ?? 0, task.updatedAtMs);
  const planned = { ...task, lastScheduledAtMs, scheduledRuns: 0, sentEarly: listExcusedSpans(task) };
  const fireMs = nextDueMs(planned, afterMs, planner);
  // A change plans no run for a new occurrence whose nominal time has passed, even if jitter puts it in the future.
  const dueAtMs = fireMs !== null && fireMs > lastScheduledAtMs ? Math.max(fireMs, task.nextAtMs ?? 0) : fireMs;
  return dueAtMs === null || isExcused(task, dueAtMs) ? null : occurrenceAt(task, dueAtMs, planner);
}

/**
 * The first run after `afterMs` that has to succeed. Before `resumesAtMs` the task had another schedule, so only its
 * runs and its history show what was due. A run that a change dropped is expected from the time of that change.
 */
function firstExpectedRun(
  task: Task,
  afterMs: number,
  { resumesAtMs = 0, unsent = [] }: DeadlineWatch,
  { planner, newest }: DeadlineCheckContext,
): ExpectedRun | null {
  const started = newest
    .filter((run) => run.trigger === 'schedule' && !isExcused(task, run.scheduledAtMs))
    .filter((run) => run.state === 'skipped' || !wasWithdrawnUnsent(run))
    .map((run) => ({ nominalMs: nominalMsOf(run), dueAtMs: run.scheduledAtMs }));
  const candidates: ExpectedRun[] = [...started, ...unsent, ...listExpectedDrops(task)].filter(
    ({ dueAtMs }) => dueAtMs > afterMs,
  );
  const scheduled = firstScheduledRun(task, Math.max(afterMs, resumesAtMs - 1), planner);
  return candidates.reduce((first, one) => (first === null || one.dueAtMs < first.dueAtMs ? one : first), scheduled);
}

const listExpectedDrops = ({ records }: Task): readonly ExpectedRun[] =>
  records.flatMap(({ nominalMs, isExcluded, atMs }) =>
    nominalMs === undefined || isExcluded ? [] : [{ nominalMs, dueAtMs: atMs, isDropped: true }],
  );

function createWatch(
  { definition: { expect, schedule } }: TaskSummary,
  sinceMs: number,
  expected: ExpectedRun | null,
  planner: SchedulePlanner,
): DeadlineWatch | null {
  if (expect === undefined || expected === null) return null;
  const checkAtMs = successDeadlineMs(expect, schedule, expected.dueAtMs, planner);
  return checkAtMs === null || checkAtMs > DEADLINE_CHECK_MAX_MS ? null : { sinceMs, checkAtMs, expected };
}

/** Returns when the task's success deadline must be checked next, or null if it has no pending deadline. */
export const nextDeadlineWatch = (
  task: TaskSummary,
  sinceMs: number,
  planner: SchedulePlanner,
): DeadlineWatch | null =>
  task.definition.expect === undefined || task.finishedAtMs !== null
    ? null
    : createWatch(task, sinceMs, firstScheduledRun(task, sinceMs, planner), planner);

/** Lists the due runs of a task that were paused, missed or are overdue, and whose deadlines may not have passed. */
function listUnsentRuns(task: Task, nowMs: number, planner: SchedulePlanner, afterMs = 0): readonly Occurrence[] {
  const { expect } = task.definition;
  if (expect === undefined) return [];
  const recorded = readLedger(task, []).spans.filter(({ outcome }) => UNSENT_OUTCOMES.has(outcome));
  const windowMs = 'withinMs' in expect ? expect.withinMs : LONGEST_DAY_MS;
  const unsent: Occurrence[] = [];
  let run = firstScheduledRun(task, Math.max(afterMs, nowMs - windowMs), planner);
  for (let seen = 0; run !== null && run.dueAtMs <= nowMs && seen < UNSENT_EXPECTED_MAX; seen += 1) {
    const { nominalMs, dueAtMs } = run;
    const isRecorded = recorded.some(({ fromMs, throughMs }) => fromMs <= nominalMs && nominalMs <= throughMs);
    const isDropped = task.records.some((record) => record.nominalMs === nominalMs);
    if ((isRecorded && !isDropped) || dueAtMs >= (task.nextAtMs ?? Infinity)) unsent.push(run);
    run = firstScheduledRun(task, dueAtMs, planner);
  }
  return unsent;
}

const LONGEST_DAY_MS = 25 * 3_600_000;
const UNSENT_OUTCOMES = new Set<StoredOutcome>(['paused', 'overlap', 'no_sender', 'no_room', 'target_down', 'changed']);

/**
 * Creates the event that moves the success deadline after a change of the due times. `task` is the task after the
 * change, `skipped` are the runs that the change dropped, and `before` is the task before the change.
 */
export function expectAfterChange(
  task: Task,
  skipped: readonly DueTimesSkipped[],
  nowMs: number,
  planner: SchedulePlanner,
  before: Task = task,
): SuccessExpected {
  const { taskId, nextAtMs, lastScheduledAtMs } = task;
  // `sinceMs` must not be in the future, which is how the monitor detects a clock step.
  const first = nextAtMs === null ? null : firstScheduledRun(task, Math.max(nowMs, nextAtMs - 1), planner);
  const upcoming = createWatch(task, nowMs, first, planner);
  const nominalMs = skipped.find(({ dropped }) => dropped === 'moved')?.occurrences?.[0]?.fromMs;
  const dropped =
    nominalMs === undefined ? null : createWatch(task, nowMs, { nominalMs, dueAtMs: nowMs, isDropped: true }, planner);
  const watch = dropped === null ? upcoming : { ...dropped, resumesAtMs: resumesAtMsOf(upcoming) };
  // Due times after the last allowed run were never expected.
  const keepsDueThroughMs = Math.max(hasReachedMaxRuns(before) ? 0 : nowMs, lastScheduledAtMs ?? 0);
  const unsent = listUnsentRuns(before, nowMs, planner);
  return { type: 'SuccessExpected', taskId, watch, keepsDueThroughMs, ...(unsent.length === 0 ? {} : { unsent }) };
}

/**
 * Keeps the carried runs expected that are skipped through `throughMs`. The task forgets their due times with the skip,
 * and the schedule does not contain them, so the watch has to list them.
 */
export function expectSkippedCarried(
  task: Task,
  throughMs: number,
  { nowMs, planner }: Pick<DeadlineCheckContext, 'nowMs' | 'planner'>,
): readonly SuccessExpected[] {
  const skippedMs = task.carried?.map(({ dueAtMs }) => dueAtMs).filter((ms) => ms <= throughMs);
  if (skippedMs?.[0] === undefined) return [];
  const due = listUnsentRuns(task, nowMs, planner, skippedMs[0] - 1);
  const unsent = due.filter(({ dueAtMs }) => dueAtMs <= Math.max(...skippedMs));
  const lastMs = unsent.at(-1)?.dueAtMs;
  if (lastMs === undefined) return [];
  // The list is limited, so the runs that follow must come from the schedule, even if they are skipped too.
  const current = restrictToCurrentSchedule(task);
  const resumesAtMs = nextDueMs(current, lastMs, planner) ?? DEADLINE_CHECK_MAX_MS;
  const event = expectAfterChange(task, [], nowMs, planner);
  // A schedule that has ended has no upcoming run, but the deadline of its last run may be open.
  const latest = occurrenceAt(task, latestDueMs(current, lastMs, nowMs, planner), planner);
  const watch = event.watch ?? createWatch(task, nowMs, latest, planner);
  return [{ ...event, watch: watch !== null && watch.checkAtMs > nowMs ? { ...watch, resumesAtMs } : null, unsent }];
}

/** Recomputes the success deadline after due times have moved. Returns null if it is unchanged. */
export function decideDeadlineReplan(
  task: Task,
  current: DeadlineWatch | null,
  nowMs: number,
  planner: SchedulePlanner,
): LogDecision | null {
  if (current?.expected !== undefined && current.sinceMs <= nowMs) {
    const event = expectAfterChange(task, [], nowMs, planner);
    const isOpen = current.expected.dueAtMs <= (event.keepsDueThroughMs ?? nowMs);
    const isSame = isOpen
      ? current.resumesAtMs === resumesAtMsOf(event.watch)
      : current.expected.dueAtMs === event.watch?.expected?.dueAtMs && current.checkAtMs === event.watch.checkAtMs;
    return isSame ? null : { ...decideSuccessDeadline(task, { missing: null, watch: null }), events: [event] };
  }
  const recomputed = nextDeadlineWatch(task, Math.min(current?.sinceMs ?? nowMs, nowMs), planner);
  // A past day that was excluded until now had no deadline.
  const watch =
    recomputed !== null && recomputed.checkAtMs <= nowMs ? nextDeadlineWatch(task, nowMs, planner) : recomputed;
  const isDue = current !== null && current.sinceMs <= nowMs && current.checkAtMs <= nowMs;
  if (isDue || (watch?.checkAtMs === current?.checkAtMs && watch?.sinceMs === current?.sinceMs)) return null;
  return decideSuccessDeadline(task, { missing: null, watch });
}

interface DeadlineCheckContext extends TimeContext {
  /** The newest runs, newest first. */
  readonly newest: readonly Execution[];
}

/**
 * The run that should have succeeded. It may never have started. Its alert then has 0 attempts and the id that the run
 * would have had.
 */
interface MissingRun extends Pick<Execution, 'executionId' | 'run' | 'scheduledAtMs'> {
  readonly attempts: number;
}

interface DeadlineCheckResult {
  readonly missing: MissingRun | null;
  readonly watch: DeadlineWatch | null;
}

/** Checks whether the run that the watch expects has succeeded in time, and finds the next run to expect. */
export function checkSuccessDeadline(
  task: Task,
  current: DeadlineWatch,
  context: DeadlineCheckContext,
): DeadlineCheckResult {
  const { nowMs, planner, newest } = context;
  const { expect, schedule } = task.definition;
  const { resumesAtMs = 0, unsent } = current;
  const drops = listExpectedDrops(task);
  const dropped = drops.find(({ nominalMs }) => nominalMs === current.expected?.nominalMs);
  const next = (fromMs: number): DeadlineWatch | null => {
    const sinceMs = Math.max(fromMs, current.expected?.isDropped ? (dropped?.dueAtMs ?? 0) : 0);
    const watch = createWatch(task, sinceMs, firstExpectedRun(task, sinceMs, current, context), planner);
    return watch !== null && sinceMs < resumesAtMs ? { ...watch, resumesAtMs, ...(unsent && { unsent }) } : watch;
  };
  if (task.state === 'cancelled' || expect === undefined) return { missing: null, watch: null };
  // A watch from before entry version 10 does not name its run.
  const { expected, checkAtMs: untilMs = Infinity } =
    (current.expected === undefined
      ? createWatch(task, current.sinceMs, firstScheduledRun(task, current.sinceMs, planner), planner)
      : current) ?? {};
  if (expected === undefined || untilMs > nowMs) return { missing: null, watch: next(current.sinceMs) };
  const { dueAtMs, nominalMs, isDropped } = expected;
  // The runs that one change dropped share a deadline.
  const sibling = drops.find((one) => one.dueAtMs === (dropped?.dueAtMs ?? dueAtMs) && one.nominalMs > nominalMs);
  const siblingWatch = isDropped && sibling !== undefined ? { ...current, expected: sibling } : null;
  const wasStopped = newest.some((run) => run.scheduledAtMs === dueAtMs && run.cancelledBy !== undefined);
  if (isDropped ? dropped === undefined : wasStopped || isExcused(task, dueAtMs))
    return { missing: null, watch: siblingWatch ?? next(dueAtMs) };
  // A run that was restored and dropped again is expected from the last change. A time of day that follows that change
  // stays the deadline, even if the time zone has changed since.
  const renewsAfterMs = 'byMinutes' in expect ? untilMs - 1 : dueAtMs + MISFIRE_AFTER_MS;
  const isDroppedAgain = isDropped && dropped !== undefined && dropped.dueAtMs > renewsAfterMs;
  const renewed = isDroppedAgain ? createWatch(task, dropped.dueAtMs, dropped, planner) : null;
  if (renewed !== null && renewed.checkAtMs > nowMs && renewed.sinceMs <= nowMs)
    return { missing: null, watch: { ...current, ...renewed } };
  // The clock may have been ahead, in which case runs of later days were already sent.
  const previousMs =
    'byMinutes' in expect && !isDropped
      ? planner.nextFireMs(dailyScheduleAt(expect, schedule), untilMs - LONGEST_DAY_MS - 1)
      : null;
  const isInWindow = (ms: number): boolean => Math.min(dueAtMs, previousMs ?? dueAtMs) <= ms && ms < untilMs;
  // With `succeeded_by`, one of the day's runs is enough, including a backfill of any run that was dropped on that day.
  const accepted = [expected, ...('byMinutes' in expect ? drops.filter((one) => isInWindow(one.dueAtMs)) : [])];
  const due = newest.filter(
    (run) => isInWindow(run.scheduledAtMs) || accepted.some((one) => one.nominalMs === nominalMsOf(run)),
  );
  const succeeded = due.filter(({ state }) => state === 'succeeded');
  // Only the newest runs were loaded. If none of them is a success in the window, the task knows whether there was one.
  const { succeededDueMs = current.expected === undefined && 'byMinutes' in expect ? task.lastSuccessMs : 0 } = task;
  const metMs =
    succeeded.length === 0 && isInWindow(succeededDueMs ?? 0)
      ? succeededDueMs
      : succeeded.find(({ endedAtMs }) => (endedAtMs ?? nowMs) <= untilMs)?.scheduledAtMs;
  if ('byMinutes' in expect) {
    // After a change of the time zone, the next day can begin before this deadline.
    const dayEndMs = Math.min(untilMs, successDeadlineMs(expect, schedule, dueAtMs, planner) ?? untilMs);
    // The runs that were due before that change still share this deadline.
    const zoneChange = task.records.find((record) => record.atMs >= dueAtMs && setsTimezone(record));
    const sharedUntilMs = Math.max(dayEndMs, Math.min(untilMs, zoneChange?.atMs ?? 0));
    if (metMs !== undefined) return { missing: null, watch: next(sharedUntilMs - 1) };
    // If the cluster was down for several days, one notification is enough.
    const lastUntilMs = planner.latestFireMs(dailyScheduleAt(expect, schedule), dayEndMs, nowMs);
    return { missing: missingRunOf(task, due, dueAtMs), watch: next(lastUntilMs - 1) };
  }
  if (metMs !== undefined) return { missing: null, watch: siblingWatch ?? next(Math.max(dueAtMs, metMs)) };
  // If several deadlines have passed by now, one notification is enough.
  const missing = missingRunOf(task, due.toReversed(), dueAtMs);
  return { missing, watch: next(Math.max(dueAtMs, nowMs - expect.withinMs)) };
}

/** Only a cron schedule records its previous time zone. */
const setsTimezone = ({ before, changed }: TaskRecord): boolean =>
  before?.timezone !== undefined || changed?.includes('timezone') === true;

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
  const missed = missing && ({ type: 'SuccessMissed', taskId, run: missing.run, attempt: missing.attempts } as const);
  return { requires: [isCurrent], events: missed === null ? [expected] : [expected, missed], by: 'schedule' };
}

/** Clears the success deadline of a task that no longer exists. */
export const decideClearDeadline = (taskId: TaskId): LogDecision => ({
  requires: [],
  events: [{ type: 'SuccessExpected', taskId, watch: null }],
  by: 'schedule',
});
