import { setup } from 'xstate';
import { providedAction, providedStep } from './host.ts';

const onError = {
  target: 'ended',
  actions: { type: 'reportFailure', params: ({ event }: { event: { error: unknown } }) => ({ error: event.error }) },
} as const;

/**
 * One term of a leader, from its first applied entry until it steps down. `src/node/leader/leader.ts` runs one actor per term.
 * The background services run for the whole term, and every step is cancelled when the term ends.
 */
export const leaderTermMachine = setup({
  types: {} as { events: { type: 'CLAIMS_LOST' } | { type: 'STOP' } },
  actors: {
    runServices: providedStep(),
    announce: providedStep(),
    adoptClaims: providedStep(),
    reclaimStaleClaims: providedStep(),
    checkDeadlines: providedStep(),
    reclaimLostClaims: providedStep(),
  },
  actions: {
    startScheduler: providedAction,
    stopScheduler: providedAction,
    reportFailure: (_, _params: { error: unknown }) => {},
  },
}).createMachine({
  id: 'leader-term',
  initial: 'announcing',
  invoke: { src: 'runServices' },
  on: { STOP: '.ended' },
  states: {
    announcing: {
      description: 'Recording this process in the log, which makes it eligible for claims.',
      invoke: { src: 'announce', onDone: 'adopting', onError },
    },
    adopting: {
      description: 'Counting the open claims of all nodes against their concurrency limits.',
      invoke: { src: 'adoptClaims', onDone: 'reclaiming', onError },
    },
    reclaiming: {
      description: 'Reclaiming the claims of processes that have stopped or restarted.',
      invoke: { src: 'reclaimStaleClaims', onDone: 'checkingDeadlines', onError },
    },
    checkingDeadlines: {
      description: 'Checking the success deadlines that passed without a leader, before missed runs are sent.',
      invoke: { src: 'checkDeadlines', onDone: { target: 'active', actions: 'startScheduler' }, onError },
    },
    active: { description: 'Claiming due runs.', on: { CLAIMS_LOST: 'failingOver' } },
    failingOver: {
      description: 'Reclaiming the claims of a lost node, while due runs are still claimed.',
      invoke: { src: 'reclaimLostClaims', onDone: 'active', onError },
    },
    ended: { description: 'The node has stepped down, stopped or failed.', type: 'final', entry: 'stopScheduler' },
  },
});
