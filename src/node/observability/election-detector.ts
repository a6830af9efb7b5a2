import type { Message } from '../../raft/messages.ts';
import type { Effect, Input } from '../../raft/ports.ts';
import type { RoleSnapshot } from '../../raft/role.ts';
import { ELECTION_MESSAGE_KINDS } from '../../trace/step-kinds.ts';
import { ELECTION_WINDOW_MS } from './limits.ts';
import type { RetentionClass } from './trace-history.ts';

const REPLICATION_KINDS: ReadonlySet<string> = new Set(['append', 'appended', 'append-refused']);

/** Detects the Raft steps that belong to an election. It sees every step, so it builds no trace records. */
export class ElectionDetector {
  #changedAtMs = Number.NEGATIVE_INFINITY;
  /** The replication messages since the last change of the role state, by kind, sender and receiver. */
  readonly #replicated = new Set<string>();

  classify(
    before: RoleSnapshot,
    after: RoleSnapshot,
    inputs: readonly Input[],
    effects: readonly Effect[],
    monotonicMs: number,
  ): RetentionClass {
    const hasChanged = hasRoleStateChanged(before, after);
    if (hasChanged) {
      this.#changedAtMs = monotonicMs;
      this.#replicated.clear();
    }
    const isRecent = monotonicMs - this.#changedAtMs <= ELECTION_WINDOW_MS;
    let isElection = false;
    for (const input of inputs) if (this.#belongsToElection(input, isRecent)) isElection = true;
    for (const effect of effects) if (this.#belongsToElection(effect, isRecent)) isElection = true;
    if (hasChanged) return 'change';
    return isElection ? 'message' : 'other';
  }

  #belongsToElection(item: Input | Effect, isRecent: boolean): boolean {
    if (item.type !== 'receive' && item.type !== 'send') return item.type === 'look-for' || item.type === 'absent';
    let isElection = false;
    for (const message of item.messages)
      if (ELECTION_MESSAGE_KINDS.has(message.type) || (isRecent && this.#isFirstReplication(message)))
        isElection = true;
    return isElection;
  }

  /** The first append to each follower, and its response, show that the new leader has taken over. */
  #isFirstReplication({ type, from, to }: Message): boolean {
    if (!REPLICATION_KINDS.has(type)) return false;
    const { size } = this.#replicated;
    return this.#replicated.add(`${type} ${from} ${to}`).size > size;
  }
}

const hasRoleStateChanged = (before: RoleSnapshot, after: RoleSnapshot): boolean =>
  before !== after &&
  (before.value !== after.value ||
    before.context.term !== after.context.term ||
    before.context.votedFor !== after.context.votedFor ||
    before.context.leader !== after.context.leader);
