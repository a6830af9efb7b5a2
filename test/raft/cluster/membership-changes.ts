import type { ChangeOutcome, MembershipChange } from '../../../src/raft/ports.ts';
import type { InstanceId, Member, NodeId, NonVoterKind } from '../../../src/raft/types.ts';
import { getNode, runFor, stepNode, type TestCluster } from './cluster.ts';
import { effectsOf } from './effects.ts';

/** Builders for membership changes, as an operator would request them. */

export const addMember = (kind: NonVoterKind, name: string, instance = 1): MembershipChange => {
  const member: Member = { nodeId: name as NodeId, instance: `i${instance}` as InstanceId, kind };
  return { type: 'add', member: { ...member, kind } };
};
export const removeMember = (name: string): MembershipChange => ({ type: 'remove', nodeId: name as NodeId });
export const promoteMember = (name: string): MembershipChange => ({ type: 'promote', nodeId: name as NodeId });

let lastChangeId = 0;

/**
 * Requests a membership change and runs the cluster for `passedMs`. Returns the outcome, or undefined if it is still
 * pending.
 */
export function changeMembership(
  cluster: TestCluster,
  name: string,
  request: MembershipChange,
  passedMs = 0,
): ChangeOutcome | undefined {
  lastChangeId += 1;
  const changeId = lastChangeId;
  stepNode(cluster, getNode(cluster, name), { type: 'change-members', changeId, change: request });
  runFor(cluster, passedMs);
  return effectsOf(cluster, name, 'change-settled').find((settled) => settled.changeId === changeId)?.outcome;
}
