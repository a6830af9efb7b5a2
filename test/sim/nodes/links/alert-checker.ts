import type { RunStalled, TaskEvent, UpstreamChecked } from '../../../../src/tasks/evolve/event.ts';
import type { TaskId } from '../../../../src/tasks/task.ts';
import { assertRule } from '../../checks/rule.ts';
import { type AppliedDecision, InvariantChecker, type Obligation } from './link-checker.ts';
import { findGraceMs, findStanding, isBad } from './matching.ts';
import {
  CONCURRENT_MS,
  formatTask,
  formatTime,
  listGatedRuns,
  listScheduledRuns,
  type ModelTask,
} from './task-model.ts';

const HOUR_MS = 3_600_000;
/** The alert of a stalled run has a margin beyond the hour. */
const ALERT_DELAY_MS_MAX = 60_000;
/** An alert may have to wait for the claim of a lost node to expire. */
const DELIVERY_MS_MAX = 19_000;

interface Block {
  /** No leader can have counted the hour from an earlier time. */
  readonly earliestMs: number;
  /** The hour counts from this time at the latest. Null if a client may have ended the block since. */
  latestMs: number | null;
}

const urlOf = ({ definition }: ModelTask): string | null => definition.onFailure?.url ?? null;

/** Checks that a task that has been blocked for an hour alerts once, unless its blocker reports the incident (U8). */
export class AlertChecker extends InvariantChecker {
  readonly counts = { blockedAlerts: 0, silentBlocks: 0 };
  readonly #blocks = new Map<ModelTask, Block>();
  /** The tasks that have alerted since their last success or update. */
  readonly #alerted = new Set<ModelTask>();
  readonly #alertedAtMs = new Map<ModelTask, number>();
  /** The execution IDs of the runs that have failed with an alert, or while an earlier alert stood. */
  readonly #reportedRuns = new Set<string | undefined>();
  readonly #unblockedAtMs = new Map<ModelTask, number>();
  /** An update, a resume and a success restart the hour. */
  readonly #changedAtMs = new Map<ModelTask, number>();
  /** The notifications that have not been delivered, with the task that each is about. */
  readonly #undelivered = new Map<TaskId, ModelTask>();

  beforeEvent(event: TaskEvent, decision: AppliedDecision): void {
    if (event.type === 'ExecutionSucceeded') this.#undelivered.delete(event.taskId);
    const task = this.model.taskOf(event);
    if (task === undefined) return;
    if (event.type === 'UpstreamChecked') this.#onChecked(task, event, decision.atMs);
    if (event.type === 'RunStalled' && event.upstream !== undefined) this.#checkAlert(task, event, decision);
    if (event.type === 'ExecutionFailed' && event.error === 'upstream_missing')
      assertRule(
        event.isTold === true || urlOf(task) === null || this.#isTold(task) || this.#alertedAtMs.has(task),
        'No Chain Stops Silently',
        () => `${formatTask(task)} has lost an upstream task, and does not alert`,
      );
    if ('isTold' in event && event.isTold === true) {
      this.#alerted.add(task);
      this.#alertedAtMs.set(task, this.world.nowMs);
    }
    const failed =
      event.type === 'ExecutionFailed' || event.type === 'ExecutionDoubted' ? task.runs.get(event.run) : undefined;
    if (failed !== undefined && (this.#alerted.has(task) || this.#isTold(task)))
      this.#reportedRuns.add(failed.executionId);
    if (event.type === 'ExecutionSucceeded' || event.type === 'TaskUpdated') this.#alerted.delete(task);
    if (['TaskUpdated', 'TaskResumed', 'ExecutionSucceeded'].includes(event.type))
      this.#changedAtMs.set(task, decision.atMs);
    const block = this.#blocks.get(task);
    if (block !== undefined && mayEndBlock(task, event)) block.latestMs = null;
    const isUnlinked = event.type === 'TaskUpdated' && task.definition.after && event.definition.after === undefined;
    if (block !== undefined && isUnlinked) this.#unblockedAtMs.set(task, decision.atMs);
  }

  #onChecked(task: ModelTask, { run, upstream }: UpstreamChecked, atMs: number): void {
    if (task.runs.get(run)?.trigger !== 'schedule') return;
    if (upstream.some((one) => isBad(one) || one.isPaused || one.isBlocked)) this.#markBlocked(task, atMs);
    else if (upstream.every(({ state }) => state === 'succeeded') && this.#blocks.delete(task))
      this.#unblockedAtMs.set(task, atMs);
  }

  #markBlocked(task: ModelTask, atMs: number): Block {
    const block = this.#blocks.get(task) ?? { earliestMs: atMs, latestMs: null };
    block.latestMs ??= atMs;
    this.#blocks.set(task, block);
    return block;
  }

  #checkAlert(task: ModelTask, { upstream }: RunStalled, { events, atMs }: AppliedDecision): void {
    this.counts.blockedAlerts += 1;
    const check = (isValid: boolean, problem: string): void =>
      assertRule(isValid, 'No Chain Stops Silently', () => `${formatTask(task)} alerts ${problem}`);
    check(!this.#alerted.has(task), 'twice without a success');
    const { earliestMs = atMs } = this.#blocks.get(task) ?? {};
    check(atMs - earliestMs >= HOUR_MS - CONCURRENT_MS, `although it is blocked only since ${formatTime(earliestMs)}`);
    const blocker = this.model.holderOf(upstream?.key);
    const hasBlockerAlerted =
      blocker !== undefined &&
      this.#alerted.has(blocker) &&
      (this.#alertedAtMs.get(blocker) ?? 0) < atMs - CONCURRENT_MS;
    check(!hasBlockerAlerted || urlOf(blocker) !== urlOf(task), `to the URL that ${upstream?.key} has alerted`);
    const isBlockerBlocked =
      blocker?.state === 'scheduled' && (this.#blocks.get(blocker)?.latestMs ?? atMs) < atMs - CONCURRENT_MS;
    check(!isBlockerBlocked || urlOf(blocker) === null, `although ${upstream?.key} is itself blocked`);

    const notification = events.find((event) => event.type === 'TaskCreated');
    const { url, body } = notification?.definition.callback ?? {};
    const sent = JSON.parse(body ?? '{}');
    const hasCause = task.definition.after?.includes(sent.upstream?.key) === true && sent.upstream.cause !== undefined;
    check(url === urlOf(task) && sent.type === 'execution.failed' && hasCause, `${url} with ${body}`);
    if (notification !== undefined) this.#undelivered.set(notification.taskId, task);
  }

  /** A task that is created again takes over the alert of its key, which only the state shows. */
  #isTold({ taskId }: ModelTask): boolean {
    return this.world.committed.task(taskId)?.failureTold === true;
  }

  listObligations(): readonly Obligation[] {
    const rule = 'No Chain Stops Silently';
    const unsent = [...this.#undelivered.values()].map(
      (task): Obligation => ({
        rule,
        text: `the alert of ${formatTask(task)} is not delivered`,
        extraMs: DELIVERY_MS_MAX,
      }),
    );
    const owed = this.model.live.flatMap((task): readonly Obligation[] => {
      const text = this.#findOwedAlert(task);
      return text === null ? [] : [{ rule, text, extraMs: findGraceMs(this.model, task, this.world.nowMs) }];
    });
    return [...unsent, ...owed];
  }

  #findOwedAlert(task: ModelTask): string | null {
    const { nowMs } = this.world;
    const runs = task.state === 'scheduled' ? listGatedRuns(task).filter(({ trigger }) => trigger === 'schedule') : [];
    const keys = (task.definition.after ?? []).filter((key) =>
      runs.some((run) => ['blocked', 'held'].includes(findStanding(this.model, { task, run }, key, nowMs))),
    );
    if (keys.length === 0) return null;
    const latestMs = this.#blocks.get(task)?.latestMs ?? null;
    if (latestMs === null) return `${formatTask(task)} is blocked by ${keys}, and its hour does not start`;
    const sinceMs = Math.max(latestMs, this.#changedAtMs.get(task) ?? 0);
    if (nowMs < sinceMs + HOUR_MS + ALERT_DELAY_MS_MAX || urlOf(task) === null || this.#isTold(task)) return null;
    const key = keys.find((one) => !this.#isReportedBy(this.model.holderOf(one), task));
    if (key === undefined) this.counts.silentBlocks += 1;
    return key === undefined
      ? null
      : `${formatTask(task)} is blocked by ${key} since ${formatTime(sinceMs)}, and does not alert`;
  }

  #isReportedBy(blocker: ModelTask | undefined, task: ModelTask): boolean {
    if (blocker === undefined || urlOf(blocker) === null) return false;
    const isBlocked =
      blocker.state === 'scheduled' && blocker.definition.after !== undefined && this.#blocks.has(blocker);
    // The blocker's alert stands until it succeeds, even if it is updated.
    const hasAlerted = this.#isTold(blocker) || this.world.committed.task(blocker.taskId)?.recoveryOwed === true;
    // A blocker that has recovered since has still reported the run for which the task waits.
    const awaited = listGatedRuns(task).flatMap(({ recorded }) =>
      recorded.filter(({ taskId }) => taskId === blocker.taskId),
    );
    const dueAtMs = Math.min(...listGatedRuns(task).map((run) => run.dueAtMs));
    const hourEndMs = Math.max(this.#blocks.get(task)?.earliestMs ?? Infinity, dueAtMs) + HOUR_MS;
    const wasBlocked = awaited.some((one) => one.isBlocked) && (this.#unblockedAtMs.get(blocker) ?? 0) >= hourEndMs;
    const hadAlerted = awaited.some(({ executionId }) => this.#reportedRuns.has(executionId));
    return isBlocked || wasBlocked || ((hasAlerted || hadAlerted) && urlOf(blocker) === urlOf(task));
  }
}

/** An operator deals with a block by forcing or stopping a waiting run, by a repair, or by changing the links. */
function mayEndBlock(task: ModelTask, event: TaskEvent): boolean {
  const isGated = (run: number): boolean => task.runs.get(run)?.state === 'gated';
  if (event.type === 'UpstreamChecked') return repairsLatestTime(task, event);
  if (event.type === 'ExecutionRevived') return isGated(event.run);
  if (event.type === 'ExecutionsWithdrawn') return event.isStopped === true && event.runs.some(isGated);
  const isKept = (key: string): boolean =>
    event.type === 'TaskUpdated' && event.definition.after?.includes(key) === true;
  return event.type === 'TaskUpdated' && task.definition.after?.every(isKept) === false;
}

function repairsLatestTime(task: ModelTask, { run, upstream }: UpstreamChecked): boolean {
  const checked = task.runs.get(run);
  if (checked?.trigger !== 'backfill' || upstream.some(({ state }) => state !== 'succeeded')) return false;
  const occurrences = [...listScheduledRuns(task), ...task.skipped];
  return occurrences.every(({ dueAtMs }) => dueAtMs <= checked.dueAtMs);
}
