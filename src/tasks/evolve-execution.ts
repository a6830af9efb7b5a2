import { produce } from 'immer';
import { beginsAnew } from './ahead.ts';
import { HELD_LEVEL, OUTAGES_LEVEL } from './entry-version.ts';
import type {
  AttemptFailed,
  AttemptMeasured,
  ClaimHolder,
  ExecutionFailed,
  ExecutionRequested,
  JobAwaited,
} from './event.ts';
import type { Attempt, BackfillPlan, Execution, ExecutionId, ExecutionState } from './execution.ts';
import { moveExecution } from './lifecycle.ts';
import { ATTEMPTS_KEPT, LATE_AFTER_MS } from './limits.ts';
import type { Task } from './task.ts';

/** The changes of a single execution. Every new state comes from the transition table of the machine. */

const FINAL: ReadonlySet<ExecutionState> = new Set(['succeeded', 'failed', 'skipped', 'cancelled', 'unknown']);
export const isEnded = (execution: Execution): boolean => FINAL.has(execution.state);

const openAttempt = (task: Task, number: number, sender: ClaimHolder, atMs: number): Attempt => ({
  number,
  nodeId: sender.nodeId,
  incarnation: sender.incarnation,
  ...(sender.instance === undefined ? {} : { instance: sender.instance }),
  version: task.version,
  claimedAtMs: atMs,
  result: 'open',
  startedAtMs: null,
  endedAtMs: null,
  status: null,
  error: null,
  excerpt: null,
});

export function beginExecution(
  task: Task,
  begin: { run: number; executionId: ExecutionId; scheduledAtMs: number; sender: ClaimHolder; atMs: number },
  version: number,
): Execution {
  const isAhead = begin.atMs < begin.scheduledAtMs && version >= HELD_LEVEL;
  return {
    executionId: begin.executionId,
    taskId: task.taskId,
    run: begin.run,
    trigger: 'schedule',
    scheduledAtMs: begin.scheduledAtMs,
    late: begin.atMs - begin.scheduledAtMs > LATE_AFTER_MS || begin.scheduledAtMs < task.createdAtMs,
    state: moveExecution('due', isAhead ? 'HOLD' : 'CLAIM'),
    attempts: [openAttempt(task, 1, begin.sender, begin.atMs)],
    failures: 0,
    nextAttemptAtMs: null,
    createdAtMs: begin.atMs,
    endedAtMs: null,
  };
}

/** A held run becomes what it would be if it had been claimed at its due time. */
export function fallDue(execution: Execution): Execution {
  const { state, scheduledAtMs, attempts } = execution;
  if (state !== 'held') return execution;
  return {
    ...execution,
    state: moveExecution(state, 'FALL_DUE'),
    attempts: attempts.map((attempt) => ({ ...attempt, claimedAtMs: scheduledAtMs })),
    createdAtMs: scheduledAtMs,
  };
}

export function requestExecution(task: Task, requested: ExecutionRequested, atMs: number): Execution {
  const { run, executionId, own, backfill, trace } = requested;
  return {
    executionId,
    taskId: task.taskId,
    run,
    trigger: backfill === undefined ? 'manual' : 'backfill',
    scheduledAtMs: backfill?.scheduledAtMs ?? atMs,
    late: false,
    state: moveExecution('due', 'REQUEST'),
    attempts: [],
    failures: 0,
    nextAttemptAtMs: atMs,
    createdAtMs: atMs,
    endedAtMs: null,
    ...(own === undefined ? {} : { own }),
    ...(trace === undefined ? {} : { trace }),
    ...(backfill === undefined ? {} : { backfill: planOf(backfill) }),
  };
}

const planOf = ({ sinceMs, left, again }: BackfillPlan): BackfillPlan =>
  again === undefined ? { sinceMs, left } : { sinceMs, left, again };

export function claimAttempt(
  execution: Execution,
  task: Task,
  number: number,
  sender: ClaimHolder,
  atMs: number,
): Execution {
  return produce(execution, (draft) => {
    draft.state = moveExecution(execution.state, 'CLAIM');
    draft.nextAttemptAtMs = null;
    delete draft.backfill;
    if (beginsAnew(execution) && atMs - execution.scheduledAtMs > LATE_AFTER_MS) draft.late = true;
    draft.attempts.push(openAttempt(task, number, sender, atMs));
    if (draft.attempts.length > ATTEMPTS_KEPT) draft.attempts.shift();
  });
}

/** The execution gets all of its attempts again. Their numbers continue, so that the target can tell them apart. */
export const reviveExecution = (execution: Execution, atMs: number, version: number): Execution => ({
  ...execution,
  state: moveExecution(execution.state, 'REVIVE'),
  failures: 0,
  nextAttemptAtMs: atMs,
  endedAtMs: null,
  ...(version < OUTAGES_LEVEL ? {} : { revivedAtMs: atMs }),
});

type Ending = 'SUCCEED' | 'FAIL';
type Measured = AttemptMeasured | AttemptFailed | ExecutionFailed;

export function endAttempt(execution: Execution, measured: Measured, move: Ending | 'RETRY', next: number): Execution {
  // Copied without immer for speed because this happens at each fire.
  const { startedAtMs, endedAtMs, status, error, excerpt } = measured;
  const isFree = 'isFree' in measured;
  const away = 'isAway' in measured ? ({ isAway: true } as const) : {};
  const result = move === 'SUCCEED' ? 'succeeded' : 'failed';
  const attempt = execution.attempts.at(-1);
  const ended: Execution = {
    ...execution,
    state: moveExecution(execution.state, move),
    attempts:
      attempt === undefined
        ? []
        : [
            ...execution.attempts.slice(0, -1),
            { ...attempt, result, startedAtMs, endedAtMs, status, error, excerpt, ...away },
          ],
    failures: execution.failures + (move === 'SUCCEED' || isFree ? 0 : 1),
  };
  return move === 'RETRY' ? { ...ended, nextAttemptAtMs: next } : { ...ended, nextAttemptAtMs: null, endedAtMs: next };
}

/** The target works on the run. */
export function awaitJob(execution: Execution, { silentAtMs, accepted, word }: JobAwaited, atMs: number): Execution {
  return produce(execution, (draft) => {
    draft.state = moveExecution(execution.state, 'AWAIT');
    draft.nextAttemptAtMs = silentAtMs;
    const attempt = draft.attempts.at(-1);
    if (attempt === undefined) return;
    Object.assign(attempt, accepted);
    if (word !== undefined) attempt.word = { atMs, ...word };
  });
}

/** The attempt failed, but not because of the target. Another one follows. */
export function reopen(
  execution: Execution,
  move: 'LOSE' | 'RELEASE',
  nextAttemptAtMs: number,
  atMs: number,
): Execution {
  return produce(execution, (draft) => {
    draft.state = moveExecution(execution.state, move);
    draft.nextAttemptAtMs = nextAttemptAtMs;
    const attempt = draft.attempts.at(-1);
    if (attempt !== undefined) {
      attempt.result = move === 'LOSE' ? 'lost' : 'withheld';
      attempt.endedAtMs = atMs;
    }
  });
}

/** Corrects timestamps in the future. They come from a clock that was ahead by `byMs` and showed `shownMs` at last. */
export function setExecutionRight(execution: Execution, byMs: number, shownMs: number, atMs: number): Execution {
  const { state, scheduledAtMs, attempts, createdAtMs, endedAtMs, nextAttemptAtMs } = execution;
  return {
    ...execution,
    state: state === 'held' && scheduledAtMs <= shownMs ? moveExecution(state, 'FALL_DUE') : state,
    attempts: attempts.map((attempt) => setAttemptRight(attempt, atMs)),
    createdAtMs: Math.min(createdAtMs, atMs),
    endedAtMs: endedAtMs === null ? null : Math.min(endedAtMs, atMs),
    nextAttemptAtMs:
      nextAttemptAtMs === null || nextAttemptAtMs <= atMs ? nextAttemptAtMs : Math.max(atMs, nextAttemptAtMs - byMs),
  };
}

function setAttemptRight(attempt: Attempt, atMs: number): Attempt {
  const { endedAtMs, word } = attempt;
  return {
    ...attempt,
    endedAtMs: endedAtMs === null ? null : Math.min(endedAtMs, atMs),
    ...(word === undefined ? {} : { word: { ...word, atMs: Math.min(word.atMs, atMs) } }),
  };
}

export function closeExecution(
  execution: Execution,
  move: 'CANCEL' | 'DOUBT' | 'SKIP',
  error: string | null,
  atMs: number,
): Execution {
  return produce(execution, (draft) => {
    draft.state = moveExecution(execution.state, move);
    draft.nextAttemptAtMs = null;
    draft.endedAtMs = atMs;
    delete draft.backfill;
    const attempt = draft.attempts.at(-1);
    if (attempt?.result === 'open') {
      attempt.result = 'lost';
      attempt.endedAtMs = atMs;
      attempt.error = error;
    }
  });
}
