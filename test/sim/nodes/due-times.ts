import { isDeepStrictEqual } from 'node:util';
import { schedulePlanner } from '../../../src/node/due/schedule-planner.ts';
import type { ExecutionClaimed, SetRight, TaskEvent, TaskReplanned, TaskUpdated } from '../../../src/tasks/event.ts';
import { scheduledExecutionId } from '../../../src/tasks/execution.ts';
import type { DueSpan, TaskDefinition, TaskId } from '../../../src/tasks/task.ts';
import { holds } from '../checks/rule.ts';

/**
 * Checks that no due time of a task is lost. Each due time must be claimed once or listed as skipped, and the
 * next one must follow from the schedule. Also checks that each execution has at most one open claim. All of this
 * uses only the committed events.
 */
interface Followed {
  definition: TaskDefinition;
  nextAtMs: number | null;
  /**
   * Only after a change of the schedule: when that was, and the due time before it. Of all that waited then, the latest
   * stays, and the new schedule has no due times that lie before the change. Older members do not record when it was.
   */
  changed?: {
    readonly atMs: number;
    readonly logTimeMs: number;
    readonly nextAtMs: number | null;
    readonly isRecorded: boolean;
  };
  /** The last skipped due time. Null if the next claim has no skipped ones before it. */
  skippedThroughMs: number | null;
  /** Due times that a policy passed over. If a wrong clock was the reason, they are due again once it is set right. */
  readonly passedOver: Set<number>;
  /** The ranges that the last clock correction recorded as sent. They exempt nothing while the schedule is the same. */
  sentEarly: readonly DueSpan[];
  /**
   * Due times that the task may omit, because of two limits in ops/open-ends.md: the ranges in `sentEarly` after a
   * schedule change, and the time of a backfill run that was queued during a clock correction.
   */
  exempt: readonly DueSpan[];
  state: 'scheduled' | 'paused' | 'cancelled';
  pausedAtMs: number;
}

interface OpenExecution {
  readonly taskId: TaskId;
  readonly executionId: string;
  /** It was claimed before its due time. */
  readonly isAhead: boolean;
  readonly scheduledAtMs: number;
  /** Its target has accepted it, and reports later. */
  isAtWork?: boolean;
  /** An attempt has failed. Its node may have sent it before it learned of a pause. */
  hasFailed?: boolean;
  /** A node was lost that may have sent it. */
  wasLost?: boolean;
  /** Its task was paused when it fell due. */
  isOver?: boolean;
  sinceMs: number;
  /** When the next attempt may begin. Null while an attempt is open. */
  waitsUntilMs: number | null;
  attempt: number;
  /** What is left of a backfill after this run. */
  left?: readonly DueSpan[];
  /** The due time that this run of a backfill is for. */
  backfillAtMs?: number;
}

/** How far back a schedule is searched for due times that were missed. */
const LOOKED_AT_MS = 3_000;
/** The most time between a decision and the entry that contains it. */
const DECIDED_MS = 100;

export class DueTimes {
  readonly #tasks = new Map<TaskId, Followed>();
  readonly #begun = new Set<string>();
  /** Cancelled runs. A backfill may run their due times again. */
  readonly #withdrawn = new Set<string>();
  /** Due times that somebody has skipped. They stay skipped, whatever the clocks do. */
  readonly #skipped = new Set<string>();
  readonly #open = new Map<string, OpenExecution>();
  /** How many attempts the runs had that failed for good: they may be tried again. */
  readonly #failed = new Map<string, number>();

  /**
   * `by` is who decided it, and `latestMs` the latest time that any correct clock can show. `logTimeMs` is later than
   * `atMs` after a small clock step back. A schedule change takes effect at that time.
   */
  follow(event: TaskEvent, by: string, atMs: number, latestMs: number, logTimeMs = atMs): void {
    switch (event.type) {
      case 'TaskCreated':
        this.#tasks.set(event.taskId, {
          definition: event.definition,
          nextAtMs: event.nextAtMs,
          skippedThroughMs: null,
          passedOver: new Set(),
          sentEarly: [],
          exempt: [],
          state: 'scheduled',
          pausedAtMs: 0,
        });
        return;
      case 'TaskUpdated':
        this.#updated(event, atMs, logTimeMs);
        return;
      case 'TaskReplanned':
        this.#replanned(event, atMs);
        return;
      case 'TaskPaused':
        Object.assign(this.#task(event.taskId), { state: 'paused', pausedAtMs: atMs });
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
        const firstId = scheduledExecutionId(event.taskId, event.fromMs);
        // Somebody skips a run that a node holds already, or a policy leaves out one that was given back. It is withdrawn
        // together with this event.
        if ([...this.#open.values()].some(({ executionId }) => executionId === firstId)) {
          if (by === 'schedule') task.passedOver.add(event.fromMs);
          else this.#skipped.add(firstId);
          return;
        }
        const { changed, nextAtMs } = task;
        if (changed?.atMs === atMs && changed.nextAtMs === event.fromMs && event.throughMs !== nextAtMs) return;
        holds(
          event.fromMs === nextAtMs,
          'No Due Time Lost',
          () => `task ${event.taskId} passes over due times from ${event.fromMs}, and ${task.nextAtMs} was its next`,
        );
        task.skippedThroughMs = event.throughMs;
        if (event.nextAtMs === undefined) return;
        // Nothing is sent in place of what was passed over.
        const expectedMs = this.#next(event.taskId, event.throughMs, event.nextAtMs);
        holds(
          event.nextAtMs === expectedMs,
          'No Due Time Lost',
          () =>
            `task ${event.taskId} goes on to ${event.nextAtMs} after it passed over some, and ${expectedMs} follows`,
        );
        Object.assign(task, { nextAtMs: event.nextAtMs, skippedThroughMs: null });
        if (by === 'schedule') task.passedOver.add(event.fromMs);
        else this.#skipped.add(firstId);
        return;
      }
      case 'ExecutionClaimed':
        this.#claimed(event, atMs, latestMs);
        return;
      case 'ExecutionRequested':
        if (this.#withdrawn.delete(event.executionId)) this.#begun.delete(event.executionId);
        // It was completed while it was paused. A task that is paused cannot be run.
        if (this.#task(event.taskId).nextAtMs === null) this.#task(event.taskId).state = 'scheduled';
        this.#begin(event.taskId, event.run, event.executionId, atMs, 0, null);
        Object.assign(this.#open.get(keyOf(event)) ?? {}, {
          left: event.backfill?.left,
          backfillAtMs: event.backfill?.scheduledAtMs,
        });
        return;
      case 'ExecutionRevived':
        this.#open.set(keyOf(event), {
          taskId: event.taskId,
          executionId: '',
          isAhead: false,
          scheduledAtMs: 0,
          sinceMs: atMs,
          attempt: this.#failed.get(keyOf(event)) ?? 0,
          waitsUntilMs: atMs,
        });
        return;
      case 'AttemptClaimed': {
        const execution = this.#open.get(keyOf(event));
        holds(
          execution !== undefined && execution.waitsUntilMs !== null,
          'One Live Claim',
          () => `attempt ${event.attempt} of ${keyOf(event)} is claimed while another is open`,
        );
        holds(
          event.attempt === execution.attempt + 1,
          'One Live Claim',
          () => `attempt ${event.attempt} of ${keyOf(event)} follows ${execution.attempt}`,
        );
        holds(
          execution.isOver !== true,
          'Silence Once Acknowledged',
          () => `${keyOf(event)} fell due while its task was paused, and is claimed again`,
        );
        execution.attempt = event.attempt;
        execution.waitsUntilMs = null;
        return;
      }
      case 'JobAwaited': {
        const execution = this.#open.get(keyOf(event));
        if (execution !== undefined) Object.assign(execution, { waitsUntilMs: event.silentAtMs, isAtWork: true });
        return;
      }
      case 'AttemptFailed':
      case 'AttemptLost':
      case 'AttemptWithheld': {
        const execution = this.#open.get(keyOf(event));
        if (execution === undefined) return;
        Object.assign(execution, { waitsUntilMs: event.nextAttemptAtMs, isAtWork: false });
        if (event.type === 'AttemptFailed') execution.hasFailed = true;
        if (event.type === 'AttemptLost') execution.wasLost = true;
        return;
      }
      case 'RunsReplaced':
        // What is on its way, or at work, goes on.
        for (const run of event.runs) {
          const { waitsUntilMs = null, isAtWork } = this.#open.get(keyOf({ taskId: event.taskId, run })) ?? {};
          if (waitsUntilMs !== null && isAtWork !== true) this.#open.delete(keyOf({ taskId: event.taskId, run }));
        }
        return;
      case 'ExecutionsWithdrawn':
        for (const run of event.runs) {
          const execution = this.#open.get(keyOf({ taskId: event.taskId, run }));
          if (execution === undefined) continue;
          const { executionId, isAhead, attempt, waitsUntilMs, isAtWork, hasFailed, wasLost } = execution;
          const isGivenBack = waitsUntilMs !== null && !(isAtWork || hasFailed || wasLost);
          // If nothing was sent, the same due time may come again, by a new schedule or when a clock is set right.
          if (isAhead || attempt === 0 || isGivenBack) this.#begun.delete(executionId);
          else this.#withdrawn.add(executionId);
          this.#open.delete(keyOf({ taskId: event.taskId, run }));
        }
        return;
      case 'ExecutionFailed':
        this.#failed.set(keyOf(event), event.attempt);
        this.#open.delete(keyOf(event));
        return;
      case 'ExecutionSucceeded':
      case 'ExecutionDoubted':
        this.#open.delete(keyOf(event));
        return;
      default:
        return;
    }
  }

  #updated({ taskId, definition, nextAtMs, changed }: TaskUpdated, atMs: number, logTimeMs: number): void {
    const task = this.#task(taskId);
    if (!isDeepStrictEqual(task.definition.schedule, definition.schedule)) {
      task.changed = { atMs, logTimeMs, nextAtMs: task.nextAtMs, isRecorded: changed !== undefined };
      task.exempt = [...task.exempt, ...task.sentEarly];
      task.sentEarly = [];
    }
    // It was completed while it was paused.
    const isOver = task.nextAtMs === null && ![...this.#open.values()].some((one) => one.taskId === taskId);
    Object.assign(task, { definition, nextAtMs, ...(isOver ? { state: 'scheduled' } : {}) });
  }

  /** After a clock was wrong, the due times that were not begun yet are due again, and no others. */
  #replanned({ taskId, nextAtMs, setRight }: TaskReplanned, atMs: number): void {
    const task = this.#task(taskId);
    if (setRight === undefined) {
      // The clock was behind when the task was changed. Only due times that have passed may be left out.
      const comingMs = this.#next(taskId, atMs) ?? Number.POSITIVE_INFINITY;
      holds(
        nextAtMs !== null && nextAtMs <= comingMs,
        'No Due Time Lost',
        () => `task ${taskId} goes on to ${nextAtMs} after a clock was behind, and ${comingMs} is still to come`,
      );
      Object.assign(task, { nextAtMs, skippedThroughMs: null });
      return;
    }
    delete task.changed;
    for (const run of setRight.runs) {
      const execution = this.#open.get(keyOf({ taskId, run }));
      if (execution === undefined) continue;
      execution.sinceMs = Math.min(execution.sinceMs, atMs);
      execution.isOver = false;
      if ((execution.waitsUntilMs ?? 0) > atMs)
        execution.waitsUntilMs = Math.max(atMs, (execution.waitsUntilMs ?? 0) - setRight.byMs);
    }
    this.#leaveToBackfills(taskId);
    this.#updateExemptions(taskId, setRight);
    const expectedMs =
      task.definition.schedule.kind === 'once' ? task.nextAtMs : this.#unbegun(taskId, setRight, nextAtMs);
    // If the task's next due time was already claimed ahead of time, that claim is withdrawn together with this event.
    // If not, the execution would begin twice, which another check finds.
    const openIds = [...this.#open.values()].map(({ executionId }) => executionId);
    const isOpen = nextAtMs !== null && openIds.includes(scheduledExecutionId(taskId, nextAtMs));
    holds(
      nextAtMs === expectedMs || isOpen || task.state !== 'scheduled' || task.nextAtMs === null,
      'No Due Time Lost',
      () => `task ${taskId} is due at ${nextAtMs} after clocks were set back, and ${expectedMs} is its next`,
    );
    Object.assign(task, { nextAtMs, skippedThroughMs: null });
  }

  /** What a backfill is going to run is not due again. */
  #leaveToBackfills(taskId: TaskId): void {
    const { schedule } = this.#task(taskId).definition;
    for (const { left = [], attempt, ...open } of this.#open.values()) {
      if (open.taskId !== taskId || attempt > 0) continue;
      for (const { fromMs, throughMs } of left) {
        let dueMs = schedulePlanner.nextFireMs(schedule, fromMs - 1);
        for (; dueMs !== null && dueMs <= throughMs; dueMs = schedulePlanner.nextFireMs(schedule, dueMs))
          this.#skipped.add(scheduledExecutionId(taskId, dueMs));
      }
    }
  }

  /** An exemption ends when a clock correction no longer records its range as sent. */
  #updateExemptions(taskId: TaskId, { sentEarly }: SetRight): void {
    const task = this.#task(taskId);
    const queued = [...this.#open.values()].flatMap(({ backfillAtMs, attempt, ...open }) =>
      open.taskId === taskId && attempt === 0 && backfillAtMs !== undefined
        ? [{ fromMs: backfillAtMs, throughMs: backfillAtMs }]
        : [],
    );
    task.exempt = [...task.exempt, ...queued].filter(({ fromMs, throughMs }) =>
      sentEarly.some((sent) => sent.fromMs <= fromMs && throughMs <= sent.throughMs),
    );
    task.sentEarly = sentEarly;
  }

  #unbegun(taskId: TaskId, { takenThroughMs, anchorMs }: SetRight, chosenMs: number | null): number | null {
    const task = this.#task(taskId);
    for (const dueAtMs of task.passedOver) if (dueAtMs > takenThroughMs) task.passedOver.delete(dueAtMs);
    const { schedule } = task.definition;
    if (schedule.kind === 'every' && anchorMs !== undefined)
      task.definition = { ...task.definition, schedule: { ...schedule, anchorMs } };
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
      const beforeChosenMs = chosenMs !== null && chosenMs > dueAtMs ? chosenMs - 1 : Number.POSITIVE_INFINITY;
      nextMs = this.#nextUnsent(taskId, Math.min(span.throughMs, beforeChosenMs));
    }
    return nextMs;
  }

  /** The first due time after this one for which nothing was sent. */
  #nextUnsent(taskId: TaskId, afterMs: number): number | null {
    const { definition, passedOver, changed } = this.#task(taskId);
    let nextMs = schedulePlanner.nextFireMs(
      definition.schedule,
      Math.max(afterMs, changed?.isRecorded === true ? changed.logTimeMs : 0),
    );
    const isOver = (dueAtMs: number): boolean => {
      const id = scheduledExecutionId(taskId, dueAtMs);
      return passedOver.has(dueAtMs) || this.#begun.has(id) || this.#skipped.has(id);
    };
    while (nextMs !== null && isOver(nextMs)) nextMs = schedulePlanner.nextFireMs(definition.schedule, nextMs);
    return nextMs;
  }

  #claimed(event: ExecutionClaimed, atMs: number, latestMs: number): void {
    const { taskId, scheduledAtMs, nextAtMs } = event;
    holds(
      scheduledAtMs <= latestMs,
      'Not Before Its Time',
      () => `task ${taskId} is claimed ${scheduledAtMs - latestMs} ms too early for ${scheduledAtMs}`,
    );
    const task = this.#task(taskId);
    holds(
      task.state === 'scheduled',
      'Silence Once Acknowledged',
      () => `task ${taskId} is ${task.state}, and fires for ${scheduledAtMs}`,
    );
    const skipped = task.skippedThroughMs;
    // After an hour's outage, one run fails for all that were missed.
    const isLastMissed = skipped === scheduledAtMs;
    const expectedMs =
      skipped === null || isLastMissed ? (skipped ?? task.nextAtMs) : this.#next(taskId, skipped, scheduledAtMs);
    holds(
      scheduledAtMs === expectedMs,
      'No Due Time Lost',
      () => `task ${taskId} fires for ${scheduledAtMs}, and ${expectedMs} was its next`,
    );
    const followsMs = this.#next(taskId, scheduledAtMs, nextAtMs);
    holds(
      nextAtMs === followsMs,
      'No Due Time Lost',
      () => `task ${taskId} goes on to ${nextAtMs} after ${scheduledAtMs}, and ${followsMs} follows`,
    );
    task.nextAtMs = nextAtMs;
    task.skippedThroughMs = null;
    this.#begin(taskId, event.run, event.executionId, atMs, 1, scheduledAtMs);
  }

  /** Runs that fell due during the pause must not be sent later, even if a node held them when it began. */
  #endPause(taskId: TaskId, atMs: number): void {
    const { pausedAtMs } = this.#task(taskId);
    for (const open of this.#open.values()) {
      if (open.taskId !== taskId || !open.isAhead || open.hasFailed === true) continue;
      if (open.scheduledAtMs > pausedAtMs && open.scheduledAtMs < atMs - DECIDED_MS) open.isOver = true;
    }
  }

  #begin(
    taskId: TaskId,
    run: number,
    executionId: string,
    atMs: number,
    attempt: number,
    dueAtMs: number | null,
  ): void {
    holds(!this.#begun.has(executionId), 'One Live Claim', () => `execution ${executionId} is begun twice`);
    this.#begun.add(executionId);
    const waitsUntilMs = attempt === 0 ? atMs : null;
    const scheduledAtMs = dueAtMs ?? atMs;
    const isAhead = atMs < scheduledAtMs;
    const open = { taskId, executionId, isAhead, scheduledAtMs, sinceMs: atMs, attempt, waitsUntilMs };
    this.#open.set(keyOf({ taskId, run }), open);
  }

  #task(taskId: TaskId): Followed {
    const task = this.#tasks.get(taskId);
    holds(task !== undefined, 'State Machine Safety', () => `a fact speaks of task ${taskId}, which is not there`);
    return task;
  }

  /** Finds a due time before this time that was not claimed. */
  overdue(beforeMs: number): string | null {
    for (const [taskId, { state, definition, nextAtMs }] of this.#tasks) {
      if (state !== 'scheduled' || nextAtMs === null) continue;
      // With this policy, a due time waits until the run before it is over.
      if (definition.overlap === 'queue' && [...this.#open.values()].some((one) => one.taskId === taskId)) continue;
      // Uses the schedule, not only the stored next time, because a wrong clock may have influenced that.
      const bySchedule = definition.schedule.kind === 'once' ? null : this.#next(taskId, beforeMs - LOOKED_AT_MS);
      const dueAtMs = Math.min(nextAtMs, bySchedule ?? nextAtMs);
      if (dueAtMs < beforeMs) return `task ${taskId} was due at ${dueAtMs} and has not fired`;
    }
    return null;
  }

  /**
   * Finds an execution that could have continued before this time but has not. Executions of
   * paused tasks are allowed to wait.
   */
  leftBehind(beforeMs: number): string | null {
    for (const [key, { taskId, sinceMs, waitsUntilMs, attempt }] of this.#open) {
      if (waitsUntilMs !== null && this.#task(taskId).state !== 'scheduled') continue;
      if (Math.max(sinceMs, waitsUntilMs ?? 0) < beforeMs)
        return `execution ${key}, begun at ${sinceMs}, ${waitsUntilMs === null ? `has attempt ${attempt} open` : 'waits'}`;
    }
    return null;
  }
}

const keyOf = ({ taskId, run }: { readonly taskId: TaskId; readonly run: number }): string => `${taskId}/${run}`;
