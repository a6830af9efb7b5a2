import type { CheckOutcome, ProblemCheck } from '../../../tasks/cluster/problems.ts';

export interface MemberHash {
  readonly nodeId: string;
  /** Null if the member has skipped the checkpoint, or has not reported it yet. */
  readonly hash: string | null;
  /** Whether a problem names the member already. */
  readonly isNamed: boolean;
}

const REMEDY = 'see "Members have different states" in the runbook';

/**
 * Compares the state hashes of all members at one checkpoint. The leader's hash counts like any other. Returns a check
 * for each member, and one without a subject for a difference that no majority decides.
 */
export function compareStates(members: readonly MemberHash[]): readonly ProblemCheck[] {
  const reported = members.filter(({ hash }) => hash !== null);
  const isComplete = reported.length === members.length;
  const groups = [...Map.groupBy(reported, ({ hash }) => hash).values()];
  const majority = groups.find((group) => group.length > members.length / 2);

  function checkMember(member: MemberHash): CheckOutcome {
    if (majority === undefined || member.hash === null) return { state: isComplete ? 'ok' : 'unknown' };
    if (majority.includes(member)) return { state: 'ok' };
    return { state: 'failed', text: `The state of node ${member.nodeId} differs from the majority's: ${REMEDY}` };
  }

  function checkUndecided(): CheckOutcome {
    if (majority !== undefined) return { state: isComplete || groups.length > 1 ? 'ok' : 'unknown' };
    const unexplained = groups.filter((group) => group.some(({ isNamed }) => !isNamed));
    if (!isComplete && unexplained.length < 2) return { state: 'unknown' };
    return { state: 'failed', text: `The members have different states, and no majority agrees on one: ${REMEDY}` };
  }

  const kind = 'state_mismatch';
  return [
    ...members.map((member): ProblemCheck => ({ kind, subject: member.nodeId, ...checkMember(member) })),
    { kind, subject: null, ...checkUndecided() },
  ];
}
