import { type RaftRoleContext, type RaftRoleEvent, raftRoleMachine } from '../../machines/raft-role.ts';
import { createRoleSnapshot, transitionRole } from '../raft/role.ts';
import type { RoleSeen, StepLine } from './format.ts';
import { roleSeen } from './step-line.ts';

/**
 * Runs the role machine with the events of a trace line. It is the same machine that the node used, so the
 * result shows what really happened.
 */

export interface RoleStep {
  readonly event: RaftRoleEvent;
  readonly from: RoleSeen;
  readonly to: RoleSeen;
  readonly actions: readonly string[];
  /** Why the machine ignored the event. Null if it did not. */
  readonly refused: string | null;
}

export function replayRole(line: Pick<StepLine, 'before' | 'moves'>): readonly RoleStep[] {
  const { before, moves = [] } = line;
  if (before === undefined) return [];
  let at = createRoleSnapshot(before.role, contextOf(before));
  return moves.map((event) => {
    const from = roleSeen(at);
    const { snapshot, actions } = transitionRole(at, event);
    const refused = whyNotTaken(from, event);
    at = snapshot;
    return { event, from, to: roleSeen(at), actions: actions.map(({ type }) => type), refused };
  });
}

/**
 * Whether the replay ends in the recorded state. If the machine has changed since the line was written, it may not, and
 * then the replayed steps cannot be trusted.
 */
export function agrees(line: StepLine): boolean {
  const last = replayRole(line).at(-1)?.to;
  if (last === undefined) return true;
  return last.role === line.role && last.term === line.term && last.vote === line.vote && last.leader === line.leader;
}

const contextOf = ({ self, term, vote, leader }: NonNullable<StepLine['before']>): RaftRoleContext => ({
  self,
  term,
  votedFor: vote,
  leader,
});

/**
 * Explains why a role ignored an event: the state does not handle it, or a guard was false. The explanation
 * comes from the machine itself.
 */
export function whyNotTaken(from: RoleSeen, event: RaftRoleEvent): string | null {
  const { states, transitions } = raftRoleMachine.root;
  const found = states[from.role]?.transitions.get(event.type) ?? transitions.get(event.type);
  if (found === undefined || found.length === 0)
    return `${from.role} ignores ${event.type}; accepted by: ${takers(event.type)}`;
  for (const { guard } of found) {
    const name = typeof guard === 'string' ? guard : null;
    const said = name === null ? null : GUARDS[name]?.(from, event);
    if (said === null || said === undefined) return null;
    if (said !== '') return `${name} is false: ${said}`;
  }
  return null;
}

function takers(type: string): string {
  const names = Object.values(raftRoleMachine.root.states)
    .filter((state) => state.transitions.has(type))
    .map(({ key }) => key);
  return names.length === 0 ? 'no role' : names.join(', ');
}

/**
 * Explains why each guard was false, or returns '' if it was true. A test checks that these functions agree
 * with the guards of the machine.
 */
export const GUARDS: Readonly<Record<string, (from: RoleSeen, event: RaftRoleEvent) => string>> = {
  isHigherTerm: ({ term }, event) =>
    event.type === 'HIGHER_TERM' && event.term > term
      ? ''
      : `the term is ${term} already, and ${event.type === 'HIGHER_TERM' ? event.term : 'none'} is not higher`,
  isVoteFree: ({ term, vote }, event) =>
    event.type === 'VOTE_GRANTED' && (vote === null || vote === event.candidate)
      ? ''
      : `the vote of term ${term} went to ${vote ?? 'nobody'}, and there is only one per term`,
};
