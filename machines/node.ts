import { assign, setup } from 'xstate';

/**
 * Events of the node lifecycle machine, which runs as an actor in `src/node`. `/readyz` and the process log report its
 * state.
 */
export type NodeLifecycleEvent =
  /** The data directory is open. Log entries that the projection has not applied yet are being replayed. */
  | { type: 'OPENED' }
  /** This node is the leader or has had a response from one, and has applied all entries committed up to that point. */
  | { type: 'READY' }
  /**
   * No leader has responded for several seconds, or this node stalled for that long, or it was removed from the
   * cluster.
   */
  | { type: 'LEADER_LOST' }
  | { type: 'STOP' }
  /** This node has no open claims left, and all of its pending writes are durable. */
  | { type: 'DRAINED' }
  /** A write or an fsync failed. The node still serves reads of acknowledged data, but accepts no writes. */
  | { type: 'STORAGE_FAILED'; reason: string }
  | { type: 'INVARIANT_BROKEN'; reason: string };

export interface NodeLifecycleContext {
  readonly reason: string | null;
}

const failureTransitions = {
  STORAGE_FAILED: { target: 'storageFailed', actions: 'rememberReason' },
  INVARIANT_BROKEN: { target: 'halted', actions: 'rememberReason' },
} as const;

export const nodeMachine = setup({
  types: {} as { events: NodeLifecycleEvent; context: NodeLifecycleContext },
  actions: {
    rememberReason: assign(({ event }) => ('reason' in event ? { reason: event.reason } : {})),
  },
}).createMachine({
  id: 'node',
  context: { reason: null },
  initial: 'booting',
  states: {
    booting: {
      description: 'The node is opening the data directory.',
      on: { OPENED: 'recovering', STOP: 'stopped', ...failureTransitions },
    },
    recovering: {
      description: 'The node is replaying the log, waiting for a leader, or catching up with it.',
      on: { READY: 'serving', STOP: 'draining', ...failureTransitions },
    },
    serving: {
      description: 'The node accepts requests and sends callbacks.',
      on: { LEADER_LOST: 'recovering', STOP: 'draining', ...failureTransitions },
    },
    draining: {
      description:
        'Graceful shutdown: the node is not ready, claims no new runs, and waits for in-flight requests to finish.',
      on: { DRAINED: 'stopped', ...failureTransitions },
    },
    storageFailed: {
      description: 'A disk write failed. Only reads work until there is space again and the node is restarted.',
      on: { STOP: 'stopped' },
    },
    halted: { description: 'An invariant was violated, so the process exits.', type: 'final' },
    stopped: { type: 'final' },
  },
});
