import type { ClaimContext } from './claim.ts';
import { dueGivenUpAtMs, givenUpAtMs, hasRunOut, nextDueMs, type SchedulePlanner } from './due-times.ts';
import { type Ended, endUnsent } from './ending-unsent.ts';
import type { DueTimesSkipped } from './event.ts';
import type { Execution } from './execution.ts';
import { decideGivingUp } from './giving-up.ts';
import { AWAY_FAILS_AFTER_MS, AWAY_WAIT_MAX_MS, MISFIRE_AFTER_MS } from './limits.ts';
import { failureKindOf } from './outage.ts';
import { isAwaitingRetry, isPaced, outlastsADay, startedAtMs, waitsUntilMs } from './retrying.ts';
import type { Task } from './task.ts';
import { missedIn } from './told-outages.ts';

/**
 * Decides how long runs wait behind an open circuit breaker, and when the waiting run of a recurring task yields to the
 * next one. A due time that waits is not even claimed, so it costs nothing.
 */
export interface AwayContext extends ClaimContext {
  readonly awaySinceMs: number;
  /** No worker is connected. Its runs wait for a day, whatever their retry policy is. */
  readonly hasNoWorker?: boolean;
}

type Verdict =
  /** The run waits, and needs another decision at this time. */
  | { readonly kind: 'waits'; readonly untilMs: number }
  /** The circuit breaker does not hold the run. */
  | { readonly kind: 'passes' }
  /** The run has waited too long: it is skipped, or has failed. */
  | ({ readonly kind: 'ends' } & Ended);

const PASSES: Verdict = { kind: 'passes' };

/** Without an execution, this is about the next due time of the task. */
export function decideWaiting(task: Task, execution: Execution | undefined, context: AwayContext): Verdict {
  const givenUp = decideGivingUp(task, execution, context);
  if (givenUp !== null) return { kind: 'ends', ...givenUp };
  const verdict = decideRun(task, execution, context);
  if (verdict.kind !== 'waits') return verdict;
  const atMs = execution === undefined ? dueGivenUpAtMs(task, context) : givenUpAtMs(task, execution);
  return { ...verdict, untilMs: Math.min(verdict.untilMs, atMs) };
}

function decideRun(task: Task, execution: Execution | undefined, context: AwayContext): Verdict {
  if (execution === undefined) return task.nextAtMs === null ? PASSES : decideDueTime(task, task.nextAtMs, context);
  if (execution.state !== 'waiting') return PASSES;
  const staleMs = staleAtMs(task, execution, context.planner);
  if (context.nowMs >= staleMs) return endStale(task, execution, context);
  const { untilMs, isEnd } = patienceWith(task, startedAtMs(execution), context);
  if (context.nowMs < untilMs) return { kind: 'waits', untilMs: Math.min(untilMs, staleMs) };
  return isEnd ? endFailed(task, execution, context) : PASSES;
}

/**
 * Ends a retry whose successor is due, if its target keeps failing: the run is paced, or its route is down. Runs that
 * must not overlap yield only when paced, because that cannot change between this decision and the next one.
 */
export function decideYielding(
  task: Task,
  execution: Execution,
  context: ClaimContext,
  isRouteDown: boolean,
): Ended | null {
  const last = execution.attempts.at(-1);
  if (last === undefined || !isAwaitingRetry(execution) || failureKindOf(last) === null) return null;
  const keepsFailing = isPaced(execution) || (isRouteDown && task.definition.overlap === 'allow');
  if (!keepsFailing || context.nowMs < staleAtMs(task, execution, context.planner)) return null;
  const verdict = endStale(task, execution, {
    ...context,
    awaySinceMs: context.awaySinceMs ?? execution.scheduledAtMs,
  });
  return verdict.kind === 'ends' ? verdict : null;
}

/** How long a run waits, and whether it has failed then. Otherwise it uses its own attempts. */
function patienceWith(
  { definition: { retry } }: Task,
  sinceMs: number,
  { awaySinceMs, hasNoWorker = false }: AwayContext,
): { readonly untilMs: number; readonly isEnd: boolean } {
  if (hasNoWorker) return { untilMs: sinceMs + AWAY_WAIT_MAX_MS, isEnd: true };
  return { untilMs: waitsUntilMs(retry, sinceMs, awaySinceMs), isEnd: outlastsADay(retry) };
}

/**
 * When the run is of no use any more, because the next one is due. That never happens to manual runs or those of a
 * backfill, nor if the task wants all of its runs.
 */
export function staleAtMs(
  task: Task,
  { trigger, scheduledAtMs, revivedAtMs }: Execution,
  planner: SchedulePlanner,
): number {
  const { misfire, overlap } = task.definition;
  // If its runs must not overlap, only one of them may wait, because all that wait are sent together.
  const isAlone = overlap !== 'allow';
  const isWanted = misfire === 'all' && !isAlone;
  if (trigger !== 'schedule' || revivedAtMs !== undefined || isWanted) return Number.POSITIVE_INFINITY;
  const nextMs = nextDueMs(withoutOne(task), scheduledAtMs, planner);
  if (nextMs === null) return Number.POSITIVE_INFINITY;
  return isAlone ? nextMs : Math.max(nextMs, scheduledAtMs + MISFIRE_AFTER_MS + 1);
}

/** When the task began to lose runs to its target, if none has succeeded since. That may be before this outage. */
function losingSinceMs({ records, lastSuccessMs = 0 }: Task): number {
  const { reason, fromMs = 0 } = records.at(-1) ?? {};
  return reason === 'target_down' && fromMs > lastSuccessMs ? fromMs : Number.POSITIVE_INFINITY;
}

/** A run that is skipped does not count for `max_runs`, so there can be another one. */
const withoutOne = (task: Task): Task =>
  task.scheduledRuns === undefined ? task : { ...task, scheduledRuns: task.scheduledRuns - 1 };

/**
 * Later due times of the task wait behind the first one. When the target is back, the misfire policy decides about all
 * of them.
 */
function decideDueTime(task: Task, dueAtMs: number, context: AwayContext): Verdict {
  const { untilMs, isEnd } = patienceWith(task, Math.max(dueAtMs, context.awaySinceMs), context);
  const failsAtMs = isEnd && task.definition.misfire !== 'all' ? nextFailureMs(task, dueAtMs, context) : null;
  if (context.nowMs < (failsAtMs ?? untilMs)) return { kind: 'waits', untilMs: failsAtMs ?? untilMs };
  if (!isEnd) return PASSES;
  const ended = endUnsent(task, undefined, context, causeOf(context));
  if (ended === null) return PASSES;
  if (failsAtMs === null) return { kind: 'ends', ...ended };
  const others = ended.pair.events.filter(({ type }) => type !== 'DueTimesSkipped');
  const missed = skipped(task, dueAtMs, ended.run.scheduledAtMs, context);
  return { kind: 'ends', ...ended, pair: { ...ended.pair, events: [missed, ...others] } };
}

/**
 * If a task had no run for an hour, one of those that it has missed fails, so that its owner is told as early as by
 * retries. After that, one fails in each further hour.
 */
function nextFailureMs(task: Task, dueAtMs: number, { planner, awaySinceMs }: AwayContext): number | null {
  const firstMs = firstMissedMs(task, dueAtMs, awaySinceMs);
  return nextDueMs(task, firstMs + (hoursSince(firstMs, dueAtMs) + 1) * AWAY_FAILS_AFTER_MS - 1, planner);
}

/** What was missed before the outage does not count. */
const firstMissedMs = (task: Task, dueAtMs: number, awaySinceMs: number): number =>
  Math.max(awaySinceMs, Math.min(missedIn(awaySinceMs, task)?.fromMs ?? dueAtMs, dueAtMs));

const hoursSince = (sinceMs: number, atMs: number): number =>
  Math.floor(Math.max(0, atMs - sinceMs) / AWAY_FAILS_AFTER_MS);

/** The next run of the task is due, so this one is skipped, or it fails for all that were missed. */
function endStale(task: Task, execution: Execution, given: AwayContext): Verdict {
  const context = { ...given, awaySinceMs: Math.min(given.awaySinceMs, losingSinceMs(task)) };
  const { taskId, run, scheduledAtMs, attempts } = execution;
  const firstMs = firstMissedMs(task, scheduledAtMs, context.awaySinceMs);
  const nextMs = context.planner.nextFireMs(task.definition.schedule, scheduledAtMs) ?? scheduledAtMs;
  const missed = skipped(task, scheduledAtMs, scheduledAtMs, context);
  if (hoursSince(firstMs, nextMs) > hoursSince(firstMs, scheduledAtMs))
    return endFailed(task, execution, context, [missed]);
  const afterMs = task.lastScheduledAtMs ?? scheduledAtMs;
  const moreMs = hasRunOut(task) ? nextDueMs(withoutOne(task), afterMs, context.planner) : null;
  return {
    kind: 'ends',
    run: execution,
    pair: {
      requires: [
        { type: 'attempt-due', taskId, run, attempt: (attempts.at(-1)?.number ?? 0) + 1 },
        // A claim that is in flight may use up the last run, which this one would have to give back.
        ...(task.definition.maxRuns === undefined
          ? []
          : [{ type: 'run-is-next', taskId, run: task.runCount + 1 } as const]),
      ],
      events: [
        moreMs === null ? missed : { ...missed, nextAtMs: moreMs },
        { type: 'ExecutionsWithdrawn', taskId, runs: [run], takenThroughMs: null, isSkipped: true },
      ],
      by: 'schedule',
    },
  };
}

function endFailed(
  task: Task,
  execution: Execution,
  context: AwayContext,
  before: readonly DueTimesSkipped[] = [],
): Verdict {
  const ended = endUnsent(task, execution, context, causeOf(context));
  if (ended === null) return PASSES;
  return { kind: 'ends', ...ended, pair: { ...ended.pair, events: [...before, ...ended.pair.events] } };
}

const skipped = (
  { taskId }: Task,
  fromMs: number,
  throughMs: number,
  { awaySinceMs }: AwayContext,
): DueTimesSkipped => ({
  type: 'DueTimesSkipped',
  taskId,
  fromMs: Math.min(fromMs, throughMs),
  throughMs,
  reason: 'target_down',
  awaySinceMs,
});

const causeOf = ({ awaySinceMs }: AwayContext) =>
  ({
    error: 'target_down',
    detail: `it waited for its target, which has not answered since ${new Date(awaySinceMs).toISOString()}`,
  }) as const;
