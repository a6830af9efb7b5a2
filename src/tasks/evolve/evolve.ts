import { produce } from 'immer';
import type { TaskLifecycleEvent } from '../../../machines/task.ts';
import { invariant } from '../../base/invariant.ts';
import type { Schedule } from '../../schedule/types.ts';
import { archiveCallback, dropPlaintextSecrets, trimCallbackHistory } from '../callbacks/callback-history.ts';
import { applySettingEvent } from '../cluster/settings.ts';
import { type CommandId, formatCommandResultKey, type Idempotency, NO_TASK } from '../decide/command.ts';
import type { EntityStore, IdempotencyRecord } from '../entities.ts';
import { type Execution, nominalMsOf } from '../execution.ts';
import { returnCancelledClaim } from '../jobs/cancelled-claims.ts';
import { deleteLedgerPages, openLedger, type StoredOutcome } from '../ledger/ledger.ts';
import { canTransitionTask, transitionTask } from '../lifecycle.ts';
import { COMMAND_RESULT_RETENTION_MS, IDEMPOTENCY_KEY_RETENTION_MS, TASK_HISTORY_RECORDS_MAX } from '../limits.ts';
import { FEATURE_LEVELS } from '../log/entry-version.ts';
import { getNamespacedKey, type NamespacedKey } from '../namespaced-key.ts';
import {
  clearKeyFailure,
  inheritFailureNotification,
  mustFailIfReplaced,
  recordKeyFailure,
  sharesFailureNotification,
} from '../notifications/failing-keys.ts';
import { storeSuccessDeadline } from '../notifications/monitored-tasks.ts';
import { addBackfill, recordBackfilledSpan, removeBackfill } from '../occurrences/backfill.ts';
import { recordClockJump } from '../occurrences/clock-jumps.ts';
import { mayCalendarAddRuns, pruneSentEarlySpans } from '../occurrences/due-times.ts';
import { advanceRunConversion } from '../retention/run-conversion.ts';
import {
  applyObservedOutages,
  applyTargetChanges,
  findOutageSkipRecord,
  recordBacklogNotified,
} from '../retries/recorded-outages.ts';
import { isFutureRun } from '../runs/preclaim.ts';
import { recordDequeue } from '../runs/start-deadline.ts';
import { getCurrentRun, isLaterTaskId, type Task, type TaskId, type TaskRecord } from '../task.ts';
import { assignTaskKey, encodeTaskKeyRowKey, savePurgedRunCount } from '../task-key.ts';
import type {
  AttemptResult,
  DueTimesSkipped,
  ExecutionSucceeded,
  TaskEvent,
  TaskReplanned,
  TaskUpdated,
  WorkerField,
} from './event.ts';
import {
  appendClusterRecord,
  recordMembers,
  recordNodeStart,
  recordOperationEnd,
  recordOperationRequest,
} from './evolve-cluster.ts';
import {
  beginExecution,
  cancelExecution,
  claimAttempt,
  closeExecution,
  correctExecutionTimes,
  endAttempt,
  isEnded,
  markJobRunning,
  markPreclaimDue,
  recordWaits,
  recordWorker,
  requestExecution,
  requeueExecution,
  resetForRetry,
} from './evolve-execution.ts';
import {
  applyOccurrencePlan,
  consumeBackfilled,
  consumeClaimed,
  consumeOccurrences,
  labelOverdue,
  outcomeOfRun,
  outcomeOfSkip,
  pruneCarried,
  recordExpressionChange,
  recordRunEnd,
  recordUnsent,
  rewindOccurrences,
} from './evolve-occurrences.ts';
import { createTask } from './new-task.ts';

/**
 * Applies one event to the state. The result depends only on the arguments, not on a clock, randomness or time zones
 * (invariant I3). It is called once per event, in log order (invariant I4). `version` is the entry version.
 */
export function evolve(state: EntityStore, event: TaskEvent, by: string, atMs: number, version: number): void {
  const hasOccurrences = version >= FEATURE_LEVELS.occurrences;
  switch (event.type) {
    case 'TaskCreated': {
      const task = createTask(event, by, atMs);
      state.addTask(task);
      state.putMeta({ ...state.meta(), lastTaskId: event.taskId });
      if (event.idempotency !== undefined) state.putKey(toRecord(event.idempotency, event.taskId, atMs, version));
      const key = getNamespacedKey(event.definition);
      if (key === null) return;
      // The store rebuilds an added task from its event, so what the task inherits needs a write of its own.
      const inherited = inheritFailureNotification(task, () => findKeyHolder(state, key), version);
      if (inherited !== task) state.putTask(inherited);
      assignTaskKey(state, key, event.taskId, version);
      return;
    }
    case 'TaskUpdated': {
      const { taskId, definition, nextAtMs, changed, keepsSent } = event;
      const task = requireTask(state, taskId);
      const [key, before] = [getNamespacedKey(definition), getNamespacedKey(task.definition)];
      if (key !== before) {
        // An updated task always holds its key. For a completed task, a precondition guarantees that.
        if (before !== null) state.removeKey(encodeTaskKeyRowKey(before));
        if (key !== null) assignTaskKey(state, key, taskId, version);
      }
      const isReopened = task.finishedAtMs !== null && nextAtMs !== null;
      const change = { type: event.type, by, atMs, definition, nextAtMs, changed, keepsSent };
      const commanded = applyTaskCommand(task, isReopened ? 'REOPEN' : 'UPDATE', change);
      const updated = hasOccurrences ? applyUpdateToOccurrences(state, commanded, task, event, atMs) : commanded;
      // If the job API has made the update, `JobEnqueued` follows.
      const { trace: _, isEnqueued: _isEnqueued, ...untraced } = updated;
      const trace = event.trace ?? (definition.schedule.kind === 'once' ? task.trace : undefined);
      const traced = trace === undefined ? untraced : { ...untraced, trace };
      state.putTask(isReopened ? { ...traced, finishedAtMs: null } : traced);
      // The next failure triggers a new notification, because the user wants to know whether the change helped. A job
      // with a key is different, because every call updates it.
      if (!sharesFailureNotification(task, updated, version))
        clearFailureNotified(state, taskId, version >= FEATURE_LEVELS.calendars);
      return;
    }
    case 'JobEnqueued': {
      const { taskId, memory, idempotency } = event;
      const task = requireTask(state, taskId);
      const mayExpire = version >= FEATURE_LEVELS.jobRetention;
      state.putTask({ ...task, memory, ...(mayExpire && { isEnqueued: true }) });
      const receipt = mayExpire ? { receipt: { run: getCurrentRun(task), isDuplicate: false } } : {};
      if (idempotency !== undefined) state.putKey({ ...toRecord(idempotency, taskId, atMs, version), ...receipt });
      return;
    }
    case 'ReceiptStored': {
      const { taskId, receipt = { run: getCurrentRun(requireTask(state, taskId)), isDuplicate: false } } = event;
      for (const record of event.records) state.putKey({ ...toRecord(record, taskId, atMs, version), receipt });
      return;
    }
    case 'TaskPaused':
      state.putTask(
        applyTaskCommand(requireTask(state, event.taskId), 'PAUSE', {
          type: event.reason === 'gone' ? 'TaskPausedAsGone' : 'TaskPaused',
          by,
          atMs,
        }),
      );
      return;
    case 'TaskResumed': {
      const { nextAtMs, unsent = [] } = event;
      const paused = requireTask(state, event.taskId);
      const task = applyTaskCommand(paused, 'RESUME', {
        type: event.type,
        by,
        atMs,
        nextAtMs,
      });
      const consumed = unsent.length === 0 ? task : pruneCarried(consumeOccurrences(task, unsent, atMs));
      state.putTask(hasOccurrences ? recordUnsent(state, consumed, labelOverdue(paused, unsent), atMs) : task);
      return;
    }
    case 'TaskCancelled': {
      let task = requireTask(state, event.taskId);
      for (const run of task.openRuns) {
        const execution = cancelExecution(requireRun(state, task.taskId, run), atMs, version);
        state.putExecution(execution);
        if (hasOccurrences) task = recordRunEnd(state, task, execution, 'cancelled', atMs);
      }
      if (hasOccurrences) task = recordUnsent(state, task, labelOverdue(task, event.unsent ?? []), atMs);
      state.putTask(pruneCarried(applyTaskCommand(task, 'CANCEL', { type: event.type, by, atMs })));
      return;
    }
    case 'ExecutionRequested': {
      const task = requireTask(state, event.taskId);
      assertNextRun(task, event.run);
      state.putExecution(addShift(requestExecution(task, event, atMs), event, version));
      const { run, backfill, idempotency } = event;
      const opened = addOpenRun(task, run, null);
      state.putTask(backfill === undefined ? opened : addBackfill(opened, run, backfill.scheduledAtMs, backfill));
      if (idempotency !== undefined) state.putKey(toRecord(idempotency, task.taskId, atMs, version));
      return;
    }
    case 'ExecutionRevived': {
      const task = requireTask(state, event.taskId);
      const execution = resetForRetry(requireRun(state, event.taskId, event.run), atMs, version);
      const hadEnded = !task.openRuns.includes(event.run);
      state.putExecution(hadEnded && hasOccurrences ? { ...execution, isRepeat: true } : execution);
      if (hadEnded) state.putTask(reopenRun(task, event.run));
      return;
    }
    case 'RunsReplaced':
      for (const run of event.runs) {
        const execution = requireRun(state, event.taskId, run);
        // The leader fails a waiting run that stays open, because only it can create the notification.
        if (execution.state === 'waiting' && !mustFailIfReplaced(requireTask(state, event.taskId), execution, atMs))
          endRun(state, cancelExecution(execution, atMs, version), atMs, version);
        else state.putExecution({ ...execution, isReplaced: true });
      }
      return;
    case 'DueTimeHurried':
      // The event only concerns the leader, which keeps the queue of waiting runs.
      return;
    case 'SuccessExpected':
      storeSuccessDeadline(state, event, version);
      return;
    case 'SuccessMissed': {
      const task = requireTask(state, event.taskId);
      const records = [...buildTaskHistory(task), { atMs, type: event.type, by }].slice(-TASK_HISTORY_RECORDS_MAX);
      state.putTask({ ...task, records, ...(event.isTold === true ? { failureTold: true } : {}) });
      return;
    }
    case 'RunPutOff': {
      const { taskId, run, untilMs } = event;
      const task = requireTask(state, taskId);
      if (run !== undefined) state.putExecution({ ...requireRun(state, taskId, run), nextAttemptAtMs: untilMs });
      else if (task.nextAtMs !== null) state.putTask({ ...task, putOff: { dueAtMs: task.nextAtMs, untilMs } });
      return;
    }
    case 'DueTimesSkipped': {
      const task = requireTask(state, event.taskId);
      const { occurrences = [], dropped, ...plain } = event;
      if (!hasOccurrences) {
        state.putTask(recordSkip(task, plain, by, atMs));
        return;
      }
      const outcome = outcomeOfSkip(event, by);
      const recorded = recordUnsent(
        state,
        task,
        occurrences.map((span) => ({ ...span, outcome })),
        atMs,
      );
      // Runs that an edit skips are missed runs, unlike those that the client asked to skip.
      const skipped = recordSkip(recorded, event, event.reason === undefined ? by : 'schedule', atMs);
      const isConsumed = dropped === undefined && occurrences.length > 0;
      state.putTask(pruneCarried(isConsumed ? consumeOccurrences(skipped, occurrences, atMs) : skipped));
      return;
    }
    case 'ExecutionClaimed': {
      const task = requireTask(state, event.taskId);
      assertNextRun(task, event.run);
      const begun = beginExecution(task, { ...event, sender: event, atMs }, version);
      state.putExecution(recordWaits(addShift(begun, event, version), event, version), true);
      const opened = addOpenRun(task, event.run, event, version < FEATURE_LEVELS.preclaimState ? undefined : atMs);
      if (!hasOccurrences || task.definition.schedule.kind === 'once') state.putTask(opened);
      else state.putTask({ ...consumeClaimed(opened, event, atMs), ledger: openLedger(task, nominalMsOf(event)) });
      return;
    }
    case 'ExecutionFellDue':
      state.putExecution(markPreclaimDue(requireRun(state, event.taskId, event.run)));
      return;
    case 'AttemptClaimed': {
      const task = requireTask(state, event.taskId);
      const execution = requireRun(state, event.taskId, event.run);
      state.putExecution(recordWaits(claimAttempt(execution, task, event, atMs, version), event, version));
      if (execution.backfill === undefined) return;
      const ran = { fromMs: execution.backfill.sinceMs, throughMs: execution.scheduledAtMs };
      const opened =
        hasOccurrences && task.definition.schedule.kind !== 'once'
          ? { ...consumeBackfilled(task, execution, atMs), ledger: openLedger(task) }
          : task;
      state.putTask(recordBackfilledSpan(removeBackfill(opened, event.run), ran, version));
      return;
    }
    case 'ExecutionSucceeded': {
      const { output } = event;
      const ended = endAttempt(requireReportedRun(state, event, version), event, 'SUCCEED', atMs);
      endRun(state, output === undefined ? ended : { ...ended, output }, atMs, version);
      clearFailureNotified(state, event.taskId, false);
      if (version >= FEATURE_LEVELS.calendars) recordSuccess(state, event);
      return;
    }
    case 'ExecutionFailed':
      endRun(state, endAttempt(requireReportedRun(state, event, version), event, 'FAIL', atMs), atMs, version);
      if (event.isTold === true) state.putTask({ ...requireTask(state, event.taskId), failureTold: true });
      return;
    case 'AttemptFailed': {
      state.putExecution(endAttempt(requireReportedRun(state, event, version), event, 'RETRY', event.nextAttemptAtMs));
      const task = requireTask(state, event.taskId);
      const failing = recordKeyFailure(task, atMs, version);
      if (failing !== task) state.putTask(failing);
      return;
    }
    case 'ExecutionDoubted':
      endRun(
        state,
        closeExecution(requireReportedRun(state, event, version), 'DOUBT', event.error, atMs),
        atMs,
        version,
      );
      if (event.isTold === true) state.putTask({ ...requireTask(state, event.taskId), failureTold: true });
      return;
    case 'JobAwaited':
      state.putExecution(markJobRunning(requireReportedRun(state, event, version), event, atMs));
      return;
    case 'AttemptLost':
    case 'AttemptWithheld':
      state.putExecution(requeueExecution(requireReportedRun(state, event, version), event, atMs, version));
      return;
    case 'CancelledClaimReturned': {
      // The run may have been pruned since the decision.
      const execution = state.execution(event.taskId, event.run);
      if (execution !== undefined) state.putExecution(returnCancelledClaim(execution));
      return;
    }
    case 'ExecutionsWithdrawn': {
      const transition = event.isSkipped === true ? 'SKIP' : 'CANCEL';
      // A skip has its own event, and an update plans the run again.
      const isRecorded = event.isSkipped !== true && event.takenThroughMs === null;
      const outcome = !isRecorded ? null : by === 'schedule' ? 'replaced' : 'paused';
      for (const run of event.runs) {
        const open = requireRun(state, event.taskId, run);
        // The leader has taken back the claim of a future run before it withdraws the run (`recallPreclaims`).
        const isDue = isRecorded && (open.isReplaced === true || !isFutureRun(open, atMs));
        const ended = isDue ? cancelExecution(open, atMs, version) : closeExecution(open, transition, null, atMs);
        endRun(state, ended, atMs, version, ended.mayBeSent && outcome === 'paused' ? 'cancelled' : outcome);
      }
      if (event.takenThroughMs !== null)
        state.putTask(rewindLastScheduled(requireTask(state, event.taskId), event.takenThroughMs));
      if (event.isSkipped === true)
        state.putTask(decrementScheduledRuns(requireTask(state, event.taskId), event.runs.length));
      return;
    }
    case 'ClockJumped':
      state.putMeta(recordClockJump(state.meta(), event));
      return;
    case 'TaskReplanned': {
      const { taskId, setRight } = event;
      const shownMs = state.meta().setBack?.fromMs ?? 0;
      for (const run of setRight?.runs ?? []) {
        // The execution may have been deleted since the decision was made.
        const execution = state.execution(taskId, run);
        if (execution !== undefined)
          state.putExecution(correctExecutionTimes(execution, setRight?.byMs ?? 0, shownMs, atMs));
      }
      const task = requireTask(state, taskId);
      const rewound = setRight === undefined ? task : rewindOccurrences(task, setRight.takenThroughMs);
      const moved = replan(rewound, event, by, atMs);
      const planned = pruneCarried(
        hasOccurrences && event.plan !== undefined ? applyOccurrencePlan(moved, event.plan) : moved,
      );
      // A calendar change may have removed all remaining due times. A paused task is left for the client to decide.
      state.putTask(
        setRight === undefined && planned.state === 'scheduled' ? finishIfDone(planned, atMs, false) : planned,
      );
      return;
    }
    case 'TasksLookedThrough': {
      const { setBack, ...meta } = state.meta();
      const isOver = setBack !== undefined && (setBack.isOver || setBack.toMs === event.setBackToMs);
      state.putMeta({
        ...meta,
        tzdata: event.tzdata,
        ...(setBack === undefined ? {} : { setBack: { ...setBack, isOver } }),
      });
      return;
    }
    case 'LeaderElected': {
      const { type: _, ...election } = event;
      state.putMeta(appendClusterRecord(state.meta(), { type: 'leader', atMs, ...election }));
      return;
    }
    case 'MembersRecorded':
      state.putMeta(recordMembers(state.meta(), event, atMs));
      return;
    case 'NodeStarted': {
      const current = state.meta();
      const meta = event.isRecorded === true ? recordNodeStart(current, event.nodeId, atMs) : current;
      const { instance, incarnation } = event;
      state.putMeta({
        ...meta,
        nodes: { ...meta.nodes, [event.nodeId]: { instance, incarnation, startedAtMs: atMs } },
      });
      return;
    }
    case 'HistoryPruned': {
      const task = requireTask(state, event.taskId);
      // A run may have been retried since the decision was made. It is retained, and checked again after it ends.
      const revived = event.runs.filter((run) => task.openRuns.includes(run));
      for (const run of event.runs) if (!revived.includes(run)) state.removeExecution(event.taskId, run);
      state.putTask(pruneRuns(task, Math.min(event.throughRun, ...revived.map((run) => run - 1))));
      return;
    }
    case 'TaskRemoved': {
      const task = hasOccurrences ? state.task(event.taskId) : undefined;
      if (task !== undefined) deleteLedgerPages(state, task);
      for (const run of event.runs) state.removeExecution(event.taskId, run);
      state.removeTask(event.taskId);
      return;
    }
    case 'RunsConverted':
      state.putMeta(advanceRunConversion(state.meta(), event.throughTaskId));
      return;
    case 'RunsRemembered':
      savePurgedRunCount(state, event);
      return;
    case 'IdempotencyKeysExpired':
      for (const key of event.keys) state.removeKey(key);
      return;
    case 'CommandDone':
      storeCommandResult(state, event.commandId, event.taskId, atMs, event.recordedResponse ?? event.version);
      // The event can reserve a range of ids for tasks that are created later.
      if (isLaterTaskId(event.taskId, state.meta().lastTaskId))
        state.putMeta({ ...state.meta(), lastTaskId: event.taskId });
      return;
    case 'OperationRequested':
      state.putMeta(recordOperationRequest(state.meta(), event, by, atMs));
      storeCommandResult(state, event.requestId, NO_TASK, atMs);
      return;
    case 'OperationEnded':
      state.putMeta(recordOperationEnd(state.meta(), event, atMs));
      return;
    case 'ReportKeyChosen': {
      const { reportKey = event.reportKey, ...meta } = state.meta();
      state.putMeta({ ...meta, reportKey });
      return;
    }
    case 'TargetsChanged':
      state.putMeta(applyTargetChanges(state.meta(), event));
      return;
    case 'OutagesObserved':
      state.putMeta(applyObservedOutages(state.meta(), event));
      return;
    case 'ProblemsChanged':
      state.putMeta({ ...state.meta(), problems: event.problems });
      return;
    case 'WaitingTold':
      state.putMeta(recordBacklogNotified(state.meta(), event));
      return;
    default:
      state.putMeta(applySettingEvent(state.meta(), event, by, atMs));
  }
}

function toRecord(idempotency: Idempotency, taskId: TaskId, atMs: number, version: number): IdempotencyRecord {
  const { key, fingerprint, isGenerated } = idempotency;
  // An older member ignores `isGenerated`, and all members must store the same expiry.
  const isBrief = isGenerated === true && version >= FEATURE_LEVELS.jobRetention;
  const retentionMs = isBrief ? COMMAND_RESULT_RETENTION_MS : IDEMPOTENCY_KEY_RETENTION_MS;
  return { key, fingerprint, taskId, expiresAtMs: atMs + retentionMs };
}

function storeCommandResult(
  state: EntityStore,
  commandId: CommandId,
  taskId: TaskId,
  atMs: number,
  result?: number | string,
): void {
  const expiresAtMs = atMs + COMMAND_RESULT_RETENTION_MS;
  // Only clients' idempotency keys need a fingerprint, so the field can store the version or the response here.
  const fingerprint = String(result ?? '');
  state.putKey({ key: formatCommandResultKey(commandId), fingerprint, taskId, expiresAtMs });
}

/** Returns the task version that a stored command result created, or null if no version was stored. */
export const parseResultTaskVersion = ({ fingerprint }: IdempotencyRecord): number | null =>
  fingerprint === '' ? null : Number(fingerprint);

function assertNextRun(task: Task, run: number): void {
  invariant(run === task.runCount + 1, 'I4', `run ${run} of task ${task.taskId} does not follow run ${task.runCount}`);
}

/**
 * Records the time of the last success. Recurring callbacks pass it to the target, which can then process only newer
 * data.
 */
function recordSuccess(state: EntityStore, { taskId, startedAtMs }: ExecutionSucceeded): void {
  const task = requireTask(state, taskId);
  if (task.definition.schedule.kind === 'once' || startedAtMs <= (task.lastSuccessMs ?? 0)) return;
  state.putTask({ ...task, lastSuccessMs: startedAtMs });
}

function clearFailureNotified(state: EntityStore, taskId: TaskId, recoveryOwed: boolean): void {
  const task = requireTask(state, taskId);
  if (task.failureTold === undefined && task.recoveryOwed === undefined) return;
  const { failureTold: _, recoveryOwed: _owed, ...rest } = task;
  state.putTask(recoveryOwed ? { ...rest, recoveryOwed } : rest);
}

const addShift = (execution: Execution, { shiftMs }: Pick<Execution, 'shiftMs'>, version: number): Execution =>
  shiftMs === undefined || version < FEATURE_LEVELS.occurrences ? execution : { ...execution, shiftMs };

function applyUpdateToOccurrences(
  state: EntityStore,
  task: Task,
  before: Task,
  event: TaskUpdated,
  atMs: number,
): Task {
  const recorded = recordUnsent(state, task, labelOverdue(before, event.unsent ?? []), atMs);
  const planned = event.plan === undefined ? recorded : applyOccurrencePlan(recorded, event.plan);
  return recordExpressionChange(pruneCarried(planned), before.definition.schedule, atMs);
}

/** Stores a run that has ended. `outcome` is null if the ledger gets the outcome from another event. */
function endRun(
  state: EntityStore,
  execution: Execution,
  atMs: number,
  version: number,
  outcome: StoredOutcome | null = outcomeOfRun(execution),
): void {
  invariant(isEnded(execution), 'I7', `run ${execution.run} of task ${execution.taskId} has not ended`);
  state.putExecution(execution);
  const closed = closeRun(requireTask(state, execution.taskId), execution.run, atMs, version);
  const task = recordDequeue(clearKeyFailure(closed, execution), execution, atMs);
  const isRecorded = outcome !== null && version >= FEATURE_LEVELS.occurrences;
  state.putTask(isRecorded ? recordRunEnd(state, task, execution, outcome, atMs) : task);
}

/** The precondition `task-key-is-free` has loaded both rows. */
function findKeyHolder(state: EntityStore, key: NamespacedKey): Task | undefined {
  const row = state.key(encodeTaskKeyRowKey(key));
  return row && state.task(row.taskId);
}

function requireTask(state: EntityStore, taskId: TaskId): Task {
  const task = state.task(taskId);
  invariant(task !== undefined, 'I4', `an event names task ${taskId}, which does not exist`);
  return task;
}

function requireRun(state: EntityStore, taskId: TaskId, run: number): Execution {
  const execution = state.execution(taskId, run);
  invariant(execution !== undefined, 'I4', `an event names run ${run} of task ${taskId}, which does not exist`);
  return execution;
}

/**
 * State transitions of a single task. Every new state comes from the transition table of the task machine. Code that
 * executes for every run, or for each task of a bulk change, copies objects directly: Immer costs 5 µs and 4 KB of
 * garbage per run (decision 0019), and much more for a task that was read from disk, because it deep-freezes the task.
 */

const createCompletionRecord = (atMs: number): TaskRecord => ({ atMs, type: 'TaskCompleted', by: 'schedule' });

/**
 * Returns the task's history. The completion record is synthesized here, and is only stored if the task runs again.
 * Otherwise the last run of every task would rewrite its whole definition.
 */
export function buildTaskHistory({ state, finishedAtMs, records }: Task): readonly TaskRecord[] {
  if (state !== 'completed' || finishedAtMs === null) return records;
  const isStored = records.some(({ type, atMs }) => type === 'TaskCompleted' && atMs === finishedAtMs);
  return isStored ? records : [...records, createCompletionRecord(finishedAtMs)].slice(-TASK_HISTORY_RECORDS_MAX);
}

/** Applies a client command to a task: performs the transition, increments the version, and adds a history record. */
export function applyTaskCommand(
  task: Task,
  transition: TaskLifecycleEvent['type'],
  change: {
    type: string;
    by: string;
    atMs: number;
    nextAtMs?: number | null;
    definition?: TaskUpdated['definition'];
    changed?: TaskUpdated['changed'];
    keepsSent?: TaskUpdated['keepsSent'];
  },
): Task {
  const { type, by, atMs, nextAtMs = task.nextAtMs, definition = task.definition, changed, keepsSent } = change;
  const sent = keepsSent === true ? archiveCallback(task, definition.callback) : undefined;
  const earlier = sent === undefined ? task.records : dropPlaintextSecrets(task.records, definition.callback);
  const record: TaskRecord = {
    atMs,
    type,
    by,
    ...(changed === undefined
      ? {}
      : { changed, ...previousScheduleFields(task.definition.schedule, definition.schedule) }),
    ...(sent === undefined ? {} : { sent }),
  };
  const { putOff: _, ...unchanged } = task;
  const updated: Task = {
    ...unchanged,
    definition,
    state: transitionTask(task.state, transition),
    version: task.version + 1,
    updatedAtMs: atMs,
    nextAtMs,
    records: trimCallbackHistory([...earlier, record].slice(-TASK_HISTORY_RECORDS_MAX)),
  };
  if (transition !== 'CANCEL') return updated;
  const { backfills: _backfills, ...rest } = updated;
  return { ...rest, nextAtMs: null, openRuns: [], finishedAtMs: atMs };
}

/**
 * Returns the previous schedule and time zone for a history record, if they changed. Other fields are not retained,
 * because they may be long or contain secrets.
 */
function previousScheduleFields(old: Schedule, next: Schedule): Pick<TaskRecord, 'before'> {
  const schedule = old.format === next.format ? {} : { schedule: old.format };
  const isMoved = old.kind === 'cron' && !(next.kind === 'cron' && next.timezone === old.timezone);
  const before = { ...schedule, ...(isMoved ? { timezone: old.timezone } : {}) };
  return Object.keys(before).length === 0 ? {} : { before };
}

/**
 * Adds an open run to the task. `passedMs` is the time up to which no due time can come up again. For a preclaimed run,
 * it is earlier than the run's due time.
 */
export function addOpenRun(
  task: Task,
  run: number,
  taken: { scheduledAtMs: number; nextAtMs: number | null } | null,
  passedMs = Number.POSITIVE_INFINITY,
): Task {
  const opened: Task = {
    ...task,
    state: transitionTask(task.state, 'FIRE'),
    runCount: run,
    openRuns: [...task.openRuns, run],
    records: buildTaskHistory(task),
    // A finished task that runs again is unfinished until that run ends.
    finishedAtMs: null,
  };
  if (taken === null) return opened;
  const counted = task.definition.maxRuns === undefined ? {} : { scheduledRuns: (task.scheduledRuns ?? 0) + 1 };
  const fired = { ...opened, ...counted, lastScheduledAtMs: taken.scheduledAtMs, nextAtMs: taken.nextAtMs };
  if ((fired.sentEarly ?? fired.putOff) === undefined) return fired;
  const { sentEarly, putOff: _, ...rest } = fired;
  return { ...rest, ...pruneSentEarlySpans(sentEarly, Math.min(taken.scheduledAtMs, passedMs)) };
}

/** Reopens a run that had ended. Retention checks the run again afterwards. */
const reopenRun = (task: Task, run: number): Task => ({
  ...task,
  state: transitionTask(task.state, 'FIRE'),
  openRuns: [...task.openRuns, run].sort((one, other) => one - other),
  prunedThroughRun: Math.min(task.prunedThroughRun, run - 1),
  records: buildTaskHistory(task),
  finishedAtMs: null,
});

/** Sets a new next due time. After a clock error, also corrects all timestamps that came from the wrong clock. */
function replan(task: Task, { type, nextAtMs, setRight }: TaskReplanned, by: string, atMs: number): Task {
  const record: TaskRecord = { atMs, type, by };
  const { putOff: _, ...unchanged } = task;
  const planned: Task = { ...unchanged, nextAtMs };
  const records = buildTaskHistory(task);
  // A calendar change has given the finished task due times again.
  const reopened =
    setRight === undefined && task.finishedAtMs !== null && nextAtMs !== null
      ? { ...planned, state: transitionTask(task.state, 'REOPEN'), finishedAtMs: null }
      : planned;
  if (setRight === undefined) return { ...reopened, records: [...records, record].slice(-TASK_HISTORY_RECORDS_MAX) };
  const { takenThroughMs, sentEarly, anchorMs } = setRight;
  const { sentEarly: _early, ...rest } = anchorMs === undefined ? planned : setIntervalAnchor(planned, anchorMs);
  const clampToNow = (ms: number): number => Math.min(ms, atMs);
  return {
    ...rest,
    createdAtMs: clampToNow(task.createdAtMs),
    updatedAtMs: clampToNow(task.updatedAtMs),
    finishedAtMs: task.finishedAtMs === null ? null : clampToNow(task.finishedAtMs),
    lastScheduledAtMs: task.lastScheduledAtMs === null ? null : Math.min(task.lastScheduledAtMs, takenThroughMs),
    ...(task.lastSuccessMs === undefined ? {} : { lastSuccessMs: clampToNow(task.lastSuccessMs) }),
    records: [
      ...records
        .flatMap((one) => trimSkipRecord(one, takenThroughMs))
        .map((one) => ({ ...one, atMs: clampToNow(one.atMs) })),
      record,
    ].slice(-TASK_HISTORY_RECORDS_MAX),
    ...pruneSentEarlySpans(sentEarly, 0),
  };
}

export function setIntervalAnchor(task: Task, anchorMs: number): Task {
  const { schedule, ...definition } = task.definition;
  return schedule.kind === 'every'
    ? { ...task, definition: { ...definition, schedule: { ...schedule, anchorMs } } }
    : task;
}

/** Trims a skip record to `afterMs`: skipped due times that are still in the future do not count as missed. */
function trimSkipRecord(record: TaskRecord, afterMs: number): readonly TaskRecord[] {
  const { fromMs, throughMs } = record;
  if (fromMs === undefined || throughMs === undefined || throughMs <= afterMs) return [record];
  return fromMs > afterMs ? [] : [{ ...record, throughMs: afterMs }];
}

/**
 * Removes an ended run from the task, and completes the task if it has no further due times or open runs. `version` is
 * the entry version: older members store the completion record immediately.
 */
function closeRun(task: Task, run: number, atMs: number, version: number): Task {
  const closed = removeBackfill({ ...task, openRuns: task.openRuns.filter((open) => open !== run) }, run);
  // A calendar change reopens a completed task as scheduled, which would undo the pause.
  if (task.state === 'paused' && version >= FEATURE_LEVELS.lastingPauses && mayCalendarAddRuns(task)) return closed;
  return finishIfDone(closed, atMs, version < FEATURE_LEVELS.runs);
}

function finishIfDone(task: Task, atMs: number, isStored: boolean): Task {
  if (task.nextAtMs !== null || task.openRuns.length > 0 || !canTransitionTask(task.state, 'FINISH')) return task;
  return {
    ...task,
    state: transitionTask(task.state, 'FINISH'),
    finishedAtMs: atMs,
    records: isStored ? [...task.records, createCompletionRecord(atMs)].slice(-TASK_HISTORY_RECORDS_MAX) : task.records,
  };
}

/** Records skipped due times in the task's history, where clients can see them. */
export function recordSkip(task: Task, skipped: DueTimesSkipped, by: string, atMs: number): Task {
  const { type, fromMs, throughMs, nextAtMs, reason, dropped, occurrences: [first] = [] } = skipped;
  const recorded = produce(task, (draft) => {
    const before = findOutageSkipRecord(skipped.awaySinceMs, task);
    if (before !== undefined) draft.records.splice(task.records.indexOf(before), 1);
    draft.records.push({
      atMs,
      type,
      by,
      fromMs: Math.min(fromMs, before?.fromMs ?? fromMs),
      throughMs: Math.max(throughMs, before?.throughMs ?? throughMs),
      ...(reason === undefined ? {} : { reason }),
      ...(dropped === undefined || first === undefined ? {} : { nominalMs: first.fromMs }),
      ...(dropped === 'excluded' ? { isExcluded: true } : {}),
    });
    if (draft.records.length > TASK_HISTORY_RECORDS_MAX) draft.records.shift();
    if (nextAtMs === undefined) return;
    draft.nextAtMs = nextAtMs;
    if (throughMs <= atMs) draft.lastScheduledAtMs = Math.max(task.lastScheduledAtMs ?? throughMs, throughMs);
    // A client is skipping a future run. It stays skipped regardless of later changes to the task.
    else draft.sentEarly = [...(task.sentEarly ?? []), { fromMs, throughMs }].sort((a, b) => a.fromMs - b.fromMs);
  });
  return nextAtMs === null ? finishIfDone(recorded, atMs, true) : recorded;
}

/** Skipped runs do not count towards `max_runs`. */
const decrementScheduledRuns = (task: Task, runs: number): Task =>
  task.scheduledRuns === undefined ? task : { ...task, scheduledRuns: Math.max(0, task.scheduledRuns - runs) };

/** Due times after `takenThroughMs` no longer count as used, because their claims were withdrawn. */
function rewindLastScheduled(task: Task, takenThroughMs: number): Task {
  return produce(task, (draft) => {
    draft.lastScheduledAtMs = Math.min(task.lastScheduledAtMs ?? takenThroughMs, takenThroughMs);
  });
}

function pruneRuns(task: Task, throughRun: number): Task {
  return produce(task, (draft) => {
    draft.prunedThroughRun = Math.max(task.prunedThroughRun, throughRun);
  });
}

/** Returns the run of an attempt's result, with the waits that the sender has reported. */
const requireReportedRun = (state: EntityStore, event: AttemptResult & WorkerField, version: number): Execution =>
  recordWorker(recordWaits(requireRun(state, event.taskId, event.run), event, version), event, version);
