import type { Schedule } from '../schedule/types.ts';
import type { Election, KnownMember, MemberChange } from './cluster-history.ts';
import type { CommandId } from './command.ts';
import type { BackfillPlan, ExecutionId, JobWord } from './execution.ts';
import type { TokenGrant } from './grant.ts';
import type { ClusterOperation, HealthCheckChange, NamedLimit, OperationEnd } from './operation.ts';
import type { TargetChanges } from './outage.ts';
import type { DueSpan, OwnBody, SkipReason, TaskDefinition, TaskId } from './task.ts';
import type { WholeKey } from './whole-key.ts';

/**
 * Events are facts and are named in the past tense. The leader has already computed everything that needs a clock,
 * randomness or time zone data, so the events contain the results (I3). The time of an event is the log time of its
 * entry.
 */

export interface TaskCreated {
  readonly type: 'TaskCreated';
  readonly taskId: TaskId;
  readonly definition: TaskDefinition;
  readonly nextAtMs: number;
  readonly idempotency?: { readonly key: string; readonly fingerprint: string };
  /** How often an earlier task with the same key and schedule has run. Since entry version 9. */
  readonly scheduledRuns?: number;
  /** The `traceparent` of the request, for a single instant. Since entry version 9, in all three events. */
  readonly trace?: string;
}
export interface TaskUpdated {
  readonly type: 'TaskUpdated';
  readonly taskId: TaskId;
  readonly definition: TaskDefinition;
  readonly nextAtMs: number | null;
  /** The fields that the owner has set. Since entry version 8. */
  readonly changed?: readonly string[];
  readonly trace?: string;
  /** The task remembers what it has sent until now (sent-then.ts). Since entry version 9. */
  readonly keepsSent?: true;
}
export interface TaskPaused {
  readonly type: 'TaskPaused';
  readonly taskId: TaskId;
  /** `gone` means that the target answered 410. */
  readonly reason: 'asked' | 'gone';
}
export interface TaskResumed {
  readonly type: 'TaskResumed';
  readonly taskId: TaskId;
  readonly nextAtMs: number | null;
}
export interface TaskCancelled {
  readonly type: 'TaskCancelled';
  readonly taskId: TaskId;
}
/** A manual run: a separate execution that is due immediately. The optional fields exist since entry version 8. */
export interface ExecutionRequested {
  readonly type: 'ExecutionRequested';
  readonly taskId: TaskId;
  readonly run: number;
  readonly executionId: ExecutionId;
  readonly own?: OwnBody;
  readonly trace?: string;
  readonly idempotency?: { readonly key: string; readonly fingerprint: string };
  /** For a due time in the past. It waits until it is its turn. */
  readonly backfill?: BackfillPlan & { readonly scheduledAtMs: number };
}
/**
 * A manual retry of a run that failed for good, since entry version 8, or of one that waits for its next attempt or for
 * its target, since version 9.
 */
export interface ExecutionRevived {
  readonly type: 'ExecutionRevived';
  readonly taskId: TaskId;
  readonly run: number;
}
/**
 * The task is for another instant now. Of these runs, those that wait are cancelled, and the others are not tried again.
 * Since entry version 9.
 */
export interface RunsReplaced {
  readonly type: 'RunsReplaced';
  readonly taskId: TaskId;
  readonly runs: readonly number[];
}
/**
 * A task that has had all of its runs is removed. Its key remembers them, so that they do not begin anew if the task is
 * put again. Since entry version 9.
 */
export interface RunsRemembered {
  readonly type: 'RunsRemembered';
  readonly taskId: TaskId;
  readonly key: WholeKey;
  readonly schedule: Schedule;
  readonly scheduledRuns: number;
}
/**
 * A run was missed, and today is a day off for its task. It waits until the days off are over. Without a run, this is
 * about the next due time of the task. Since entry version 9.
 */
export interface RunPutOff {
  readonly type: 'RunPutOff';
  readonly taskId: TaskId;
  readonly run?: number;
  readonly untilMs: number;
}
/**
 * A node had the run ahead of its time, and was there when it fell due. From now on, it is like a run that was claimed at
 * that time. Since entry version 9.
 */
export interface ExecutionFellDue {
  readonly type: 'ExecutionFellDue';
  readonly taskId: TaskId;
  readonly run: number;
}
/** The task is due and waits for its target, and somebody wants it to be sent now. Since entry version 9. */
export interface DueTimeHurried {
  readonly type: 'DueTimeHurried';
  readonly taskId: TaskId;
}
/**
 * A policy of the task skipped all due times from `fromMs` through `throughMs`. `fromMs` is a due time, `throughMs`
 * need not be one.
 */
export interface DueTimesSkipped {
  readonly type: 'DueTimesSkipped';
  readonly taskId: TaskId;
  readonly fromMs: number;
  readonly throughMs: number;
  /** The next due time, if no callback is sent in place of the skipped ones. Since entry version 8. */
  readonly nextAtMs?: number | null;
  /** Since entry version 9, like the next field. */
  readonly reason?: SkipReason;
  /** Since when the target is away. What it misses in one outage is one line in the history of the task. */
  readonly awaySinceMs?: number;
}
/** One start of a node. Claims are made for a specific start. */
export interface ClaimHolder {
  readonly nodeId: string;
  readonly incarnation: number;
  /** Without the instance, another node with the same name could take over the claim. Since entry version 3. */
  readonly instance?: string;
}
interface Claim extends ClaimHolder {
  readonly taskId: TaskId;
  readonly run: number;
  readonly attempt: number;
}
/**
 * When somebody expects the next success of a task, and through which due time that was looked at. Null if nothing is
 * expected any more. Since entry version 9, like the next event.
 */
export interface SuccessExpected {
  readonly type: 'SuccessExpected';
  readonly taskId: TaskId;
  readonly watch: { readonly sinceMs: number; readonly checkAtMs: number } | null;
}
/** No run has succeeded in time. This one should have. It may still be under way, or was never begun. */
export interface SuccessMissed extends Outcome, Told {
  readonly type: 'SuccessMissed';
}
/** Uses a due time: starts an execution, claims its first attempt, and sets the next due time of the task. */
export interface ExecutionClaimed extends Claim {
  readonly type: 'ExecutionClaimed';
  readonly executionId: ExecutionId;
  readonly scheduledAtMs: number;
  readonly nextAtMs: number | null;
}
/** Claims a later attempt, or the first attempt of a manual run. */
export interface AttemptClaimed extends Claim {
  readonly type: 'AttemptClaimed';
}

interface Outcome {
  readonly taskId: TaskId;
  readonly run: number;
  readonly attempt: number;
}
/** The measurements of the sender. */
export interface AttemptMeasured extends Outcome {
  readonly startedAtMs: number;
  readonly endedAtMs: number;
  readonly status: number | null;
  readonly error: string | null;
  readonly excerpt: string | null;
}
interface Told {
  /** A notice was created together with this end. Since entry version 8. */
  readonly isTold?: true;
}
interface OfTarget {
  /** The failure speaks of the target and not of the run (outage.ts). Since entry version 9. */
  readonly isAway?: true;
}
export interface ExecutionSucceeded extends AttemptMeasured {
  readonly type: 'ExecutionSucceeded';
}
export interface AttemptFailed extends AttemptMeasured, OfTarget {
  readonly type: 'AttemptFailed';
  readonly nextAttemptAtMs: number;
  /** The run waits for its target, which costs it no attempt. Since entry version 9. */
  readonly isFree?: true;
}
/** The execution has failed for good. */
export interface ExecutionFailed extends Omit<AttemptMeasured, 'startedAtMs'>, Told, OfTarget {
  readonly type: 'ExecutionFailed';
  /** Null if the last attempt was never sent, because the target was away for too long. */
  readonly startedAtMs: number | null;
}
/** For at-most-once delivery: it is unknown whether the target received the request. */
export interface ExecutionDoubted extends Outcome, Told, OfTarget {
  readonly type: 'ExecutionDoubted';
  readonly error: string;
}
/**
 * The target works on the run and reports later how it ends. Repeated when it reports its progress, or when it could
 * not report for a while because there was no leader. Since entry version 8.
 */
export interface JobAwaited extends Outcome {
  readonly type: 'JobAwaited';
  /** If there is no report by then, the attempt has failed. */
  readonly silentAtMs: number;
  /** The answer with which the target accepted the run. */
  readonly accepted?: { readonly startedAtMs: number; readonly status: number };
  readonly word?: Omit<JobWord, 'atMs'>;
}
/** The start of the node that held the claim is over. */
export interface AttemptLost extends Outcome {
  readonly type: 'AttemptLost';
  readonly nextAttemptAtMs: number;
}
/** The request was not sent, for example because the task had changed since the claim. */
export interface AttemptWithheld extends Outcome {
  readonly type: 'AttemptWithheld';
  readonly nextAttemptAtMs: number;
}

/**
 * Executions that were claimed early, for due times that the task no longer has. Its schedule was replaced, or it was
 * paused over that time. They end as cancelled.
 */
export interface ExecutionsWithdrawn {
  readonly type: 'ExecutionsWithdrawn';
  readonly taskId: TaskId;
  readonly runs: readonly number[];
  /** After a new schedule: due times only count as used up to this time. */
  readonly takenThroughMs: number | null;
  /** The misfire policy left them out, so they end as skipped. Since entry version 9. */
  readonly isSkipped?: true;
}

/**
 * The clock of the cluster does not show the time that it should show. It was wrong before, or it is wrong now. Since
 * entry version 8.
 */
export interface ClockJumped {
  readonly type: 'ClockJumped';
  readonly fromMs: number;
  readonly toMs: number;
}
/** Corrections after a clock was wrong. */
export interface SetRight {
  /** Due times after this no longer count as used, except for those in `sentEarly`. */
  readonly takenThroughMs: number;
  readonly sentEarly: readonly DueSpan[];
  /** Executions with timestamps in the future, and how far these were ahead. */
  readonly runs: readonly number[];
  readonly byMs: number;
  /** The new start of an interval, if it would have started in the future. */
  readonly anchorMs?: number;
}
/**
 * The next due time no longer matched the schedule, because clocks had been wrong or time zone rules had changed. Since
 * entry version 8.
 */
export interface TaskReplanned {
  readonly type: 'TaskReplanned';
  readonly taskId: TaskId;
  readonly nextAtMs: number | null;
  readonly setRight?: SetRight;
}
/**
 * All tasks were checked and are due by these time zone rules. If `setBackToMs` is that of the last correction, they
 * are also due by the correct clock.
 */
export interface TasksLookedThrough {
  readonly type: 'TasksLookedThrough';
  readonly tzdata: string;
  readonly setBackToMs: number | null;
}

export interface NodeStarted {
  readonly type: 'NodeStarted';
  readonly nodeId: string;
  readonly instance: string;
  readonly incarnation: number;
  /** It is added to the history of the cluster. Since entry version 8. */
  readonly isRecorded?: true;
}
/** A member leads from now on. Since entry version 8. */
export interface LeaderElected extends Election {
  readonly type: 'LeaderElected';
  readonly nodeId: string;
  readonly term: number;
}
/** The leader has seen who the members are now, and what has changed since the last time. Since entry version 8. */
export interface MembersRecorded {
  readonly type: 'MembersRecorded';
  readonly members: readonly KnownMember[];
  readonly changes: readonly MemberChange[];
}

/** Retention. Each deletion is an event, in batches of limited size. */
export interface HistoryPruned {
  readonly type: 'HistoryPruned';
  readonly taskId: TaskId;
  readonly runs: readonly number[];
  readonly throughRun: number;
}
export interface TaskRemoved {
  readonly type: 'TaskRemoved';
  readonly taskId: TaskId;
  /** The remaining executions of the task, which are deleted with it. */
  readonly runs: readonly number[];
}
export interface IdempotencyKeysExpired {
  readonly type: 'IdempotencyKeysExpired';
  readonly keys: readonly string[];
}

/**
 * The result of a command. If the command is repeated after an election, it is answered from here and not carried out
 * again. Since entry version 2.
 */
export interface CommandDone {
  readonly type: 'CommandDone';
  readonly commandId: CommandId;
  readonly taskId: TaskId;
  /** The version of the task after a change. Since entry version 8. */
  readonly version?: number;
}

/**
 * The audit record of an operation. It is committed before the operation is carried out. Since entry version 3, like
 * the effects of operations.
 */
export interface OperationRequested {
  readonly type: 'OperationRequested';
  readonly requestId: CommandId;
  readonly operation: ClusterOperation;
}
/** The outcome of an operation in the audit. Since entry version 5. */
export interface OperationEnded {
  readonly type: 'OperationEnded';
  readonly requestId: CommandId;
  readonly operation: ClusterOperation;
  readonly end: OperationEnd;
}
/** The secret from which the tokens of reports are derived. It is chosen once. Since entry version 8. */
export interface ReportKeyChosen {
  readonly type: 'ReportKeyChosen';
  readonly reportKey: string;
}
/** This event and the next one exist since entry version 8. */
export interface LimitSet {
  readonly type: 'LimitSet';
  readonly name: string;
  readonly limit: NamedLimit;
}
export interface LimitRemoved {
  readonly type: 'LimitRemoved';
  readonly name: string;
}
/** How many requests a target gets at a time. Null for the usual number. Since entry version 9. */
export interface TargetSet {
  readonly type: 'TargetSet';
  /** Its scheme, host and port, such as `https://api.example`. */
  readonly target: string;
  /** The value after the event, even if only the health check changes. */
  readonly concurrency: number | null;
  /** Absent if no health check changes. Since entry version 10. */
  readonly healthCheck?: HealthCheckChange;
}
/** The days off of a calendar, as the state keeps them. Since entry version 9, like the next two events. */
export interface CalendarSet {
  readonly type: 'CalendarSet';
  /** With the namespace in front of it, if it has one. */
  readonly name: string;
  readonly days: string;
}
export interface CalendarRemoved {
  readonly type: 'CalendarRemoved';
  readonly name: string;
}
/** All tasks that name the calendar are due by the days that it got at `changedAtMs`. */
export interface CalendarFollowed {
  readonly type: 'CalendarFollowed';
  readonly name: string;
  readonly changedAtMs: number;
}
/** This event and the next one exist since entry version 8. */
export interface TokenCreated extends TokenGrant {
  readonly type: 'TokenCreated';
  readonly name: string;
  readonly hash: string;
}
export interface TokenRevoked {
  readonly type: 'TokenRevoked';
  readonly name: string;
}
/**
 * Targets that have been away for a while, or answer again. Those that change at about the same time share an event.
 * Since entry version 9.
 */
export interface TargetsChanged extends TargetChanges {
  readonly type: 'TargetsChanged';
  /** Nothing calls these any more, so nobody knows whether they are back. */
  readonly forsaken?: readonly string[];
}
/** Runs have waited for this target for so long that their owners were told, at these URLs. Since entry version 9. */
export interface WaitingTold {
  readonly type: 'WaitingTold';
  readonly target: string;
  readonly urls: readonly string[];
}
export interface SchedulingPaused {
  readonly type: 'SchedulingPaused';
}
export interface SchedulingResumed {
  readonly type: 'SchedulingResumed';
}
export interface NodeDrained {
  readonly type: 'NodeDrained';
  readonly nodeId: string;
}
export interface NodeUndrained {
  readonly type: 'NodeUndrained';
  readonly nodeId: string;
}

export type TaskEvent =
  | TaskCreated
  | TaskUpdated
  | TaskPaused
  | TaskResumed
  | TaskCancelled
  | ExecutionRequested
  | ExecutionRevived
  | SuccessExpected
  | SuccessMissed
  | DueTimeHurried
  | RunPutOff
  | ExecutionFellDue
  | RunsReplaced
  | RunsRemembered
  | DueTimesSkipped
  | ExecutionClaimed
  | AttemptClaimed
  | ExecutionSucceeded
  | AttemptFailed
  | ExecutionFailed
  | ExecutionDoubted
  | JobAwaited
  | AttemptLost
  | AttemptWithheld
  | ExecutionsWithdrawn
  | ClockJumped
  | TaskReplanned
  | TasksLookedThrough
  | NodeStarted
  | LeaderElected
  | MembersRecorded
  | HistoryPruned
  | TaskRemoved
  | IdempotencyKeysExpired
  | CommandDone
  | OperationRequested
  | OperationEnded
  | ReportKeyChosen
  | TargetsChanged
  | WaitingTold
  | SchedulingPaused
  | LimitSet
  | LimitRemoved
  | TargetSet
  | CalendarSet
  | CalendarRemoved
  | CalendarFollowed
  | TokenCreated
  | TokenRevoked
  | SchedulingResumed
  | NodeDrained
  | NodeUndrained;
