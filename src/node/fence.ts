import type { RaftCore } from '../raft/core.ts';
import { quorumNeedsAllVoters } from '../raft/quorum.ts';
import type { LogStore } from '../store/log/log-store.ts';
import type { Dispatcher } from './delivery/dispatcher.ts';
import type { DowntimeWitness } from './downtime/downtime-witness.ts';
import type { Lifecycle } from './lifecycle.ts';

interface FenceOptions {
  readonly core: RaftCore;
  readonly log: Pick<LogStore, 'markTailLost'>;
  readonly dispatcher: Pick<Dispatcher, 'returnUnsentClaims'>;
  readonly lifecycle: Lifecycle;
  readonly witness: Pick<DowntimeWitness, 'onFenced'>;
  readonly setIncarnationFloor: (incarnation: number) => void;
}

/**
 * Creates the function that fences this process. A duplicate has run as this member and made promises, such as votes, that are not on this
 * disk. This process therefore makes no more promises, and the next incarnation cannot vote until it has caught up.
 * Returns false if the log could not persist this: a restart would then vote with a stale log.
 */
export const createFence =
  ({ core, log, dispatcher, lifecycle, witness, setIncarnationFloor }: FenceOptions) =>
  (incarnation: number): boolean => {
    // This node's preclaims have been reassigned by now, and it will not be informed.
    dispatcher.returnUnsentClaims(false);
    lifecycle.halt();
    lifecycle.send('LEADER_LOST');
    witness.onFenced();
    let mayRestart = false;
    try {
      if (!quorumNeedsAllVoters(core.voters)) log.markTailLost();
      mayRestart = true;
      setIncarnationFloor(incarnation);
    } catch (error) {
      lifecycle.fail(error instanceof Error ? error : new Error(String(error)));
    }
    return mayRestart;
  };
