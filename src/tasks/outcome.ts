import { unreachable } from '../invariant.ts';
import { isHeld } from './ahead.ts';
import type { Pair } from './entry.ts';
import type { TaskEvent } from './event.ts';
import type { Execution } from './execution.ts';
import { awaited } from './job.ts';
import { RETRY_AFTER_MAX_MS, WITHHELD_PAUSE_MS } from './limits.ts';
import { isAway } from './outage.ts';
import { withEndOfReplaced } from './replaced-runs.ts';
import { type OutcomeContext, retried } from './retrying.ts';
import type { Task } from './task.ts';

/** The result of an attempt, as its sender saw it. */
export type AttemptOutcome =
  | {
      readonly kind: 'response';
      readonly status: number;
      readonly retryAfterMs: number | null;
      readonly excerpt: string | null;
      readonly startedAtMs: number;
      readonly endedAtMs: number;
      /** The target has only accepted the run, and reports later how it ends (job.ts). */
      readonly isAccepted?: true;
    }
  | {
      readonly kind: 'error';
      readonly error: string;
      readonly detail: string;
      /** Whether the target may have received the request. */
      readonly sent: boolean;
      readonly startedAtMs: number;
      readonly endedAtMs: number;
    }
  /**
   * No request was sent. `changed` says that the task had changed or the node was stopping. Otherwise the sender had no
   * room for it.
   */
  | { readonly kind: 'withheld'; readonly changed: boolean }
  /** The node that held the claim is gone. */
  | { readonly kind: 'lost' };

/** After these statuses, another attempt may succeed. All others, except 2xx, fail immediately. */
const RETRYABLE_STATUSES: ReadonlySet<number> = new Set([408, 425, 429]);
const isRetryable = (status: number): boolean => RETRYABLE_STATUSES.has(status) || status >= 500;
const GONE = 410;

export function decideOutcome(
  task: Task,
  execution: Execution,
  outcome: AttemptOutcome,
  context: OutcomeContext,
): readonly Pair[] {
  const claimed = execution.attempts.at(-1);
  const attempt = claimed?.number ?? 0;
  const { taskId, run } = execution;
  const settled: Pair = {
    requires: [{ type: 'attempt-open', taskId, run, attempt }],
    events: withEndOfReplaced(execution, outcomeEvent(task, execution, { taskId, run, attempt }, outcome, context)),
    by: 'dispatch',
  };
  if (outcome.kind !== 'response' || outcome.status !== GONE) return [settled];
  // The target says that it is gone for good, so the task is paused instead of calling it for ever. This is a separate
  // pair, because the task may have changed when it is applied: it may have ended, or its owner may have paused it or
  // set another target.
  const paused: Pair = {
    requires: [
      { type: 'task-scheduled', taskId },
      { type: 'task-version', taskId, version: claimed?.version ?? 0 },
    ],
    events: [{ type: 'TaskPaused', taskId, reason: 'gone' }],
    by: 'dispatch',
  };
  return [settled, paused];
}

type Where = { readonly taskId: Task['taskId']; readonly run: number; readonly attempt: number };

function outcomeEvent(
  task: Task,
  execution: Execution,
  where: Where,
  outcome: AttemptOutcome,
  context: OutcomeContext,
): TaskEvent {
  const { nowMs } = context;
  const { delivery } = task.definition;
  const notBeforeMs = isHeld(execution) ? execution.scheduledAtMs : 0;
  // Members of version 8 do not know this.
  const away = context.target !== undefined && isAway(outcome) ? ({ isAway: true } as const) : {};
  switch (outcome.kind) {
    case 'withheld':
      return {
        type: 'AttemptWithheld',
        ...where,
        nextAttemptAtMs: Math.max(nowMs + (outcome.changed ? 0 : WITHHELD_PAUSE_MS), notBeforeMs),
      };
    case 'lost':
      // The target may have accepted the run and work on it for hours, so it must not get it again at once.
      if (task.definition.completion === 'report') return awaited(task, execution, nowMs, {});
      if (delivery === 'at_most_once') return { type: 'ExecutionDoubted', ...where, error: 'node_lost' };
      // A held run keeps its due time, so that it goes out before later ones that were missed with it.
      return { type: 'AttemptLost', ...where, nextAttemptAtMs: isHeld(execution) ? notBeforeMs : nowMs };
    case 'response': {
      const { status, excerpt, startedAtMs, endedAtMs, retryAfterMs } = outcome;
      if (outcome.isAccepted === true) return awaited(task, execution, nowMs, { accepted: { startedAtMs, status } });
      const measured = { ...where, startedAtMs, endedAtMs, status, error: null, excerpt };
      if (status >= 200 && status < 300) return { type: 'ExecutionSucceeded', ...measured };
      if (delivery === 'at_most_once' || !isRetryable(status)) return { type: 'ExecutionFailed', ...measured, ...away };
      const waitMinMs = Math.min(retryAfterMs ?? 0, RETRY_AFTER_MAX_MS);
      return retried(task, execution, { ...measured, ...away }, context, waitMinMs);
    }
    case 'error': {
      const { error, detail, sent, startedAtMs, endedAtMs } = outcome;
      if (delivery === 'at_most_once' && sent) return { type: 'ExecutionDoubted', ...where, error, ...away };
      return retried(
        task,
        execution,
        { ...where, startedAtMs, endedAtMs, status: null, error, excerpt: detail, ...away },
        context,
      );
    }
    default:
      return unreachable(outcome);
  }
}
