import type { Target } from '../api/responses.ts';
import { pluralize } from '../components/numbers.ts';
import { formatStartTime } from '../components/relative-time.ts';
import { describeFailureReason } from '../tasks/run-labels.ts';

export function formatDownTargetsTitle(targets: readonly Target[], isTruncated: boolean): string {
  const down = targets.filter(({ state }) => state === 'down').length;
  if (down === 0) return `${pluralize(targets.length, 'target', 'targets')} recovering`;
  return `${isTruncated ? 'More than ' : ''}${pluralize(down, 'target', 'targets')} down`;
}

export const formatTargetName = ({ target }: Pick<Target, 'target'>): string => target.replace(/^https?:\/\//, '');

/** Returns the text that follows a target's name, such as `has been down since 00:48 (502)`. */
export function describeOutage({ state, since, reason }: Target, nowMs: number): string {
  if (state !== 'down' || since === null) return 'is recovering';
  const suffix = reason === null ? '' : ` (${describeFailureReason(reason)})`;
  return `has been down since ${formatStartTime(Date.parse(since), nowMs)}${suffix}`;
}
