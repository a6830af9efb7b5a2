import type { Clock } from '../../clock.ts';
import { featureLevelOf } from '../../raft/membership.ts';
import type { Projection } from '../../store/state/projection.ts';
import { decidePreclaimDue } from '../../tasks/claim.ts';
import { PRECLAIM_STATE_LEVEL } from '../../tasks/entry-version.ts';
import { FALLEN_DUE_AFTER_MS, HELD_LOOK_MS } from '../limits.ts';
import type { Replica } from '../log/replica.ts';
import type { Scheduler } from './scheduler.ts';

interface NotingOptions {
  readonly projection: Projection;
  readonly replica: Replica;
  readonly clock: Clock;
  readonly scheduler: Pick<Scheduler, 'claimsBetween' | 'senders'>;
  readonly failed: (error: Error) => void;
}

/**
 * Writes down that a held run has fallen due, if its result does not come soon. Otherwise the log would only say that it
 * was claimed ahead, and after a crash a request that was under way for minutes would count as missed (0012).
 */
export class NotingDueRuns {
  readonly #options: NotingOptions;
  /** Claims that began up to this time were looked at, by the monotonic clock. Null while this node does not lead. */
  #throughMs: number | null = null;

  constructor(options: NotingOptions) {
    this.#options = options;
  }

  begin(): void {
    this.#throughMs = Number.NEGATIVE_INFINITY;
  }

  end(): void {
    this.#throughMs = null;
  }

  turned(): void {
    const { projection, replica, clock, scheduler, failed } = this.#options;
    const throughMs = replica.core.monotonicMs - FALLEN_DUE_AFTER_MS;
    if (this.#throughMs === null || throughMs < this.#throughMs + HELD_LOOK_MS) return;
    if (featureLevelOf(replica.core.configuration) < PRECLAIM_STATE_LEVEL) return;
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
          // The node may be stopping, and the state may be closed already.
          if (this.#throughMs !== null) failed(error);
        });
  }
}
