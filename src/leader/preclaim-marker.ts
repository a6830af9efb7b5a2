import type { Clock } from '../clock.ts';
import { PRECLAIM_POLL_INTERVAL_MS } from '../delivery/limits.ts';
import { featureLevelOf } from '../raft/membership.ts';
import type { Replica } from '../replication/replica.ts';
import type { Scheduler } from '../scheduler/scheduler.ts';
import type { Projection } from '../store/state/projection.ts';
import { decidePreclaimDue } from '../tasks/claim.ts';
import { FEATURE_LEVELS } from '../tasks/entry-version.ts';
import { PRECLAIM_MARK_DUE_AFTER_MS } from './limits.ts';

interface PreclaimMarkerOptions {
  readonly projection: Projection;
  readonly replica: Replica;
  readonly clock: Clock;
  readonly scheduler: Pick<Scheduler, 'claimsBetween' | 'senders'>;
  readonly failed: (error: Error) => void;
}

/**
 * Leader service that records in the log that a preclaimed run has become due, if its result does not arrive soon.
 * Otherwise the log would show only the preclaim, and after a crash a request that was in flight for minutes would
 * count as missed (decision 0012).
 */
export class PreclaimMarker {
  readonly #options: PreclaimMarkerOptions;
  /**
   * Claims that became due up to this time have been checked, by the monotonic clock. Null while this node is not the
   * leader.
   */
  #throughMs: number | null = null;

  constructor(options: PreclaimMarkerOptions) {
    this.#options = options;
  }

  start(): void {
    this.#throughMs = Number.NEGATIVE_INFINITY;
  }

  stop(): void {
    this.#throughMs = null;
  }

  afterTurn(): void {
    const { projection, replica, clock, scheduler, failed } = this.#options;
    const throughMs = replica.core.monotonicMs - PRECLAIM_MARK_DUE_AFTER_MS;
    if (this.#throughMs === null || throughMs < this.#throughMs + PRECLAIM_POLL_INTERVAL_MS) return;
    if (featureLevelOf(replica.core.configuration) < FEATURE_LEVELS.preclaimState) return;
    const claims = scheduler.claimsBetween(this.#throughMs, throughMs);
    if (claims === null) return;
    this.#throughMs = throughMs;
    for (const { taskId, run } of claims)
      projection
        .readExecution(taskId, run)
        .then((execution) => {
          const holder = execution?.attempts.at(-1);
          if (execution === undefined || holder === undefined || this.#throughMs === null) return;
          const pair = scheduler.senders.isLost(holder) ? null : decidePreclaimDue(execution, clock.nowMs());
          if (pair !== null) replica.propose(pair, () => {});
        })
        .catch((error: Error) => {
          // During a shutdown, the store may already be closed.
          if (this.#throughMs !== null) failed(error);
        });
  }
}
