import { produce } from 'immer';
import type { TaskLifecycleEvent } from '../../machines/task.ts';
import { invariant, unreachable } from '../invariant.ts';
import type { Schedule } from '../schedule/types.ts';
import { withBackfill, withBackfilled, withoutBackfill } from './backfill.ts';
import { withJump } from './clock-jumps.ts';
import type { ClusterRecord } from './cluster-history.ts';
import { type CommandId, keyOfCommand } from './command.ts';
import { sentAfter } from './due-times.ts';
import type { Entities, IdempotencyRecord, StateMeta } from './entities.ts';
import { DAYS_OFF_LEVEL, HELD_LEVEL, RUNS_LEVEL } from './entry-version.ts';
import type {
  DueTimesSkipped,
  ExecutionSucceeded,
  MembersRecorded,
  OperationEnded,
  OperationRequested,
  TaskEvent,
  TaskReplanned,
  TaskUpdated,
} from './event.ts';
import {
  awaitJob,
  beginExecution,
  claimAttempt,
  closeExecution,
  endAttempt,
  fallDue,
  isEnded,
  reopen,
  requestExecution,
  reviveExecution,
  setExecutionRight,
} from './evolve-execution.ts';
import type { Execution } from './execution.ts';
import { mayMoveTask, moveTask } from './lifecycle.ts';
import {
  CLUSTER_RECORDS_KEPT,
  COMMAND_RESULTS_KEPT_MS,
  IDEMPOTENCY_KEYS_KEPT_MS,
  OPERATIONS_KEPT,
  TASK_RECORDS_KEPT,
} from './limits.ts';
import { withCalendar, withCalendarFollowed, withHealthCheck, withLimit, withTarget } from './named-limits.ts';
import { createTask } from './new-task.ts';
import type { OperationRecord } from './operation.ts';
import { formerCallback, withFewCallbacks, withoutOpenSecrets } from './sent-then.ts';
import { isLaterTaskId, type Task, type TaskId, type TaskRecord } from './task.ts';
import { giveTaskKey, rememberRuns, rowOfTaskKey } from './task-key.ts';
import { withToken } from './tokens.ts';
import { missedIn, withOutages, withWaitingTold } from './told-outages.ts';
import { expectSuccess } from './watched-tasks.ts';
import { wholeKeyOf } from './whole-key.ts';

/**
 * Applies one event to the state. The result only depends on the arguments, without clock, randomness or time zones
 * (I3). It is called once for each event, in the order of the log (I4). `version` is that of the entry.
 */
export function evolve(state: Entities, event: TaskEvent, by: string, atMs: number, version: number): void {
  switch (event.type) {
    case 'TaskCreated': {
      state.addTask(createTask(event, by, atMs));
      state.putMeta({ ...state.meta(), lastTaskId: event.taskId });
      if (event.idempotency !== undefined) {
        state.putKey({ ...event.idempotency, taskId: event.taskId, expiresAtMs: atMs + IDEMPOTENCY_KEYS_KEPT_MS });
      }
      const key = wholeKeyOf(event.definition);
      if (key !== null) giveTaskKey(state, key, event.taskId);
      return;
    }
    case 'TaskUpdated': {
      const { taskId, definition, nextAtMs, changed, keepsSent } = event;
      const task = known(state, taskId);
      const [key, before] = [wholeKeyOf(definition), wholeKeyOf(task.definition)];
      if (key !== before) {
        // A task that changes owns its key. For a completed one, a precondition says so.
        if (before !== null) state.removeKey(rowOfTaskKey(before));
        if (key !== null) giveTaskKey(state, key, taskId);
      }
      const isReopened = task.finishedAtMs !== null && nextAtMs !== null;
      const change = { type: event.type, by, atMs, definition, nextAtMs, changed, keepsSent };
      const updated = commandTask(task, isReopened ? 'REOPEN' : 'UPDATE', change);
      const { trace: _, ...untraced } = updated;
      const trace = event.trace ?? (definition.schedule.kind === 'once' ? task.trace : undefined);
      const traced = trace === undefined ? untraced : { ...untraced, trace };
      state.putTask(isReopened ? { ...traced, finishedAtMs: null } : traced);
      // The next failure is reported again, because the owner wants to know whether the change helped.
      forgetFailure(state, taskId, version >= DAYS_OFF_LEVEL);
      return;
    }
    case 'TaskPaused':
      state.putTask(
        commandTask(known(state, event.taskId), 'PAUSE', {
          type: event.reason === 'gone' ? 'TaskPausedAsGone' : 'TaskPaused',
          by,
          atMs,
        }),
      );
      return;
    case 'TaskResumed': {
      const { nextAtMs } = event;
      state.putTask(commandTask(known(state, event.taskId), 'RESUME', { type: event.type, by, atMs, nextAtMs }));
      return;
    }
    case 'TaskCancelled': {
      const task = known(state, event.taskId);
      for (const run of task.openRuns) {
        state.putExecution(closeExecution(knownRun(state, task.taskId, run), 'CANCEL', null, atMs));
      }
      state.putTask(commandTask(task, 'CANCEL', { type: event.type, by, atMs }));
      return;
    }
    case 'ExecutionRequested': {
      const task = known(state, event.taskId);
      assertNext(task, event.run);
      state.putExecution(requestExecution(task, event, atMs));
      const { run, backfill, idempotency } = event;
      const opened = openRun(task, run, null);
      state.putTask(backfill === undefined ? opened : withBackfill(opened, run, backfill.scheduledAtMs, backfill));
      if (idempotency !== undefined)
        state.putKey({ ...idempotency, taskId: task.taskId, expiresAtMs: atMs + IDEMPOTENCY_KEYS_KEPT_MS });
      return;
    }
    case 'ExecutionRevived': {
      const task = known(state, event.taskId);
      state.putExecution(reviveExecution(knownRun(state, event.taskId, event.run), atMs, version));
      if (!task.openRuns.includes(event.run)) state.putTask(reopenRun(task, event.run));
      return;
    }
    case 'RunsReplaced':
      for (const run of event.runs) {
        const execution = knownRun(state, event.taskId, run);
        if (execution.state === 'waiting')
          endRun(state, closeExecution(execution, 'CANCEL', null, atMs), atMs, version);
        else state.putExecution({ ...execution, isReplaced: true });
      }
      return;
    case 'DueTimeHurried':
      // Only the leader has to know, because it keeps what waits.
      return;
    case 'SuccessExpected':
      expectSuccess(state, event);
      return;
    case 'SuccessMissed': {
      const task = known(state, event.taskId);
      const records = [...recordsOf(task), { atMs, type: event.type, by }].slice(-TASK_RECORDS_KEPT);
      state.putTask({ ...task, records, ...(event.isTold === true ? { failureTold: true } : {}) });
      return;
    }
    case 'RunPutOff': {
      const { taskId, run, untilMs } = event;
      const task = known(state, taskId);
      if (run !== undefined) state.putExecution({ ...knownRun(state, taskId, run), nextAttemptAtMs: untilMs });
      else if (task.nextAtMs !== null) state.putTask({ ...task, putOff: { dueAtMs: task.nextAtMs, untilMs } });
      return;
    }
    case 'DueTimesSkipped':
      state.putTask(recordSkip(known(state, event.taskId), event, by, atMs));
      return;
    case 'ExecutionClaimed': {
      const task = known(state, event.taskId);
      assertNext(task, event.run);
      state.putExecution(beginExecution(task, { ...event, sender: event, atMs }, version), true);
      state.putTask(openRun(task, event.run, event, version < HELD_LEVEL ? undefined : atMs));
      return;
    }
    case 'ExecutionFellDue':
      state.putExecution(fallDue(knownRun(state, event.taskId, event.run)));
      return;
    case 'AttemptClaimed': {
      const task = known(state, event.taskId);
      const execution = knownRun(state, event.taskId, event.run);
      state.putExecution(claimAttempt(execution, task, event.attempt, event, atMs));
      if (execution.backfill === undefined) return;
      const ran = { fromMs: execution.backfill.sinceMs, throughMs: execution.scheduledAtMs };
      state.putTask(withBackfilled(withoutBackfill(task, event.run), ran));
      return;
    }
    case 'ExecutionSucceeded':
      endRun(state, endAttempt(knownRun(state, event.taskId, event.run), event, 'SUCCEED', atMs), atMs, version);
      forgetFailure(state, event.taskId, false);
      if (version >= DAYS_OFF_LEVEL) rememberSuccess(state, event);
      return;
    case 'ExecutionFailed':
      endRun(state, endAttempt(knownRun(state, event.taskId, event.run), event, 'FAIL', atMs), atMs, version);
      if (event.isTold === true) state.putTask({ ...known(state, event.taskId), failureTold: true });
      return;
    case 'AttemptFailed':
      state.putExecution(endAttempt(knownRun(state, event.taskId, event.run), event, 'RETRY', event.nextAttemptAtMs));
      return;
    case 'ExecutionDoubted':
      endRun(
        state,
        closeExecution(knownRun(state, event.taskId, event.run), 'DOUBT', event.error, atMs),
        atMs,
        version,
      );
      if (event.isTold === true) state.putTask({ ...known(state, event.taskId), failureTold: true });
      return;
    case 'JobAwaited':
      state.putExecution(awaitJob(knownRun(state, event.taskId, event.run), event, atMs));
      return;
    case 'AttemptLost':
      state.putExecution(reopen(knownRun(state, event.taskId, event.run), 'LOSE', event.nextAttemptAtMs, atMs));
      return;
    case 'AttemptWithheld':
      state.putExecution(reopen(knownRun(state, event.taskId, event.run), 'RELEASE', event.nextAttemptAtMs, atMs));
      return;
    case 'ExecutionsWithdrawn': {
      const move = event.isSkipped === true ? 'SKIP' : 'CANCEL';
      for (const run of event.runs)
        endRun(state, closeExecution(knownRun(state, event.taskId, run), move, null, atMs), atMs, version);
      if (event.takenThroughMs !== null) state.putTask(takeBack(known(state, event.taskId), event.takenThroughMs));
      if (event.isSkipped === true) state.putTask(uncount(known(state, event.taskId), event.runs.length));
      return;
    }
    case 'ClockJumped':
      state.putMeta(withJump(state.meta(), event));
      return;
    case 'TaskReplanned': {
      const { taskId, setRight } = event;
      const shownMs = state.meta().setBack?.fromMs ?? 0;
      for (const run of setRight?.runs ?? []) {
        // The execution may have been deleted since this was decided.
        const execution = state.execution(taskId, run);
        if (execution !== undefined)
          state.putExecution(setExecutionRight(execution, setRight?.byMs ?? 0, shownMs, atMs));
      }
      const planned = replan(known(state, taskId), event, by, atMs);
      // A calendar may have taken all of its days. The owner of a paused task decides about it.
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
      state.putMeta(withRecord(state.meta(), { type: 'leader', atMs, ...election }));
      return;
    }
    case 'MembersRecorded':
      state.putMeta(withMembers(state.meta(), event, atMs));
      return;
    case 'NodeStarted': {
      const known = state.meta();
      const meta = event.isRecorded === true ? withStart(known, event.nodeId, atMs) : known;
      const { instance, incarnation } = event;
      state.putMeta({
        ...meta,
        nodes: { ...meta.nodes, [event.nodeId]: { instance, incarnation, startedAtMs: atMs } },
      });
      return;
    }
    case 'HistoryPruned': {
      const task = known(state, event.taskId);
      // A run may have been retried after this was decided. It is kept, and checked again when it has ended.
      const revived = event.runs.filter((run) => task.openRuns.includes(run));
      for (const run of event.runs) if (!revived.includes(run)) state.removeExecution(event.taskId, run);
      state.putTask(pruneRuns(task, Math.min(event.throughRun, ...revived.map((run) => run - 1))));
      return;
    }
    case 'TaskRemoved':
      for (const run of event.runs) state.removeExecution(event.taskId, run);
      state.removeTask(event.taskId);
      return;
    case 'RunsRemembered':
      rememberRuns(state, event);
      return;
    case 'IdempotencyKeysExpired':
      for (const key of event.keys) state.removeKey(key);
      return;
    case 'CommandDone':
      rememberResult(state, event.commandId, event.taskId, atMs, event.version);
      // It can promise the ids after this one to tasks that follow.
      if (isLaterTaskId(event.taskId, state.meta().lastTaskId))
        state.putMeta({ ...state.meta(), lastTaskId: event.taskId });
      return;
    case 'OperationRequested':
      state.putMeta(withRequested(state.meta(), event, by, atMs));
      rememberResult(state, event.requestId, NO_TASK, atMs);
      return;
    case 'OperationEnded':
      state.putMeta(withEnded(state.meta(), event, atMs));
      return;
    case 'ReportKeyChosen': {
      const { reportKey = event.reportKey, ...meta } = state.meta();
      state.putMeta({ ...meta, reportKey });
      return;
    }
    case 'LimitSet':
      state.putMeta(withLimit(state.meta(), event.name, event.limit));
      return;
    case 'LimitRemoved':
      state.putMeta(withLimit(state.meta(), event.name, null));
      return;
    case 'TargetSet': {
      const { target, concurrency, healthCheck } = event;
      const meta = withTarget(state.meta(), target, concurrency === null ? null : { concurrency });
      state.putMeta(healthCheck === undefined ? meta : withHealthCheck(meta, healthCheck.prefix, healthCheck.url));
      return;
    }
    case 'CalendarSet':
      state.putMeta(withCalendar(state.meta(), event.name, event.days, atMs));
      return;
    case 'CalendarRemoved':
      state.putMeta(withCalendar(state.meta(), event.name, null, atMs));
      return;
    case 'CalendarFollowed':
      state.putMeta(withCalendarFollowed(state.meta(), event.name, event.changedAtMs));
      return;
    case 'TargetsChanged':
      state.putMeta(withOutages(state.meta(), event));
      return;
    case 'WaitingTold':
      state.putMeta(withWaitingTold(state.meta(), event));
      return;
    case 'TokenCreated': {
      const { type: _, name, ...granted } = event;
      state.putMeta(withToken(state.meta(), name, { ...granted, createdBy: by, createdAtMs: atMs }));
      return;
    }
    case 'TokenRevoked':
      state.putMeta(withToken(state.meta(), event.name, null));
      return;
    case 'SchedulingPaused':
      state.putMeta({ ...state.meta(), schedulingPaused: true });
      return;
    case 'SchedulingResumed': {
      const { schedulingPaused: _, ...meta } = state.meta();
      state.putMeta(meta);
      return;
    }
    case 'NodeDrained':
      state.putMeta(
        withDrained(state.meta(), (drained) => [...drained.filter((id) => id !== event.nodeId), event.nodeId]),
      );
      return;
    case 'NodeUndrained':
      state.putMeta(withDrained(state.meta(), (drained) => drained.filter((id) => id !== event.nodeId)));
      return;
    default:
      unreachable(event);
  }
}

/** The result of a cluster operation has no task. */
const NO_TASK = '0' as TaskId;

function rememberResult(state: Entities, commandId: CommandId, taskId: TaskId, atMs: number, version?: number): void {
  const expiresAtMs = atMs + COMMAND_RESULTS_KEPT_MS;
  // The fingerprint field is free here, because only the keys of clients use it.
  const fingerprint = version === undefined ? '' : String(version);
  state.putKey({ key: keyOfCommand(commandId), fingerprint, taskId, expiresAtMs });
}

/** The version that a stored change created; null if it was not stored. */
export const versionMade = ({ fingerprint }: IdempotencyRecord): number | null =>
  fingerprint === '' ? null : Number(fingerprint);

/** Sorted, and left out if it is empty. So equal states have the same form and the same hash (I4). */
function withDrained(meta: StateMeta, change: (drained: readonly string[]) => readonly string[]): StateMeta {
  const { drained = [], ...rest } = meta;
  const changed = change(drained).toSorted();
  return changed.length === 0 ? rest : { ...rest, drained: changed };
}

function assertNext(task: Task, run: number): void {
  invariant(run === task.runCount + 1, 'I4', `run ${run} of task ${task.taskId} does not follow run ${task.runCount}`);
}

/** Targets of schedules are told this time, for what is new since. */
function rememberSuccess(state: Entities, { taskId, startedAtMs }: ExecutionSucceeded): void {
  const task = known(state, taskId);
  if (task.definition.schedule.kind === 'once' || startedAtMs <= (task.lastSuccessMs ?? 0)) return;
  state.putTask({ ...task, lastSuccessMs: startedAtMs });
}

function forgetFailure(state: Entities, taskId: TaskId, recoveryOwed: boolean): void {
  const task = known(state, taskId);
  if (task.failureTold === undefined && task.recoveryOwed === undefined) return;
  const { failureTold: _, recoveryOwed: _owed, ...rest } = task;
  state.putTask(recoveryOwed ? { ...rest, recoveryOwed } : rest);
}

function endRun(state: Entities, execution: Execution, atMs: number, version: number): void {
  invariant(isEnded(execution), 'I7', `run ${execution.run} of task ${execution.taskId} has not ended`);
  state.putExecution(execution);
  state.putTask(closeRun(known(state, execution.taskId), execution.run, atMs, version));
}

function known(state: Entities, taskId: TaskId): Task {
  const task = state.task(taskId);
  invariant(task !== undefined, 'I4', `an event names task ${taskId}, which does not exist`);
  return task;
}

function knownRun(state: Entities, taskId: TaskId, run: number): Execution {
  const execution = state.execution(taskId, run);
  invariant(execution !== undefined, 'I4', `an event names run ${run} of task ${taskId}, which does not exist`);
  return execution;
}

/**
 * The changes of a single task. Every new state comes from the transition table of the machine. Code that runs at each
 * fire, or for each of many tasks that are changed at once, copies objects directly. Immer costs 5 µs and 4 KB of
 * garbage for each fire (0019), and much more for a task that was read from the file, because it freezes all of it.
 */

const completed = (atMs: number): TaskRecord => ({ atMs, type: 'TaskCompleted', by: 'schedule' });

/**
 * Returns the history of the task. That it is complete is only added here, and stored when the task runs again.
 * Otherwise the last run of each task would write its whole definition anew.
 */
export function recordsOf({ state, finishedAtMs, records }: Task): readonly TaskRecord[] {
  if (state !== 'completed' || finishedAtMs === null) return records;
  const isStored = records.some(({ type, atMs }) => type === 'TaskCompleted' && atMs === finishedAtMs);
  return isStored ? records : [...records, completed(finishedAtMs)].slice(-TASK_RECORDS_KEPT);
}

/** Applies a command of the owner: the transition, a new version, and a line in the history of the task. */
export function commandTask(
  task: Task,
  move: TaskLifecycleEvent['type'],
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
  const sent = keepsSent === true ? formerCallback(task, definition.callback) : undefined;
  const earlier = sent === undefined ? task.records : withoutOpenSecrets(task.records, definition.callback);
  const record: TaskRecord = {
    atMs,
    type,
    by,
    ...(changed === undefined ? {} : { changed, ...replaced(task.definition.schedule, definition.schedule) }),
    ...(sent === undefined ? {} : { sent }),
  };
  const { putOff: _, ...kept } = task;
  const commanded: Task = {
    ...kept,
    definition,
    state: moveTask(task.state, move),
    version: task.version + 1,
    updatedAtMs: atMs,
    nextAtMs,
    records: withFewCallbacks([...earlier, record].slice(-TASK_RECORDS_KEPT)),
  };
  if (move !== 'CANCEL') return commanded;
  const { backfills: _backfills, ...rest } = commanded;
  return { ...rest, nextAtMs: null, openRuns: [], finishedAtMs: atMs };
}

/** Only the schedule is kept: other fields may hold secrets, or are long. */
function replaced(old: Schedule, next: Schedule): Pick<TaskRecord, 'before'> {
  const schedule = old.format === next.format ? {} : { schedule: old.format };
  const isMoved = old.kind === 'cron' && !(next.kind === 'cron' && next.timezone === old.timezone);
  const before = { ...schedule, ...(isMoved ? { timezone: old.timezone } : {}) };
  return Object.keys(before).length === 0 ? {} : { before };
}

/**
 * `passedMs` is the time up to which nothing can be due again. It is earlier than the due time of a run that is held.
 */
export function openRun(
  task: Task,
  run: number,
  taken: { scheduledAtMs: number; nextAtMs: number | null } | null,
  passedMs = Number.POSITIVE_INFINITY,
): Task {
  const opened: Task = {
    ...task,
    state: moveTask(task.state, 'FIRE'),
    runCount: run,
    openRuns: [...task.openRuns, run],
    records: recordsOf(task),
    // If a finished task runs again, it also finishes again.
    finishedAtMs: null,
  };
  if (taken === null) return opened;
  const counted = task.definition.maxRuns === undefined ? {} : { scheduledRuns: (task.scheduledRuns ?? 0) + 1 };
  const fired = { ...opened, ...counted, lastScheduledAtMs: taken.scheduledAtMs, nextAtMs: taken.nextAtMs };
  if ((fired.sentEarly ?? fired.putOff) === undefined) return fired;
  const { sentEarly, putOff: _, ...rest } = fired;
  return { ...rest, ...sentAfter(sentEarly, Math.min(taken.scheduledAtMs, passedMs)) };
}

/** Opens a run again that had ended. Retention checks it again afterwards. */
const reopenRun = (task: Task, run: number): Task => ({
  ...task,
  state: moveTask(task.state, 'FIRE'),
  openRuns: [...task.openRuns, run].sort((one, other) => one - other),
  prunedThroughRun: Math.min(task.prunedThroughRun, run - 1),
  records: recordsOf(task),
  finishedAtMs: null,
});

/** Sets a new next due time. If a clock had been wrong, all timestamps that came from it are corrected, too. */
function replan(task: Task, { type, nextAtMs, setRight }: TaskReplanned, by: string, atMs: number): Task {
  const record: TaskRecord = { atMs, type, by };
  const { putOff: _, ...kept } = task;
  const planned: Task = { ...kept, nextAtMs };
  const records = recordsOf(task);
  // A calendar has changed, and the task has due times again.
  const reopened =
    setRight === undefined && task.finishedAtMs !== null && nextAtMs !== null
      ? { ...planned, state: moveTask(task.state, 'REOPEN'), finishedAtMs: null }
      : planned;
  if (setRight === undefined) return { ...reopened, records: [...records, record].slice(-TASK_RECORDS_KEPT) };
  const { takenThroughMs, sentEarly, anchorMs } = setRight;
  const { sentEarly: _early, ...rest } = anchorMs === undefined ? planned : withAnchor(planned, anchorMs);
  const byNow = (ms: number): number => Math.min(ms, atMs);
  return {
    ...rest,
    createdAtMs: byNow(task.createdAtMs),
    updatedAtMs: byNow(task.updatedAtMs),
    finishedAtMs: task.finishedAtMs === null ? null : byNow(task.finishedAtMs),
    lastScheduledAtMs: task.lastScheduledAtMs === null ? null : Math.min(task.lastScheduledAtMs, takenThroughMs),
    ...(task.lastSuccessMs === undefined ? {} : { lastSuccessMs: byNow(task.lastSuccessMs) }),
    records: [
      ...records.flatMap((one) => dueAgain(one, takenThroughMs)).map((one) => ({ ...one, atMs: byNow(one.atMs) })),
      record,
    ].slice(-TASK_RECORDS_KEPT),
    ...sentAfter(sentEarly, 0),
  };
}

export function withAnchor(task: Task, anchorMs: number): Task {
  const { schedule, ...definition } = task.definition;
  return schedule.kind === 'every'
    ? { ...task, definition: { ...definition, schedule: { ...schedule, anchorMs } } }
    : task;
}

/** Due times that were skipped, but are still in the future, do not count as missed. */
function dueAgain(record: TaskRecord, afterMs: number): readonly TaskRecord[] {
  const { fromMs, throughMs } = record;
  if (fromMs === undefined || throughMs === undefined || throughMs <= afterMs) return [record];
  return fromMs > afterMs ? [] : [{ ...record, throughMs: afterMs }];
}

/**
 * An execution ended. If the task has no further due times and no open executions, it is complete. `version` is that of
 * the entry: members of older versions store the completion at once.
 */
function closeRun(task: Task, run: number, atMs: number, version: number): Task {
  const closed = { ...task, openRuns: task.openRuns.filter((open) => open !== run) };
  return finishIfDone(withoutBackfill(closed, run), atMs, version < RUNS_LEVEL);
}

function finishIfDone(task: Task, atMs: number, isStored: boolean): Task {
  if (task.nextAtMs !== null || task.openRuns.length > 0 || !mayMoveTask(task.state, 'FINISH')) return task;
  return {
    ...task,
    state: moveTask(task.state, 'FINISH'),
    finishedAtMs: atMs,
    records: isStored ? [...task.records, completed(atMs)].slice(-TASK_RECORDS_KEPT) : task.records,
  };
}

/** Records the skipped due times in the history of the task, where its owner can see them. */
export function recordSkip(task: Task, skipped: DueTimesSkipped, by: string, atMs: number): Task {
  const { type, fromMs, throughMs, nextAtMs, reason } = skipped;
  const recorded = produce(task, (draft) => {
    const before = missedIn(skipped.awaySinceMs, task);
    if (before !== undefined) draft.records.splice(task.records.indexOf(before), 1);
    draft.records.push({
      atMs,
      type,
      by,
      fromMs: Math.min(fromMs, before?.fromMs ?? fromMs),
      throughMs: Math.max(throughMs, before?.throughMs ?? throughMs),
      ...(reason === undefined ? {} : { reason }),
    });
    if (draft.records.length > TASK_RECORDS_KEPT) draft.records.shift();
    if (nextAtMs === undefined) return;
    draft.nextAtMs = nextAtMs;
    if (throughMs <= atMs) draft.lastScheduledAtMs = Math.max(task.lastScheduledAtMs ?? throughMs, throughMs);
    // Somebody skips a run that is still to come. It stays skipped, whatever happens to the task until then.
    else draft.sentEarly = [...(task.sentEarly ?? []), { fromMs, throughMs }].sort((a, b) => a.fromMs - b.fromMs);
  });
  return nextAtMs === null ? finishIfDone(recorded, atMs, true) : recorded;
}

/** Skipped runs do not count for `max_runs`. */
const uncount = (task: Task, runs: number): Task =>
  task.scheduledRuns === undefined ? task : { ...task, scheduledRuns: Math.max(0, task.scheduledRuns - runs) };

/** Due times after this no longer count as used, because their claims were withdrawn. */
function takeBack(task: Task, takenThroughMs: number): Task {
  return produce(task, (draft) => {
    draft.lastScheduledAtMs = Math.min(task.lastScheduledAtMs ?? takenThroughMs, takenThroughMs);
  });
}

function pruneRuns(task: Task, throughRun: number): Task {
  return produce(task, (draft) => {
    draft.prunedThroughRun = Math.max(task.prunedThroughRun, throughRun);
  });
}

const withRecord = (meta: StateMeta, record: ClusterRecord): StateMeta => ({
  ...meta,
  history: bounded([...(meta.history ?? []), record]),
});

const withMembers = (meta: StateMeta, { members, changes }: MembersRecorded, atMs: number): StateMeta =>
  changes.reduce<StateMeta>((before, change) => withRecord(before, { type: 'member', atMs, ...change }), {
    ...meta,
    members,
  });

/** A node that was started is there again, which need not be said twice. */
function withStart(meta: StateMeta, nodeId: string, atMs: number): StateMeta {
  const members = meta.members?.map((member) => {
    const { away: _, ...there } = member;
    return member.nodeId === nodeId ? there : member;
  });
  const recorded = withRecord(meta, { type: 'start', atMs, nodeId });
  return members === undefined ? recorded : { ...recorded, members };
}

/**
 * A node that is restarted every few seconds for a whole night must not push out what happened to the others. So if
 * there are too many records, one goes that is about the node and the kind of event with the most of them. The first of
 * those stays, because it tells when the trouble began.
 */
function bounded(records: readonly ClusterRecord[]): readonly ClusterRecord[] {
  if (records.length <= CLUSTER_RECORDS_KEPT) return records;
  const alike = Map.groupBy(records, ({ type, nodeId }) => `${type} ${nodeId}`);
  const most = [...alike.values()].reduce((longest, group) => (group.length > longest.length ? group : longest));
  const leaving = most[1] ?? records[0];
  return records.filter((record) => record !== leaving);
}

/** The audit in the state: the requested operations and their outcomes. */

/** An id can be used again after some time, so the newest record is returned. */
export const operationOf = (meta: StateMeta, requestId: CommandId): OperationRecord | undefined =>
  meta.operations?.findLast((record) => record.requestId === requestId);

/** The operation with this id, if its outcome is not recorded yet. */
export function openOperation(meta: StateMeta, requestId: CommandId): OperationRecord | undefined {
  const record = operationOf(meta, requestId);
  return record?.ended === undefined ? record : undefined;
}

function withRequested(
  meta: StateMeta,
  { requestId, operation }: OperationRequested,
  by: string,
  atMs: number,
): StateMeta {
  const operations = [...(meta.operations ?? []), { requestId, operation, by, atMs }].slice(-OPERATIONS_KEPT);
  return { ...meta, operations };
}

function withEnded(meta: StateMeta, { requestId, end }: OperationEnded, atMs: number): StateMeta {
  const open = openOperation(meta, requestId);
  invariant(open !== undefined, 'I5', `operation ${requestId} has ended, but it was not open`);
  const operations = (meta.operations ?? []).map((one) => (one === open ? { ...one, ended: { end, atMs } } : one));
  return { ...meta, operations };
}
