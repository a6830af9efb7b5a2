import { inlineCalendars } from '../../../../src/schedule/calendars/calendars.ts';
import type {
  ExecutionFailed,
  ExecutionOpened,
  TaskEvent,
  UpstreamChecked,
} from '../../../../src/tasks/evolve/event.ts';
import type { DueSpan } from '../../../../src/tasks/task.ts';
import { assertRule } from '../../checks/rule.ts';
import { type AppliedDecision, InvariantChecker, type Obligation } from './link-checker.ts';
import { findGraceMs } from './matching.ts';
import { isDayOff, nextDueMs, restrictionsOf } from './schedule-times.ts';
import {
  CONCURRENT_MS,
  formatRun,
  formatTask,
  formatTime,
  hasOpenChainRun,
  inheritsSchedule,
  LATE_MS,
  listGatedRuns,
  listRuns,
  type ModelRun,
  type ModelTask,
  QUEUED_LATE_MS,
  trackUntil,
} from './task-model.ts';

const RULE = 'Linked Task Keeps Its Policies';

/** Checks that `after` only adds a wait: misfire, days off, `ends_at`, deadlines and job pauses apply as to any task. */
export class PolicyChecker extends InvariantChecker {
  readonly counts = {
    changedByCalendar: 0,
    postponedByDaysOff: 0,
    expiredRuns: 0,
    expiredInJobPause: 0,
    missedStartDeadlines: 0,
    endedByEndsAt: 0,
    endedByMaxRuns: 0,
  };
  readonly #jobPausedSinceMs = new Map<ModelTask, number>();
  readonly #chainOpenUntilMs = new Map<ModelTask, number>();
  readonly #lastJobPauses = new Map<ModelTask, DueSpan>();

  beforeEvent(event: TaskEvent, decision: AppliedDecision): void {
    const { events, atMs } = decision;
    const task = this.model.taskOf(event);
    if (task?.definition.after === undefined) return;
    if (event.type === 'RunPutOff') this.counts.postponedByDaysOff += 1;
    if (event.type === 'ExecutionOpened') this.#countNextDueTime(task, event);
    // The decision may rest on the previous definition or calendar.
    if (Math.max(task.editedAtMs, task.epochs.at(-1)?.fromMs ?? 0) >= atMs - CONCURRENT_MS) return;
    // A run that fails unsent is opened and claimed in the decision that fails it.
    const isFailure = events.some(({ type }) => type === 'ExecutionFailed');
    if (event.type === 'ExecutionOpened' && !isFailure) this.#checkOpening(task, event, decision);
    const run = 'run' in event && event.run !== undefined ? task.runs.get(event.run) : undefined;
    if (run?.trigger !== 'schedule' || run.isRevived) return;
    if (event.type === 'UpstreamChecked' && event.isReleased) this.#checkReadyTime(task, run, event, atMs);
    if (event.type === 'AttemptClaimed' && !isFailure && !run.hasAttempt) this.#checkStart(task, run, atMs);
    if (event.type === 'ExecutionFailed' && event.error === 'given_up') this.#checkExpiry(task, run, event, atMs);
  }

  override afterDecision({ atMs }: AppliedDecision): void {
    for (const task of this.model.live) {
      trackUntil(this.#chainOpenUntilMs, task, hasOpenChainRun(task), this.world.nowMs);
      const fromMs = this.#jobPausedSinceMs.get(task) ?? atMs;
      if (this.model.isJobPaused(task)) this.#jobPausedSinceMs.set(task, fromMs);
      else if (this.#jobPausedSinceMs.delete(task) && task.definition.jobType !== undefined)
        this.#lastJobPauses.set(task, { fromMs, throughMs: atMs });
    }
  }

  #countNextDueTime({ schedule, definition }: ModelTask, { scheduledAtMs, nextAtMs }: ExecutionOpened): void {
    const plannedMs = nextDueMs(schedule, scheduledAtMs);
    if (nextAtMs === null) this.counts[plannedMs === Infinity ? 'endedByEndsAt' : 'endedByMaxRuns'] += 1;
    else if (plannedMs !== nextDueMs(inlineCalendars(definition.schedule, {}), scheduledAtMs))
      this.counts.changedByCalendar += 1;
  }

  /** Whether a run for this time was certainly late after the last outage before a decision, which can commit later. */
  #wasMissed(dueAtMs: number, atMs: number): boolean {
    const outage = this.model.outages.findLast(({ throughMs }) => throughMs <= atMs + CONCURRENT_MS);
    return dueAtMs < (outage?.throughMs ?? 0) - LATE_MS - CONCURRENT_MS;
  }

  /** Checks what holds both for a due time and for a released run that has been ready since `readyAtMs`. */
  #checkMayProceed(task: ModelTask, label: string, readyAtMs: number, atMs: number): void {
    const pausedSinceMs = this.#jobPausedSinceMs.get(task) ?? atMs;
    assertRule(pausedSinceMs >= atMs - CONCURRENT_MS, RULE, () => `${label} while its job is paused`);
    if (!this.#wasMissed(readyAtMs, atMs)) return;
    assertRule(!isDayOff(task.schedule, atMs), RULE, () => `${label} on a day off, although it was missed`);
  }

  #checkOpening(task: ModelTask, { scheduledAtMs: dueAtMs }: ExecutionOpened, { events, atMs }: AppliedDecision): void {
    const label = `${formatTask(task)} opens a run for ${formatTime(dueAtMs)}`;
    const { misfire, startWithinMs = Infinity, giveUpAfterMs = Infinity } = task.definition;
    // Only its upstream runs show whether such a run has missed its deadline, so it is opened whatever else holds it.
    const oldestMs = events.find((event) => event.type === 'DueTimesSkipped')?.fromMs ?? dueAtMs;
    if (atMs >= oldestMs + startWithinMs) return;
    this.#checkMayProceed(task, label, dueAtMs, atMs);
    assertRule(atMs <= dueAtMs + giveUpAfterMs + CONCURRENT_MS, RULE, () => `${label}, which has expired`);
    const { endsAtMs = atMs } = restrictionsOf(task.schedule);
    assertRule(
      !this.#wasMissed(dueAtMs, atMs) || atMs <= endsAtMs + CONCURRENT_MS,
      RULE,
      () => `${label} after ends_at`,
    );

    const laterMs = nextDueMs(task.schedule, Math.max(dueAtMs, task.epochs.at(-1)?.fromMs ?? 0));
    const { fromMs = 0, throughMs = 0 } = this.#lastJobPauses.get(task) ?? {};
    const hasOwnMisfire = (ms: number): boolean => !inheritsSchedule(task) || (fromMs < dueAtMs && ms < throughMs);
    const isSuperseded =
      hasOwnMisfire(laterMs) && (this.#wasMissed(laterMs, atMs) || laterMs < atMs - QUEUED_LATE_MS - CONCURRENT_MS);
    const isSkipped = misfire === 'skip' && hasOwnMisfire(dueAtMs) && this.#wasMissed(dueAtMs, atMs);
    assertRule(misfire === 'all' || !(isSkipped || isSuperseded), RULE, () => `${label} despite misfire: ${misfire}`);
  }

  /** `start_within` counts from the later of the due time and the upstream successes. */
  #checkReadyTime(task: ModelTask, run: ModelRun, { upstream, readyAtMs }: UpstreamChecked, atMs: number): void {
    const successes = this.#listSuccesses(upstream);
    const earliestMs = Math.max(run.dueAtMs, ...successes.map((one) => one?.success?.endedAtMs ?? 0));
    const recordedMs = Math.max(run.dueAtMs, ...successes.map((one) => one?.success?.recordedAtMs ?? atMs));
    // The deadline excuses a wait for an earlier run (U12), a pause of the task, and a key that an update has removed.
    const { overlap } = task.definition;
    const hasMetChain = (this.#chainOpenUntilMs.get(task) ?? 0) >= recordedMs;
    const mayBeQueued = overlap === 'queue' || (overlap !== 'allow' && hasMetChain);
    const latestMs = mayBeQueued || task.editedAtMs > recordedMs ? atMs : recordedMs;
    const statedMs = readyAtMs ?? atMs;
    assertRule(
      Math.min(earliestMs, atMs) - CONCURRENT_MS <= statedMs && statedMs <= latestMs + CONCURRENT_MS,
      RULE,
      () => `${formatRun(task, run)} was ready at ${formatTime(recordedMs)}, and records ${formatTime(statedMs)}`,
    );
  }

  /** An item is undefined if only the ledger knew of the success. */
  #listSuccesses(upstream: UpstreamChecked['upstream']): readonly (ModelRun | undefined)[] {
    return upstream.map(({ taskId, run = 0 }) => this.model.all.find((one) => one.taskId === taskId)?.runs.get(run));
  }

  #checkStart(task: ModelTask, run: ModelRun, atMs: number): void {
    const label = `${formatRun(task, run)} starts`;
    const { misfire, maxRuns, startWithinMs = Infinity, giveUpAfterMs = Infinity } = task.definition;
    const { readyAtMs = run.dueAtMs } = run;
    this.#checkMayProceed(task, label, readyAtMs, atMs);
    assertRule(atMs <= run.dueAtMs + giveUpAfterMs + CONCURRENT_MS, RULE, () => `${label} after give_up_after`);
    assertRule(atMs <= readyAtMs + startWithinMs + CONCURRENT_MS, RULE, () => `${label} after start_within`);
    // A run that counts towards `max_runs` is not skipped.
    const isSkippable = misfire === 'skip' && !inheritsSchedule(task) && maxRuns === undefined;
    assertRule(!isSkippable || !this.#wasMissed(readyAtMs, atMs), RULE, () => `${label} despite misfire: skip`);
  }

  #checkExpiry(task: ModelTask, run: ModelRun, { excerpt }: ExecutionFailed, atMs: number): void {
    const { startWithinMs = Infinity, giveUpAfterMs = Infinity } = task.definition;
    // A run that would expire before the days off end fails at once.
    const soonestMs = this.model.planner.offUntilMs(task.schedule, atMs) ?? atMs;
    const hasExpired = soonestMs >= run.dueAtMs + giveUpAfterMs - CONCURRENT_MS;
    const isSatisfied = run.recorded.length > 0 && run.recorded.every(({ state }) => state === 'succeeded');
    const endsMs = this.#listSuccesses(run.recorded).map((one) => one?.success?.endedAtMs ?? 0);
    // A run from before its task got `after` has never waited, so it was ready at its due time.
    const isReady = isSatisfied || !run.needsRelease;
    const readyAtMs = run.readyAtMs ?? (isReady ? Math.max(run.dueAtMs, ...endsMs) : atMs);
    const isTooLate = atMs >= readyAtMs + startWithinMs - CONCURRENT_MS;
    assertRule(hasExpired || isTooLate, RULE, () => `${formatRun(task, run)} is given up too early: ${excerpt}`);
    this.counts[hasExpired ? 'expiredRuns' : 'missedStartDeadlines'] += 1;
    if (hasExpired && this.model.isJobPaused(task)) this.counts.expiredInJobPause += 1;
  }

  listObligations(): readonly Obligation[] {
    const tasks = this.model.live.filter(({ state, definition }) => state === 'scheduled' && definition.after);
    return tasks.flatMap((task) => this.#listExpiries(task));
  }

  #listExpiries(task: ModelTask): readonly Obligation[] {
    const { nowMs } = this.world;
    const expiredThroughMs = nowMs - (task.definition.giveUpAfterMs ?? Infinity);
    // As for any task, a run in the queue of a limit only expires at its turn.
    const isQueued = (run: ModelRun): boolean =>
      run.state === 'queued' && !run.hasAttempt && task.definition.limit === undefined;
    const unsent = [...listGatedRuns(task), ...listRuns(task).filter(isQueued)];
    const texts = unsent
      .filter(({ trigger, isRevived, dueAtMs }) => trigger === 'schedule' && !isRevived && dueAtMs < expiredThroughMs)
      .map((run) => `${formatRun(task, run)} outlasts its give_up_after`);
    // The newest of several overdue times fails for all of them.
    const isOverdue = task.nextAtMs !== null && task.nextAtMs < expiredThroughMs;
    if (isOverdue && nextDueMs(task.schedule, expiredThroughMs) > nowMs)
      texts.push(`${formatTask(task)} does not give up its due time ${formatTime(task.nextAtMs ?? 0)}`);
    return texts.map((text) => ({ rule: RULE, text, extraMs: findGraceMs(this.model, task, nowMs) }));
  }
}
