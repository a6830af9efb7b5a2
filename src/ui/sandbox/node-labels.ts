import type { NodeView } from './sandbox.ts';

/** The style of a node. Its lane, its badge and its narration share one colour. */
export type NodeStyle = 'unknown' | 'off' | 'leads' | 'asks' | 'follows';

export function getNodeStyle({ role, isUnknown = false }: NodeView): NodeStyle {
  if (isUnknown) return 'unknown';
  if (role === null) return 'off';
  if (role === 'leader') return 'leads';
  return role === 'candidate' || role === 'preCandidate' ? 'asks' : 'follows';
}

export function describeNodeRole({ role, leader, isUnknown = false }: NodeView): string {
  if (isUnknown) return 'is not known';
  switch (role) {
    case null:
      return 'is off';
    case 'leader':
      return 'leads';
    case 'candidate':
      return 'asks for votes';
    case 'preCandidate':
      return 'wants to lead';
    default:
      return leader === null ? 'has no leader' : `follows ${leader}`;
  }
}
