import { createMachine } from 'xstate';

/**
 * What the leader knows of a target. Every node follows the same results in the log, so a new leader
 * knows it too.
 */
export type TargetLifeEvent =
  /** A circuit breaker has opened, or a route has had consecutive gateway errors or timeouts. */
  | { type: 'FALL' }
  /** A probe has succeeded, a worker has connected, or the application has responded to a run. */
  | { type: 'ANSWER' }
  /** Everything that waited was sent. */
  | { type: 'CATCH_UP' };

export const targetMachine = createMachine({
  types: {} as { events: TargetLifeEvent },
  id: 'target',
  initial: 'up',
  states: {
    up: { description: 'Its runs are sent when they are due.', on: { FALL: 'down' } },
    down: {
      description:
        'An origin is unreachable or a health check fails, so a circuit breaker holds the runs. Or a route gets only gateway errors and timeouts, so its retries are paced.',
      on: { ANSWER: 'returning' },
    },
    returning: {
      description: 'It has recovered. The runs that have waited are released with slow start.',
      on: { FALL: 'down', CATCH_UP: 'up' },
    },
  },
});
