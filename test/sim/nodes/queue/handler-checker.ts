import { assertRule } from '../../checks/rule.ts';
import type { LeaseChecker } from '../lease-checker.ts';
import { LEASE_MS, type QueueModel, type Start, type Turn } from './queue-model.ts';

/** The share of a lease for which the leader must wait. The rest allows for clock drift. */
const LEASE_SHARE_MIN = 0.95;

/**
 * Checks Q11: a handler that still runs after a cancellation, a replacement or a deadline keeps the slot of its limit
 * and delays the retry of its run, for one lease or until an election.
 */
export class HandlerChecker {
  /** The claims that were made while such a handler ran. */
  readonly counts = { claimsBesideStopping: 0 };
  readonly #leases: LeaseChecker;
  readonly #model: QueueModel;
  readonly #concurrency: number;

  constructor(leases: LeaseChecker, model: QueueModel, concurrency: number) {
    this.#leases = leases;
    this.#model = model;
    this.#concurrency = concurrency;
    model.observers.push(this);
  }

  onClaim({ taskId, run, attempt, job }: Start, turn: Turn): void {
    const label = `claim ${attempt} of ${taskId}/${run} in entry ${turn.index}`;
    const starts = [...this.#model.starts];
    const stopping = starts.filter((other) => this.#isStopping(other, turn));
    if (stopping.length > 0) this.counts.claimsBesideStopping += 1;
    const isRepeated = stopping.some((other) => other.taskId === taskId && other.run === run);
    assertRule(!isRepeated, 'Retry Waits For Handler', () => `${label} is made while an earlier handler runs`);
    const { limit } = job.definition;
    if (limit === undefined) return;
    // A worker reports a job only after its handler has returned, which frees the limit before the result is committed.
    const isReported = (other: Start): boolean => (this.#leases.reportOf(other)?.atMs ?? Infinity) <= turn.trueMs;
    const holders = [...starts.filter((other) => other.end === undefined && !isReported(other)), ...stopping]
      .filter((other) => other.job.definition.limit === limit)
      .map((other) => `${other.taskId}/${other.run}${other.end === undefined ? '' : ' (stopping)'}`);
    assertRule(
      holders.length < this.#concurrency,
      'Limit Counts Handlers',
      () => `${label} is made while ${holders.join(' and ')} fill the limit`,
    );
  }

  /** The claim is being committed, so it was decided earlier, when the handler had not returned either. */
  #isStopping(start: Start, turn: Turn): boolean {
    const { end } = start;
    if (end?.isBeforeHandler !== true || end.turn.term !== turn.term) return false;
    const isRecent = turn.trueMs - end.trueMs < LEASE_SHARE_MIN * LEASE_MS;
    return isRecent && this.#leases.isHandlerRunning(start);
  }
}
