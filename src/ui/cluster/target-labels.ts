import type { Target } from '../api/responses.ts';
import { formatStartTime } from '../components/relative-time.ts';
import { describeFailureReason } from '../runs/run-labels.ts';

export const formatTargetName = ({ target }: Pick<Target, 'target'>): string => target.replace(/^https?:\/\//, '');

/** Returns the text that follows a target's name, such as `has been down since 00:48 (502)`. */
export function describeOutage({ state, since, reason }: Target, nowMs: number): string {
  if (state !== 'down' || since === null) return 'is recovering';
  const suffix = reason === null ? '' : ` (${describeFailureReason(reason)})`;
  return `has been down since ${formatStartTime(Date.parse(since), nowMs)}${suffix}`;
}
