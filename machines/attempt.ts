import { setup } from 'xstate';

/**
 * State machine for an attempt: one HTTP request for an execution. An attempt starts when it acquires a concurrency
 * slot.
 *
 * The machine is pure: deadlines, network events and the result of the claim check all arrive as events. The state
 * alone shows whether the target may have seen the request: never in `waiting`, possibly from `requesting` on.
 */
export const ATTEMPT_EVENTS = [
  /**
   * A connection is ready, the claim has just been checked and is still valid (invariant I6), and the request is being
   * written.
   */
  'released',
  /** A connection is ready, but the claim is no longer valid, so the request is not written. */
  'refused',
  /** The status line and the headers of the final response have arrived. */
  'answered',
  /** The response is complete, or has reached the maximum size that xcron reads. */
  'ended',
  /** The connection or the protocol failed, or the SSRF guard rejected the address. */
  'failed',
  /** The deadline of the current state or of the whole attempt has passed. */
  'timedOut',
  /** The task was cancelled, or this node is shutting down. */
  'cancelled',
] as const;

export type AttemptEvent = { readonly type: (typeof ATTEMPT_EVENTS)[number] };
export type AttemptState = 'waiting' | 'requesting' | 'reading' | 'responded' | 'failed' | 'withheld';

export const attemptMachine = setup({ types: { events: {} as AttemptEvent } }).createMachine({
  id: 'attempt',
  initial: 'waiting',
  states: {
    waiting: {
      description:
        'The attempt waits for a connection: an idle one is reused immediately, or a new one is opened (DNS, TCP, TLS).',
      on: { released: 'requesting', refused: 'withheld', cancelled: 'withheld', failed: 'failed', timedOut: 'failed' },
    },
    requesting: {
      description: 'The request is on the wire; no response yet.',
      on: { answered: 'reading', failed: 'failed', timedOut: 'failed', cancelled: 'failed' },
    },
    reading: {
      description: 'Status and headers have arrived; the body follows.',
      on: { ended: 'responded', failed: 'failed', timedOut: 'failed', cancelled: 'failed' },
    },
    responded: {
      description: 'A complete response arrived, with any status. The task’s policy decides what the status means.',
      type: 'final',
    },
    failed: { description: 'No complete response arrived.', type: 'final' },
    withheld: { description: 'Nothing was sent.', type: 'final' },
  },
});
