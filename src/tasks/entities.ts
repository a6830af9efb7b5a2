import type { Calendars } from '../schedule/types.ts';
import type { ClusterRecord, KnownMember } from './cluster-history.ts';
import type { Execution } from './execution.ts';
import type { StoredToken } from './grant.ts';
import type { NamedLimit, OperationRecord, TargetSettings } from './operation.ts';
import type { Outage } from './outage.ts';
import type { Task, TaskId } from './task.ts';

/** A create request with an Idempotency-Key. It is kept for one day of log time. */
export interface IdempotencyRecord {
  readonly key: string;
  readonly fingerprint: string;
  readonly taskId: TaskId;
  readonly expiresAtMs: number;
}

export interface ClockJump {
  readonly fromMs: number;
  readonly toMs: number;
}

/** The clocks went back. All tasks are then checked and corrected. */
export interface SetBack extends ClockJump {
  /** Due times after this instant may have been handled with a wrong clock. */
  readonly sinceMs: number;
  /** The first time that the wrong clock showed, if that was noticed; otherwise `toMs`. */
  readonly shownMs: number;
  /** Whether all tasks have been checked. */
  readonly isOver: boolean;
}

/** The part of the state that does not belong to a task. */
export interface StateMeta {
  /** '0' before the first task. */
  readonly lastTaskId: TaskId;
  /** Log time. Only `ClockJumped` can set it back. */
  readonly logTimeMs: number;
  readonly nodes: Readonly<
    Record<string, { readonly instance: string; readonly incarnation: number; readonly startedAtMs: number }>
  >;
  /** Present while an operator has paused all scheduling. Nothing is claimed then. */
  readonly schedulingPaused?: true;
  /** The secret from which the tokens of reports are derived. Absent until the first task needs one. */
  readonly reportKey?: string;
  /** Limits that tasks can share, sorted by name. Absent if there are none. */
  readonly limits?: Readonly<Record<string, NamedLimit>>;
  /** Days off that tasks can name (src/schedule/calendars.ts), sorted by name. Absent if there are none. */
  readonly calendars?: Calendars;
  /** Calendars that have changed, with the log time: the tasks that name them may still be due by the old days. */
  readonly calendarsChanged?: Readonly<Record<string, number>>;
  /** Targets with a concurrency of their own, sorted by origin. Absent if there are none. */
  readonly targets?: Readonly<Record<string, TargetSettings>>;
  /**
   * Health check URLs by URL prefix, sorted by prefix. Absent if there are none. A prefix is an origin and a path
   * without a trailing slash (health-checks.ts), and covers the URLs below it at segment boundaries.
   */
  readonly healthChecks?: Readonly<Record<string, string>>;
  /** Targets that have been away for a while, sorted by name. Absent if there are none. */
  readonly outages?: readonly ToldOutage[];
  /** Tokens of the API, sorted by name. Absent if there are none. */
  readonly tokens?: Readonly<Record<string, StoredToken>>;
  /** Names of the drained nodes, sorted. They get no claims and cannot be the leader. */
  readonly drained?: readonly string[];
  /** The operations that were requested, newest last. At most OPERATIONS_KEPT are kept. */
  readonly operations?: readonly OperationRecord[];
  /** Leaders, starts of nodes and changes of members, newest last. Absent before the first one. */
  readonly history?: readonly ClusterRecord[];
  /** The members as the history last saw them. */
  readonly members?: readonly KnownMember[];
  /** Jumps of log time into the future, oldest first. The time in between may never have passed. */
  readonly leaps?: readonly ClockJump[];
  /** The last time that the clocks went back. */
  readonly setBack?: SetBack;
  /** How many tasks have left their number of runs under their key (`task-key.ts`). Absent before the first one. */
  readonly runsRemembered?: number;
  /** The version of the time zone rules that all next due times are based on. */
  readonly tzdata?: string;
}

export interface ToldOutage extends Outage {
  /** Where the owners of runs that have waited for long were told. */
  readonly waitingTold?: readonly string[];
}

export const EMPTY_META: StateMeta = { lastTaskId: '0' as TaskId, logTimeMs: 0, nodes: {} };

/**
 * The state as the code that applies entries sees it: collections of immutable entities. `undefined` means that an
 * entity does not exist. If an implementation has not loaded an entity, it must throw, because guessing would make the
 * nodes differ (I4).
 */
export interface Entities {
  task(taskId: TaskId): Task | undefined;
  /** Adds a new task. The entry that is being applied contains everything about it. */
  addTask(task: Task): void;
  putTask(task: Task): void;
  removeTask(taskId: TaskId): void;
  execution(taskId: TaskId, run: number): Execution | undefined;
  /** `isNew` says that the state has never had this execution, so that nobody looks for it. */
  putExecution(execution: Execution, isNew?: boolean): void;
  removeExecution(taskId: TaskId, run: number): void;
  key(key: string): IdempotencyRecord | undefined;
  putKey(record: IdempotencyRecord): void;
  removeKey(key: string): void;
  meta(): StateMeta;
  putMeta(meta: StateMeta): void;
}
