import { type RaftRoleContext, type RaftRoleEvent, raftRoleMachine } from '../../machines/raft-role.ts';
import { createRoleSnapshot, transitionRole } from '../raft/role.ts';
import type { StepRecord, TracedRole } from './format.ts';
import { toTracedRole } from './step-line.ts';

/**
 * One transition of the role machine, reconstructed by replaying the events of a trace line. The replay uses the same
 * machine as the node, so it shows what really happened.
 */

export interface RoleTransition {
  readonly event: RaftRoleEvent;
  readonly from: TracedRole;
  readonly to: TracedRole;
  /** Why the machine ignored the event, or null if it accepted the event. */
  readonly refused: string | null;
}

export function replayRoleMachine(line: Pick<StepRecord, 'before' | 'moves'>): readonly RoleTransition[] {
  const { before, moves = [] } = line;
  if (before === undefined) return [];
  let at = createRoleSnapshot(before.role, contextOf(before));
  return moves.map((event) => {
    const from = toTracedRole(at);
    const { snapshot } = transitionRole(at, event);
    const refused = explainIgnoredEvent(from, event);
    at = snapshot;
    return { event, from, to: toTracedRole(at), refused };
  });
}

/**
 * Whether the replay ends in the recorded state. It may not if the machine has changed since the line was written, and
 * the replayed transitions are then unreliable.
 */
export function replayMatchesTrace(line: StepRecord): boolean {
  const last = replayRoleMachine(line).at(-1)?.to;
  if (last === undefined) return true;
  return last.role === line.role && last.term === line.term && last.vote === line.vote && last.leader === line.leader;
}

const contextOf = ({ self, term, vote, leader }: NonNullable<StepRecord['before']>): RaftRoleContext => ({
  self,
  term,
  votedFor: vote,
  leader,
});

/**
 * Explains why a role ignored an event: either the state does not handle it or a guard was false. The explanation is
 * derived from the machine definition. Returns null if the event was accepted.
 */
export function explainIgnoredEvent(from: TracedRole, event: RaftRoleEvent): string | null {
  const { states, transitions } = raftRoleMachine.root;
  const found = states[from.role]?.transitions.get(event.type) ?? transitions.get(event.type);
  if (found === undefined || found.length === 0)
    return `${from.role} ignores ${event.type}; accepted by: ${rolesAccepting(event.type)}`;
  for (const { guard } of found) {
    const name = typeof guard === 'string' ? guard : null;
    const reason = name === null ? null : GUARD_EXPLANATIONS[name]?.(from, event);
    if (reason === null || reason === undefined) return null;
    if (reason !== '') return `${name} is false: ${reason}`;
  }
  return null;
}

function rolesAccepting(type: string): string {
  const names = Object.values(raftRoleMachine.root.states)
    .filter((state) => state.transitions.has(type))
    .map(({ key }) => key);
  return names.length === 0 ? 'no role' : names.join(', ');
}

/**
 * For each guard, a function that explains why it was false, or returns '' if it was true. A test checks that these
 * match the machine's guards.
 */
export const GUARD_EXPLANATIONS: Readonly<Record<string, (from: TracedRole, event: RaftRoleEvent) => string>> = {
  isHigherTerm: ({ term }, event) =>
    event.type === 'HIGHER_TERM' && event.term > term
      ? ''
      : `the term is ${term} already, and ${event.type === 'HIGHER_TERM' ? event.term : 'none'} is not higher`,
  isVoteFree: ({ term, vote }, event) =>
    event.type === 'VOTE_GRANTED' && (vote === null || vote === event.candidate)
      ? ''
      : `the vote of term ${term} went to ${vote ?? 'no candidate'}, and there is only one per term`,
};
