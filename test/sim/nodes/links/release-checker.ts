import type { DueTimesSkipped, TaskEvent, UpstreamChecked } from '../../../../src/tasks/evolve/event.ts';
import { assertRule } from '../../checks/rule.ts';
import type { NodeWorld } from '../node-world.ts';
import type { AppliedDecision, InvariantChecker, Obligation } from './link-checker.ts';
import { hasMatchingSuccess, listStandings, type Standing, type Wait } from './matching.ts';
import {
  CONCURRENT_MS,
  formatRun,
  isOpen,
  listGatedRuns,
  listRuns,
  type ModelRun,
  type ModelTask,
  type TaskModel,
} from './task-model.ts';

const NOT_BLOCKING: readonly Standing[] = ['succeeded', 'in_progress', 'held'];

/** Checks when a waiting run starts, and when it ends without a start (U2 to U5). */
export class ReleaseChecker implements InvariantChecker {
  readonly counts = { opened: 0, released: 0, forced: 0, blockedSkips: 0, overlapSkips: 0, missingFailures: 0 };
  readonly #world: NodeWorld;
  readonly #model: TaskModel;
  /** Until when an upstream task may have blocked each run. Infinity while it still may. */
  readonly #blockedUntilMs = new Map<ModelRun, number>();
  /** Likewise, until when each task had a run that had started. */
  readonly #busyUntilMs = new Map<ModelTask, number>();
  /** The entry and the matching runs of each task's last release. */
  readonly #lastReleases = new Map<ModelTask, string>();

  constructor(world: NodeWorld, model: TaskModel) {
    this.#world = world;
    this.#model = model;
  }

  beforeEvent(event: TaskEvent, decision: AppliedDecision): void {
    const task = this.#model.taskOf(event);
    if (task === undefined) return;
    if (event.type === 'ExecutionOpened') this.counts.opened += 1;
    if (event.type === 'ExecutionClaimed')
      assertRule(
        task.definition.after === undefined,
        'Starts After Its Upstream',
        () => `${event.executionId} is claimed without waiting`,
      );
    if (event.type === 'DueTimesSkipped') this.#checkSkip(task, event, decision);
    const run = 'run' in event && event.run !== undefined ? task.runs.get(event.run) : undefined;
    if (run === undefined) return;
    if (event.type === 'UpstreamChecked') this.#checkRecord({ task, run }, event, decision);
    if (event.type === 'ExecutionFailed' && event.error === 'upstream_missing') this.counts.missingFailures += 1;
    if (run.state !== 'gated') return;
    const isForced = event.type === 'ExecutionRevived' && decision.by.startsWith('retry-');
    if (isForced) this.counts.forced += 1;
    // A run that fails unsent gets an attempt in the same decision, which holds the error.
    const isStart = event.type === 'AttemptClaimed' && !decision.events.some(({ type }) => type === 'ExecutionFailed');
    assertRule(
      isForced || (!isStart && event.type !== 'ExecutionRevived'),
      'Starts After Its Upstream',
      () => `${formatRun(task, run)} gets ${event.type} by ${decision.by} while it waits`,
    );
  }

  #checkRecord(wait: Wait, { upstream, isReleased }: UpstreamChecked, { atMs, index }: AppliedDecision): void {
    const { task, run } = wait;
    const label = formatRun(task, run);
    assertRule(
      run.state === 'gated',
      'Released Once',
      () => `${label} is checked or released while it is ${run.state}`,
    );
    for (const key of task.definition.after ?? []) {
      const before = run.recorded.find((one) => one.key === key && one.state === 'succeeded');
      const item = upstream.find((one) => one.key === key);
      const isSuccess = item?.state === 'succeeded';
      assertRule(
        before === undefined || (isSuccess && item.executionId === before.executionId),
        'Released Once',
        () => `${label} had recorded ${JSON.stringify(before)}, and now records ${JSON.stringify(item)}`,
      );
      assertRule(
        isSuccess ? before !== undefined || hasMatchingSuccess(this.#model, wait, key, atMs) : !isReleased,
        'Starts After Its Upstream',
        () =>
          `${label} has no matching success of ${key}, and ${isReleased ? 'is released with' : 'records'} ${JSON.stringify(item)}`,
      );
    }
    if (!isReleased) return;
    this.counts.released += 1;
    if (run.trigger !== 'schedule' || upstream.some(({ executionId }) => executionId === undefined)) return;
    const release = JSON.stringify([index, upstream.map(({ executionId }) => executionId)]);
    assertRule(
      this.#lastReleases.get(task) !== release || task.definition.misfire === 'all',
      'Satisfied Is Released',
      () => `${label} is released together with an older run that has the same matching runs`,
    );
    this.#lastReleases.set(task, release);
  }

  #checkSkip(
    task: ModelTask,
    { fromMs, throughMs, reason }: DueTimesSkipped,
    { atMs, by, events }: AppliedDecision,
  ): void {
    const run = listGatedRuns(task).find(({ trigger, dueAtMs }) => trigger === 'schedule' && dueAtMs === fromMs);
    const isEnded = events.some((one) => one.type === 'ExecutionsWithdrawn' && one.runs.includes(run?.run ?? 0));
    if (run === undefined || !isEnded) return;
    const label = `${formatRun(task, run)} is skipped for ${reason} by ${by}`;
    const { overlap, misfire, after } = task.definition;
    if (reason === 'upstream') {
      this.counts.blockedSkips += 1;
      const hasSkippedLater = [...task.skippedMs].some((dueAtMs) => run.dueAtMs < dueAtMs && dueAtMs <= atMs);
      assertRule(
        hasLaterRun({ task, run }) || hasSkippedLater || throughMs > fromMs,
        'Skipped Only If Blocked',
        () => `${label} before its next due time`,
      );
      assertRule(
        (this.#blockedUntilMs.get(run) ?? 0) >= atMs - CONCURRENT_MS,
        'Skipped Only If Blocked',
        () => `${label}, although its upstream tasks stand at [${listStandings(this.#model, { task, run }, atMs)}]`,
      );
    } else if (reason === 'overlap') {
      this.counts.overlapSkips += 1;
      const isSuperseded = hasLaterRun({ task, run }) && (overlap !== 'allow' || misfire !== 'all');
      const isBusy = overlap === 'skip' && (this.#busyUntilMs.get(task) ?? 0) >= atMs - CONCURRENT_MS;
      assertRule(isSuperseded || isBusy, 'Satisfied Is Released', () => `${label}, although nothing overlaps it`);
    } else assertRule(reason === 'changed' && after === undefined, 'Satisfied Is Released', () => label);
  }

  afterDecision({ atMs }: AppliedDecision): void {
    const { nowMs } = this.#world;
    for (const task of this.#model.live) {
      trackUntil(this.#busyUntilMs, task, isBusy(task), nowMs);
      const { after } = task.definition;
      for (const run of listGatedRuns(task)) {
        assertRule(after !== undefined, 'Satisfied Is Released', () => `${formatRun(task, run)} waits without "after"`);
        const standings = listStandings(this.#model, { task, run }, nowMs);
        trackUntil(this.#blockedUntilMs, run, !standings.every((one) => NOT_BLOCKING.includes(one)), nowMs);
      }
      const preclaimed = listRuns(task).find(
        (run) => isOpen(run) && !run.needsRelease && run.dueAtMs > atMs + CONCURRENT_MS,
      );
      if (after !== undefined && preclaimed !== undefined)
        assertRule(false, 'Starts After Its Upstream', () => `${formatRun(task, preclaimed)} stays preclaimed`);
    }
  }

  listObligations(): readonly Obligation[] {
    const tasks = this.#model.live.filter(({ state }) => state === 'scheduled');
    return tasks.flatMap((task) => listGatedRuns(task).flatMap((run) => this.#findObligation({ task, run }) ?? []));
  }

  #findObligation(wait: Wait): Obligation | null {
    const { task, run } = wait;
    const label = formatRun(task, run);
    const standings = listStandings(this.#model, wait, this.#world.nowMs);
    const isHeld = run.trigger === 'schedule' && task.definition.overlap === 'queue' && isBusy(task);
    if (standings.every((one) => one === 'succeeded') && !isHeld)
      return { rule: 'Satisfied Is Released', text: `${label} has all its successes, and still waits` };
    if (standings.includes('missing'))
      return { rule: 'No Chain Stops Silently', text: `${label} waits for a task that is gone` };
    if (standings.includes('blocked') && (run.trigger === 'backfill' || hasLaterRun(wait)))
      return { rule: 'Skipped Only If Blocked', text: `${label} is blocked, and outlasts a later due time` };
    return null;
  }
}

const isBusy = (task: ModelTask): boolean => listRuns(task).some((run) => isOpen(run) && run.state !== 'gated');

const hasLaterRun = ({ task, run }: Wait): boolean =>
  listRuns(task).some(({ trigger, dueAtMs }) => trigger === 'schedule' && dueAtMs > run.dueAtMs);

/** Records until when a condition has held for the subject. */
function trackUntil<Subject>(untilMs: Map<Subject, number>, subject: Subject, holds: boolean, nowMs: number): void {
  untilMs.set(subject, holds ? Number.POSITIVE_INFINITY : Math.min(untilMs.get(subject) ?? 0, nowMs));
}
