/** What the parts of the scheduler share about the current term and turn. */
export class TermState {
  /** Follows the leader's term (`machines/leader-term.ts`): claims are counted from `adopting`, and made from `active`. */
  phase: 'stopped' | 'counting' | 'active' = 'stopped';
  /** By the monotonic clock. */
  activeSinceMs = 0;
  turnAtMs = 0;
  /** Whether all senders are at their limit for claims, and for preclaims. */
  areSendersFull = false;
  arePreclaimsFull = false;
}
