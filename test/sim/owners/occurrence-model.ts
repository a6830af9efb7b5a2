import type { ExemptionCounter } from '../exemptions.ts';
import { AlertModel, formatTime } from './alert-model.ts';
import {
  allowsPreclaims,
  type Calendars,
  computeDeadlineMs,
  createDayOffCheck,
  DAY_MS,
  type Definition,
  findAnchorBeforeMs,
  isExactInterval,
  isInterval,
  listOccurrences,
  type Occurrence,
  type Phase,
  toInstantMs,
  toLocalDay,
  toLocalMs,
} from './naive-occurrences.ts';
import { type ObservedRun, UnfinishedRuns } from './unfinished-runs.ts';

/** A model of one task across edits and calendar uploads: it tracks what must happen to each occurrence. */

/** How long the nodes may take to learn that a run has ended, and to start the next one. */
const SETTLE_MS = 50;
/** Runs that are due at once get consecutive milliseconds, which the model predicts only within this range. */
const AT_ONCE_MS = 100;

export type OccurrenceState =
  | 'pending'
  /** It waits for an earlier run, because of `overlap: queue`. */
  | 'queued'
  /** It became due during an outage, or something disturbed its wait. It must be sent late or be listed as missed. */
  | 'overdue'
  | 'succeeded'
  | 'failed'
  | 'replaced'
  /** The overlap policy skipped it. */
  | 'overlap'
  | 'missed'
  /** It was overdue and revised, and was not sent. The report must show a cause. */
  | 'unsent'
  /** `previous_workday` moved it into the past on a day off, or during a pause. */
  | 'calendar_changed'
  | 'excluded'
  | 'paused'
  | 'skipped';

export interface TrackedOccurrence extends Occurrence {
  state: OccurrenceState;
  /** A change added it after its nominal time, so it may or may not run. */
  isOptional: boolean;
  /** It was found in /v1/missed, which retains only the newest events of a task. */
  isListed?: boolean;
  /** It was overdue during a pause or an upload, so it may be recorded with another cause. */
  isRevised?: boolean;
  /** An upload changed it while it was overdue, so its due time is unknown. */
  isMoved?: boolean;
  /** It was restored although a later run had been sent or skipped. */
  isOvertaken?: boolean;
  /** It was preclaimed when the nodes crashed, so they cannot know whether it was sent. */
  isPreclaimed?: boolean;
  /** It may have been sent before the task had `max_runs`, so it does not count. */
  isUncounted?: boolean;
  /** The next run followed so closely that `overlap: replace` may have cancelled it, even before its request. */
  mayBeReplaced?: boolean;
  executionId?: string;
}

/** A short period whose requests are checked together. */
export interface Step {
  readonly nowMs: number;
  /** How long after its due time a run may start. */
  readonly delayMaxMs: number;
  /** When the backfill was requested that is running in this step. */
  readonly backfillAtMs: number | null;
}

/** The simulated time, and how far beyond it the model lists occurrences. */
export interface Horizon {
  readonly endMs: number;
  readonly marginMs: number;
}

export interface MissedSpan {
  readonly fromMs: number;
  readonly throughMs: number;
  readonly reason: string;
}

const SENT: readonly OccurrenceState[] = ['succeeded', 'failed', 'replaced'];
const wasSent = ({ state }: TrackedOccurrence): boolean => SENT.includes(state);

/** The model gave up on it without knowing its due time. The report still has to show exactly one outcome. */
const isPresumedUnsent = (one: TrackedOccurrence | undefined): boolean =>
  one?.state === 'unsent' || (one?.state === 'excluded' && one.isOptional);

export class OccurrenceModel {
  readonly alerts: AlertModel;
  readonly violations: string[] = [];
  readonly occurrences = new Map<number, TrackedOccurrence>();
  definition: Definition;
  isPaused = false;
  /** The runs that count toward `max_runs`. */
  countedRuns = 0;
  /** How often an overlap policy decided what happens to a run. */
  readonly overlaps = { skipped: 0, queued: 0, replaced: 0 };
  readonly #unfinished = new UnfinishedRuns();
  readonly #horizon: Horizon;
  readonly #exemptions: ExemptionCounter;
  #phase: Phase;
  /** How many runs changes have dropped since the last alert about that. */
  #unalertedDrops = 0;
  readonly #skippedDueMs = new Set<number>();
  #calendars: Calendars;
  /** The start of the pause, or the last edit of the schedule in it. */
  #pausedSinceMs = 0;
  /** The occurrences of the current definition, by nominal time. */
  #defined = new Map<number, Occurrence>();

  constructor(
    definition: Definition,
    calendars: Calendars,
    jitterFraction: number,
    nowMs: number,
    horizon: Horizon,
    exemptions: ExemptionCounter,
  ) {
    this.alerts = new AlertModel(exemptions);
    this.#exemptions = exemptions;
    this.definition = definition;
    this.#calendars = calendars;
    this.#phase = { jitterFraction, anchorMs: nowMs };
    this.#horizon = horizon;
    this.change(definition, calendars, nowMs);
  }

  /** Lists the occurrences in the given states, in the order of their due times. */
  list(...states: readonly OccurrenceState[]): readonly TrackedOccurrence[] {
    const matching = [...this.occurrences.values()].filter(({ state }) => states.includes(state));
    return matching.sort((one, other) => one.dueMs - other.dueMs);
  }

  get hasReachedMaxRuns(): boolean {
    return this.countedRuns >= (this.definition.max_runs ?? Infinity);
  }

  /** Applies an edit or a calendar upload. */
  change(definition: Definition, calendars: Calendars, nowMs: number): void {
    const before = this.definition;
    const keepsTimes = hasSameDays(before, definition) && before.jitter === definition.jitter;
    const isJitterOnly = before.jitter !== definition.jitter && hasSameDays(before, definition);
    // The manual does not say which of the queued runs survives a change of the schedule or the policy.
    if (definition === before || !keepsTimes || definition.overlap !== 'queue') this.disturbQueue();
    const backlog = this.#listBacklog();
    this.definition = definition;
    if (before.max_runs === null) for (const one of backlog) one.isUncounted = one.isPreclaimed === true;
    if (before.timezone !== definition.timezone)
      this.alerts.changeDeadlines((dueMs) => computeDeadlineMs(definition, dueMs));
    if (JSON.stringify(before.expect) !== JSON.stringify(definition.expect)) {
      this.alerts.remove(() => true);
      // The new deadline may apply to runs that are due and have not started.
      for (const one of backlog) this.#expect({ ...one, isOptional: true }, one.dueMs);
    }
    this.#calendars = calendars;
    if (before.schedule !== definition.schedule) this.#phase = { ...this.#phase, anchorMs: nowMs };
    else if (isInterval(definition) && before.starts_at !== null && definition.starts_at === null)
      this.#phase = { ...this.#phase, anchorMs: findAnchorBeforeMs(definition, Date.parse(before.starts_at), nowMs) };
    const { endMs, marginMs } = this.#horizon;
    const all = listOccurrences(definition, calendars, this.#phase, nowMs - marginMs, endMs + marginMs);
    const definedBefore = this.#defined;
    this.#defined = new Map(all.map((occurrence) => [occurrence.nominalMs, occurrence]));
    // Holidays cause no alert, so an upload that excludes the day of a skipped run may cancel its deadline.
    for (const one of definition === before ? this.list('overlap', 'missed') : [])
      if (!this.#defined.has(one.nominalMs)) this.alerts.makeOptional(({ nominalMs }) => nominalMs === one.nominalMs);
    if (this.hasReachedMaxRuns) return;
    if (definition === before) this.#reviseBacklog(backlog, all, nowMs);
    else if (!hasSameDays(before, definition) || isJitterOnly) this.#pausedSinceMs = nowMs;
    // An upload has moved these into the future again. Like pending ones, they leave no record if they cease to exist.
    for (const one of backlog.filter(({ isMoved, dueMs, nominalMs }) => isMoved && Math.min(dueMs, nominalMs) > nowMs))
      one.isOptional ||= !this.#defined.has(one.nominalMs);
    const carried: TrackedOccurrence[] = [];
    let shiftMs: number | undefined;
    let isUrgent = false;
    for (const old of this.list('pending')) {
      const next = this.#defined.get(old.nominalMs);
      if (next === undefined) {
        if (old.nominalMs <= nowMs) old.state = 'excluded';
        else this.occurrences.delete(old.nominalMs);
      } else if (next.dueMs > nowMs) Object.assign(old, next);
      else if (isJitterOnly && definedBefore.get(old.nominalMs)?.dueMs === old.dueMs)
        Object.assign(old, { dueMs: nowMs });
      else if (definition.otherwise === 'previous_workday' && next.plannedMs < Math.min(old.plannedMs, old.nominalMs)) {
        if (!this.isPaused && this.#moveToWorkday(nowMs) === nowMs) {
          carried.push(old);
          isUrgent = true;
        } else {
          this.#expect(Object.assign(old, { ...next, state: 'calendar_changed' as const }), nowMs);
          this.#unalertedDrops += 1;
        }
      } else {
        // Runs of one day that are carried together get the delay of the first that no manual skip covers.
        const isRegular = definedBefore.get(old.nominalMs)?.dueMs === old.dueMs && !this.#skippedDueMs.has(old.dueMs);
        if (isRegular) shiftMs ??= old.dueMs - old.nominalMs;
        const isSameDay = isRegular && Math.abs(old.dueMs - old.nominalMs - (shiftMs ?? 0)) < DAY_MS / 2;
        if (isSameDay && old.dueMs - old.nominalMs !== shiftMs) this.#exemptions.record('carriedRunsShareDelay');
        carried.push(
          Object.assign(old, { dueMs: this.#moveToWorkday(isSameDay ? old.nominalMs + (shiftMs ?? 0) : old.dueMs) }),
        );
      }
    }
    for (const next of all.filter(({ dueMs }) => dueMs > nowMs)) {
      const old = this.occurrences.get(next.nominalMs);
      if (old?.state === 'overdue' && old.isOptional) {
        Object.assign(old, { dueMs: next.dueMs, isRevised: true, isMoved: true });
      }
      const isRestored = old?.state === 'calendar_changed';
      const isUncertain = old?.isOptional === true && (old.state === 'paused' || old.state === 'unsent');
      if (old !== undefined && !isRestored && !isUncertain && old.state !== 'excluded') continue;
      // A dropped run stays missed once a later run has been sent or skipped.
      const isOvertaken =
        isRestored &&
        this.list(...SENT, 'overlap', 'missed', 'paused', 'skipped', 'overdue').some(
          ({ nominalMs }) => nominalMs > next.nominalMs,
        );
      const isOptional = isRestored
        ? old.isOptional || isOvertaken
        : isUncertain || Math.min(next.nominalMs, next.plannedMs) <= nowMs;
      this.occurrences.set(next.nominalMs, { ...next, state: 'pending', isOptional, isOvertaken });
      if (isOvertaken) this.alerts.makeOptional(({ nominalMs }) => nominalMs === next.nominalMs);
      else if (isRestored) this.alerts.remove(({ nominalMs }) => nominalMs === next.nominalMs);
    }
    const regular = this.list('pending').find((one) => !carried.includes(one));
    const limitMs = Math.min(regular?.dueMs ?? Infinity, Date.parse(definition.ends_at ?? '9999') + 1);
    // Runs that would be overtaken are due at once, or when the days off end. They precede a regular run at that time.
    if (isUrgent || carried.some(({ dueMs }, at) => dueMs >= Math.min(limitMs, carried[at + 1]?.dueMs ?? Infinity))) {
      const dueMs = Math.min(this.#findWorkdayStartMs(nowMs), (regular?.dueMs ?? Infinity) - carried.length);
      for (const [at, one] of carried.entries()) Object.assign(one, { dueMs: dueMs + at });
    }
    // A manual skip also covers its due time, whichever occurrence a change puts there.
    for (const one of this.list('pending'))
      one.isOptional ||= this.#exemptions.excuse('dueTimeIsUsedOnce', this.#skippedDueMs.has(one.dueMs));
  }

  /** Lists the occurrences that are due and have no record yet, because the task is paused or waits for a workday. */
  #listBacklog(): readonly TrackedOccurrence[] {
    const isInPause = ({ dueMs }: TrackedOccurrence): boolean => this.isPaused && dueMs >= this.#pausedSinceMs;
    return this.list('queued', 'overdue', 'paused').filter((one) => one.state !== 'paused' || isInPause(one));
  }

  /**
   * The node evaluates a backlog with the newest calendar. An occurrence that both calendars contain must still run or
   * be recorded, but either of its due times may apply. One that only one of them contains is optional.
   */
  #reviseBacklog(backlog: readonly TrackedOccurrence[], all: readonly Occurrence[], nowMs: number): void {
    if (backlog.length === 0) return;
    const sinceMs = Math.min(...backlog.map(({ dueMs, nominalMs }) => Math.min(dueMs, nominalMs))) - DAY_MS;
    const revise = (one: TrackedOccurrence, next: Occurrence | undefined): void => {
      this.alerts.makeOptional(({ nominalMs }) => nominalMs === one.nominalMs);
      const isOptional = one.isOptional || next === undefined;
      const dueMs = Math.max(next?.dueMs ?? 0, one.state === 'pending' ? 0 : one.dueMs);
      this.occurrences.set(one.nominalMs, {
        ...one,
        state: 'overdue',
        isRevised: true,
        isMoved: true,
        isOptional,
        dueMs,
      });
      this.#exemptions.record('revisedBacklogMayDiffer');
    };
    for (const one of backlog) {
      const next = this.#defined.get(one.nominalMs);
      if (next?.dueMs !== one.dueMs) revise(one, next);
    }
    for (const next of all.filter(({ dueMs }) => dueMs <= nowMs)) {
      const old = this.occurrences.get(next.nominalMs);
      if (old === undefined && next.dueMs >= sinceMs) revise({ ...next, state: 'pending', isOptional: true }, next);
      else if (old?.state === 'pending') revise(old, next);
    }
    for (const one of this.list('pending'))
      if (one.nominalMs <= nowMs && !this.#defined.has(one.nominalMs)) one.isOptional = true;
  }

  /**
   * Whether a moved occurrence has not run. Its deadline is unknown, so it justifies an alert for some days, or for as
   * long as a pause hides its due time.
   */
  hasUnknownDeadline(nowMs: number): boolean {
    return this.list('overdue', 'unsent').some(
      ({ isMoved, dueMs, state }) => isMoved && (dueMs > nowMs - 5 * DAY_MS || (this.isPaused && state === 'overdue')),
    );
  }

  setPaused(isPaused: boolean, nowMs: number): void {
    this.isPaused = isPaused;
    this.#pausedSinceMs = nowMs;
    this.disturbQueue();
    for (const one of this.list('overdue')) one.isRevised = true;
  }

  /** From now on, the queued runs only have to be sent or be listed as missed. */
  disturbQueue(): void {
    for (const one of this.list('queued')) one.state = 'overdue';
  }

  /** Whether the task has a run that has not ended, or that waits for its turn. */
  isBusy(nowMs: number): boolean {
    return this.#unfinished.list(nowMs - SETTLE_MS).length > 0 || this.list('queued').length > 0;
  }

  /** The responses to the requests in flight are lost with their nodes. */
  recordCrash(nodeIds: readonly string[], nowMs: number): void {
    for (const { nominalMs } of this.#unfinished.recordCrash(nodeIds, nowMs))
      this.alerts.removeSuccess(nominalMs, nowMs);
  }

  /** Returns `nowMs`, or the start of the next workday if today is off. */
  #findWorkdayStartMs(nowMs: number): number {
    const { timezone } = this.definition;
    const movedMs = this.#moveToWorkday(nowMs);
    return movedMs === nowMs ? nowMs : toInstantMs(timezone, toLocalDay(timezone, movedMs) * DAY_MS);
  }

  #moveToWorkday(dueMs: number): number {
    const { timezone } = this.definition;
    const isOff = createDayOffCheck(this.definition, this.#calendars);
    let days = 0;
    while (isOff(toLocalDay(timezone, dueMs) + days)) days += 1;
    return days === 0 ? dueMs : toInstantMs(timezone, toLocalMs(timezone, dueMs) + days * DAY_MS);
  }

  #expect({ nominalMs, isOptional, state }: TrackedOccurrence, dueMs: number): void {
    const deadlineMs = computeDeadlineMs(this.definition, dueMs);
    if (deadlineMs === null) return;
    const isDaily = 'succeeded_by' in (this.definition.expect ?? {});
    // With `succeeded_by`, any run since the previous day's deadline is enough.
    const sinceMs = isDaily ? (computeDeadlineMs(this.definition, deadlineMs - 1.5 * DAY_MS) ?? dueMs) : dueMs;
    this.alerts.add({ nominalMs, dueMs, deadlineMs, sinceMs, isRequired: !isOptional, isDaily });
    // A dropped run may also cause an alert if only an earlier run of its day has succeeded.
    if (state === 'calendar_changed')
      this.alerts.add({ nominalMs, dueMs, deadlineMs, sinceMs: dueMs, isRequired: false, isAlone: true });
  }

  /** An alert about dropped runs needs such a run, or a backlog that an upload has moved. */
  recordDropAlert(atMs: number): void {
    const isRevised = [...this.occurrences.values()].some(({ isMoved }) => isMoved);
    if (this.#unalertedDrops === 0 && !this.#exemptions.excuse('revisedBacklogMayDiffer', isRevised))
      this.violations.push(`false alert about a dropped run at ${formatTime(atMs)}`);
    this.#unalertedDrops = 0;
  }

  /** Applies a manual skip of the run at `dueMs`. */
  skip(dueMs: number): void {
    const next = this.list('pending').find((one) => !one.isOptional || one.dueMs === dueMs);
    this.#skippedDueMs.add(dueMs);
    if (next !== undefined && Math.abs(next.dueMs - dueMs) < AT_ONCE_MS) next.state = 'skipped';
    else if (next !== undefined || dueMs < this.#horizon.endMs)
      this.violations.push(`skipped ${formatTime(dueMs)}, which is not the next run`);
  }

  /** Marks the occurrences that became due while the node was down. */
  recordOutage(fromMs: number, untilMs: number): void {
    this.disturbQueue();
    for (const due of this.#takeDue(untilMs)) {
      const isPreclaimed = allowsPreclaims(this.definition) && due.dueMs - fromMs < 1_000;
      Object.assign(due, { state: this.isPaused ? 'paused' : 'overdue', isPreclaimed });
    }
  }

  #takeDue(nowMs: number): readonly TrackedOccurrence[] {
    const due = this.hasReachedMaxRuns ? [] : this.list('pending').filter(({ dueMs }) => dueMs <= nowMs);
    for (const one of due) this.#expect(one, one.dueMs);
    return due;
  }

  /** Compares the requests of a step with the occurrences that became due. */
  checkRuns(runs: readonly ObservedRun[], step: Step): void {
    const { nowMs } = step;
    for (const { nominalMs, dueMs } of runs) {
      const known = this.occurrences.get(nominalMs);
      if (known?.state === 'pending' && Math.abs(known.dueMs - dueMs) < AT_ONCE_MS) Object.assign(known, { dueMs });
    }
    const due = this.#takeDue(nowMs);
    for (const run of runs) this.#checkRun(run, step);
    for (const one of due.filter(({ state }) => state === 'pending')) {
      if (this.isPaused) one.state = 'paused';
      else if (!this.hasReachedMaxRuns && this.#isHeldBack(one, runs)) continue;
      else if (one.isOptional || this.hasReachedMaxRuns) this.#abandon(one);
      else this.violations.push(`lost ${formatTime(one.nominalMs)}, due at ${formatTime(one.dueMs)}`);
    }
    if (this.definition.overlap === 'replace' && runs.length > 0)
      for (const one of this.list('overdue')) one.mayBeReplaced = true;
    const queued = this.list('queued').findLast(({ isOptional }) => !isOptional);
    if (queued !== undefined && !this.hasReachedMaxRuns && this.#unfinished.list(nowMs - SETTLE_MS).length === 0)
      this.violations.push(`${formatTime(queued.nominalMs)} is still queued, but the earlier run has ended`);
    if (!this.hasReachedMaxRuns) return;
    for (const one of this.list('queued', 'overdue')) this.#abandon(one);
    for (const { nominalMs } of this.list('pending')) this.occurrences.delete(nominalMs);
  }

  /** Applies the overlap policy to a due occurrence that was not sent. Returns false if the policy is not the cause. */
  #isHeldBack(one: TrackedOccurrence, runs: readonly ObservedRun[]): boolean {
    const { overlap } = this.definition;
    const unfinished = this.#unfinished.list(one.dueMs - SETTLE_MS);
    if (overlap === 'allow' || (overlap === 'replace' ? runs : unfinished).length === 0) return false;
    const isCertain = this.#unfinished.list(one.dueMs + SETTLE_MS).some(({ atMs }) => atMs < one.dueMs - SETTLE_MS);
    // Runs that are skipped together get one reason, so a run that is queued behind a missed one may be missed too.
    const followsMissed = overlap === 'queue' && this.list('overdue').length > 0;
    if (!isCertain || followsMissed || overlap === 'replace' || one.isOptional) one.state = 'overdue';
    else {
      one.state = overlap === 'skip' ? 'overlap' : 'queued';
      this.overlaps[overlap === 'skip' ? 'skipped' : 'queued'] += 1;
    }
    return true;
  }

  /** Applies the overlap policy to the first request of a run. Returns what is wrong with it, if anything. */
  #applyOverlapPolicy({ nominalMs, dueMs, atMs }: ObservedRun): string | null {
    const { overlap, misfire } = this.definition;
    const unfinished = this.#unfinished.list(atMs);
    if (overlap === 'allow') return null;
    if (overlap !== 'replace' && unfinished.length > 0) return `overlap is ${overlap}, and a run is unfinished`;
    for (const one of this.list('queued')) {
      const isEarlier = one.nominalMs !== nominalMs && one.dueMs < dueMs;
      if (misfire === 'all' && isEarlier) return 'an earlier run is queued';
      if (misfire !== 'all' && one.dueMs > dueMs && one.dueMs < atMs - SETTLE_MS) return 'a later run is queued';
      if (isEarlier) one.state = 'overlap';
    }
    for (const run of overlap === 'replace' ? this.#unfinished.list(atMs - SETTLE_MS) : []) {
      const earlier = this.occurrences.get(run.nominalMs);
      Object.assign(earlier ?? {}, unfinished.includes(run) ? { state: 'replaced' } : { mayBeReplaced: true });
      this.alerts.removeSuccess(run.nominalMs, atMs);
      this.#unfinished.remove(run);
    }
    this.overlaps.replaced += unfinished.length;
    return null;
  }

  /** Gives up an occurrence that did not have to run. */
  #abandon(one: TrackedOccurrence): void {
    Object.assign(one, { state: 'excluded', isOptional: true });
    this.alerts.makeOptional(({ nominalMs }) => nominalMs === one.nominalMs);
    if (!this.hasReachedMaxRuns) this.alerts.remove(({ nominalMs }) => nominalMs === one.nominalMs);
  }

  #checkRun(run: ObservedRun, { delayMaxMs, backfillAtMs }: Step): void {
    const { executionId, nominalMs, dueMs, atMs, succeedsAtMs } = run;
    const isBackfill = backfillAtMs !== null && dueMs <= backfillAtMs;
    const known = this.occurrences.get(nominalMs);
    const state = succeedsAtMs === null ? 'failed' : 'succeeded';
    const fail = (what: string) =>
      this.violations.push(`${what}: ${formatTime(nominalMs)} sent at ${formatTime(atMs)}`);
    const overlapFault = known !== undefined && wasSent(known) ? null : this.#applyOverlapPolicy(run);
    if (overlapFault !== null) fail(overlapFault);
    this.#unfinished.recordRequest(run);
    if (succeedsAtMs !== null) this.alerts.recordSuccess({ nominalMs, dueMs, endsAtMs: succeedsAtMs });
    if (known !== undefined && wasSent(known)) {
      // A request that was in flight during a crash is redelivered with the same id.
      if (known.executionId !== executionId || isBackfill || known.state === 'replaced') fail('doubled');
      return;
    }
    const planned = isBackfill ? this.#defined.get(nominalMs) : known;
    if (planned === undefined) return void fail('no such occurrence');
    if (!isBackfill && known?.isOvertaken) this.#exemptions.record('overtakenRunIsRestored');
    if (known?.isRevised) this.#expect({ ...known, isOptional: true }, dueMs);
    if (!isBackfill) {
      if (this.isPaused || this.hasReachedMaxRuns) fail('the task is paused or has reached max_runs');
      else if (known?.state === 'pending' && Math.abs(atMs - known.dueMs) > delayMaxMs)
        fail(`not at its due time ${formatTime(known.dueMs)}`);
      else if (!['pending', 'queued', 'overdue'].includes(known?.state ?? '') && !isPresumedUnsent(known))
        fail(`already recorded as ${known?.state}`);
      if (this.definition.max_runs !== null && known?.isUncounted !== true) this.countedRuns += 1;
    }
    const sent = { ...planned, dueMs, state, isOptional: false, executionId } as const;
    this.occurrences.set(nominalMs, Object.assign(known ?? sent, sent));
  }

  /** Checks that a finished backfill has sent every occurrence in its range that was recorded as not sent. */
  checkBackfill(fromMs: number, toMs: number): void {
    for (const { nominalMs, state } of this.list('missed', 'overlap', 'calendar_changed', 'paused', 'skipped')) {
      const dueMs = this.#defined.get(nominalMs)?.dueMs ?? Infinity;
      // A run's id contains its due time, so no second occurrence can use that time.
      const isTaken = this.list(...SENT).some((sent) => sent.dueMs === dueMs);
      if (fromMs <= dueMs && dueMs < toMs && !this.#exemptions.excuse('dueTimeIsUsedOnce', isTaken))
        this.violations.push(`backfill omitted ${formatTime(nominalMs)} (${state})`);
    }
  }

  /** Compares the task's new entries in /v1/missed with the occurrences that were not sent. */
  checkMissed(spans: readonly MissedSpan[], nowMs: number): void {
    const find = (dueMs: number) =>
      spans.find(({ fromMs, throughMs }) => fromMs - AT_ONCE_MS < dueMs && dueMs <= throughMs);
    const lastSentMs = this.list(...SENT).at(-1)?.dueMs ?? 0;
    for (const one of this.list('calendar_changed'))
      if (!one.isOptional && !this.isPaused && !one.isListed) {
        one.isListed = find(one.dueMs) !== undefined;
        if (!one.isListed) this.violations.push(`/v1/missed omits ${formatTime(one.nominalMs)}`);
      }
    for (const one of this.list('overdue')) {
      // A missed run waits for the end of the days off, but only a preclaimed one waits beyond a later run.
      const isOver =
        (one.dueMs < lastSentMs && !one.isPreclaimed) ||
        (nowMs >= this.#horizon.endMs && one.dueMs < nowMs - 7 * DAY_MS);
      const listed = find(one.dueMs);
      if (one.isRevised || one.isOptional) one.state = isOver ? 'unsent' : 'overdue';
      else if (listed !== undefined) one.state = listed.reason === 'overlap' ? 'overlap' : 'missed';
      else if (isOver && one.mayBeReplaced) {
        // It was cancelled before its request, and counts as a run.
        one.state = 'replaced';
        if (this.definition.max_runs !== null) this.countedRuns += 1;
      } else if (isOver) this.violations.push(`lost ${formatTime(one.nominalMs)} in an outage`);
    }
  }
}

/** The fields that determine the planned times. No interval uses `dst`, and an exact one uses its zone only for days off. */
function listDayFields(definition: Definition): readonly unknown[] {
  const { schedule, timezone, dst, except, otherwise, workdays, starts_at, ends_at } = definition;
  const usesZone = !isExactInterval(definition) || except !== null;
  const zone = [usesZone ? timezone : null, isInterval(definition) ? null : dst];
  return [schedule, ...zone, except, otherwise, workdays, starts_at, ends_at];
}

const hasSameDays = (one: Definition, other: Definition): boolean =>
  JSON.stringify(listDayFields(one)) === JSON.stringify(listDayFields(other));
