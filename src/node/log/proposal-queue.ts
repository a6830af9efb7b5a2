import { invariant } from '../../invariant.ts';
import type { Proposal } from '../../raft/ports.ts';
import type { RaftRole } from '../../raft/role.ts';
import type { LogIndex, Term } from '../../raft/types.ts';
import type { ApplyResult, EntryContent, LogDecision, Precondition } from '../../tasks/entry.ts';
import { encodeDecision, joinEncodedDecisions } from '../../tasks/entry-text.ts';
import {
  ENTRY_BYTES_MAX,
  ENTRY_PAIRS_MAX,
  NO_LEADER_WAIT_MS,
  PAIR_CHARS_MAX,
  PROPOSALS_WAITING_CHARS_MAX,
  PROPOSALS_WAITING_MAX,
  TURN_BYTES_MAX,
  TURN_PAIRS_MAX,
} from '../limits.ts';

/**
 * Decisions on their way into the log and back. They wait for a turn, go to the core as entries, stand in the log, and
 * are applied. The caller of each one is answered exactly once.
 */
export type ProposeOutcome =
  | { readonly kind: 'applied'; readonly index: LogIndex }
  /** It was committed but changed nothing, because the state was no longer what it was decided on. Decide again. */
  | { readonly kind: 'not-applied'; readonly failed: Precondition }
  | { readonly kind: 'refused'; readonly why: 'no_leader' | 'storage_failed' | 'overloaded' | 'stopping' | 'too_large' }
  /** It may be in the log. This node does not know what became of it. */
  | { readonly kind: 'unknown' };

export type Settle = (outcome: ProposeOutcome) => void;

/** Like `propose`, but returns a promise. Creations and claims do not use it, because there are too many of them. */
export const proposed = (
  replica: { propose(pair: LogDecision, settle: Settle): void },
  pair: LogDecision,
): Promise<ProposeOutcome> => new Promise((settle) => replica.propose(pair, settle));

/** The author of a decision: the node itself, or a client. */
export type Proposer = 'node' | 'client';
/**
 * The answer if this node stops leading while the decision is in its log: `doubt` says at once that the outcome is
 * unknown, `follow` waits until the log shows it.
 */
export type OnceDeposed = 'doubt' | 'follow';

interface Waiting {
  readonly pair: LogDecision;
  readonly encoded: string;
  readonly settle: Settle;
  readonly onceDeposed: OnceDeposed;
}

export interface OwnEntry {
  readonly data: string;
  readonly content: EntryContent;
  readonly waiters: readonly Waiting[];
}

export class ProposalQueue {
  #waiting: Waiting[] = [];
  #waitingChars = 0;
  /** Entries given to the core in this turn, by proposal id. */
  readonly #handed = new Map<number, OwnEntry>();
  /** Entries that this node proposed as the leader, and that are not applied yet. */
  readonly #inLog = new Map<LogIndex, OwnEntry & { readonly term: Term }>();
  readonly #left = new LeftInLog();
  #nextProposalId = 1;
  readonly #readable: () => number;
  /** The version of entries in which the waiting decisions are written. */
  #version = 1;

  /** `readable` returns the version that all members can read at present. */
  constructor(readable: () => number) {
    this.#readable = readable;
  }

  get waiting(): number {
    return this.#waiting.length;
  }
  /** Whether requests of clients must be refused. */
  get isFull(): boolean {
    return this.#waiting.length >= PROPOSALS_WAITING_MAX || this.#waitingChars >= PROPOSALS_WAITING_CHARS_MAX;
  }

  add(pair: LogDecision, settle: Settle, from: Proposer, onceDeposed: OnceDeposed = 'doubt'): void {
    this.#writeForAll();
    const encoded = encodeDecision(pair, this.#version);
    if (encoded.length > PAIR_CHARS_MAX) {
      invariant(from === 'client', 'I10', `a decision of ${encoded.length} characters fits no message between nodes`);
      settle({ kind: 'refused', why: 'too_large' });
      return;
    }
    this.#waitingChars += encoded.length;
    this.#waiting.push({ pair, encoded, settle, onceDeposed });
  }

  /**
   * Takes as many entries as fit into one turn. Each decision was already encoded when it came, so this costs little.
   */
  gather(atMs: number): { readonly proposals: readonly Proposal[]; readonly pairs: number } {
    this.#writeForAll();
    const proposals: Proposal[] = [];
    let taken = 0;
    let bytes = 0;
    while (taken < this.#waiting.length && taken < TURN_PAIRS_MAX && bytes < TURN_BYTES_MAX) {
      const from = taken;
      let entryBytes = 0;
      while (taken < this.#waiting.length && taken - from < ENTRY_PAIRS_MAX) {
        const size = this.#waiting[taken]?.encoded.length ?? 0;
        if (taken > from && entryBytes + size > ENTRY_BYTES_MAX) break;
        entryBytes += size;
        taken += 1;
      }
      bytes += entryBytes;
      this.#waitingChars -= entryBytes;
      proposals.push(this.#entryOf(this.#waiting.slice(from, taken), atMs));
    }
    this.#waiting = taken === this.#waiting.length ? [] : this.#waiting.slice(taken);
    return { proposals, pairs: taken };
  }

  /**
   * The version can be raised while decisions wait, and an election can take that back. Then they are encoded again,
   * because a reader fills in what was left out according to the version.
   */
  #writeForAll(): void {
    const version = this.#readable();
    if (version !== this.#version && this.#waiting.length > 0) {
      this.#waiting = this.#waiting.map((one) => ({ ...one, encoded: encodeDecision(one.pair, version) }));
      this.#waitingChars = this.#waiting.reduce((sum, { encoded }) => sum + encoded.length, 0);
    }
    this.#version = version;
  }

  #entryOf(waiters: readonly Waiting[], atMs: number): Proposal {
    const proposalId = this.#nextProposalId++;
    const v = this.#version;
    const encoded = waiters.map((one) => one.encoded);
    const data = joinEncodedDecisions(v, atMs, encoded);
    this.#handed.set(proposalId, {
      data,
      content: { v, atMs, pairs: waiters.map(({ pair }) => pair) },
      waiters,
    });
    return { proposalId, kind: 'events', data };
  }

  accepted(proposalId: number, index: LogIndex, term: Term): void {
    const own = this.#handed.get(proposalId);
    this.#handed.delete(proposalId);
    if (own !== undefined) this.#inLog.set(index, { ...own, term });
  }

  refused(proposalId: number): void {
    const own = this.#handed.get(proposalId);
    this.#handed.delete(proposalId);
    for (const { settle } of own?.waiters ?? []) settle({ kind: 'refused', why: 'no_leader' });
  }

  /** Returns the entry at this index if it was proposed here. Then it need not be read from the log. */
  at(index: LogIndex): OwnEntry | undefined {
    return this.#inLog.get(index);
  }

  forget(index: LogIndex): void {
    this.#inLog.delete(index);
  }

  refuseWaiting(why: 'storage_failed' | 'stopping'): void {
    this.#waitingChars = 0;
    for (const { settle } of this.#waiting.splice(0)) settle({ kind: 'refused', why });
  }

  /**
   * A node that stops leading does not know whether the entries in its log will be committed. Their callers must be
   * answered all the same (known bug 22).
   */
  roleIs(role: RaftRole): void {
    // A node that was removed does not hear what is committed.
    if (role === 'removed') this.doubtAll();
    else if (role !== 'leader') this.#deposed();
  }

  #deposed(): void {
    const left = [...this.#inLog];
    this.#inLog.clear();
    for (const [index, { term, waiters }] of left)
      for (const [at, waiter] of waiters.entries()) this.#leave(waiter, at, index, term);
  }

  #leave({ settle, onceDeposed }: Waiting, at: number, index: LogIndex, term: Term): void {
    if (onceDeposed === 'doubt') settle({ kind: 'unknown' });
    else
      this.#left.add({
        index,
        term,
        at,
        done: (result) => settle(outcomeOf(result, index)),
        neverDone: () => settle({ kind: 'refused', why: 'no_leader' }),
        doubt: () => settle({ kind: 'unknown' }),
      });
  }

  /** Whether the log may still hold decisions from an earlier time when this node led. */
  get hasLeft(): boolean {
    return !this.#left.isEmpty;
  }
  committed(index: LogIndex, term: Term, results: readonly ApplyResult[]): void {
    this.#left.committed(index, term, results);
  }

  /** Called again and again. */
  look(isLed: boolean, nowMs: number): void {
    this.#left.look(isLed, nowMs);
  }

  /** A snapshot has replaced the log, and does not tell what was in it. */
  replaced(): void {
    this.#left.doubtAll();
  }

  /** The entries given to the core may be in the log or not. Nobody knows before the next start. */
  doubtAll(): void {
    const doubted = [...this.#handed.values(), ...this.#inLog.values()];
    this.#handed.clear();
    this.#inLog.clear();
    for (const own of doubted) for (const { settle } of own.waiters) settle({ kind: 'unknown' });
    this.#left.doubtAll();
  }
}

export const outcomeOf = (result: ApplyResult, index: LogIndex): ProposeOutcome =>
  result.applied ? { kind: 'applied', index } : { kind: 'not-applied', failed: result.failed };

interface LeftPair {
  readonly index: LogIndex;
  readonly term: Term;
  /** The place of the decision in its entry. */
  readonly at: number;
  done(result: ApplyResult): void;
  /** It was certainly not done, and may be decided again. */
  neverDone(): void;
  doubt(): void;
}

/**
 * Decisions that were in the log of a leader when it was deposed. Its own log tells later what became of them, because
 * index and term identify an entry (paper §5.3, known bug 22). If that entry is committed, they were done. If another
 * entry is committed at the same index, or one of a later term at or before it, they never will be, because terms in a
 * log never go down. That the log was cut off says nothing: another node may still have the entries, and lead.
 */
export class LeftInLog {
  #pairs: LeftPair[] = [];
  #leaderlessSinceMs: number | null = null;

  get isEmpty(): boolean {
    return this.#pairs.length === 0;
  }

  add(pair: LeftPair): void {
    this.#pairs.push(pair);
  }

  /** Called for each committed entry, in the order of the log. `results` are those of its decisions. */
  committed(index: LogIndex, term: Term, results: readonly ApplyResult[]): void {
    this.#pairs = this.#pairs.filter((pair) => {
      if (pair.index === index && pair.term === term) {
        const result = results[pair.at];
        invariant(result !== undefined, 'I4', `entry ${index} has no result for its pair ${pair.at}`);
        pair.done(result);
        return false;
      }
      if (pair.index > index && pair.term >= term) return true;
      pair.neverDone();
      return false;
    });
  }

  /** Without a leader nothing is committed. If the majority is lost for good, the log would never tell. */
  look(isLed: boolean, nowMs: number): void {
    this.#leaderlessSinceMs = isLed || this.isEmpty ? null : (this.#leaderlessSinceMs ?? nowMs);
    if (this.#leaderlessSinceMs !== null && nowMs - this.#leaderlessSinceMs >= NO_LEADER_WAIT_MS) this.doubtAll();
  }

  /** The log will tell nothing more about them. */
  doubtAll(): void {
    for (const pair of this.#pairs.splice(0)) pair.doubt();
  }
}
