import type { DueTimesSkipped, TaskEvent, UpstreamChecked } from '../../../../src/tasks/evolve/event.ts';
import { readLedger } from '../../../../src/tasks/ledger/ledger.ts';
import { assertRule } from '../../checks/rule.ts';
import { type AppliedDecision, InvariantChecker, type Obligation } from './link-checker.ts';
import { findGraceMs, hasMatchingSuccess, listStandings, MISSING_KEY_GRACE_MS, mayBeBlocked } from './matching.ts';
import { movedMsOf, nextDueMs, nextOccurrence } from './schedule-times.ts';
import {
  CONCURRENT_MS,
  formatRun,
  hasOpenChainRun,
  inheritsSchedule,
  isOpen,
  LATE_MS,
  listGatedRuns,
  listRuns,
  listScheduledRuns,
  type ModelRun,
  type ModelTask,
  QUEUED_LATE_MS,
  trackUntil,
} from './task-model.ts';

interface Wait {
  readonly task: ModelTask;
  readonly run: ModelRun;
}

/** A run that gives way is missed instead of skipped only if both it and a later run were opened late. */
const isOverlapReason = ({ task, run }: Wait, reason: DueTimesSkipped['reason']): boolean =>
  reason === 'overlap' ||
  (reason === 'no_sender' &&
    run.isOpenedLate === true &&
    listScheduledRuns(task).some(({ dueAtMs, isOpenedLate }) => dueAtMs > run.dueAtMs && isOpenedLate));

/** Checks when a waiting run starts, and when it ends without a start (U2 to U5). */
export class ReleaseChecker extends InvariantChecker {
  readonly counts = {
    opened: 0,
    released: 0,
    forced: 0,
    blockedSkips: 0,
    overlapSkips: 0,
    missingFailures: 0,
    unknownOutcomes: 0,
    supersededSkips: 0,
    jitteredReleases: 0,
    movedMatches: 0,
    broughtForwardMatches: 0,
  };
  /** Until when an upstream task may have blocked each run. Infinity while it still may. */
  readonly #blockedUntilMs = new Map<ModelRun, number>();
  /** Likewise, until when each task had a run that had started. */
  readonly #busyUntilMs = new Map<ModelTask, number>();
  /** The last time in which some key of each task had no scheduled or paused task. */
  readonly #keyless = new Map<ModelTask, { readonly sinceMs: number; untilMs: number }>();
  /** The entry and the matching runs of each task's last release. */
  readonly #lastReleases = new Map<ModelTask, string>();
  readonly #releasedInEntry: Wait[] = [];

  beforeEvent(event: TaskEvent, decision: AppliedDecision): void {
    const task = this.model.taskOf(event);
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
    if (event.type === 'ExecutionFailed' && event.error === 'upstream_missing')
      this.#checkMissing({ task, run }, decision);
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
        isSuccess ? before !== undefined || hasMatchingSuccess(this.model, wait, key, atMs) : !isReleased,
        'Starts After Its Upstream',
        () =>
          `${label} has no matching success of ${key}, and ${isReleased ? 'is released with' : 'records'} ${JSON.stringify(item)}`,
      );
    }
    if (!isReleased) return;
    this.#countRelease(wait, upstream);
    this.#releasedInEntry.push(wait);
    if (run.trigger !== 'schedule' || upstream.some(({ executionId }) => executionId === undefined)) return;
    const release = JSON.stringify([index, upstream.map(({ executionId }) => executionId)]);
    assertRule(
      this.#lastReleases.get(task) !== release || task.definition.misfire === 'all',
      'Satisfied Is Released',
      () => `${label} is released together with an older run that has the same matching runs`,
    );
    this.#lastReleases.set(task, release);
  }

  #countRelease({ task, run }: Wait, upstream: UpstreamChecked['upstream']): void {
    this.counts.released += 1;
    const movedMs = movedMsOf(run);
    if (run.dueAtMs > movedMs) this.counts.jitteredReleases += 1;
    if (run.trigger !== 'schedule' || inheritsSchedule(task)) return;
    for (const { key, run: number = 0 } of upstream) {
      const source = this.model.holderOf(key);
      const matched = source?.runs.get(number);
      if (source === undefined || matched?.trigger !== 'schedule') continue;
      const isNewestByNominalTime =
        matched.nominalMs <= run.nominalMs &&
        nextOccurrence(source.schedule, matched.nominalMs).nominalMs > run.nominalMs;
      if (isNewestByNominalTime) continue;
      if (movedMs !== run.nominalMs && matched.nominalMs <= movedMs) this.counts.movedMatches += 1;
      else if (movedMsOf(matched) <= Math.max(movedMs, run.nominalMs) && matched.nominalMs > run.nominalMs)
        this.counts.broughtForwardMatches += 1;
    }
  }

  #checkMissing({ task, run }: Wait, { atMs }: AppliedDecision): void {
    this.counts.missingFailures += 1;
    if (run.recorded.some(({ key, state }) => state !== 'succeeded' && this.#hasOnlyCounts(key, run))) {
      this.counts.unknownOutcomes += 1;
      return;
    }
    const { sinceMs = atMs, untilMs = 0 } = this.#keyless.get(task) ?? {};
    assertRule(
      untilMs >= atMs - CONCURRENT_MS && atMs - sinceMs >= MISSING_KEY_GRACE_MS - CONCURRENT_MS,
      'Skipped Only If Blocked',
      () => `${formatRun(task, run)} fails, although no key has been missing for ${MISSING_KEY_GRACE_MS} ms`,
    );
  }

  /** Whether the upstream ledger has only counted the successes around the run, so that its match may be unknown. */
  #hasOnlyCounts(key: string, { nominalMs }: ModelRun): boolean {
    const { committed } = this.world;
    const upstream = this.model.holderOf(key) ?? this.model.completedHolderOf(key);
    const stored = upstream && committed.task(upstream.taskId);
    if (upstream === undefined || stored === undefined) return false;
    const { spans } = readLedger(stored, committed.ledgerPages(stored));
    const counted = spans.filter(({ isApproximate, outcome }) => isApproximate && outcome === 'succeeded');
    return counted.some(
      ({ fromMs, throughMs }) => fromMs <= nominalMs && nominalMs < nextDueMs(upstream.schedule, throughMs),
    );
  }

  /** A release skips the older released runs that have had no attempt. */
  #checkSuperseded({ task, run }: Wait, { reason }: DueTimesSkipped, atMs: number): void {
    this.counts.supersededSkips += 1;
    const { overlap } = task.definition;
    assertRule(
      !run.hasAttempt &&
        (overlap === 'allow' ? reason === 'no_room' : isOverlapReason({ task, run }, reason)) &&
        isSupersedable({ task, run }, atMs + CONCURRENT_MS),
      'Satisfied Is Released',
      () => `${formatRun(task, run)} is skipped for ${reason} by the release of a later run`,
    );
  }

  #checkNoneOutlasts(task: ModelTask, released: ModelRun, atMs: number): void {
    if (released.trigger !== 'schedule') return;
    const older = listScheduledRuns(task).filter((run) => isUnstarted(run) && run.dueAtMs < released.dueAtMs);
    // A run that was released later after its due time than this one belongs to a catch-up, which keeps all its runs.
    const isCatchUp = ({ releasedAtMs = atMs, dueAtMs }: ModelRun): boolean =>
      releasedAtMs - dueAtMs > atMs - released.dueAtMs + CONCURRENT_MS;
    if (task.definition.overlap === 'allow' && older.some(isCatchUp)) return;
    for (const run of older.filter(({ releasedAtMs = atMs }) => releasedAtMs < atMs - CONCURRENT_MS))
      assertRule(
        !isSupersedable({ task, run }, atMs - CONCURRENT_MS),
        'Satisfied Is Released',
        () => `${formatRun(task, run)} has not started, and outlasts the release of run ${released.run}`,
      );
  }

  #checkSkip(task: ModelTask, event: DueTimesSkipped, { atMs, by, events }: AppliedDecision): void {
    const { fromMs, reason } = event;
    const run = listScheduledRuns(task).find((one) => isOpen(one) && one.dueAtMs === fromMs);
    const isEnded = events.some((one) => one.type === 'ExecutionsWithdrawn' && one.runs.includes(run?.run ?? 0));
    if (run === undefined || !isEnded) return;
    if (run.state !== 'gated') {
      if (events.some(isRelease)) this.#checkSuperseded({ task, run }, event, atMs);
      return;
    }
    const label = `${formatRun(task, run)} is skipped for ${reason} by ${by}`;
    const { overlap, misfire, after } = task.definition;
    if (reason === 'upstream') {
      this.counts.blockedSkips += 1;
      const hasSkippedLater = task.skipped.some(({ dueAtMs }) => run.dueAtMs < dueAtMs && dueAtMs <= atMs);
      // The skip of a span names an overdue time, and so does one that frees a due time under `max_runs`.
      const isOverdue = (event.nextAtMs ?? Number.POSITIVE_INFINITY) <= atMs;
      assertRule(
        hasLaterRun({ task, run }) || hasSkippedLater || isOverdue,
        'Skipped Only If Blocked',
        () => `${label} before its next due time`,
      );
      assertRule(
        (this.#blockedUntilMs.get(run) ?? 0) >= atMs - CONCURRENT_MS,
        'Skipped Only If Blocked',
        () => `${label}, although its upstream tasks stand at [${listStandings(this.model, { task, run }, atMs)}]`,
      );
    } else if (isOverlapReason({ task, run }, reason)) {
      this.counts.overlapSkips += 1;
      const isSuperseded = hasLaterRun({ task, run }) && (overlap !== 'allow' || misfire !== 'all');
      const isBusy = overlap === 'skip' && (this.#busyUntilMs.get(task) ?? 0) >= atMs - CONCURRENT_MS;
      assertRule(isSuperseded || isBusy, 'Satisfied Is Released', () => `${label}, although nothing overlaps it`);
    } else assertRule(reason === 'changed' && after === undefined, 'Satisfied Is Released', () => label);
  }

  override afterDecision({ atMs, events }: AppliedDecision): void {
    const { nowMs } = this.world;
    for (const task of this.model.live) {
      trackUntil(this.#busyUntilMs, task, isBusy(task), nowMs);
      const { after } = task.definition;
      this.#trackKeys(task, atMs);
      for (const run of listGatedRuns(task).filter((one) =>
        events.some((event) => this.#mayAffect(event, task, one)),
      )) {
        assertRule(after !== undefined, 'Satisfied Is Released', () => `${formatRun(task, run)} waits without "after"`);
        const standings = listStandings(this.model, { task, run }, nowMs);
        trackUntil(this.#blockedUntilMs, run, mayBeBlocked(standings), nowMs);
      }
      const preclaimed = listRuns(task).find(
        (run) => isOpen(run) && !run.needsRelease && run.dueAtMs > atMs + CONCURRENT_MS,
      );
      if (after !== undefined && preclaimed !== undefined)
        assertRule(false, 'Starts After Its Upstream', () => `${formatRun(task, preclaimed)} stays preclaimed`);
    }
  }

  /** Of the runs that one entry releases, only the last skips the older ones. No claim can come between them. */
  override afterEntry(atMs: number): void {
    for (const { task, run } of this.#releasedInEntry.splice(0)) this.#checkNoneOutlasts(task, run, atMs);
  }

  /** Whether the event may change what the upstream tasks mean for a waiting run. A catch-up has many of both. */
  #mayAffect(event: TaskEvent, task: ModelTask, { run }: ModelRun): boolean {
    const subject = this.model.taskOf(event);
    if (subject === undefined) return event.type === 'JobPausesSet' || event.type === 'CalendarSet';
    if (event.type.startsWith('Task')) return true;
    if (subject === task) return ('run' in event && event.run === run) || task.nextAtMs === null;
    return task.definition.after?.includes(subject.definition.key ?? '') === true;
  }

  #trackKeys(task: ModelTask, atMs: number): void {
    const isKeyless = task.definition.after?.some((key) => this.model.holderOf(key) === undefined) === true;
    const last = this.#keyless.get(task);
    if (last !== undefined && last.untilMs >= atMs - CONCURRENT_MS)
      last.untilMs = isKeyless ? Number.POSITIVE_INFINITY : Math.min(last.untilMs, atMs);
    else if (isKeyless) this.#keyless.set(task, { sinceMs: atMs, untilMs: Number.POSITIVE_INFINITY });
  }

  listObligations(): readonly Obligation[] {
    const tasks = this.model.live.filter(({ state }) => state === 'scheduled');
    return tasks.flatMap((task) => {
      const extraMs = findGraceMs(this.model, task, this.world.nowMs);
      const obligations = listGatedRuns(task).flatMap((run) => this.#findObligation({ task, run }) ?? []);
      return obligations.map((obligation) => ({ ...obligation, extraMs }));
    });
  }

  #findObligation(wait: Wait): Obligation | null {
    const { task, run } = wait;
    const label = formatRun(task, run);
    const standings = listStandings(this.model, wait, this.world.nowMs);
    // A backfill run takes turns with the scheduled ones, so it also waits for one that is released and has not started.
    const hasReleasedRun = listRuns(task).some((one) => isOpen(one) && one.state !== 'gated');
    const isBehind = run.trigger === 'schedule' ? isBusy(task) : hasReleasedRun;
    const hasEarlierRun = listScheduledRuns(task).some((one) => isOpen(one) && one.dueAtMs < run.dueAtMs);
    const keepsOrder = run.trigger === 'schedule' && queuesAll(task) && hasEarlierRun;
    const isHeld = (isBehind && takesTurns(wait)) || keepsOrder;
    if (standings.every((one) => one === 'succeeded') && !isHeld)
      return { rule: 'Satisfied Is Released', text: `${label} has all its successes, and still waits` };
    if (standings.includes('missing'))
      return { rule: 'No Chain Stops Silently', text: `${label} waits for a task that is gone` };
    if (standings.includes('blocked') && (run.trigger !== 'schedule' || hasLaterRun(wait)))
      return { rule: 'Skipped Only If Blocked', text: `${label} is blocked, and outlasts a later due time` };
    return null;
  }
}

const isRelease = (event: TaskEvent): event is UpstreamChecked =>
  event.type === 'UpstreamChecked' && event.isReleased === true;

/** A released run that has had no attempt. It does not count for `overlap`. */
const isUnstarted = ({ trigger, state, hasAttempt, isRevived }: ModelRun): boolean =>
  trigger === 'schedule' && state === 'queued' && !hasAttempt && !isRevived;

/** Such a task sends every run, in order. */
const queuesAll = ({ definition }: ModelTask): boolean =>
  definition.overlap === 'queue' && definition.misfire === 'all';

/** Whether the release of a later run at `atMs` skips this one, if it has not started. */
function isSupersedable({ task, run }: Wait, atMs: number): boolean {
  const { overlap, misfire, limit } = task.definition;
  if (queuesAll(task)) return false;
  const waitedMs = atMs - (run.readyAtMs ?? atMs);
  return overlap !== 'allow' || (misfire !== 'all' && waitedMs > (limit === undefined ? QUEUED_LATE_MS : LATE_MS));
}

/**
 * A trial's run overlaps no other. With `overlap: skip`, a trial or a backfill takes turns with the scheduled runs. With
 * `overlap: replace`, a scheduled run waits only for a backfill's request that is in flight (U12).
 */
function takesTurns({ task, run }: Wait): boolean {
  const { overlap } = task.definition;
  if (run.chain === 'trial') return overlap !== 'allow';
  if (overlap !== 'replace') return overlap === 'queue' || (overlap === 'skip' && hasOpenChainRun(task));
  const isInFlight = ({ trigger, state }: ModelRun): boolean => trigger === 'backfill' && state === 'claimed';
  return run.trigger === 'schedule' && listRuns(task).some(isInFlight);
}

const isBusy = (task: ModelTask): boolean =>
  listRuns(task).some((run) => isOpen(run) && run.state !== 'gated' && !isUnstarted(run));

const hasLaterRun = ({ task, run }: Wait): boolean =>
  listRuns(task).some(({ trigger, dueAtMs }) => trigger === 'schedule' && dueAtMs > run.dueAtMs);
