import type { TaskEvent } from '../../../../src/tasks/evolve/event.ts';
import { clipSpan, readLedger } from '../../../../src/tasks/ledger/ledger.ts';
import type { DueSpan, TaskDefinition } from '../../../../src/tasks/task.ts';
import { assertRule } from '../../checks/rule.ts';
import { type AppliedDecision, InvariantChecker, type Obligation } from './link-checker.ts';
import { formatTimes, isDayOff, nextDueMs, restrictionsOf, toOccurrence } from './schedule-times.ts';
import {
  CONCURRENT_MS,
  formatTask,
  formatTime,
  inheritsSchedule,
  isOpen,
  LATE_MS,
  listNominalTimes,
  listRuns,
  listScheduledRuns,
  type ModelTask,
} from './task-model.ts';

/** After this many conflicts, the schedule of an upstream task changes alone, and the monitor updates the others. */
const CONFLICTS_MAX = 4;

/** A task has had the schedule of this source since this time. */
interface Inheritance {
  readonly source: ModelTask;
  readonly sinceMs: number;
  /** The jitter that the schedule had then. */
  readonly jitterMs: number;
}

/**
 * Checks the due times of dependent tasks, the links and the inherited schedules (U1, U6 and U7). `DueTimeChecker`
 * checks in addition that each opened run has the due time that follows from the previous one.
 */
export class ScheduleChecker extends InvariantChecker {
  readonly counts = { inheritedUpdates: 0, lateInheritedUpdates: 0 };
  readonly #inheritances = new Map<ModelTask, Inheritance>();
  /** The skipped nominal times that `CatchUpChecker` has judged, and the long overdue ones that an edit has dropped. */
  readonly #excusedMs = new Map<ModelTask, readonly number[]>();
  /** The last decision that has changed what the task inherits, or has given it a due time again. */
  readonly #relinks = new Map<ModelTask, AppliedDecision>();
  readonly #resumedAtMs = new Map<ModelTask, number>();
  /** The times that were overdue when a calendar changed. */
  readonly #overdueAtCalendarChanges = new Map<ModelTask, readonly DueSpan[]>();

  beforeEvent(event: TaskEvent, decision: AppliedDecision): void {
    const { atMs, by } = decision;
    if (event.type === 'CalendarSet') this.#recordOverdueTimes(atMs);
    const task = this.model.taskOf(event);
    if (task === undefined) return;
    if (relinks(task, event)) this.#relinks.set(task, decision);
    if (event.type === 'TaskResumed') this.#resumedAtMs.set(task, atMs);
    if (event.type === 'TaskUpdated' && inheritsSchedule(task) && event.definition.schedule.format === '@after') {
      const isChanged = formatTimes(event.definition.schedule) !== formatTimes(task.definition.schedule);
      if (isChanged) this.counts[by === 'schedule' ? 'lateInheritedUpdates' : 'inheritedUpdates'] += 1;
    }
    if (event.type === 'ExecutionOpened')
      assertRule(
        !listRuns(task).some(({ trigger, dueAtMs }) => trigger === 'schedule' && dueAtMs === event.scheduledAtMs),
        'One Run A Due Time',
        () => `${formatTask(task)} opens a second run for ${formatTime(event.scheduledAtMs)}`,
      );
    if (event.type !== 'DueTimesSkipped') return;
    const wasHeldUp = event.fromMs < atMs - LATE_MS || this.model.isJobPaused(task);
    if (event.reason !== 'changed' || wasHeldUp)
      this.#excusedMs.set(task, [...(this.#excusedMs.get(task) ?? []), ...listNominalTimes(event.occurrences)]);
  }

  #recordOverdueTimes(atMs: number): void {
    for (const task of this.model.live) {
      if (task.nextAtMs === null || task.nextAtMs > atMs) continue;
      const earlier = this.#overdueAtCalendarChanges.get(task) ?? [];
      this.#overdueAtCalendarChanges.set(task, [...earlier, { fromMs: task.nextAtMs, throughMs: atMs }]);
    }
  }

  /** The ledger lists overdue times by the new calendar ("Edits while runs wait" in docs/schedules.md). */
  #becameDayOffWhileOverdue(task: ModelTask, dueAtMs: number): boolean {
    const spans = this.#overdueAtCalendarChanges.get(task) ?? [];
    return spans.some(({ fromMs, throughMs }) => {
      const epoch = task.epochs.find((one) => one.fromMs === throughMs);
      return fromMs <= dueAtMs && dueAtMs <= throughMs && epoch !== undefined && isDayOff(epoch.schedule, dueAtMs);
    });
  }

  override afterDecision(decision: AppliedDecision): void {
    if (!decision.events.some(({ type }) => ['TaskCreated', 'TaskUpdated', 'TaskCancelled'].includes(type))) return;
    const { live } = this.model;
    for (const task of live) this.#checkNoCycle([task]);
    const lagging = live.filter((task) => this.#hasFallenBehind(task, decision));
    for (const task of lagging)
      assertRule(
        // The monitor catches up one task at a time.
        decision.by === 'schedule' || decision.conflicts >= CONFLICTS_MAX,
        'Inherited Schedule Is Equal',
        () => `${this.#describeLag(task)} after entry ${decision.index} by ${decision.by}`,
      );
    for (const task of live) {
      const source = this.#findSource(task);
      if (source === undefined || !hasSameTimes(task, source)) this.#inheritances.delete(task);
      else if (this.#inheritances.get(task)?.source !== source)
        this.#inheritances.set(task, {
          source,
          sinceMs: this.world.nowMs,
          jitterMs: restrictionsOf(task.schedule).jitter?.ms ?? 0,
        });
    }
  }

  #checkNoCycle(path: readonly ModelTask[]): void {
    for (const key of path.at(-1)?.definition.after ?? []) {
      const upstream = this.model.holderOf(key);
      if (upstream === undefined) continue;
      const longer = [...path, upstream];
      assertRule(!path.includes(upstream), 'Links Have No Cycle', () => longer.map(formatTask).join(' after '));
      this.#checkNoCycle(longer);
    }
  }

  #findSource(task: ModelTask): ModelTask | undefined {
    return inheritsSchedule(task) ? this.model.holderOf(task.definition.after?.[0]) : undefined;
  }

  /** A link that is concurrent with the decision is left to the monitor. */
  #hasFallenBehind(task: ModelTask, decision: AppliedDecision): boolean {
    const { atMs } = decision;
    const { source, sinceMs = atMs } = this.#inheritances.get(task) ?? {};
    if (source === undefined || source !== this.#findSource(task)) return false;
    const others = [task, source].flatMap((one) => this.#relinks.get(one) ?? []).filter((one) => one !== decision);
    // So is a completed task that another decision has just reopened.
    const isReopenedHere = decision.events.some((one) => one.type === 'TaskUpdated' && one.taskId === task.taskId);
    if (!isReopenedHere && task.reopenedAtMs >= atMs - CONCURRENT_MS) return false;
    return Math.max(sinceMs, ...others.map((one) => one.atMs)) < atMs - CONCURRENT_MS && lags(task, source);
  }

  #describeLag(task: ModelTask): string {
    const describe = (one: ModelTask): string => `${formatTask(one)} has "${formatTimes(one.definition.schedule)}"`;
    return `${describe(task)}, and its source ${describe(this.#findSource(task) ?? task)}`;
  }

  listObligations(): readonly Obligation[] {
    return this.model.live.flatMap((task): readonly Obligation[] => {
      const source = this.#findSource(task);
      if (source !== undefined && lags(task, source))
        return [{ rule: 'Inherited Schedule Is Equal', text: this.#describeLag(task) }];
      if (task.state !== 'scheduled' || task.definition.after === undefined) return [];
      return [...this.#listUnaccountedTimes(task), ...this.#listUnopenedTimes(task)];
    });
  }

  /** Lists the consumed due times that have neither an open run nor an outcome in the ledger. */
  #listUnaccountedTimes(task: ModelTask): readonly Obligation[] {
    const { committed, nowMs } = this.world;
    const stored = committed.task(task.taskId);
    const spans = stored === undefined ? [] : readLedger(stored, committed.ledgerPages(stored)).spans;
    const open = listRuns(task).filter((run) => run.trigger === 'schedule' && isOpen(run));
    const isAccounted = (atMs: number): boolean =>
      open.some(({ nominalMs }) => nominalMs === atMs) ||
      spans.some((span) =>
        span.isApproximate ? span.fromMs <= atMs && atMs <= span.throughMs : clipSpan(span, atMs, atMs + 1).length > 0,
      );
    const lostMs: number[] = [];
    for (const { schedule, fromMs, untilMs } of task.epochs) {
      // A new schedule has no due time that only its jitter puts in the future.
      const startMs = Math.max(fromMs, task.reopenedAtMs) + (restrictionsOf(schedule).jitter?.ms ?? 0) + CONCURRENT_MS;
      const endMs = Math.min(Math.min(untilMs, nowMs) - CONCURRENT_MS, findConsumedUntilMs(task));
      for (let atMs = nextDueMs(schedule, startMs); atMs < endMs; atMs = nextDueMs(schedule, atMs))
        if (!isAccounted(toOccurrence(schedule, atMs).nominalMs)) lostMs.push(atMs);
    }
    const unexcusedMs = lostMs.filter((atMs) => !this.#becameDayOffWhileOverdue(task, atMs));
    return unexcusedMs.map((atMs) => ({
      rule: 'One Run A Due Time',
      text: `${formatTask(task)} has neither a run nor a ledger record for ${formatTime(atMs)}`,
    }));
  }

  /** Lists the times for which the source has succeeded, and the task that inherits its schedule has no run. */
  #listUnopenedTimes(task: ModelTask): readonly Obligation[] {
    const inheritance = this.#inheritances.get(task);
    if (inheritance === undefined) return [];
    const changesMs = [inheritance.sinceMs + inheritance.jitterMs, this.#resumedAtMs.get(task) ?? 0, task.reopenedAtMs];
    const sinceMs = Math.max(...changesMs) + CONCURRENT_MS;
    const accounted = new Set([
      ...listRuns(task).map(({ nominalMs }) => nominalMs),
      ...(this.#excusedMs.get(task) ?? []),
    ]);
    return listRuns(inheritance.source)
      .filter(({ trigger, state }) => trigger === 'schedule' && state === 'succeeded')
      .filter(
        ({ dueAtMs, nominalMs }) =>
          sinceMs < dueAtMs && dueAtMs < findConsumedUntilMs(task) && !accounted.has(nominalMs),
      )
      .map(({ dueAtMs }) => ({
        rule: 'Inherited Schedule Is Equal',
        text: `${formatTask(task)} has no run for ${formatTime(dueAtMs)}, for which its source has succeeded`,
      }));
  }
}

/** The due times from this one on are still to come, or are beyond the task's `max_runs`. */
const findConsumedUntilMs = (task: ModelTask): number =>
  task.nextAtMs ?? (task.definition.maxRuns === undefined ? Infinity : (listScheduledRuns(task).at(-1)?.dueAtMs ?? 0));

function relinks({ definition, nextAtMs }: ModelTask, event: TaskEvent): boolean {
  if (event.type === 'DueTimesSkipped') return nextAtMs === null && event.nextAtMs != null;
  const sourceKeyOf = ({ schedule, after }: TaskDefinition) => (schedule.format === '@after' ? after?.[0] : undefined);
  return event.type === 'TaskUpdated' && sourceKeyOf(event.definition) !== sourceKeyOf(definition);
}

/** The schedule of a task that has no due time left does not matter until it gets one again. */
const lags = (task: ModelTask, source: ModelTask): boolean =>
  task.nextAtMs !== null && source.nextAtMs !== null && !hasSameTimes(task, source);

const hasSameTimes = (one: ModelTask, other: ModelTask): boolean =>
  formatTimes(one.definition.schedule) === formatTimes(other.definition.schedule);
