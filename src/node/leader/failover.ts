import type { RunRef } from '../../store/state/positions.ts';
import { type Projection, scanOpenClaims } from '../../store/state/projection.ts';
import type { ClaimHolder } from '../../tasks/evolve/event.ts';
import { type Execution, hasOpenAttempt } from '../../tasks/execution.ts';
import { buildRunEntityRefs, type LogDecision, toPrefetchRef } from '../../tasks/log/entry.ts';
import { isFromEarlierIncarnation } from '../../tasks/runs/claim.ts';
import { isStoppedHandler } from '../../tasks/runs/stopped-handlers.ts';
import type { OutcomeDecider } from '../delivery/outcome-deciders.ts';
import type { NodeContext } from '../replication/node-context.ts';
import { proposeAsync } from '../replication/proposal-queue.ts';
import type { Scheduler } from '../scheduler/scheduler.ts';
import { OPEN_CLAIMS_PAGE_SIZE, RECLAIM_BATCH_SIZE } from './limits.ts';
import { splitByStoredBodies } from './payload-batches.ts';

/** Failover of claims: a new leader adopts the claims of live nodes, and reclaims those of nodes that are gone. */

/**
 * Counts all open claims, and returns those of dead incarnations, which the caller reclaims. If a leadership transfer
 * rejects that, the periodic poll for lost nodes finds them later.
 */
export async function adoptOpenClaims(
  projection: Projection,
  scheduler: Scheduler,
  signal: AbortSignal,
): Promise<readonly RunRef[]> {
  // Start counting before the first claim is read, because other nodes report results in the meantime.
  scheduler.startCounting();
  const stale: RunRef[] = [];
  for await (const claims of scanInBatches(projection)) {
    if (signal.aborted) return [];
    await projection.load(
      claims.flatMap(({ taskId, run }) => buildRunEntityRefs(taskId, run)).map(toPrefetchRef),
      false,
    );
    for (const { taskId, run } of claims) {
      // A large row is skipped, and any row may have been evicted.
      const isLoaded = projection.findMissing(buildRunEntityRefs(taskId, run)).length === 0;
      const task = isLoaded ? projection.entities.task(taskId) : await projection.readTaskSummary(taskId);
      const execution = isLoaded
        ? projection.entities.execution(taskId, run)
        : await projection.readExecution(taskId, run);
      if (signal.aborted) return [];
      const lastAttempt = execution?.attempts.at(-1);
      if (task === undefined || execution === undefined || lastAttempt === undefined) continue;
      if (!hasOpenAttempt(execution) && execution.state !== 'running') continue;
      scheduler.claims.adopt(task, execution);
      // The target is running the job, so the fate of the sending node does not matter.
      if (execution.state === 'running') continue;
      if (
        scheduler.senders.isDeadIncarnation(lastAttempt) ||
        isFromEarlierIncarnation(lastAttempt, projection.entities.meta())
      )
        stale.push({ taskId, run });
    }
  }
  for (const handler of projection.entities.meta().stoppedHandlers ?? []) {
    const task = await projection.readTaskSummary(handler.taskId);
    if (signal.aborted) return [];
    // The handler may have returned during the read.
    if (task !== undefined && isStoppedHandler(projection.entities.meta(), handler))
      scheduler.claims.adoptStopped(task, handler);
  }
  return stale;
}

interface ReclaimOptions extends Pick<NodeContext, 'projection' | 'replica'> {
  readonly decideResult: OutcomeDecider;
  /** Whether the node is not expected to report the result of this claim anymore. */
  readonly isLost: (holder: ClaimHolder) => boolean;
  readonly onAttemptLost: () => void;
}

/**
 * Reclaims the claims of lost nodes and dead incarnations: another node makes the next attempt, or the outcome becomes
 * unknown for an `at_most_once` task. A node never sends the claim of another incarnation (I6). Returns the number of
 * reclaimed claims.
 */
export async function reclaimLostClaims(options: ReclaimOptions, candidates?: readonly RunRef[]): Promise<number> {
  const { projection } = options;
  let reclaimed = 0;
  for await (const claims of candidates ? splitIntoBatches(candidates) : scanInBatches(projection)) {
    const executions = await Promise.all(claims.map(({ taskId, run }) => projection.readExecution(taskId, run)));
    const lost = executions.filter((execution) => execution !== undefined).filter((one) => hasLostClaim(one, options));
    for (const batch of await splitByStoredBodies(projection, lost, ({ taskId }) => taskId)) {
      await projection.load(batch.flatMap(({ taskId, run }) => buildRunEntityRefs(taskId, run)));
      const outcomes = await reclaimBatch(batch, options);
      if (outcomes === null) return reclaimed;
      reclaimed += outcomes;
    }
  }
  return reclaimed;
}

function hasLostClaim(execution: Execution, { projection, isLost }: ReclaimOptions): boolean {
  const lastAttempt = execution.attempts.at(-1);
  if (lastAttempt === undefined || !hasOpenAttempt(execution)) return false;
  return isLost(lastAttempt) || isFromEarlierIncarnation(lastAttempt, projection.entities.meta());
}

/**
 * Yields the open claims in batches that fit into memory. It reads larger pages, because each page has to search all
 * unflushed state.
 */
async function* scanInBatches(projection: Projection): AsyncGenerator<readonly RunRef[]> {
  for await (const page of scanOpenClaims(projection, OPEN_CLAIMS_PAGE_SIZE)) yield* splitIntoBatches(page);
}

function* splitIntoBatches(claims: readonly RunRef[]): Generator<readonly RunRef[]> {
  for (let at = 0; at < claims.length; at += RECLAIM_BATCH_SIZE) yield claims.slice(at, at + RECLAIM_BATCH_SIZE);
}

/** Returns the number of reclaimed claims, or null if this node can no longer commit. */
async function reclaimBatch(claims: readonly RunRef[], options: ReclaimOptions): Promise<number | null> {
  const { projection, replica, decideResult, onAttemptLost } = options;
  const decisions = claims.flatMap(({ taskId, run }): readonly LogDecision[] => {
    // If the rows were evicted, the next poll finds the claim again.
    if (projection.findMissing(buildRunEntityRefs(taskId, run)).length > 0) return [];
    const task = projection.entities.task(taskId);
    const execution = projection.entities.execution(taskId, run);
    if (task === undefined || execution === undefined || !hasLostClaim(execution, options)) return [];
    return decideResult(task, execution, { kind: 'lost' });
  });
  const outcomes = await Promise.all(decisions.map((decision) => proposeAsync(replica, decision)));
  if (outcomes.some(({ kind }) => kind === 'refused' || kind === 'unknown')) return null;
  const applied = outcomes.filter(({ kind }) => kind === 'applied').length;
  for (let count = 0; count < applied; count += 1) onAttemptLost();
  return applied;
}
