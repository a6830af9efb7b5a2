import { MISFIRE_AFTER_MS } from '../../src/tasks/limits.ts';
import { checkLinearizable, type HistoryOperation } from '../sim/checks/linearizability.ts';
import { type TaskModelCall, type TaskModelState, taskModel } from '../sim/checks/task-model.ts';
import { type LedgerEntry, taskIdOf } from './ledger.ts';
import type { ReceivedCallback } from './sink.ts';

/**
 * The checker of the chaos test: compares the observed history with xcron's guarantees. It is pure, so that tests can
 * give it evidence that it must reject.
 */

/** The observations of a chaos test that the checker evaluates. */
export interface Evidence {
  readonly tasks: readonly LedgerEntry[];
  readonly callbacks: readonly ReceivedCallback[];
  /** Callbacks that were due up to this time must have been received. */
  readonly untilMs: number;
  /** The skipped due times by task ID, from the tasks' events. Contains only the tasks that were queried. */
  readonly skips: ReadonlyMap<string, readonly Skip[]>;
  /** The execution states of one-off tasks whose callback was never received, by task ID. */
  readonly unsent: ReadonlyMap<string, readonly string[]>;
  /** The due times whose run was still in progress when its task was cancelled or paused, by task ID. */
  readonly withdrawn: ReadonlyMap<string, ReadonlySet<number>>;
}

/** A range of due times that a misfire policy skipped, from the task's events. */
export interface Skip {
  readonly fromMs: number;
  readonly throughMs: number;
}

export type ViolationKind =
  | 'missing'
  | 'second id'
  | 'id of another'
  | 'attempt sent twice'
  | 'sent at most once, twice'
  | 'sent in silence'
  | 'sent early'
  | 'never due'
  | 'unknown task'
  | 'passed over in time'
  | 'key made two tasks'
  | 'not linearizable'
  | 'undecided';

export interface Finding {
  readonly fault: ViolationKind;
  readonly what: string;
  /** The task whose events may explain the finding. */
  readonly taskId?: string;
}

export interface CheckResult {
  readonly findings: readonly Finding[];
  readonly expected: number;
  readonly received: number;
  readonly repeatedSameId: number;
  /** The number of due times that are not checked, because the task was cancelled or paused around them. */
  readonly excused: number;
  /** The number of due times that the misfire policy skipped after downtime, as the task's events report. */
  readonly passedOver: number;
  /** The number of at-most-once callbacks whose node was lost while sending, and whose state is `unknown`. */
  readonly endedUnknown: number;
  readonly histories: number;
  readonly calls: number;
  /** The sorted delays from the due time to the first receipt. */
  readonly latenessMs: readonly number[];
  /** The callbacks with the longest delays, worst first. */
  readonly latest: readonly ReceivedCallback[];
}

/**
 * The message for a test in which no callback was expected, because no task could be created or all due times were
 * excused. Nothing is missing then, but the test proves nothing.
 */
export const INCONCLUSIVE_MESSAGE = 'the run proves nothing: no callback was expected';
export const isInconclusive = ({ expected }: CheckResult): boolean => expected === 0;

const SLOWEST_MAX = 5;

/**
 * All processes on one machine share its clock, so a callback cannot really arrive early. A slow read in this process
 * only makes it appear later.
 */
const EARLY_MS_MAX = 20;
/**
 * Cluster time is the median of the nodes' last reported clocks. On two busy cores, it lags this process's clock by up
 * to this much.
 */
const CLUSTER_TIME_BEHIND_MS_MAX = 250;
/** The tolerance between a due time and the clock reading that decided whether to skip it. */
const MISFIRE_SLACK_MS = 1_000;

export function checkGuarantees(evidence: Evidence): CheckResult {
  const findings: Finding[] = [];
  const addFinding = (fault: ViolationKind, what: string): void => void findings.push({ fault, what });
  const bySerial = new Map<number, ReceivedCallback[]>();
  for (const callback of evidence.callbacks) {
    const group = bySerial.get(callback.serial);
    if (group === undefined) bySerial.set(callback.serial, [callback]);
    else group.push(callback);
  }
  const counts = { expected: 0, received: 0, repeatedSameId: 0, excused: 0, passedOver: 0, endedUnknown: 0 };
  const latenessMs: number[] = [];
  const firsts: ReceivedCallback[] = [];
  let histories = 0;
  let calls = 0;

  for (const entry of evidence.tasks) {
    const callbacks = bySerial.get(entry.serial) ?? [];
    bySerial.delete(entry.serial);
    checkReceived(entry, callbacks);
    checkExpected(entry, callbacks);
    checkHistory(entry);
  }
  checkIds();
  for (const [serial, callbacks] of bySerial)
    addFinding('unknown task', `${callbacks.length} callbacks of number ${serial}`);

  /**
   * Checks that each webhook ID belongs to one task and one due time. Otherwise a target that deduplicates by ID would
   * drop a callback.
   */
  function checkIds(): void {
    const identityById = new Map<string, string>();
    for (const { webhookId, taskId, scheduledAtMs } of evidence.callbacks) {
      const identity = `task ${taskId} for ${iso(scheduledAtMs)}`;
      const known = identityById.get(webhookId) ?? identity;
      identityById.set(webhookId, known);
      if (known !== identity) addFinding('id of another', `${identity}: ${webhookId} was that of ${known}`);
    }
  }

  function checkReceived(entry: LedgerEntry, callbacks: readonly ReceivedCallback[]): void {
    const ids = new Set([...entry.taskIds, ...callbacks.map(({ taskId }) => taskId)]);
    if (ids.size > 1) addFinding('key made two tasks', `${entry.key}: ${[...ids].join(', ')}`);
    for (const [identity, deliveries] of groupBy(
      callbacks,
      ({ taskId, scheduledAtMs }) => `${taskId}@${scheduledAtMs}`,
    )) {
      const [first] = deliveries;
      if (first === undefined) continue;
      const subject = `task ${first.taskId} (${entry.kind} ${entry.serial}) for ${iso(first.scheduledAtMs)}`;
      counts.received += 1;
      counts.repeatedSameId += deliveries.length - 1;
      latenessMs.push(latenessOf(first));
      firsts.push(first);
      const webhookIds = new Set(deliveries.map(({ webhookId }) => webhookId));
      if (webhookIds.size > 1) addFinding('second id', `${subject}: ${[...webhookIds].join(', ')}`);
      const attempts = deliveries.map(({ attempt }) => attempt);
      if (new Set(attempts).size < attempts.length)
        addFinding('attempt sent twice', `${subject}: attempts ${attempts.join(', ')}`);
      if (entry.kind === 'once-at-most' && deliveries.length > 1)
        addFinding('sent at most once, twice', `${subject}: ${identity}`);
      if (first.receivedAtMs < first.scheduledAtMs - EARLY_MS_MAX) {
        addFinding('sent early', `${subject}: ${first.scheduledAtMs - first.receivedAtMs} ms`);
      }
      if (!isDue(entry, first.scheduledAtMs)) addFinding('never due', subject);
    }
    for (const { why, fromMs, untilMs } of entry.quietPeriods) {
      for (const { receivedAtMs, taskId, scheduledAtMs, attempt } of callbacks) {
        if (receivedAtMs <= fromMs || receivedAtMs >= untilMs) continue;
        const since = `${receivedAtMs - fromMs} ms after it had to be silent (${why} at ${iso(fromMs)})`;
        addFinding(
          'sent in silence',
          `task ${taskId} for ${iso(scheduledAtMs)}, attempt ${attempt}: received ${since}`,
        );
      }
    }
  }

  function checkExpected(entry: LedgerEntry, callbacks: readonly ReceivedCallback[]): void {
    const taskId = taskIdOf(entry);
    if (taskId === null || entry.firstDueMs === null || entry.kind === 'register') return;
    const received = new Set(callbacks.map(({ scheduledAtMs }) => scheduledAtMs));
    const lastDueMs = entry.kind === 'cron' ? evidence.untilMs : Math.min(entry.firstDueMs, evidence.untilMs);
    for (let dueMs = entry.firstDueMs; dueMs <= lastDueMs; dueMs += 1_000) {
      if (received.has(dueMs)) {
        counts.expected += 1;
        continue;
      }
      const isWithdrawn = entry.excused.length > 0 && evidence.withdrawn.get(taskId)?.has(dueMs) === true;
      if (isWithdrawn || entry.excused.some(({ fromMs, untilMs }) => fromMs <= dueMs && dueMs <= untilMs)) {
        counts.excused += 1;
        continue;
      }
      counts.expected += 1;
      const skip = evidence.skips.get(taskId)?.find(({ fromMs, throughMs }) => fromMs <= dueMs && dueMs <= throughMs);
      if (skip !== undefined) {
        counts.passedOver += 1;
        checkSkip(taskId, dueMs, callbacks);
      } else if (entry.kind === 'once-at-most' && evidence.unsent.get(taskId)?.includes('unknown') === true) {
        counts.endedUnknown += 1;
      } else {
        const states = evidence.unsent.get(taskId);
        const ended = states === undefined ? '' : `: ${states.join(', ')}`;
        findings.push({
          fault: 'missing',
          what: `task ${taskId} (${entry.kind} ${entry.serial}) for ${iso(dueMs)}${ended}`,
          taskId,
        });
      }
    }
  }

  /**
   * Checks that a due time was skipped only after the misfire threshold had passed in true time, regardless of the
   * nodes' clocks.
   */
  function checkSkip(taskId: string, dueMs: number, callbacks: readonly ReceivedCallback[]): void {
    const after = callbacks
      .filter(({ scheduledAtMs }) => scheduledAtMs > dueMs)
      .map(({ receivedAtMs }) => receivedAtMs);
    const resumedAfterMs = Math.min(...after) - dueMs;
    if (resumedAfterMs < MISFIRE_AFTER_MS - MISFIRE_SLACK_MS) {
      addFinding('passed over in time', `task ${taskId} for ${iso(dueMs)}: it went on ${resumedAfterMs} ms later`);
    }
  }

  function checkHistory({ history, serial }: LedgerEntry): void {
    if (history.length === 0) return;
    histories += 1;
    calls += history.length;
    const verdict = checkLinearizable(history, taskModel);
    if (verdict.kind === 'undecided')
      addFinding('undecided', `the history of number ${serial}, ${history.length} calls`);
    if (verdict.kind === 'contradiction') {
      addFinding('not linearizable', `number ${serial}: ${verdict.part.map(formatOperation).join('; ')}`);
    }
  }

  latenessMs.sort((a, b) => a - b);
  const latest = firsts.sort((a, b) => latenessOf(b) - latenessOf(a)).slice(0, SLOWEST_MAX);
  return { findings, ...counts, histories, calls, latenessMs, latest };
}

function isDue({ kind, requestedAtMs, firstDueMs }: LedgerEntry, scheduledAtMs: number): boolean {
  if (kind === 'register') return false;
  // The leader uses cluster time to decide what is due next.
  if (kind === 'cron')
    return scheduledAtMs >= requestedAtMs - CLUSTER_TIME_BEHIND_MS_MAX && scheduledAtMs % 1_000 === 0;
  // `firstDueMs` is null if the task was created but the client never received the response.
  return firstDueMs === null || scheduledAtMs === firstDueMs;
}

function groupBy<T>(items: readonly T[], keyOf: (item: T) => string): ReadonlyMap<string, readonly T[]> {
  const groups = new Map<string, T[]>();
  for (const item of items) {
    const group = groups.get(keyOf(item));
    if (group === undefined) groups.set(keyOf(item), [item]);
    else group.push(item);
  }
  return groups;
}

const latenessOf = ({ receivedAtMs, scheduledAtMs }: ReceivedCallback): number => receivedAtMs - scheduledAtMs;

export const describeLateCallback = (callback: ReceivedCallback): string =>
  `task ${callback.taskId} for ${iso(callback.scheduledAtMs)}, attempt ${callback.attempt}, ${latenessOf(callback)} ms late`;

const iso = (ms: number): string => new Date(ms).toISOString();

function formatOperation({ call, invokedAt, outcome }: HistoryOperation<TaskModelCall, TaskModelState>): string {
  const from = invokedAt.toFixed(1);
  return outcome.kind === 'ok'
    ? `${call} ${from}–${outcome.returnedAt.toFixed(1)} → ${outcome.result}`
    : `${call} ${from} → ${outcome.kind}`;
}
