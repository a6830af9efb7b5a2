import type { NarratedNode } from './moment.ts';

/** The style of a node. Its lane, its badge and its narration share one colour. */
export type NodeStyle = 'unknown' | 'off' | 'leads' | 'asks' | 'follows';

export function getNodeStyle({ role, isUnknown, isDeposed }: NarratedNode): NodeStyle {
  if (isUnknown || isDeposed) return 'unknown';
  if (role === null) return 'off';
  if (role === 'leader') return 'leads';
  return role === 'candidate' || role === 'preCandidate' ? 'asks' : 'follows';
}

export function describeNodeRole({ role, leader, isUnknown, isUnreachable, isDeposed }: NarratedNode): string {
  if (isUnknown) return 'status unknown';
  switch (role) {
    case null:
      return isUnreachable ? 'is unreachable' : 'is down';
    case 'leader':
      return isDeposed ? 'is a stale leader' : 'is the leader';
    case 'candidate':
      return 'is a candidate';
    case 'preCandidate':
      return 'is a pre-candidate';
    default:
      return leader === null ? 'has no leader' : `follows ${leader}`;
  }
}
