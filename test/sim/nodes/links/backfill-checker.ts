import type { ExecutionRequested, ExecutionsWithdrawn, TaskEvent } from '../../../../src/tasks/evolve/event.ts';
import { assertRule } from '../../checks/rule.ts';
import { type AppliedDecision, InvariantChecker, type Obligation } from './link-checker.ts';
import { findPendingBackfillRun, hasChangedSince, listDecidingRuns } from './live-runs.ts';
import {
  formatRun,
  formatTask,
  formatTime,
  inheritsSchedule,
  isDeadLetter,
  isOpen,
  listRequestedTimes,
  listRuns,
  listRunsOfTime,
  type ModelRun,
  type ModelTask,
} from './task-model.ts';

/**
 * Checks what backfills send, and what becomes of the dead letters of their times (U12 to U14). `ReleaseChecker` checks
 * that a dependent run waits for a repetition.
 */
export class BackfillChecker extends InvariantChecker {
  readonly counts = {
    repairedSteps: 0,
    replacedDeadLetters: 0,
    repeatedStoppedTimes: 0,
    keptIds: 0,
    keptRepetitionIds: 0,
    orderedRepetitions: 0,
    blockedRepetitions: 0,
    withdrawnRepetitions: 0,
    deadLettersAfterStop: 0,
    replacedBackfillRuns: 0,
  };
  /** The tasks that have had a backfill, and those of them that the present entry has changed. */
  readonly #backfilled = new Set<ModelTask>();
  readonly #changed = new Set<ModelTask>();

  beforeEvent(event: TaskEvent, decision: AppliedDecision): void {
    const task = this.model.taskOf(event);
    if (task === undefined) return;
    if (event.type === 'ExecutionRequested' && event.backfill !== undefined) {
      this.#backfilled.add(task);
      if (event.chain !== undefined) this.#checkRequest(task, event);
    }
    if (this.#backfilled.has(task)) this.#changed.add(task);
    if (event.type === 'ExecutionsWithdrawn')
      for (const run of event.runs.flatMap((number) => task.runs.get(number) ?? []))
        if (run.trigger === 'backfill') this.#checkWithdrawal(task, run, event, decision);
    const run = 'run' in event && event.run !== undefined ? task.runs.get(event.run) : undefined;
    if (run === undefined) return;
    if (event.type === 'AttemptClaimed' && !run.hasAttempt) this.#checkStart(task, run);
    if (event.type === 'UpstreamChecked' && event.isReleased && run.backfill?.follows.size)
      this.counts.orderedRepetitions += 1;
    if (event.type === 'ExecutionFailed' && event.error === 'given_up' && run.trigger === 'backfill')
      this.counts.replacedBackfillRuns += 1;
    if (event.type === 'ExecutionRevived' && run.state === 'failed' && run.trigger !== 'manual')
      assertRule(
        !run.isRepaired && !isHeld(task, run),
        'Repaired Once',
        () => `${formatRun(task, run)} is retried by ${decision.by}, although a backfill sends its time`,
      );
  }

  /** No backfill requests an open time, and only `again` one that has succeeded or was stopped. */
  #checkRequest(task: ModelTask, event: ExecutionRequested): void {
    this.counts.repairedSteps += 1;
    for (const nominalMs of listRequestedTimes(task, event)) {
      const open = listRunsOfTime(task, nominalMs).find(isOpen) ?? findPendingBackfillRun(task, nominalMs);
      const done = listDecidingRuns(task, nominalMs).find(
        (run) => run.state === 'succeeded' || run.ending === 'stopped',
      );
      const obstacle = open ?? (event.backfill?.again ? undefined : done);
      if (done?.ending === 'stopped') this.counts.repeatedStoppedTimes += 1;
      if (obstacle === undefined) continue;
      const label = `${formatRun(task, obstacle)} is ${obstacle.ending ?? obstacle.state}`;
      assertRule(false, 'Repaired Once', () => `${label}, and a backfill requests ${formatTime(nominalMs)} again`);
    }
  }

  /** A repetition has a new id. Any other run of a backfill keeps the id and the repetition of the run that it replaces. */
  #checkStart(task: ModelTask, run: ModelRun): void {
    const { backfill } = run;
    if (backfill === undefined) return;
    const check = (isValid: boolean, problem: string): void =>
      assertRule(isValid, 'One Id A Repetition', () => `${formatRun(task, run)} ${problem}`);
    const earlier = listRunsOfTime(task, run.nominalMs).filter((one) => one !== run && one.ending !== 'withdrawn');
    this.counts.replacedDeadLetters += earlier.filter(isDeadLetter).length;
    if (backfill.isAgain) {
      check(run.repetition === backfill.firstRun, `has the repetition ${run.repetition}`);
      check(!earlier.some(({ executionId }) => executionId === run.executionId), 'repeats its time with an old id');
      return;
    }
    const [replaced] = earlier.toSorted((one, other) => other.repetition - one.repetition);
    // An id contains the due time, which an edit can move.
    if (replaced?.dueAtMs !== run.dueAtMs || hasChangedSince(task, backfill.requestedAtMs)) return;
    check(run.executionId === replaced.executionId, `has the id ${run.executionId}, not ${replaced.executionId}`);
    this.counts[run.repetition === 0 ? 'keptIds' : 'keptRepetitionIds'] += 1;
  }

  #checkWithdrawal(task: ModelTask, run: ModelRun, event: ExecutionsWithdrawn, { by }: AppliedDecision): void {
    const check = (isValid: boolean, problem: string): void =>
      assertRule(isValid, 'Backfill Loses Nothing', () => `${formatRun(task, run)} ${problem}`);
    if (by !== 'schedule') {
      this.counts.deadLettersAfterStop += listRuns(task).filter((one) => isDeadLetter(one) && isHeld(task, one)).length;
      check(!event.isBlocked, `counts as blocked, although ${by} has ended it`);
      return;
    }
    check(run.state === 'gated' || run.isRevived, `is cut off by the schedule while it is ${run.state}`);
    if (run.repetition === 0 || run.state !== 'gated') return;
    this.counts[event.isBlocked ? 'blockedRepetitions' : 'withdrawnRepetitions'] += 1;
    const follows = [...(run.backfill?.follows ?? [])];
    check(event.isBlocked === true || follows.length > 0, 'is blocked, and lets the earlier success stand');
    const [only] = follows;
    if (only === undefined || !inheritsSchedule(task) || task.definition.after?.length !== 1) return;
    const [upstream, { firstRun, times, requestedAtMs }] = only;
    if (!times.includes(run.nominalMs) || Math.max(task.editedAtMs, upstream.editedAtMs) >= requestedAtMs) return;
    if (upstream.state === 'cancelled') return;
    const pending = findPendingBackfillRun(upstream, run.nominalMs);
    // Another backfill may have requested the time since, after the leader had read it.
    if (pending !== undefined && pending.backfill?.firstRun !== firstRun) return;
    const isRepeated =
      pending !== undefined ||
      listDecidingRuns(upstream, run.nominalMs).some(({ repetition }) => repetition >= firstRun);
    check(
      isRepeated === (event.isBlocked === true),
      isRepeated ? 'is taken back, although its upstream repetition counts' : 'outlasts its upstream repetition',
    );
  }

  override afterEntry(): void {
    for (const task of this.#changed) {
      if (task.state === 'cancelled') continue;
      const runs = listRuns(task).filter(({ trigger }) => trigger !== 'manual');
      for (const [nominalMs, own] of Map.groupBy(runs, (run) => run.nominalMs))
        if (own.length > 1) checkOneLiveRun(task, nominalMs, own);
      for (const run of runs) if (run.state === 'failed' && !run.isPruned) this.#checkDeadLetter(task, run);
    }
    this.#changed.clear();
  }

  /** A dead letter stays until the new run of its time starts, and can be retried again once the backfill has ended. */
  #checkDeadLetter(task: ModelTask, run: ModelRun): void {
    const { committed } = this.world;
    const stored = committed.execution(task.taskId, run.run);
    if (stored === undefined || run.ending !== undefined) return;
    const check = (isValid: boolean, problem: string): void =>
      assertRule(isValid, 'Backfill Loses Nothing', () => `${formatRun(task, run)} ${problem}`);
    check(
      run.isRepaired || stored.state === 'failed',
      `is ${stored.state}, although no new run of its time has started`,
    );
    check(
      !run.isRepaired || stored.state !== 'failed',
      'stays a dead letter, although a new run of its time has started',
    );
    const isLocked = committed.task(task.taskId)?.heldRuns?.some(([held]) => held === run.run) === true;
    const hasBackfill = listRuns(task).some((one) => one.trigger === 'backfill' && isOpen(one));
    check(run.isRepaired || !isLocked || hasBackfill, 'cannot be retried, although no backfill is left');
  }

  listObligations(): readonly Obligation[] {
    return [];
  }
}

const isHeld = (task: ModelTask, { nominalMs }: ModelRun): boolean =>
  findPendingBackfillRun(task, nominalMs)?.backfill?.times.includes(nominalMs) === true;

/** A run is live if it is open, or if a retry can open it. Nothing is live beside a success of its own repetition. */
function checkOneLiveRun(task: ModelTask, nominalMs: number, runs: readonly ModelRun[]): void {
  // After an edit, a backfill follows the new schedule, whose times its request has not examined.
  if (runs.some(({ backfill }) => backfill?.times.includes(nominalMs) === false)) return;
  const live = runs.filter((run) => isOpen(run) || (isDeadLetter(run) && !isHeld(task, run)));
  const successes = runs.filter(({ state }) => state === 'succeeded');
  const rivals = [...live, ...successes.filter((one) => live.some(({ repetition }) => repetition <= one.repetition))];
  assertRule(rivals.length <= 1, 'One Live Run', () => {
    const labels = rivals.map(({ run, trigger, state }) => `${run} (by ${trigger}, ${state})`);
    return `${formatTask(task)} has the runs ${labels.join(' and ')} for ${formatTime(nominalMs)}`;
  });
}
