import { createMachine } from 'xstate';

/**
 * Events of the execution state machine, derived from committed log events. An execution starts when its due time is
 * claimed, when a user triggers a manual run, when a task with `after` becomes due, or when a policy skips the due time.
 */
export type ExecutionLifecycleEvent =
  /** One incarnation of one node claimed an attempt (invariant I6). */
  | { type: 'CLAIM' }
  /** A node preclaimed an attempt before its due time. */
  | { type: 'HOLD' }
  /**
   * A preclaimed run became due and its result did not arrive soon afterwards. Also sent if the run became due
   * according to clocks that ran ahead and are being corrected.
   */
  | { type: 'FALL_DUE' }
  /** A user triggered this run manually, or it became due and must wait for its upstream tasks. */
  | { type: 'REQUEST' }
  | { type: 'SKIP' }
  /** The target accepted the run and will report the outcome later. Every progress report repeats this event. */
  | { type: 'AWAIT' }
  | { type: 'SUCCEED' }
  /** The attempt failed and will be retried. */
  | { type: 'RETRY' }
  /** The request was not sent, because the task had changed since the claim, or no worker has started the job. */
  | { type: 'RELEASE' }
  /** The node that held the claim was lost, and the run will be retried. */
  | { type: 'LOSE' }
  | { type: 'FAIL' }
  /** The task is at-most-once, and it is unknown whether the target received the request. */
  | { type: 'DOUBT' }
  | { type: 'CANCEL' }
  /** The repair of a chain has requested the due time of this dead letter again. */
  | { type: 'REPAIR' }
  /** A user retries a run manually: a permanently failed run, or a waiting one, which then no longer waits. */
  | { type: 'REVIVE' };

const OPEN_ATTEMPT_TRANSITIONS = {
  AWAIT: 'running',
  SUCCEED: 'succeeded',
  RETRY: 'waiting',
  RELEASE: 'waiting',
  LOSE: 'waiting',
  FAIL: 'failed',
  DOUBT: 'unknown',
  CANCEL: 'cancelled',
} as const;

export const executionMachine = createMachine({
  types: {} as { events: ExecutionLifecycleEvent },
  id: 'execution',
  initial: 'due',
  states: {
    due: {
      description: 'A due time that no node has claimed yet. This state is never stored.',
      on: { HOLD: 'held', CLAIM: 'attempting', REQUEST: 'waiting', SKIP: 'skipped' },
    },
    held: {
      description:
        'One node has claimed the run before its due time. The node sends the request at that time, even if the cluster has no leader.',
      on: { FALL_DUE: 'attempting', ...OPEN_ATTEMPT_TRANSITIONS },
    },
    attempting: {
      description: 'An attempt is claimed by one incarnation of one node. The request may be in flight.',
      on: OPEN_ATTEMPT_TRANSITIONS,
    },
    running: {
      description:
        'The target has accepted the run and will report the outcome later. If it does not report in time, the attempt fails.',
      on: {
        AWAIT: 'running',
        SUCCEED: 'succeeded',
        RETRY: 'waiting',
        RELEASE: 'waiting',
        FAIL: 'failed',
        DOUBT: 'unknown',
        CANCEL: 'cancelled',
      },
    },
    waiting: {
      description: 'The run waits for its next attempt, or for its upstream tasks to succeed.',
      on: { CLAIM: 'attempting', SKIP: 'skipped', CANCEL: 'cancelled', REVIVE: 'waiting' },
    },
    succeeded: { description: 'The target responded with 2xx, or reported success.', type: 'final' },
    failed: {
      description:
        'No attempts are left, or the response is not retryable. The run is a dead letter unless a user retries it.',
      on: { REVIVE: 'waiting', REPAIR: 'cancelled' },
    },
    skipped: {
      description:
        'The misfire or overlap policy skipped the run, or an upstream task blocked it until the next due time.',
      type: 'final',
    },
    cancelled: {
      description:
        'The task was cancelled, paused or rescheduled before the run finished, or a repair replaced the run.',
      type: 'final',
    },
    unknown: {
      description: 'At-most-once only: the request may have been sent, and is never sent again.',
      type: 'final',
    },
  },
});
