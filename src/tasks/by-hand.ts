import { unreachable } from '../invariant.ts';
import { ok, type Result, refused } from '../result.ts';
import { isYetToCome } from './ahead.ts';
import { firstOf, replannedAtMs } from './backfill.ts';
import {
  type BackfillTask,
  type ChangeCommand,
  type HandCommand,
  type Refusal,
  refusal,
  type SkipRun,
} from './command.ts';
import { lookAtMs, nextDueMs, type SchedulePlanner, sinceChanged } from './due-times.ts';
import type { Precondition } from './entry.ts';
import { DAYS_OFF_LEVEL } from './entry-version.ts';
import type { TaskEvent } from './event.ts';
import { type Execution, manualExecutionId, scheduledExecutionId } from './execution.ts';
import { BACKFILLED_MAX, BACKFILLS_MAX, OPEN_RUNS_MAX, SKIPPED_MAX } from './limits.ts';
import type { Task } from './task.ts';

/**
 * Decides what the owner of a task wants for single runs: start one now, skip the next, or run due times in the past.
 */

interface Decided {
  readonly requires: readonly Precondition[];
  readonly events: readonly TaskEvent[];
}
type Decision = Result<Decided, Refusal>;

interface HandContext {
  /** The newest version of log entries that every member can read. */
  readonly level: number;
  readonly nowMs: number;
  readonly planner: SchedulePlanner;
}

const BY_HAND: Readonly<Record<HandCommand['type'], true>> = {
  RunTask: true,
  RetryRun: true,
  RetryWaiting: true,
  SkipRun: true,
  BackfillTask: true,
  StopBackfill: true,
};

export const isByHand = (command: { readonly type: ChangeCommand['type'] }): command is HandCommand =>
  command.type in BY_HAND;

export function decideByHand(
  command: HandCommand,
  task: Task,
  open: readonly Execution[],
  context: HandContext,
): Decision {
  const { taskId } = task;
  if (command.type === 'StopBackfill') return stopBackfill(task);
  if (task.state === 'paused')
    return refused(
      refusal('task_paused', 'the task is paused: resume it first, or give it a new schedule if its last time is over'),
    );
  if (command.type === 'SkipRun') return skipRun(command, task, open, context);
  if (command.type === 'RetryWaiting') return retryWaiting(task, open, context);
  if (task.openRuns.length >= OPEN_RUNS_MAX) {
    const message = `the task has ${task.openRuns.length} unfinished executions; at most ${OPEN_RUNS_MAX} are allowed`;
    return refused(refusal('task_busy', message));
  }
  const run = task.runCount + 1;
  switch (command.type) {
    case 'RetryRun': {
      const [execution] = open;
      return ok({
        requires: [
          execution?.state === 'waiting' ? stillWaits(execution) : { type: 'run-failed', taskId, run: command.run },
        ],
        events: [{ type: 'ExecutionRevived', taskId, run: command.run }],
      });
    }
    case 'RunTask': {
      const { own, idempotency = null, trace } = command;
      const executionId = manualExecutionId(taskId, run);
      const more = {
        ...(own === undefined ? {} : { own }),
        ...(idempotency === null ? {} : { idempotency }),
        ...(trace === undefined || context.level < DAYS_OFF_LEVEL ? {} : { trace }),
      };
      return ok({
        requires: [
          ...(idempotency === null ? [] : [{ type: 'key-is-free' as const, key: idempotency.key }]),
          { type: 'run-is-next', taskId, run },
        ],
        events: [{ type: 'ExecutionRequested', taskId, run, executionId, ...more }],
      });
    }
    case 'BackfillTask':
      return backfill(command, task, run, context);
    default:
      return unreachable(command);
  }
}

const stillWaits = ({ taskId, run, attempts }: Execution): Precondition => ({
  type: 'attempt-due',
  taskId,
  run,
  attempt: (attempts.at(-1)?.number ?? 0) + 1,
});

function retryWaiting(task: Task, open: readonly Execution[], { nowMs }: HandContext): Decision {
  const { taskId } = task;
  const waiting = open.filter((execution) => execution.state === 'waiting' && !isYetToCome(execution, nowMs));
  const isDue = (lookAtMs(task) ?? Number.POSITIVE_INFINITY) <= nowMs;
  if (waiting.length === 0 && !isDue) return refused(refusal('run_not_failed', 'no run of the task waits'));
  const revived = waiting.map(({ run }): TaskEvent => ({ type: 'ExecutionRevived', taskId, run }));
  return ok({
    requires: waiting.map(stillWaits),
    events: isDue ? [...revived, { type: 'DueTimeHurried', taskId }] : revived,
  });
}

function skipRun({ dueAtMs }: SkipRun, task: Task, open: readonly Execution[], context: HandContext): Decision {
  const { taskId, nextAtMs, sentEarly = [] } = task;
  if (sentEarly.length >= SKIPPED_MAX)
    return refused(refusal('task_busy', `${sentEarly.length} coming runs are skipped already: pause the task instead`));
  const skipped = { type: 'DueTimesSkipped', taskId, fromMs: dueAtMs, throughMs: dueAtMs } as const;
  const isNext: Precondition[] = nextAtMs === null ? [] : [{ type: 'task-due', taskId, dueAtMs: nextAtMs }];
  // A node may hold the run already, to send it in time.
  const held = open.find((execution) => execution.scheduledAtMs === dueAtMs && isYetToCome(execution, context.nowMs));
  if (held !== undefined) {
    const runs = [held.run];
    return ok({
      requires: [...isNext, { type: 'executions-open', taskId, runs }],
      events: [
        { ...skipped, nextAtMs },
        { type: 'ExecutionsWithdrawn', taskId, runs, takenThroughMs: null },
      ],
    });
  }
  // A run that waits for the end of days off is skipped together with the one that is due then.
  const shownMs = lookAtMs(task);
  if (nextAtMs === null || shownMs !== dueAtMs) {
    const next = shownMs === null ? 'there is none' : `that is the one of ${new Date(shownMs).toISOString()}`;
    return refused(refusal('run_not_next', `only the next run can be skipped, and ${next}`, '/at'));
  }
  const events = [{ ...skipped, fromMs: nextAtMs, nextAtMs: nextDueMs(sinceChanged(task), dueAtMs, context.planner) }];
  return ok({ requires: isNext, events });
}

function backfill(
  { spans, sinceMs, again, replannedAtMs: lookedUpSinceMs }: BackfillTask,
  task: Task,
  run: number,
  { nowMs, planner }: HandContext,
): Decision {
  const { taskId, backfills = [], backfilled = [], nextAtMs } = task;
  const first = firstOf(spans, task, planner);
  const taken = [...backfills, ...(again ? [] : backfilled)];
  const isTaken = taken.some((one) => spans.some((two) => one.fromMs <= two.throughMs && two.fromMs <= one.throughMs));
  const endMs = task.state === 'scheduled' ? Math.min(nowMs, (nextAtMs ?? Number.POSITIVE_INFINITY) - 1) : nowMs;
  const isReplanned = replannedAtMs(task) !== lookedUpSinceMs;
  // Another backfill was asked for since the due times were looked up, or the schedule has changed.
  if (first === null || isTaken || isReplanned || spans.some(({ throughMs }) => throughMs > endMs))
    return refused(refusal('version_mismatch', 'the task has changed since its due times were looked up'));
  if (backfills.length >= BACKFILLS_MAX || backfills.length + backfilled.length >= BACKFILLED_MAX) {
    const message =
      backfills.length >= BACKFILLS_MAX
        ? `${backfills.length} backfills of the task are under way; wait until one of them has ended`
        : `${backfilled.length} separate ranges of the task were backfilled; choose one that goes on from another`;
    return refused(refusal('task_busy', message));
  }
  const plan = { sinceMs: Math.min(sinceMs, first.scheduledAtMs), ...first, ...(again ? { again } : {}) } as const;
  // If clocks are set back before this is applied, the schedule may send some of these times itself.
  const isNext: Precondition[] =
    task.state === 'scheduled' && nextAtMs !== null ? [{ type: 'task-due', taskId, dueAtMs: nextAtMs }] : [];
  return ok({
    requires: [{ type: 'run-is-next', taskId, run }, ...isNext],
    events: [requested(task, run, plan)],
  });
}

/** A run of a backfill. Unless it is a repetition, it has the id that it would have had from the schedule. */
export function requested(
  { taskId }: Task,
  run: number,
  plan: NonNullable<Extract<TaskEvent, { type: 'ExecutionRequested' }>['backfill']>,
): TaskEvent {
  const executionId =
    plan.again === true ? manualExecutionId(taskId, run) : scheduledExecutionId(taskId, plan.scheduledAtMs);
  return { type: 'ExecutionRequested', taskId, run, executionId, backfill: plan };
}

function stopBackfill({ taskId, state, backfills = [] }: Task): Decision {
  const runs = backfills.map(({ run }) => run);
  if (runs.length === 0) return refused(refusal('version_mismatch', 'no backfill of the task is under way'));
  return ok({
    requires: [
      { type: 'executions-open', taskId, runs },
      // None of them has begun. While the task is paused, none can.
      ...(state === 'paused' ? [] : runs.map((run) => ({ type: 'attempt-due' as const, taskId, run, attempt: 1 }))),
    ],
    events: [{ type: 'ExecutionsWithdrawn', taskId, runs, takenThroughMs: null }],
  });
}
