import type { PollQueue, PollReservation } from '../delivery/polling/poll-queue.ts';
import type { NodeContext } from '../replication/node-context.ts';
import type { DuePosition } from '../store/state/positions.ts';
import { parseReceiverName } from '../tasks/callbacks/receiver.ts';
import type { ClaimHolder, ExecutionClaimed } from '../tasks/evolve/event.ts';
import { addOpenRun } from '../tasks/evolve/evolve-task.ts';
import type { Execution } from '../tasks/execution.ts';
import type { LogDecision } from '../tasks/log/entry.ts';
import { FEATURE_LEVELS } from '../tasks/log/entry-version.ts';
import { type ClaimContext, decideAttempt, decideClaim } from '../tasks/runs/claim.ts';
import type { StoredWait } from '../tasks/runs/waits.ts';
import type { Task } from '../tasks/task.ts';
import type { RetryQueues } from './breaker/retry-queues.ts';
import type { DueScanner } from './due-scanner.ts';
import type { ConcurrencyLimiter } from './limits/concurrency-limiter.ts';
import { CATCH_UP_CLAIMS_MAX } from './limits.ts';
import { formatPositionKey, type TargetQueueKey } from './queues/queue-key.ts';
import type { RunningJobs } from './running-jobs.ts';
import type { SenderAssigner } from './sender-assigner.ts';
import type { WaitTracker } from './wait-tracker.ts';

interface ClaimProposerOptions extends Pick<NodeContext, 'replica'> {
  readonly self: ClaimHolder;
  readonly limiter: ConcurrencyLimiter;
  readonly scanner: DueScanner;
  readonly retries: RetryQueues;
  readonly waits: WaitTracker;
  readonly running: RunningJobs;
  readonly assigner: SenderAssigner;
  readonly reservePoll: PollQueue['reserve'];
}

interface AdmittedRun {
  readonly position: DuePosition;
  readonly task: Task;
  /** Undefined for the next due time of the task. */
  readonly execution: Execution | undefined;
}

/** Builds the claims of the runs that the claimer has admitted, and tracks all decisions until they are applied. */
export class ClaimProposer {
  readonly #options: ClaimProposerOptions;
  /** Runs with a proposed decision that is not applied yet. A run has at most one. */
  readonly #deciding = new Set<string>();

  constructor(options: ClaimProposerOptions) {
    this.#options = options;
  }

  /** The number of runs with a decision in flight. */
  get deciding(): number {
    return this.#deciding.size;
  }

  isDeciding(position: DuePosition): boolean {
    return this.#deciding.has(formatPositionKey(position));
  }

  clear(): void {
    this.#deciding.clear();
  }

  /** Proposes a decision that is not a claim. */
  propose(position: DuePosition, decision: LogDecision): void {
    this.#deciding.add(formatPositionKey(position));
    this.#options.replica.propose(decision, ({ kind }) => {
      this.#deciding.delete(formatPositionKey(position));
      if (kind !== 'unknown') this.#options.scanner.refresh(position.taskId, position.run);
    });
  }

  claim(run: AdmittedRun, key: TargetQueueKey, claimsMax: number, context: ClaimContext): void {
    const { position, task, execution } = run;
    const assigned = this.#assignSender(key, context);
    const claims =
      execution === undefined
        ? this.#decideDueTimes(task, claimsMax, assigned)
        : this.#decideAttempt(task, execution, assigned);
    const bound = this.#bindToPolls(task, key, claims, assigned);
    this.#proposeClaims(position, task, key, this.#addWaits(run, bound, context), assigned);
  }

  /** Returns whether the run was preclaimed. */
  preclaim(position: DuePosition, task: Task, key: TargetQueueKey, context: ClaimContext): boolean {
    const { limiter, self } = this.#options;
    const assigned = this.#assignSender(key, context);
    // When the task changes, the leader can take back only its own preclaims in time.
    const free = assigned.sender.nodeId === self.nodeId ? limiter.freeForPreclaims(key) : 0;
    const claims = decideDueTimes(task, Math.min(free, CATCH_UP_CLAIMS_MAX), assigned);
    if (claims === 'not-due' || claims.length === 0) return false;
    this.#proposeClaims(position, task, key, claims, assigned);
    return true;
  }

  #assignSender(key: TargetQueueKey, context: ClaimContext): ClaimContext {
    return { ...context, sender: this.#options.assigner.assign(key) ?? context.sender };
  }

  #addWaits(
    { task, execution }: AdmittedRun,
    claims: readonly Claim[],
    { nowMs, level = 0 }: ClaimContext,
  ): readonly Claim[] {
    if (level < FEATURE_LEVELS.waits) return claims;
    return claims.map((claim) => withWaits(claim, this.#options.waits.collect(task, execution, claim.dueAtMs, nowMs)));
  }

  /** Binds claims to waiting polls, so that any leader can release them if the poll is lost. */
  #bindToPolls(
    { definition }: Task,
    key: TargetQueueKey,
    claims: readonly Claim[],
    context: ClaimContext,
  ): readonly Claim[] {
    const { sender, level = 0 } = context;
    const isPaced = key.limit !== null && this.#options.limiter.hasRate(key.limit);
    if (!sender.isPolled || level < FEATURE_LEVELS.boundClaims) return claims;
    // Earlier claims that were prefetched get the free slots first, and a paced claim would need a poll to itself.
    if (!key.needsFreeSlot && (isPaced || this.#options.limiter.free({ ...key, needsFreeSlot: true }) <= 0))
      return claims;
    const worker = parseReceiverName(key.target) ?? '';
    return claims.map((claim) => {
      const poll = this.#options.reservePoll(worker, key.jobType, definition.callback, isPaced);
      return poll === undefined ? claim : { ...withFields(claim, { poll: poll.ids }), poll };
    });
  }

  #decideDueTimes(task: Task, claimsMax: number, context: ClaimContext): readonly Claim[] {
    const claims = decideDueTimes(task, claimsMax, context);
    if (claims === 'not-due') this.#options.scanner.refresh(task.taskId, 0);
    else if (claims.length === 0)
      this.#options.waits.onOverlap({ dueAtMs: 0, taskId: task.taskId, run: 0 }, context.nowMs);
    return claims === 'not-due' ? [] : claims;
  }

  #decideAttempt(task: Task, execution: Execution, context: ClaimContext): readonly Claim[] {
    const { run, nextAttemptAtMs } = execution;
    const decided = decideAttempt(task, execution, context);
    if (decided.ok) return [{ decision: decided.value, run, dueAtMs: nextAttemptAtMs ?? 0 }];
    if (decided.error === 'busy')
      this.#options.waits.onOverlap({ dueAtMs: 0, taskId: task.taskId, run }, context.nowMs);
    // The due time in the queue was stale.
    if (nextAttemptAtMs !== null && nextAttemptAtMs > context.nowMs) this.#options.scanner.refresh(task.taskId, run);
    return [];
  }

  #proposeClaims(
    position: DuePosition,
    task: Task,
    key: TargetQueueKey,
    claims: readonly Claim[],
    context: ClaimContext,
  ): void {
    const { replica, limiter, scanner, retries, waits, running } = this.#options;
    const { taskId, run } = position;
    if (claims.length === 0) return;
    retries.forget(taskId, run);
    this.#deciding.add(formatPositionKey(position));
    for (const [index, { decision, run: claimedRun, dueAtMs, isNextDue, poll }] of claims.entries()) {
      limiter.takeToken(key);
      // The number of a new run is provisional, because another claim may still take it.
      const claimKey = run === 0 ? -claimedRun : claimedRun;
      limiter.acquire(
        key,
        context.sender,
        taskId,
        claimKey,
        Math.max(dueAtMs, position.dueAtMs),
        run === 0 && dueAtMs > context.nowMs,
      );
      const job = running.add(task, claimedRun, key);
      replica.propose(decision, (outcome) => {
        poll?.settle(outcome.kind === 'applied');
        if (index === claims.length - 1) this.#deciding.delete(formatPositionKey(position));
        // An occurrence that is already due has waited for the same causes as the one before it.
        if (outcome.kind === 'applied' && isNextDue !== true) waits.forget(position);
        if (outcome.kind === 'applied') return;
        // The state has changed since the decision, or the proposal was rejected.
        limiter.release(taskId, claimKey);
        running.remove(job);
        const isOpen = outcome.kind === 'not-applied' || (outcome.kind === 'refused' && outcome.why === 'no_leader');
        if (isOpen) scanner.refresh(taskId, run);
      });
    }
  }
}

/** A claim that can be proposed. */
interface Claim {
  readonly decision: LogDecision;
  readonly run: number;
  readonly dueAtMs: number;
  /** Whether the next occurrence of the task is due as well. */
  readonly isNextDue?: boolean;
  readonly poll?: PollReservation;
}

const withWaits = (claim: Claim, waits: readonly StoredWait[]): Claim =>
  waits.length === 0 ? claim : withFields(claim, { waits });

function withFields(claim: Claim, fields: Pick<ExecutionClaimed, 'waits' | 'poll'>): Claim {
  const events = claim.decision.events.map((event) =>
    event.type === 'ExecutionClaimed' || event.type === 'AttemptClaimed' ? { ...event, ...fields } : event,
  );
  return { ...claim, decision: { ...claim.decision, events } };
}

/**
 * Decides claims for several due times of a task that is catching up or being preclaimed. Each claim is decided on the
 * state that the previous one leaves. Returns `not-due` if the queued due time is stale.
 */
function decideDueTimes(task: Task, claimsMax: number, context: ClaimContext): readonly Claim[] | 'not-due' {
  const claims: Claim[] = [];
  let current = task;
  while (claims.length < claimsMax) {
    const decided = decideClaim(current, claims.length === 0 ? context : { ...context, isContinuation: true });
    if (!decided.ok) return claims.length === 0 && decided.error === 'not-due' ? 'not-due' : claims;
    const { decision, claimed } = decided.value;
    const isNextDue = claimed.nextAtMs !== null && claimed.nextAtMs <= context.nowMs;
    claims.push({ decision, run: claimed.run, dueAtMs: claimed.scheduledAtMs, isNextDue });
    if (claimed.nextAtMs === null || claimed.nextAtMs > context.nowMs + context.aheadMs) return claims;
    // With an overlap policy, later runs depend on the outcome of this one.
    if (task.definition.overlap !== 'allow') return claims;
    current = addOpenRun(current, claimed.run, claimed);
  }
  return claims;
}
