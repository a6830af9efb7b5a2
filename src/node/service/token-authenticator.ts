import type { Clock } from '../../lib/base/clock.ts';
import { isExpired, type StoredToken } from '../../tasks/access/grant.ts';
import type { StateMeta } from '../../tasks/entities.ts';
import type { SendLease } from '../delivery/send-lease.ts';
import type { LeadershipTracker } from '../replication/leadership.ts';
import { NO_LEADER_WAIT_MS } from '../replication/limits.ts';

/**
 * Authenticates cluster API tokens on this node. A partitioned node does not learn of revocations, so it accepts tokens
 * only while it holds the send lease (`send-lease.ts`). A revocation is acknowledged once every other node has applied
 * it or that node's lease has expired.
 */
export interface TokenVerifier {
  /** Checks a token by its hash. This is a map lookup unless the node has to confirm with the leader first. */
  check(hash: string): TokenCheckResult | Promise<TokenCheckResult>;
  /** Whether the token is still valid. Also returns false if the node would have to confirm with the leader first. */
  isValid(hash: string): boolean;
  /** Lists all tokens in this node's applied state. */
  list(): readonly ClusterToken[];
}

export interface ClusterToken extends StoredToken {
  readonly name: string;
}

export type TokenCheckResult =
  | { readonly kind: 'good'; readonly token: ClusterToken }
  | { readonly kind: 'unknown' | 'expired' }
  /** No leader is reachable, or this node has not caught up with it. */
  | { readonly kind: 'unsure'; readonly why: LeadershipTracker['timeoutReason'] };

interface TokenAuthenticatorOptions {
  readonly meta: () => StateMeta;
  /** The cluster clock. */
  readonly clock: Pick<Clock, 'nowMs' | 'setTimer'>;
  readonly leadership: Pick<LeadershipTracker, 'timeoutReason'>;
  readonly lease: Pick<SendLease, 'renewIfNeeded' | 'acquire'>;
  /** Resolves when this node has applied everything that was acknowledged before the call. */
  readonly confirm: () => Promise<boolean>;
}

const CONFIRM_RETRY_MS = 50;
const UNKNOWN: TokenCheckResult = { kind: 'unknown' };
const EXPIRED: TokenCheckResult = { kind: 'expired' };

export class TokenAuthenticator implements TokenVerifier {
  readonly #options: TokenAuthenticatorOptions;
  #stored: StateMeta['tokens'];
  #byHash: ReadonlyMap<string, ClusterToken> = new Map();

  constructor(options: TokenAuthenticatorOptions) {
    this.#options = options;
  }

  check(hash: string): TokenCheckResult | Promise<TokenCheckResult> {
    const hasLease = this.#options.lease.renewIfNeeded();
    const result = this.#checkLocally(hash);
    // The token may have been created a moment ago through another node.
    return hasLease && result !== UNKNOWN ? result : this.#checkWithLeader(hash);
  }

  isValid(hash: string): boolean {
    return this.#options.lease.renewIfNeeded() && this.#checkLocally(hash).kind === 'good';
  }

  list(): readonly ClusterToken[] {
    return [...this.#getTokensByHash().values()];
  }

  #checkLocally(hash: string): TokenCheckResult {
    const token = this.#getTokensByHash().get(hash);
    if (token === undefined) return UNKNOWN;
    return isExpired(token, this.#options.clock.nowMs()) ? EXPIRED : { kind: 'good', token };
  }

  /** Confirms with the leader before checking the token. Like a write, it retries during an election. */
  async #checkWithLeader(hash: string): Promise<TokenCheckResult> {
    const { lease, confirm, clock, leadership } = this.#options;
    const { promise: timeout, resolve } = Promise.withResolvers<boolean>();
    let hasTimedOut = false;
    const timer = clock.setTimer(NO_LEADER_WAIT_MS, () => {
      hasTimedOut = true;
      resolve(false);
    });
    const waitForConfirmation = async (): Promise<boolean> => {
      while (!hasTimedOut) {
        const confirmations = await Promise.all([confirm(), lease.acquire()]);
        if (confirmations.every(Boolean)) return true;
        await new Promise<void>((wake) => clock.setTimer(CONFIRM_RETRY_MS, wake));
      }
      return false;
    };
    const isConfirmed = await Promise.race([waitForConfirmation(), timeout]);
    timer.cancel();
    return isConfirmed ? this.#checkLocally(hash) : { kind: 'unsure', why: leadership.timeoutReason };
  }

  /**
   * Returns the tokens by hash. The state replaces the whole token object on any change, which invalidates this cache.
   */
  #getTokensByHash(): ReadonlyMap<string, ClusterToken> {
    const { tokens } = this.#options.meta();
    if (tokens !== this.#stored) {
      this.#stored = tokens;
      this.#byHash = new Map(Object.entries(tokens ?? {}).map(([name, token]) => [token.hash, { name, ...token }]));
    }
    return this.#byHash;
  }
}

/** The token verifier of a node that has not discovered its cluster yet. */
export const UNAVAILABLE_TOKEN_VERIFIER: TokenVerifier = {
  check: () => ({ kind: 'unsure', why: 'no_leader' }),
  isValid: () => false,
  list: () => [],
};
