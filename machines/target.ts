import { createMachine } from 'xstate';

/**
 * Events of a callback target's circuit breaker: `up` is closed, `down` is open and `returning` is half-open. Every
 * node applies the same results from the log, so the state survives a failover.
 */
export type TargetLifecycleEvent =
  /** A circuit breaker has opened, or a route has had consecutive gateway errors or timeouts. */
  | { type: 'FALL' }
  /** A probe has succeeded, a worker has connected, or the application has responded to a run. */
  | { type: 'ANSWER' }
  /** The backlog has drained. */
  | { type: 'CATCH_UP' }
  /** The outage ends without a recovery: no task calls the target any more, or the outage of its origin replaces it. */
  | { type: 'RESET' };

export const targetMachine = createMachine({
  types: {} as { events: TargetLifecycleEvent },
  id: 'target',
  initial: 'up',
  states: {
    up: { description: 'The target’s runs are sent when they are due.', on: { FALL: 'down' } },
    down: {
      description:
        'An origin is unreachable or a health check fails, so a circuit breaker holds the runs. Or a route gets only gateway errors and timeouts, so its retries are paced.',
      on: { ANSWER: 'returning', RESET: 'up' },
    },
    returning: {
      description: 'The target has recovered. Its backlog is released with slow start.',
      on: { FALL: 'down', CATCH_UP: 'up', RESET: 'up' },
    },
  },
});
