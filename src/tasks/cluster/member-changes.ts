import type { StateMeta } from '../entities.ts';
import type { MemberChange, RecordedMember } from './cluster-history.ts';
import type { ClusterOperation } from './operation.ts';

/**
 * Returns the membership changes that the cluster history lacks, given the current members. The result is empty if the
 * history is up to date.
 */
export function diffMembers(meta: StateMeta, now: readonly RecordedMember[]): readonly MemberChange[] {
  const { members } = meta;
  const nodeIds = new Set([...(members ?? []), ...now].map(({ nodeId }) => nodeId));
  return [...nodeIds].flatMap((nodeId): readonly MemberChange[] => {
    const isOfNode = (member: RecordedMember): boolean => member.nodeId === nodeId;
    const before = (members ?? []).filter(isOfNode);
    // The newest instance of a node comes last.
    const current = now.findLast(isOfNode);
    const previous = before.find(({ instance }) => instance === current?.instance);
    const toChanges = (change: MemberChange['change'], { kind }: RecordedMember, by: string | null = null) => [
      { nodeId, kind, change, by },
    ];
    if (current === undefined) {
      const last = before.at(-1);
      return last === undefined ? [] : toChanges('removed', last, findRequester(meta, 'remove-member', nodeId));
    }
    if (members === undefined) return toChanges('known', current);
    const by = findRequester(meta, 'add-member', nodeId);
    if (previous === undefined) return toChanges(before.length === 0 ? 'joined' : 'returned', current, by);
    if (previous.kind !== current.kind)
      return toChanges('promoted', current, findRequester(meta, 'promote-member', nodeId));
    if (previous.away === current.away) return [];
    return toChanges(current.away ?? 'answers', current);
  });
}

type NodeOperation = Extract<ClusterOperation, { readonly nodeId: string }>;

/**
 * Returns the operator who requested the latest operation of this type on the node. Returns null if that request was
 * rejected or had already taken effect earlier.
 */
export function findRequester(
  { operations = [], history = [] }: StateMeta,
  type: NodeOperation['type'],
  nodeId: string,
): string | null {
  const request = operations.findLast(({ operation }) => operation.type === type && operation.nodeId === nodeId);
  if (request === undefined || request.ended?.end.kind === 'refused') return null;
  const isAlreadyRecorded = history.some(
    (record) =>
      record.type === 'member' && record.nodeId === nodeId && record.by !== null && record.atMs >= request.atMs,
  );
  return isAlreadyRecorded ? null : request.by;
}
