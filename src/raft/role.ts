import type { AnyActorScope, SnapshotFrom } from 'xstate';
import { createActor } from 'xstate';
import type { RaftRoleAction, RaftRoleContext, RaftRoleEvent } from '../../machines/raft-role.ts';
import { raftRoleMachine } from '../../machines/raft-role.ts';

/**
 * The only file that calls XState's pure transition. `transition()` builds a new actor scope on every call, which takes
 * 5–7.5 µs; reusing one inert scope takes about 2.5 µs. This file can be removed once XState makes that fast itself.
 */

export type RaftRole = 'recovering' | 'learner' | 'follower' | 'preCandidate' | 'candidate' | 'leader' | 'removed';
export type RoleSnapshot = SnapshotFrom<typeof raftRoleMachine>;

const noop = (): void => {};
const collected: RaftRoleAction[] = [];
const inertActor = createActor(raftRoleMachine, { input: { self: '', term: 0, votedFor: null } });
const inertScope = {
  self: inertActor,
  system: inertActor.system,
  id: inertActor.id,
  sessionId: inertActor.sessionId,
  logger: noop,
  defer: noop,
  stopChild: noop,
  emit: noop,
  actionExecutor: (action: { type: string; params: unknown }) => {
    collected.push({ type: action.type, params: action.params } as RaftRoleAction);
  },
} as unknown as AnyActorScope;

export function createRoleSnapshot(role: RaftRole, context: RaftRoleContext): RoleSnapshot {
  return raftRoleMachine.resolveState({ value: role, context });
}

export const roleOf = (snapshot: RoleSnapshot): RaftRole => snapshot.value as RaftRole;

export interface RoleTransition {
  readonly snapshot: RoleSnapshot;
  /** The actions to execute, in order. Empty if the role ignores the event. */
  readonly actions: readonly RaftRoleAction[];
}

export function transitionRole(snapshot: RoleSnapshot, event: RaftRoleEvent): RoleTransition {
  collected.length = 0;
  const next = raftRoleMachine.transition(snapshot, event, inertScope as never);
  return { snapshot: next, actions: collected.splice(0) };
}
