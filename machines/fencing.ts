import { fromCallback, setup } from 'xstate';
import { providedAction, providedStep } from './host.ts';

/**
 * Fencing of a process whose member was also run by a duplicate process. `src/node/cluster/duplicate-process.ts` starts the
 * actor when it detects the duplicate.
 */
export const fencingMachine = setup({
  types: {} as { events: { type: 'FENCED' } | { type: 'FENCING_FAILED' } | { type: 'STOP' } },
  actors: {
    fence: fromCallback(providedAction),
    probeDuplicate: providedStep<boolean>(),
    awaitDuplicateExit: providedStep(),
  },
  actions: { reportWaiting: providedAction, requestRestart: providedAction },
  guards: { isDuplicateRunning: (_, params: { isRunning: boolean }) => params.isRunning },
}).createMachine({
  id: 'fencing',
  initial: 'halting',
  on: { STOP: '.stopped' },
  states: {
    halting: {
      description: 'Halting the node and marking its log as stale, synchronously, so that it makes no more promises.',
      invoke: { src: 'fence' },
      on: { FENCED: 'probing', FENCING_FAILED: 'failed' },
    },
    probing: {
      description: 'Checking whether the duplicate process is still running.',
      invoke: {
        src: 'probeDuplicate',
        onDone: [
          {
            guard: { type: 'isDuplicateRunning', params: ({ event }) => ({ isRunning: event.output }) },
            target: 'waiting',
          },
          { target: 'restarting' },
        ],
      },
    },
    waiting: {
      description: 'Waiting for the duplicate process to exit.',
      entry: 'reportWaiting',
      invoke: { src: 'awaitDuplicateExit', onDone: 'restarting' },
    },
    restarting: {
      description: 'The node must restart. It then has no vote until it has caught up.',
      type: 'final',
      entry: 'requestRestart',
    },
    failed: {
      description: 'The log could not be marked as stale, so the node must not restart on this data directory.',
      type: 'final',
    },
    stopped: { description: 'The node was stopped first.', type: 'final' },
  },
});
