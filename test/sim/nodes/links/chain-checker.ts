import type {
  DueTimesSkipped,
  ExecutionRequested,
  TaskEvent,
  UpstreamChecked,
} from '../../../../src/tasks/evolve/event.ts';
import { assertRule } from '../../checks/rule.ts';
import { type AppliedDecision, InvariantChecker, type Obligation } from './link-checker.ts';
import { findGraceMs, listStandings, type Wait } from './matching.ts';
import { nextDueMs } from './schedule-times.ts';
import {
  CONCURRENT_MS,
  formatRun,
  formatTask,
  formatTime,
  isOpen,
  listGatedRuns,
  listRuns,
  type ModelRun,
  type ModelTask,
  trackUntil,
} from './task-model.ts';

/** Checks trials, and how a chain starts and meets due times (U10 to U12). `ReleaseChecker` checks that their runs start after their matches (U2). */
export class ChainChecker extends InvariantChecker {
  readonly counts = {
    trialRuns: 0,
    trialReleases: 0,
    trialReleasesByOutsideTasks: 0,
    cancelledTrialRuns: 0,
    repairReleases: 0,
    dueTimesDuringChains: 0,
  };
  /** Until when each task had a started run of a chain, and until when it had another one. */
  readonly #chainBusyUntilMs = new Map<ModelTask, number>();
  readonly #otherBusyUntilMs = new Map<ModelTask, number>();

  beforeEvent(event: TaskEvent, decision: AppliedDecision): void {
    const task = this.model.taskOf(event);
    if (task === undefined) return;
    if (event.type === 'ExecutionRequested' && event.chain !== undefined) this.#checkStep(task, event, decision);
    if (event.type === 'DueTimesSkipped' && event.reason === 'overlap') this.#checkOverlap(task, event, decision);
    if (event.type === 'ExecutionsWithdrawn' && decision.by === 'schedule')
      this.counts.cancelledTrialRuns += event.runs.filter((run) => task.runs.get(run)?.chain === 'trial').length;
    const isDueTime = event.type === 'ExecutionClaimed' || event.type === 'ExecutionOpened';
    if (isDueTime && event.scheduledAtMs < (this.#chainBusyUntilMs.get(task) ?? 0))
      this.counts.dueTimesDuringChains += 1;
    const run = 'run' in event && event.run !== undefined ? task.runs.get(event.run) : undefined;
    if (run === undefined) return;
    if (event.type === 'UpstreamChecked') this.#checkRecord(task, run, event);
  }

  #checkStep(task: ModelTask, event: ExecutionRequested, { events }: AppliedDecision): void {
    const check = (isValid: boolean, problem: string): void =>
      assertRule(isValid, 'Chain Starts As One', () => `${formatTask(task)} is a step of a chain ${problem}`);
    check(task.state !== 'paused' && task.state !== 'cancelled', `while it is ${task.state}`);
    check(events.filter((one) => one.type === event.type && one.taskId === task.taskId).length === 1, 'twice');
    if (event.backfill !== undefined) return;
    this.counts.trialRuns += 1;
    const isInTheWay = (run: ModelRun): boolean =>
      !run.isRevived && (run.state === 'gated' || (run.chain === 'trial' && isOpen(run)));
    check(!listRuns(task).some(isInTheWay), 'while it has a waiting run, or one of another trial');
  }

  #checkRecord(task: ModelTask, run: ModelRun, { upstream, isReleased }: UpstreamChecked): void {
    const check = (isValid: boolean, problem: string): void =>
      assertRule(isValid, 'Trial Is Apart', () => `${formatRun(task, run)} ${problem}`);
    for (const { key, taskId, run: number = 0 } of upstream) {
      const matched = this.model.all.find((one) => one.taskId === taskId)?.runs.get(number);
      check(run.chain === 'trial' || matched?.chain !== 'trial', `matches run ${number} of ${key}, which is a trial`);
    }
    if (!isReleased || run.chain === undefined) return;
    this.counts[run.chain === 'trial' ? 'trialReleases' : 'repairReleases'] += 1;
    if (run.chain !== 'trial') return;
    if (run.peers.size < upstream.length) this.counts.trialReleasesByOutsideTasks += 1;
    check(run.isRevived || task.pausedAtMs <= run.dueAtMs, 'is released after a pause of its task');
  }

  /** As with `overlap: queue`, only a later due time may take the place of one that waits for a chain. */
  #checkOverlap(task: ModelTask, { fromMs, throughMs }: DueTimesSkipped, { atMs }: AppliedDecision): void {
    const wasBusy = (untilMs: Map<ModelTask, number>): boolean => (untilMs.get(task) ?? 0) >= fromMs - CONCURRENT_MS;
    const isEdited = task.editedAtMs >= fromMs - CONCURRENT_MS;
    const isSuperseded = nextDueMs(task.schedule, throughMs) <= atMs + CONCURRENT_MS;
    assertRule(
      !wasBusy(this.#chainBusyUntilMs) || wasBusy(this.#otherBusyUntilMs) || isSuperseded || isEdited,
      'Trial Is Apart',
      () => `${formatTask(task)} skips ${formatTime(fromMs)} for overlap, although only a chain's run has started`,
    );
  }

  override afterDecision(): void {
    const { nowMs } = this.world;
    for (const task of this.model.live) {
      const started = listRuns(task).filter((run) => isOpen(run) && run.state !== 'gated');
      const ofChains = started.filter(({ chain }) => chain !== undefined);
      trackUntil(this.#chainBusyUntilMs, task, ofChains.length > 0, nowMs);
      trackUntil(this.#otherBusyUntilMs, task, started.length > ofChains.length, nowMs);
    }
  }

  listObligations(): readonly Obligation[] {
    const tasks = this.model.live.filter(({ state }) => state === 'scheduled');
    return tasks.flatMap((task) =>
      listGatedRuns(task)
        .filter((run) => run.chain === 'trial' && this.#hasMetPause({ task, run }))
        .map((run) => ({
          rule: 'Trial Is Apart',
          text: `${formatRun(task, run)} outlasts a pause`,
          extraMs: findGraceMs(this.model, task, this.world.nowMs),
        })),
    );
  }

  #hasMetPause(wait: Wait): boolean {
    return this.model.isJobPaused(wait.task) || listStandings(this.model, wait, this.world.nowMs).includes('held');
  }
}
