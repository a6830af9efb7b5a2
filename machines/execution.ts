import { createMachine } from 'xstate';

/**
 * The life of one execution, as its committed events move it. An execution begins when its due time is claimed, when a
 * person asks for a run, or when a policy skips the due time.
 */
export type ExecutionLifeEvent =
  /** An attempt was claimed by one node, in one incarnation of it (I6). */
  | { type: 'CLAIM' }
  /** The same, before the due time. */
  | { type: 'HOLD' }
  /** The due time has come, and no result soon after it. Or it has come by clocks that were ahead and are set back. */
  | { type: 'FALL_DUE' }
  /** A person asked for this run; it does not come from the schedule. */
  | { type: 'REQUEST' }
  | { type: 'SKIP' }
  /**
   * The target works on the run and reports later how it ends. Repeated with each report that it still works.
   */
  | { type: 'AWAIT' }
  | { type: 'SUCCEED' }
  /** The attempt failed, and another one will follow. */
  | { type: 'RETRY' }
  /** Nothing was sent, because the task was paused or changed in the meantime. */
  | { type: 'RELEASE' }
  /** The node that held the attempt is gone, and another attempt will follow. */
  | { type: 'LOSE' }
  | { type: 'FAIL' }
  /** The task is at-most-once, and nobody can know whether the target saw the request. */
  | { type: 'DOUBT' }
  | { type: 'CANCEL' }
  /** A person wants a run to be tried again: one that failed for good, or one that waits for its next attempt. */
  | { type: 'REVIVE' };

const OF_OPEN_ATTEMPT = {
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
  types: {} as { events: ExecutionLifeEvent },
  id: 'execution',
  initial: 'due',
  states: {
    due: {
      description: 'A due time that no node has claimed yet. This state is never stored.',
      on: { HOLD: 'held', CLAIM: 'attempting', REQUEST: 'waiting', SKIP: 'skipped' },
    },
    held: {
      description:
        'Claimed by one node before the due time. The node waits for that time, and then sends the request, even if nobody leads.',
      on: { FALL_DUE: 'attempting', ...OF_OPEN_ATTEMPT },
    },
    attempting: {
      description: 'An attempt is claimed by one incarnation of one node. The request may be on its way.',
      on: OF_OPEN_ATTEMPT,
    },
    running: {
      description:
        'The target has accepted the run and reports later how it ends. If it is silent for too long, the attempt has failed.',
      on: {
        AWAIT: 'running',
        SUCCEED: 'succeeded',
        RETRY: 'waiting',
        FAIL: 'failed',
        DOUBT: 'unknown',
        CANCEL: 'cancelled',
      },
    },
    waiting: {
      description: 'Waits for the time of the next attempt.',
      on: { CLAIM: 'attempting', SKIP: 'skipped', CANCEL: 'cancelled', REVIVE: 'waiting' },
    },
    succeeded: { description: 'The target answered 2xx, or reported success.', type: 'final' },
    failed: {
      description:
        'No attempts are left, or the answer says that retrying is pointless. It is a dead letter, unless a person has it tried again.',
      on: { REVIVE: 'waiting' },
    },
    skipped: { description: 'The misfire or overlap policy skipped it.', type: 'final' },
    cancelled: {
      description: 'Its task was cancelled, paused or given another schedule before it could end.',
      type: 'final',
    },
    unknown: { description: 'At-most-once only: it may have been sent, and is never sent again.', type: 'final' },
  },
});
