import assert from 'node:assert/strict';
import type { Message } from '../../../src/raft/messages.ts';
import { roleOf } from '../../../src/raft/role.ts';
import { entryAt } from './disk.ts';
import type { TestNode } from './node.ts';

/**
 * State for checking the safety properties of paper Figure 3. The checks run after every step of every node, and share
 * no code with the Raft core.
 */
export interface SafetyState {
  /** The leader of each term. */
  readonly leaders: Map<number, string>;
  /** The vote of each member in each term. */
  readonly votes: Map<string, string>;
  /** The entry that was first reported as committed at each index. */
  readonly committed: Map<number, string>;
  readonly highest: Map<string, { term: number; commitIndex: number }>;
}

export const createSafetyState = (): SafetyState => ({
  leaders: new Map(),
  votes: new Map(),
  committed: new Map(),
  highest: new Map(),
});

export function checkSafety(safety: SafetyState, node: TestNode): void {
  const { core } = node;
  if (core === null) return;
  const { term } = core.role.context;
  if (roleOf(core.role) === 'leader') {
    assert.equal(safety.leaders.get(term) ?? node.id, node.id, `Election Safety: two leaders in term ${term}`);
    safety.leaders.set(term, node.id);
  }
  // Term and commit index may fall back to their durable values after a restart, but never decrease on a running node.
  const incarnationKey = `${node.id} ${node.starts}`;
  const { term: highestTerm, commitIndex } = safety.highest.get(incarnationKey) ?? { term: 0, commitIndex: 0 };
  assert.ok(term >= highestTerm, `${node.name}: term went back from ${highestTerm} to ${term}`);
  assert.ok(
    core.commitIndex >= commitIndex,
    `${node.name}: commit went back from ${commitIndex} to ${core.commitIndex}`,
  );
  safety.highest.set(incarnationKey, { term, commitIndex: core.commitIndex });
}

/** Asserts that a member votes at most once per term, even across restarts. Only votes that were sent count. */
export function checkVote(safety: SafetyState, message: Message): void {
  if (message.type !== 'vote' && !(message.type === 'vote-answer' && message.granted)) return;
  const votedFor = message.type === 'vote' ? message.from : message.to;
  const vote = `${message.from} in term ${message.term}`;
  assert.equal(safety.votes.get(vote) ?? votedFor, votedFor, `${vote} votes twice`);
  safety.votes.set(vote, votedFor);
}

/** State Machine Safety and Leader Completeness: no two nodes ever apply different entries at the same index. */
export function checkCommitted(safety: SafetyState, node: TestNode, fromIndex: number, toIndex: number): void {
  for (let index = fromIndex; index <= toIndex; index += 1) {
    const entry = entryAt(node.disk, index);
    assert.ok(entry !== undefined, `${node.name} may apply ${index}, which is not on its disk`);
    const serialized = JSON.stringify(entry);
    assert.equal(serialized, safety.committed.get(index) ?? serialized, `${node.name} applies another entry ${index}`);
    safety.committed.set(index, serialized);
  }
}
