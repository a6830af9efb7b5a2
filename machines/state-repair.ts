import { assign, setup } from 'xstate';
import { providedGuard, providedStep } from './host.ts';

/** One attempt to rebuild a corrupt state while the node runs. `src/node/recovery/online-repair.ts` supplies the steps. */
export const stateRepairMachine = setup({
  types: {} as { events: { type: 'STOP' }; context: { readonly source: 'snapshot' | 'salvage' | 'peer' } },
  actors: {
    restoreSnapshot: providedStep<boolean>(),
    salvageState: providedStep(),
    fetchState: providedStep(),
    replayLog: providedStep(),
    installState: providedStep(),
  },
  actions: { useSalvage: assign({ source: 'salvage' }), usePeer: assign({ source: 'peer' }) },
  guards: { isSnapshotIntact: (_, params: { isIntact: boolean }) => params.isIntact, isSingleNode: providedGuard },
}).createMachine({
  id: 'state-repair',
  context: { source: 'snapshot' },
  initial: 'restoring',
  on: { STOP: '.stopped' },
  states: {
    restoring: {
      description: 'Copying the last local snapshot into a work directory.',
      invoke: {
        src: 'restoreSnapshot',
        onDone: [
          {
            guard: { type: 'isSnapshotIntact', params: ({ event }) => ({ isIntact: event.output }) },
            target: 'replaying',
          },
          { guard: 'isSingleNode', target: 'salvaging' },
          { target: 'fetching' },
        ],
      },
    },
    salvaging: {
      description: 'The snapshot is corrupt too. A single node combines the intact rows of both copies.',
      entry: 'useSalvage',
      invoke: { src: 'salvageState', onDone: 'replaying' },
    },
    fetching: {
      description: 'The snapshot is corrupt too. A cluster member gives up leadership and runs a state transfer.',
      entry: 'usePeer',
      invoke: { src: 'fetchState', onDone: 'replaying' },
    },
    replaying: {
      description: 'Applying the log to the new state, while the node keeps working.',
      invoke: { src: 'replayLog', onDone: 'installing' },
    },
    installing: {
      description: 'Applying pauses, and the new state replaces the old one at the same entry.',
      invoke: { src: 'installState', onDone: 'repaired' },
      // The step finishes or fails by itself: once the state is replaced, the blocked operations must continue.
      on: { STOP: {} },
    },
    repaired: { description: 'Operations that hit the corruption continue.', type: 'final' },
    stopped: { description: 'The node is stopping. Its next start repairs the state.', type: 'final' },
  },
});
