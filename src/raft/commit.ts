import { onConfigurationCommitted } from './conf-change.ts';
import type { LeaderState } from './core.ts';
import type { StepEffects } from './effects.ts';
import { committableIndex } from './leader.ts';
import { confirmReads } from './read-index.ts';

/** Advances the leader's commit index, and runs the follow-up work of a commit on every member. */

export function advanceCommit(ctx: StepEffects, leading: LeaderState): void {
  const index = committableIndex(ctx.core, leading);
  if (index <= ctx.core.commitIndex) return;
  ctx.core.commitIndex = index;
  onCommitted(ctx);
}

export function onCommitted(ctx: StepEffects): void {
  const { core } = ctx;
  onConfigurationCommitted(ctx);
  if (core.leading !== null) confirmReads(ctx, core.leading);
}
