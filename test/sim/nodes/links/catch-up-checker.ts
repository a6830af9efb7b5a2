import type { DueTimesSkipped, ExecutionOpened, TaskEvent } from '../../../../src/tasks/evolve/event.ts';
import type { UpstreamRun } from '../../../../src/tasks/execution.ts';
import { assertRule } from '../../checks/rule.ts';
import { type AppliedDecision, InvariantChecker, type Obligation } from './link-checker.ts';
import { findGraceMs, isBad, listStandings, mayBeBlocked } from './matching.ts';
import { isDayOff, nextOccurrence, restrictionsOf } from './schedule-times.ts';
import {
  CONCURRENT_MS,
  findNextOccurrence,
  formatTask,
  formatTime,
  inheritsSchedule,
  LATE_MS,
  listGatedRuns,
  listNominalTimes,
  listScheduledRuns,
  type ModelRun,
  type ModelTask,
} from './task-model.ts';

/** Checks how a dependent task consumes its overdue due times (U1 and U7). */
export class CatchUpChecker extends InvariantChecker {
  readonly counts = { lateOpenings: 0, skippedSpans: 0, skipsAfterJobPause: 0 };
  /** The waiting runs that have found their upstream runs, or have been blocked. */
  readonly #settled = new Set<ModelRun>();

  beforeEvent(event: TaskEvent, decision: AppliedDecision): void {
    const task = this.model.taskOf(event);
    if (task === undefined) return;
    const run = event.type === 'UpstreamChecked' && isSettled(event.upstream) ? task.runs.get(event.run) : undefined;
    if (run !== undefined) this.#settled.add(run);
    if (event.type === 'DueTimesSkipped' && event.reason === 'upstream') this.#checkSpan(task, event, decision.atMs);
    if (!inheritsSchedule(task)) return;
    if (event.type === 'ExecutionOpened') this.#checkLateOpening(task, event, decision);
    if (event.type === 'DueTimesSkipped') this.#checkOwnMisfire(task, event, decision);
  }

  /** Whether the task's own policies decide about a due time, although it inherits its schedule. */
  #isOwnMatter(task: ModelTask, dueAtMs: number, atMs: number): boolean {
    const { definition, schedule } = task;
    const soonestMs = (this.model.planner.offUntilMs(schedule, atMs) ?? atMs) + CONCURRENT_MS;
    return (
      this.model.isJobPaused(task) ||
      (definition.jobType !== undefined && dueAtMs < this.model.jobsResumedAtMs) ||
      dueAtMs + (definition.giveUpAfterMs ?? Infinity) <= soonestMs ||
      (restrictionsOf(schedule).endsAtMs ?? Infinity) < soonestMs
    );
  }

  #checkLateOpening(task: ModelTask, { scheduledAtMs }: ExecutionOpened, { atMs, events }: AppliedDecision): void {
    if (scheduledAtMs >= atMs - LATE_MS - CONCURRENT_MS || events.some(({ type }) => type === 'ExecutionFailed'))
      return;
    this.counts.lateOpenings += 1;
    const newest = findNewestWaitingRun(task);
    assertRule(
      newest === undefined || this.#settled.has(newest),
      'Inherited Schedule Is Equal',
      () => `${formatTask(task)} opens ${formatTime(scheduledAtMs)} before run ${newest?.run} has found its matches`,
    );
  }

  #checkOwnMisfire(task: ModelTask, event: DueTimesSkipped, { atMs, events }: AppliedDecision): void {
    const { reason, fromMs, occurrences } = event;
    const endsRun = listScheduledRuns(task).some(({ dueAtMs }) => dueAtMs === fromMs);
    if (endsRun || (reason !== 'no_sender' && reason !== 'no_room' && reason !== 'overlap')) return;
    const lastMs = listNominalTimes(occurrences).at(-1);
    // A run that an edit has carried over need not be a time of the new schedule.
    const carried = task.carried.find(({ nominalMs }) => nominalMs === lastMs);
    const lastDueMs = lastMs === undefined ? fromMs : (carried ?? nextOccurrence(task.schedule, lastMs - 1)).dueAtMs;
    assertRule(
      this.#isOwnMatter(task, Math.min(lastDueMs, event.throughMs), atMs),
      'Inherited Schedule Is Equal',
      () => `${formatTask(task)} applies its own misfire policy from ${formatTime(fromMs)}`,
    );
    const isAfterPause = task.definition.jobType !== undefined && fromMs < this.model.jobsResumedAtMs;
    if (isAfterPause && !events.some(({ type }) => type === 'ExecutionFailed')) this.counts.skipsAfterJobPause += 1;
  }

  /** A blocked run takes along the following overdue times for which an upstream task has no run. */
  #checkSpan(task: ModelTask, { fromMs, throughMs, nextAtMs, occurrences }: DueTimesSkipped, atMs: number): void {
    if (throughMs === fromMs) return;
    this.counts.skippedSpans += 1;
    const label = `${formatTask(task)} skips from ${formatTime(fromMs)} through ${formatTime(throughMs)}`;
    const check = (isValid: boolean, problem: string): void =>
      assertRule(isValid, 'Skipped Only If Blocked', () => `${label}, ${problem}`);
    check(inheritsSchedule(task), 'although it has its own schedule');
    check(findNewestWaitingRun(task)?.dueAtMs === fromMs, 'which does not begin with its newest waiting run');
    check((nextAtMs ?? Infinity) <= atMs, 'which includes its newest overdue time');
    for (const nominalMs of listNominalTimes(occurrences).slice(1)) {
      const { dueAtMs } = nextOccurrence(task.schedule, nominalMs - 1);
      const wait = { task, run: { trigger: 'schedule', nominalMs, dueAtMs, recorded: [] } } as const;
      const standings = listStandings(this.model, wait, atMs);
      check(mayBeBlocked(standings), `although ${formatTime(nominalMs)} stands at [${standings}]`);
    }
  }

  listObligations(): readonly Obligation[] {
    const { nowMs } = this.world;
    return this.model.live
      .filter((task) => task.state === 'scheduled' && task.definition.after !== undefined && this.#mustAdvance(task))
      .map((task) => ({
        rule: 'One Run A Due Time',
        text: `${formatTask(task)} neither opens nor skips its due time ${formatTime(task.nextAtMs ?? 0)}`,
        extraMs: findGraceMs(this.model, task, nowMs),
      }));
  }

  #mustAdvance(task: ModelTask): boolean {
    const { nowMs } = this.world;
    const next = findNextOccurrence(task);
    if (next === undefined || next.dueAtMs > nowMs - CONCURRENT_MS || this.model.isJobPaused(task)) return false;
    if (isDayOff(task.schedule, nowMs)) return false;
    const newest = findNewestWaitingRun(task);
    if (!inheritsSchedule(task) || newest === undefined) return true;
    const upstreams = (task.definition.after ?? []).flatMap((key) => this.model.holderOf(key) ?? []);
    return !upstreams.some((upstream) => isUndecided(upstream, newest.nominalMs));
  }
}

/** Whether the task has not consumed this time, or has a run for it that may still be skipped with a span. */
function isUndecided(task: ModelTask, nominalMs: number): boolean {
  const isUnsettled = (run: ModelRun): boolean =>
    run.trigger === 'backfill' || (run.nominalMs === nominalMs && !isSettled(run.recorded));
  return (findNextOccurrence(task)?.nominalMs ?? Infinity) <= nominalMs || listGatedRuns(task).some(isUnsettled);
}

const isSettled = (upstream: readonly UpstreamRun[]): boolean =>
  upstream.some(isBad) ||
  (upstream.length > 0 && upstream.every(({ state, taskId }) => state === 'succeeded' || taskId !== undefined));

const findNewestWaitingRun = (task: ModelTask): ModelRun | undefined =>
  listGatedRuns(task).findLast(({ trigger }) => trigger === 'schedule');
