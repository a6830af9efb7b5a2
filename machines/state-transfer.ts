import { setup } from 'xstate';
import { providedAction, providedStep } from './host.ts';

const succeeded = {
  type: 'succeeded',
  params: ({ event }: { event: { output: boolean } }) => ({ ok: event.output }),
} as const;

/**
 * The receiving side of a state transfer. It tries the other members in turn until one provides an intact state.
 * `src/node/recovery/state-transfer.ts` supplies the steps.
 */
export const stateTransferMachine = setup({
  types: {} as { events: { type: 'STOP' } },
  actors: { downloadFromNextPeer: providedStep<boolean>(), verifyDownload: providedStep<boolean>() },
  actions: { discardDownload: providedAction },
  guards: { succeeded: (_, params: { ok: boolean }) => params.ok },
}).createMachine({
  id: 'state-transfer',
  initial: 'downloading',
  on: { STOP: '.stopped' },
  states: {
    downloading: {
      description:
        'Requesting a snapshot from one member, chunk by chunk. If it stops responding, the next one is tried.',
      invoke: {
        src: 'downloadFromNextPeer',
        onDone: [
          { guard: succeeded, target: 'verifying' },
          { target: 'downloading', reenter: true },
        ],
      },
    },
    verifying: {
      description: 'Checking every row of the downloaded snapshot.',
      invoke: {
        src: 'verifyDownload',
        onDone: [
          { guard: succeeded, target: 'complete' },
          { target: 'downloading', actions: 'discardDownload' },
        ],
      },
    },
    complete: { description: 'An intact state is on this node’s disk.', type: 'final' },
    stopped: { description: 'The node is stopping.', type: 'final' },
  },
});
