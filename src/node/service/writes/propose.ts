import type { ProposeOutcome } from '../../replication/proposal-queue.ts';
import { SUBMIT_DEADLINE_MS } from '../../rpc/limits.ts';
import type { Leader, Proposal } from './write.ts';

/** Proposes a client's decision. The outcome is unknown if it does not arrive before the deadline. */
export function propose(
  { replica, clock }: Pick<Leader, 'replica' | 'clock'>,
  { decision, deposedPolicy, onSettled }: Pick<Proposal, 'decision' | 'deposedPolicy' | 'onSettled'>,
): Promise<ProposeOutcome> {
  return new Promise((settle) => {
    // One timer per proposal. A shared timer with a Set of deadlines cost more in garbage collection than it saved:
    // 1.6 µs on V8's own threads.
    const deadline = clock.setTimer(SUBMIT_DEADLINE_MS, () => settle({ kind: 'unknown' }));
    const settled = (outcome: ProposeOutcome): void => {
      deadline.cancel();
      onSettled?.(outcome);
      settle(outcome);
    };
    replica.propose(decision, settled, 'client', deposedPolicy);
  });
}
