import { isDeepStrictEqual } from 'node:util';
import { createCalendarPlanner, schedulePlanner } from '../../../src/node/scheduler/schedule-planner.ts';
import { isManual } from '../../../src/schedule/cron/expressions.ts';
import type { Calendars } from '../../../src/schedule/types.ts';
import type {
  ClockCorrection,
  DueTimesSkipped,
  ExecutionClaimed,
  ExecutionOpened,
  OccurrencePlan,
  TaskEvent,
  TaskReplanned,
  TaskUpdated,
} from '../../../src/tasks/evolve/event.ts';
import { formatScheduledExecutionId } from '../../../src/tasks/execution.ts';
import type { DueSpan, TaskDefinition, TaskId } from '../../../src/tasks/task.ts';
import { assertRule } from '../checks/rule.ts';
import type { ExemptionCounter, ExemptionName } from '../exemptions.ts';

/**
 * Checks, from committed events alone, that no due time of a task is lost: each one must be claimed once or recorded as
 * skipped, and the next one must follow from the schedule. Also checks that each execution has at most one open claim.
 */
interface TrackedTask {
  definition: TaskDefinition;
  nextAtMs: number | null;
  /**
   * Set after a schedule change: its time, and the next due time before it. Of the due times that were pending then,
   * only the latest stays, and the new schedule has none before the change.
   */
  changed?: {
    readonly atMs: number;
    readonly logTimeMs: number;
    readonly nextAtMs: number | null;
    readonly isRecorded: boolean;
  };
  /** The last skipped due time. Null if no due times were skipped before the next claim. */
  skippedThroughMs: number | null;
  /** Due times that a policy skipped. If a wrong clock was the cause, they are due again after its correction. */
  readonly skippedByPolicy: Set<number>;
  /** The ranges that the last clock correction recorded as sent. They exempt nothing while the schedule is the same. */
  sentEarly: readonly DueSpan[];
  /**
   * Due times that the task may omit: the ranges in `sentEarly` after a schedule change, and the time of a backfill run
   * that was queued during a clock correction.
   */
  exempt: readonly ExemptSpan[];
  /** The due time of the newest scheduled run, or the end of the due times that were skipped with it. */
  lastDueMs: number;
  /** The runs that count towards `max_runs`. */
  countedRuns: number;
  /**
   * What the last change has left of the occurrences of a task with jitter or days off. It is taken as given, because
   * `--edits` checks it.
   */
  plan?: OccurrencePlan;
  /** The nominal times of the pending runs that changes have dropped. */
  readonly droppedMs: Set<number>;
  state: 'scheduled' | 'paused' | 'cancelled';
  pausedAtMs: number;
}

interface ExemptSpan extends DueSpan {
  readonly exemption: ExemptionName;
}

interface OpenExecution {
  readonly taskId: TaskId;
  readonly executionId: string;
  /** The execution was preclaimed before its due time. */
  readonly isPreclaimed: boolean;
  readonly scheduledAtMs: number;
  /** The target has accepted the run and will report the outcome later. */
  isRunning?: boolean;
  /** An attempt has failed. Its node may have sent the request before it learned of a pause. */
  hasFailed?: boolean;
  /** A node that may have sent the request was lost. */
  wasLost?: boolean;
  /** The run became due while its task was paused. */
  wasDueWhilePaused?: boolean;
  sinceMs: number;
  /** When the next attempt may start. Null while an attempt is open. */
  waitsUntilMs: number | null;
  attempt: number;
  /** The due times of a backfill that remain after this run. */
  left?: readonly DueSpan[];
  /** The due time that this backfill run covers. */
  backfillAtMs?: number;
}

/** How far back a schedule is scanned for missed due times. */
const SCAN_WINDOW_MS = 3_000;
/** The maximum delay between a decision and the entry that contains it. */
const DECISION_DELAY_MS_MAX = 100;

export class DueTimeChecker {
  readonly #tasks = new Map<TaskId, TrackedTask>();
  readonly #started = new Set<string>();
  /** Cancelled runs and dead letters. A backfill may run their due times again, with the same ids. */
  readonly #repeatable = new Set<string>();
  /** Manually skipped due times. They stay skipped after any clock correction. */
  readonly #skipped = new Set<string>();
  /** Runs that a client has stopped. */
  readonly #stopped = new Set<string>();
  readonly #open = new Map<string, OpenExecution>();
  /** The permanently failed runs, which may be retried manually. */
  readonly #failed = new Map<string, Pick<OpenExecution, 'executionId' | 'attempt'>>();
  readonly #exemptions: ExemptionCounter;
  #calendars: Calendars = {};
  readonly #planner = createCalendarPlanner(schedulePlanner, () => this.#calendars);

  constructor(exemptions: ExemptionCounter) {
    this.#exemptions = exemptions;
  }

  /**
   * Checks a committed event. `by` is the author of the decision, and `latestMs` is the latest time that any correct
   * clock can show. `logTimeMs` is later than `atMs` after a small backward clock step; a schedule change takes effect
   * at that time.
   */
  apply(event: TaskEvent, by: string, atMs: number, latestMs: number, logTimeMs = atMs): void {
    if ('attempt' in event && event.type !== 'StoppedHandlerReturned')
      assertRule(
        !this.#stopped.has(keyOf(event)),
        'Silence Once Acknowledged',
        () => `${keyOf(event)} was stopped, and ${event.type} follows`,
      );
    switch (event.type) {
      case 'TaskCreated':
        this.#tasks.set(event.taskId, {
          definition: event.definition,
          nextAtMs: event.nextAtMs,
          skippedThroughMs: null,
          skippedByPolicy: new Set(),
          sentEarly: [],
          exempt: [],
          lastDueMs: 0,
          countedRuns: event.scheduledRuns ?? 0,
          droppedMs: new Set(),
          state: 'scheduled',
          pausedAtMs: 0,
        });
        return;
      case 'CalendarSet':
        this.#calendars = { ...this.#calendars, [event.name]: event.days };
        return;
      case 'TaskUpdated':
        this.#onUpdated(event, atMs, logTimeMs);
        return;
      case 'TaskReplanned':
        this.#onReplanned(event, atMs);
        return;
      case 'TaskPaused':
        // After a small backward clock step, runs between the entry's time and the log time were due before the pause.
        Object.assign(this.#task(event.taskId), { state: 'paused', pausedAtMs: Math.max(atMs, logTimeMs) });
        return;
      case 'TaskResumed':
        this.#endPause(event.taskId, atMs);
        Object.assign(this.#task(event.taskId), { state: 'scheduled', nextAtMs: event.nextAtMs });
        return;
      case 'TaskCancelled':
        this.#task(event.taskId).state = 'cancelled';
        for (const [key, { taskId }] of this.#open) if (taskId === event.taskId) this.#open.delete(key);
        return;
      case 'DueTimesSkipped': {
        const task = this.#task(event.taskId);
        const firstId = formatScheduledExecutionId(event.taskId, event.fromMs);
        if (event.dropped !== undefined) {
          task.droppedMs.add(event.occurrences?.[0]?.fromMs ?? 0);
          return;
        }
        // A user skips a run that is already preclaimed, or a policy skips one that was released. The run is withdrawn
        // together with this event.
        if ([...this.#open.values()].some(({ executionId }) => executionId === firstId)) {
          if (by === 'schedule') task.skippedByPolicy.add(event.fromMs);
          else this.#skipped.add(firstId);
          if (by === 'schedule' && event.nextAtMs !== undefined) this.#onOpenRunSkipped(event, event.nextAtMs);
          return;
        }
        const { changed, nextAtMs } = task;
        if (changed?.atMs === atMs && changed.nextAtMs === event.fromMs && event.throughMs !== nextAtMs) return;
        assertRule(
          event.fromMs === nextAtMs,
          'No Due Time Lost',
          () => `task ${event.taskId} skips due times from ${event.fromMs}, and ${task.nextAtMs} was its next`,
        );
        task.skippedThroughMs = event.throughMs;
        if (event.nextAtMs === undefined) return;
        // No run replaces the skipped due times.
        const expectedMs = this.#next(event.taskId, event.throughMs, event.nextAtMs);
        assertRule(
          event.nextAtMs === expectedMs,
          'No Due Time Lost',
          () => `task ${event.taskId} advances to ${event.nextAtMs} after a skip, and ${expectedMs} follows`,
        );
        Object.assign(task, { nextAtMs: event.nextAtMs, skippedThroughMs: null });
        // A client's change can drop due times too. Unlike its own skip, they are due again after a clock correction.
        if (by === 'schedule' || event.reason === 'changed') task.skippedByPolicy.add(event.fromMs);
        else this.#skipped.add(firstId);
        return;
      }
      case 'ExecutionClaimed':
      case 'ExecutionOpened':
        this.#onClaimed(event, atMs, latestMs);
        return;
      case 'ExecutionRequested':
        if (this.#repeatable.delete(event.executionId)) this.#started.delete(event.executionId);
        // The task completed while it was paused: a task that is still paused cannot be run.
        if (hasEnded(this.#task(event.taskId))) this.#task(event.taskId).state = 'scheduled';
        this.#startExecution(event.taskId, event.run, event.executionId, atMs, 0, null);
        Object.assign(this.#open.get(keyOf(event)) ?? {}, {
          left: event.backfill?.left,
          backfillAtMs: event.backfill?.scheduledAtMs,
        });
        return;
      case 'ExecutionRevived': {
        const waiting = this.#open.get(keyOf(event));
        if (waiting !== undefined) {
          waiting.waitsUntilMs = atMs;
          return;
        }
        this.#repeatable.delete(this.#failed.get(keyOf(event))?.executionId ?? '');
        this.#open.set(keyOf(event), {
          taskId: event.taskId,
          executionId: '',
          attempt: 0,
          ...this.#failed.get(keyOf(event)),
          hasFailed: true,
          isPreclaimed: false,
          scheduledAtMs: 0,
          sinceMs: atMs,
          waitsUntilMs: atMs,
        });
        return;
      }
      case 'AttemptClaimed': {
        const execution = this.#open.get(keyOf(event));
        assertRule(
          execution !== undefined && execution.waitsUntilMs !== null,
          'One Live Claim',
          () => `attempt ${event.attempt} of ${keyOf(event)} is claimed while another is open`,
        );
        assertRule(
          event.attempt === execution.attempt + 1,
          'One Live Claim',
          () => `attempt ${event.attempt} of ${keyOf(event)} follows ${execution.attempt}`,
        );
        assertRule(
          execution.wasDueWhilePaused !== true,
          'Silence Once Acknowledged',
          () => `${keyOf(event)} became due while its task was paused, and is claimed again`,
        );
        execution.attempt = event.attempt;
        execution.waitsUntilMs = null;
        return;
      }
      case 'JobAwaited': {
        const execution = this.#open.get(keyOf(event));
        if (execution !== undefined) Object.assign(execution, { waitsUntilMs: event.silentAtMs, isRunning: true });
        return;
      }
      case 'AttemptFailed':
      case 'AttemptLost':
      case 'AttemptWithheld': {
        const execution = this.#open.get(keyOf(event));
        if (execution === undefined) return;
        Object.assign(execution, { waitsUntilMs: event.nextAttemptAtMs, isRunning: false });
        if (event.type === 'AttemptFailed') execution.hasFailed = true;
        // A node sends nothing for a preclaim before its due time.
        const isEarly = execution.isPreclaimed && atMs < execution.scheduledAtMs;
        if (event.type === 'AttemptLost' && !isEarly) execution.wasLost = true;
        return;
      }
      case 'RunsReplaced':
        // Runs that are in flight or running at their target continue.
        for (const run of event.runs) {
          const { waitsUntilMs = null, isRunning } = this.#open.get(keyOf({ taskId: event.taskId, run })) ?? {};
          if (waitsUntilMs !== null && isRunning !== true) this.#open.delete(keyOf({ taskId: event.taskId, run }));
        }
        return;
      case 'ExecutionsWithdrawn':
        if (event.isSkipped) this.#uncountRuns(event.taskId, event.runs.length);
        for (const run of event.runs) {
          if (event.isStopped) this.#stopped.add(keyOf({ taskId: event.taskId, run }));
          const execution = this.#open.get(keyOf({ taskId: event.taskId, run }));
          if (execution === undefined) continue;
          const { executionId, isPreclaimed, attempt, waitsUntilMs, isRunning, hasFailed, wasLost } = execution;
          const isUnsent = (isPreclaimed || waitsUntilMs !== null) && !(isRunning || hasFailed || wasLost);
          // If nothing was sent, the same due time may recur after a schedule change or a clock correction.
          if (attempt === 0 || isUnsent) this.#started.delete(executionId);
          else this.#repeatable.add(executionId);
          this.#open.delete(keyOf({ taskId: event.taskId, run }));
        }
        return;
      case 'ExecutionFailed': {
        const { executionId = '' } = this.#open.get(keyOf(event)) ?? {};
        this.#failed.set(keyOf(event), { executionId, attempt: event.attempt });
        this.#repeatable.add(executionId);
        this.#open.delete(keyOf(event));
        return;
      }
      case 'ExecutionSucceeded':
      case 'ExecutionDoubted':
        this.#open.delete(keyOf(event));
        return;
      default:
        return;
    }
  }

  /**
   * The skip of an open run moves the next due time in two cases: it includes the overdue times after the run, or the
   * task was at its `max_runs`, to which a skipped run does not count.
   */
  #onOpenRunSkipped({ taskId, throughMs, occurrences = [] }: DueTimesSkipped, nextAtMs: number | null): void {
    const task = this.#task(taskId);
    // A change of a task at its `max_runs` has planned no due time, so it has dropped none either.
    if (task.nextAtMs === null) delete task.changed;
    // That change may have moved the occurrence of the skipped run, which stays consumed.
    if (task.nextAtMs === null && occurrences[0] !== undefined) task.droppedMs.add(occurrences[0].fromMs);
    const expectedMs = this.#next(taskId, Math.max(throughMs, task.lastDueMs), nextAtMs);
    assertRule(
      nextAtMs === expectedMs,
      'No Due Time Lost',
      () => `task ${taskId} advances to ${nextAtMs} after the skip of a run, and ${expectedMs} follows`,
    );
    Object.assign(task, { nextAtMs, lastDueMs: Math.max(throughMs, task.lastDueMs) });
  }

  #uncountRuns(taskId: TaskId, count: number): void {
    const task = this.#task(taskId);
    task.countedRuns = Math.max(0, task.countedRuns - count);
  }

  #adoptPlan(task: TrackedTask, plan: OccurrencePlan | undefined): void {
    if (plan === undefined) return;
    const { schedule } = task.definition;
    const hasCalendars = schedule.kind !== 'once' && schedule.within?.except?.calendars !== undefined;
    if (plan.consumed !== undefined || hasCalendars) task.plan = plan;
    else delete task.plan;
    for (const nominalMs of plan.restored ?? []) task.droppedMs.delete(nominalMs);
  }

  #onUpdated({ taskId, definition, nextAtMs, changed, plan }: TaskUpdated, atMs: number, logTimeMs: number): void {
    const task = this.#task(taskId);
    const { schedule } = task.definition;
    // A switch to or from `@after` changes the text, and need not change the times.
    const isLinked = schedule.format === '@after' || definition.schedule.format === '@after';
    if (
      !isDeepStrictEqual(isLinked ? { ...schedule, format: definition.schedule.format } : schedule, definition.schedule)
    ) {
      task.changed = { atMs, logTimeMs, nextAtMs: task.nextAtMs, isRecorded: changed !== undefined };
      const ranges = task.sentEarly.map((span): ExemptSpan => ({ ...span, exemption: 'newScheduleOmitsSentRange' }));
      task.exempt = [...task.exempt, ...ranges];
      task.sentEarly = [];
    }
    // The task completed while it was paused.
    const isCompleted = hasEnded(task) && ![...this.#open.values()].some((one) => one.taskId === taskId);
    Object.assign(task, { definition, nextAtMs, ...(isCompleted ? { state: 'scheduled' } : {}) });
    this.#adoptPlan(task, plan);
  }

  /** After a clock correction, exactly the due times that have not started are due again. */
  #onReplanned({ taskId, nextAtMs, setRight, plan }: TaskReplanned, atMs: number): void {
    const task = this.#task(taskId);
    // A calendar has changed.
    if (plan !== undefined) {
      Object.assign(task, { nextAtMs, skippedThroughMs: null });
      this.#adoptPlan(task, plan);
      return;
    }
    if (setRight === undefined) {
      // The clock was behind when the task was updated. Only past due times may be omitted.
      const upcomingMs = this.#next(taskId, atMs) ?? Number.POSITIVE_INFINITY;
      assertRule(
        nextAtMs !== null && this.#exemptions.excuse('forwardStepOmitsDueTimes', nextAtMs <= upcomingMs),
        'No Due Time Lost',
        () => `task ${taskId} advances to ${nextAtMs} after a clock was behind, and ${upcomingMs} is still to come`,
      );
      Object.assign(task, { nextAtMs, skippedThroughMs: null });
      return;
    }
    // The correction replaces what the last change had planned.
    delete task.changed;
    delete task.plan;
    for (const run of setRight.runs) {
      const execution = this.#open.get(keyOf({ taskId, run }));
      if (execution === undefined) continue;
      execution.sinceMs = Math.min(execution.sinceMs, atMs);
      execution.wasDueWhilePaused = false;
      if ((execution.waitsUntilMs ?? 0) > atMs)
        execution.waitsUntilMs = Math.max(atMs, (execution.waitsUntilMs ?? 0) - setRight.byMs);
    }
    this.#excludeBackfilled(taskId);
    this.#updateExemptions(taskId, setRight);
    const expectedMs =
      task.definition.schedule.kind === 'once' ? task.nextAtMs : this.#firstUnstarted(taskId, setRight, nextAtMs);
    // If the task's next due time was already preclaimed, that claim is withdrawn together with this event. Otherwise
    // the execution would start twice, which another check detects.
    const openIds = [...this.#open.values()].map(({ executionId }) => executionId);
    const isOpen = nextAtMs !== null && openIds.includes(formatScheduledExecutionId(taskId, nextAtMs));
    assertRule(
      nextAtMs === expectedMs || isOpen || task.state !== 'scheduled' || task.nextAtMs === null,
      'No Due Time Lost',
      () => `task ${taskId} is due at ${nextAtMs} after clocks were set back, and ${expectedMs} is its next`,
    );
    Object.assign(task, { nextAtMs, skippedThroughMs: null });
  }

  /** Marks the due times that a pending backfill will run, so that they are not due again. */
  #excludeBackfilled(taskId: TaskId): void {
    const { schedule } = this.#task(taskId).definition;
    for (const { left = [], attempt, ...open } of this.#open.values()) {
      if (open.taskId !== taskId || attempt > 0) continue;
      for (const { fromMs, throughMs } of left) {
        let dueMs = schedulePlanner.nextFireMs(schedule, fromMs - 1);
        for (; dueMs !== null && dueMs <= throughMs; dueMs = schedulePlanner.nextFireMs(schedule, dueMs))
          this.#skipped.add(formatScheduledExecutionId(taskId, dueMs));
      }
    }
  }

  /** An exemption ends when a clock correction no longer records its range as sent. */
  #updateExemptions(taskId: TaskId, { sentEarly }: ClockCorrection): void {
    const task = this.#task(taskId);
    const queued = [...this.#open.values()].flatMap(({ backfillAtMs, attempt, ...open }): ExemptSpan[] =>
      open.taskId === taskId && attempt === 0 && backfillAtMs !== undefined
        ? [{ fromMs: backfillAtMs, throughMs: backfillAtMs, exemption: 'cancelledBackfillStaysSkipped' }]
        : [],
    );
    task.exempt = [...task.exempt, ...queued].filter(({ fromMs, throughMs }) =>
      sentEarly.some((sent) => sent.fromMs <= fromMs && throughMs <= sent.throughMs),
    );
    task.sentEarly = sentEarly;
  }

  #firstUnstarted(
    taskId: TaskId,
    { takenThroughMs, anchorMs }: ClockCorrection,
    chosenMs: number | null,
  ): number | null {
    const task = this.#task(taskId);
    for (const dueAtMs of task.skippedByPolicy) if (dueAtMs > takenThroughMs) task.skippedByPolicy.delete(dueAtMs);
    const { schedule } = task.definition;
    if (schedule.kind === 'every' && anchorMs !== undefined) {
      this.#exemptions.record('intervalKeepsWrongPhase');
      task.definition = { ...task.definition, schedule: { ...schedule, anchorMs } };
    }
    return this.#next(taskId, takenThroughMs, chosenMs);
  }

  /**
   * The first unsent due time after `afterMs` that is not exempt. If the leader chose an exempt one before that
   * (`chosenMs`), its choice is valid too.
   */
  #next(taskId: TaskId, afterMs: number, chosenMs: number | null = null): number | null {
    const { exempt } = this.#task(taskId);
    let nextMs = this.#nextUnsent(taskId, afterMs);
    while (nextMs !== null && nextMs !== chosenMs) {
      const dueAtMs = nextMs;
      const span = exempt.find(({ fromMs, throughMs }) => fromMs <= dueAtMs && dueAtMs <= throughMs);
      if (span === undefined) break;
      if (chosenMs !== null) this.#exemptions.record(span.exemption);
      const beforeChosenMs = chosenMs !== null && chosenMs > dueAtMs ? chosenMs - 1 : Number.POSITIVE_INFINITY;
      nextMs = this.#nextUnsent(taskId, Math.min(span.throughMs, beforeChosenMs));
    }
    return nextMs;
  }

  /** The first due time after `afterMs` for which no request was sent. */
  #nextUnsent(taskId: TaskId, afterMs: number): number | null {
    const { definition, skippedByPolicy, changed, plan, droppedMs } = this.#task(taskId);
    const { consumed: { throughMs = 0, ahead = [] } = {}, carried = [] } = plan ?? {};
    let nextMs = this.#planner.nextFireMs(
      definition.schedule,
      Math.max(afterMs, changed?.isRecorded === true ? changed.logTimeMs : 0),
    );
    const isConsumed = (dueAtMs: number): boolean => {
      const id = formatScheduledExecutionId(taskId, dueAtMs);
      return skippedByPolicy.has(dueAtMs) || this.#started.has(id) || this.#skipped.has(id);
    };
    const isPlannedElsewhere = (dueAtMs: number): boolean => {
      const nominalMs = this.#planner.nominalMs(definition.schedule, dueAtMs);
      const isCarried = carried.some((one) => one.nominalMs === nominalMs);
      return isCarried || nominalMs <= throughMs || ahead.includes(nominalMs) || droppedMs.has(nominalMs);
    };
    while (nextMs !== null && (isConsumed(nextMs) || isPlannedElsewhere(nextMs)))
      nextMs = this.#planner.nextFireMs(definition.schedule, nextMs);
    const carriedMs = carried.find(({ dueAtMs }) => dueAtMs > afterMs)?.dueAtMs;
    return carriedMs === undefined ? nextMs : Math.min(carriedMs, nextMs ?? carriedMs);
  }

  #onClaimed(event: ExecutionClaimed | ExecutionOpened, atMs: number, latestMs: number): void {
    const { taskId, scheduledAtMs, nextAtMs } = event;
    assertRule(
      scheduledAtMs <= latestMs,
      'Not Before Its Time',
      () => `task ${taskId} is claimed ${scheduledAtMs - latestMs} ms too early for ${scheduledAtMs}`,
    );
    const task = this.#task(taskId);
    assertRule(
      task.state === 'scheduled',
      'Silence Once Acknowledged',
      () => `task ${taskId} is ${task.state}, and fires for ${scheduledAtMs}`,
    );
    const skipped = task.skippedThroughMs;
    // After an hour of downtime, a single failed run stands for all missed due times.
    const isLastMissed = skipped === scheduledAtMs;
    const expectedMs =
      skipped === null || isLastMissed ? (skipped ?? task.nextAtMs) : this.#next(taskId, skipped, scheduledAtMs);
    assertRule(
      scheduledAtMs === expectedMs,
      'No Due Time Lost',
      () => `task ${taskId} fires for ${scheduledAtMs}, and ${expectedMs} was its next`,
    );
    const { maxRuns } = task.definition;
    if (maxRuns !== undefined) task.countedRuns += 1;
    const isLast = maxRuns !== undefined && task.countedRuns >= maxRuns;
    const expectedNextMs = isLast ? null : this.#next(taskId, scheduledAtMs, nextAtMs);
    assertRule(
      nextAtMs === expectedNextMs,
      'No Due Time Lost',
      () => `task ${taskId} advances to ${nextAtMs} after ${scheduledAtMs}, and ${expectedNextMs} follows`,
    );
    task.nextAtMs = nextAtMs;
    task.lastDueMs = scheduledAtMs;
    task.skippedThroughMs = null;
    this.#startExecution(
      taskId,
      event.run,
      event.executionId,
      atMs,
      event.type === 'ExecutionOpened' ? 0 : 1,
      scheduledAtMs,
    );
  }

  /** Runs that became due during the pause must not be sent later, even if they were preclaimed before it started. */
  #endPause(taskId: TaskId, atMs: number): void {
    const { pausedAtMs } = this.#task(taskId);
    for (const open of this.#open.values()) {
      if (open.taskId !== taskId || !open.isPreclaimed || open.hasFailed === true) continue;
      if (open.scheduledAtMs > pausedAtMs && open.scheduledAtMs < atMs - DECISION_DELAY_MS_MAX)
        open.wasDueWhilePaused = true;
    }
  }

  #startExecution(
    taskId: TaskId,
    run: number,
    executionId: string,
    atMs: number,
    attempt: number,
    dueAtMs: number | null,
  ): void {
    assertRule(!this.#started.has(executionId), 'One Live Claim', () => `execution ${executionId} is begun twice`);
    this.#started.add(executionId);
    const waitsUntilMs = attempt === 0 ? atMs : null;
    const scheduledAtMs = dueAtMs ?? atMs;
    const isPreclaimed = atMs < scheduledAtMs;
    const open = { taskId, executionId, isPreclaimed, scheduledAtMs, sinceMs: atMs, attempt, waitsUntilMs };
    this.#open.set(keyOf({ taskId, run }), open);
  }

  #task(taskId: TaskId): TrackedTask {
    const task = this.#tasks.get(taskId);
    assertRule(
      task !== undefined,
      'State Machine Safety',
      () => `an event refers to task ${taskId}, which is not there`,
    );
    return task;
  }

  /** Describes an unclaimed due time before `beforeMs`, or returns null if there is none. */
  overdue(beforeMs: number, except: readonly TaskId[] = []): string | null {
    for (const [taskId, { state, definition, nextAtMs }] of this.#tasks) {
      if (state !== 'scheduled' || nextAtMs === null || except.includes(taskId)) continue;
      // With the `queue` overlap policy, a due time waits until the previous run has finished.
      if (definition.overlap === 'queue' && [...this.#open.values()].some((one) => one.taskId === taskId)) continue;
      // Use the schedule as well as the stored next time, which a wrong clock may have affected.
      const bySchedule = definition.schedule.kind === 'once' ? null : this.#next(taskId, beforeMs - SCAN_WINDOW_MS);
      const dueAtMs = Math.min(nextAtMs, bySchedule ?? nextAtMs);
      if (dueAtMs < beforeMs) return `task ${taskId} was due at ${dueAtMs} and has not fired`;
    }
    return null;
  }

  /**
   * Describes an execution that could have continued before `beforeMs` but has not, or returns null. Executions of
   * paused tasks may wait.
   */
  findStuckExecution(beforeMs: number, except: readonly TaskId[] = []): string | null {
    for (const [key, { taskId, sinceMs, waitsUntilMs, attempt }] of this.#open) {
      if (waitsUntilMs !== null && (this.#task(taskId).state !== 'scheduled' || except.includes(taskId))) continue;
      if (Math.max(sinceMs, waitsUntilMs ?? 0) < beforeMs)
        return `execution ${key}, begun at ${sinceMs}, ${waitsUntilMs === null ? `has attempt ${attempt} open` : 'waits'}`;
    }
    return null;
  }
}

const hasEnded = ({ nextAtMs, definition }: TrackedTask): boolean =>
  nextAtMs === null && !isManual(definition.schedule);

const keyOf = ({ taskId, run }: { readonly taskId: TaskId; readonly run: number }): string => `${taskId}/${run}`;
