import type { ChainStep } from '../../api/responses.ts';

/** What the runs of a chain's steps say about one time. */

const hasEndedBadly = ({ run }: ChainStep): boolean =>
  run !== null && run.ended_at !== null && run.state !== 'succeeded';

/** Returns the steps that wait behind a run that has ended without a success. `steps` has upstream tasks first. */
export function findBlockedSteps(steps: readonly ChainStep[]): ReadonlySet<ChainStep> {
  const blocked = new Set<ChainStep>();
  const blockingKeys = new Set<string | null>();
  for (const step of steps) {
    if (step.run?.awaits_upstream && step.after.some((key) => blockingKeys.has(key))) blocked.add(step);
    if (blocked.has(step) || hasEndedBadly(step)) blockingKeys.add(step.key);
  }
  return blocked;
}
