import type { Reader } from '../../../../../node/service/reads/dispatcher.ts';
import type { TaskSummary } from '../../../../../tasks/task-summary.ts';
import { type ChainStep, formatStepName } from '../../../../../tasks/upstream/chain-steps.ts';
import { awaitsUpstream, hasEndedBadly } from '../../../../../tasks/upstream/upstream.ts';
import { CHAIN_STEPS_MAX } from '../../../limits.ts';
import { type ApiError, unavailableError } from '../../../responses/api-error.ts';
import { toTimestamp } from '../../../responses/task-json.ts';
import { readRecentExecutions, type ScannedTask } from '../backfill-scan.ts';
import { STALE } from './selection.ts';

/** Returns a warning for each task that blocks waiting runs of `steps`, and that the repair does not run. */
export async function describeBlockedWaits(
  first: TaskSummary,
  steps: readonly ChainStep[],
  repaired: readonly ScannedTask[],
  node: Reader,
): Promise<readonly string[] | ApiError> {
  const waiting = steps.filter(({ task }) => task.awaitingRuns !== undefined);
  if (waiting.length === 0) return [];
  const read = await node.read('chain', { task: first, includesUpstream: true, limit: CHAIN_STEPS_MAX }, STALE);
  if (!read.ok) return unavailableError(read.reason, read.retryAfterMs);
  // A step that is blocked itself passes on the key of its own blocker.
  const causes = new Map<string | undefined, string>();
  for (const { definition, awaitingRuns, blocked } of read.value.steps.map(({ task }) => task))
    if (awaitingRuns && blocked) causes.set(definition.key, causes.get(blocked.key) ?? blocked.key);

  const warnings = new Map<string, string>();
  for (const { task } of waiting) {
    const runs = await readRecentExecutions(task, node);
    if ('failed' in runs) return runs;
    for (const { scheduledAtMs, upstream = [] } of runs.filter(awaitsUpstream))
      for (const { key, isBlocked } of upstream.filter(hasEndedBadly)) {
        const cause = (isBlocked && causes.get(key)) || key;
        if (warnings.has(cause) || repaired.some((step) => step.task.definition.key === cause)) continue;
        const run = `the run of ${formatStepName(task)} due at ${toTimestamp(scheduledAtMs)}`;
        const remedy = `start the repair of that time at ${cause}, with "failed" (--failed), or if it was stopped, with "again" (--again) and without "chain"`;
        warnings.set(cause, `${run} stays blocked by ${cause}: ${remedy}`);
      }
  }
  return [...warnings.values()];
}
