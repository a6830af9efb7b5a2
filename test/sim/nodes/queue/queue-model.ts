import type { Entry } from '../../../../src/raft/types.ts';
import type { AttemptRef, TaskEvent } from '../../../../src/tasks/evolve/event.ts';
import type { ApplyResult, EntryContent } from '../../../../src/tasks/log/entry.ts';
import type { TaskDefinition, TaskId } from '../../../../src/tasks/task.ts';
import type { NodeWorld } from '../node-world.ts';

export const APP = 'studio';
export const LEASE_MS = 3_000;
const DEFAULT_PRIORITY = 3;
/** How much longer than a lease the leader may take to measure one, because its clock drifts. */
const LEASE_SHARE_MAX = 1.1;

/** The turn of a leader that has decided an entry. */
export interface Turn {
  readonly index: number;
  readonly term: number;
  /** The leader has applied the entries up to this one. It also knows its own later claims. */
  readonly appliedIndex: number;
  readonly leaderClockMs: number;
  readonly trueMs: number;
}

/** Whether a job has the share of failing jobs. For some, that depends on what only the leader remembers. */
export type Failing = 'yes' | 'no' | 'maybe';

export interface Job {
  readonly taskId: TaskId;
  readonly type: string;
  readonly priority: number;
  readonly group: string | undefined;
  readonly definition: TaskDefinition;
}

/** The next attempt of a one-time job. */
export interface Waiting {
  readonly job: Job;
  readonly failing: Failing;
  readonly sinceIndex: number;
  readonly dueAtMs: number;
  /** An attempt that did not start returns to its former place. */
  readonly placeAtMs: number;
  /** Whether the leader that applies the entry can start it without reading anything first. */
  readonly isImmediate: boolean;
}

export interface Start extends AttemptRef {
  readonly job: Job;
  readonly failing: Failing;
  readonly term: number;
  /** The ids of the poll that the claim is bound to. */
  readonly pollIds: readonly string[];
  /** Undefined for a job with a schedule, which can wait for more than a slot. */
  readonly waited: Waiting | undefined;
  /** The leader counts a claim until it learns that the log has rejected it. */
  readonly isRejected: boolean;
  end?: { readonly turn: Turn; readonly trueMs: number; readonly isBeforeHandler: boolean; seenAtMs?: number };
}

type ClaimEvent = Extract<TaskEvent, { type: 'ExecutionClaimed' | 'AttemptClaimed' }>;

interface QueueObserver {
  /** Called before the model has the claim. */
  onClaim(start: Start, turn: Turn): void;
  onTurn?(turn: Turn): void;
}

/** The waiting and running jobs of the app, computed only from the committed log. */
export class QueueModel {
  readonly waiting = new Map<TaskId, Waiting>();
  /** The attempts that the leader may still count. */
  readonly starts = new Set<Start>();
  readonly observers: QueueObserver[] = [];
  /** The latest entry after which a leader reads the waiting jobs again. */
  rescanIndex = 0;
  readonly #world: NodeWorld;
  readonly #jobs = new Map<TaskId, Job>();
  /** The jobs with a key that the current entry has changed. */
  readonly #changedKeys = new Map<TaskId, Job>();
  readonly #failedTasks = new Set<TaskId>();
  readonly #failedTypes = new Set<string>();
  readonly #written = new Map<string, Pick<Turn, 'appliedIndex' | 'trueMs'>>();
  #term = 0;

  constructor(world: NodeWorld) {
    this.#world = world;
    world.onWritten = ({ process }, entries) => {
      const view = { appliedIndex: process?.projection.appliedIndex ?? 0, trueMs: world.nowMs };
      for (const id of entries.map(formatEntryId)) if (!this.#written.has(id)) this.#written.set(id, view);
    };
    world.onEntryCommitted = (entry, content, results) => this.#onEntry(entry, content, results);
  }

  #onEntry(entry: Entry, { atMs, pairs }: EntryContent, results: readonly ApplyResult[]): void {
    const view = this.#written.get(formatEntryId(entry));
    if (view === undefined) throw new Error(`no node has written entry ${entry.index}`);
    const turn: Turn = { index: entry.index, term: entry.term, leaderClockMs: atMs, ...view };
    if (turn.term !== this.#term) this.rescanIndex = turn.index;
    this.#term = turn.term;
    this.#forgetEndedStarts(turn);
    for (const observer of this.observers) observer.onTurn?.(turn);
    for (const [at, { events }] of pairs.entries())
      for (const event of events) {
        if (event.type === 'ExecutionClaimed' || event.type === 'AttemptClaimed')
          this.#onClaim(event, turn, results[at]?.applied !== true);
        else if (results[at]?.applied === true) this.#apply(event, turn);
      }
    for (const job of this.#changedKeys.values()) this.#waitForKey(job, turn);
    this.#changedKeys.clear();
  }

  /** The next run of a key waits for a slot once its task has no open run. */
  #waitForKey(job: Job, turn: Turn): void {
    const task = this.#world.committed.task(job.taskId);
    if (task?.state === 'scheduled' && task.openRuns.length === 0 && task.nextAtMs !== null)
      this.#wait(job, this.#classify(job), turn, task.nextAtMs, -Infinity);
  }

  #forgetEndedStarts({ appliedIndex, trueMs }: Turn): void {
    for (const start of this.starts) {
      const { end } = start;
      if (end === undefined || end.turn.index > appliedIndex) continue;
      end.seenAtMs ??= trueMs;
      if (!end.isBeforeHandler || trueMs - end.seenAtMs > LEASE_SHARE_MAX * LEASE_MS) this.starts.delete(start);
    }
  }

  #onClaim({ taskId, run, attempt, poll = [] }: ClaimEvent, turn: Turn, isRejected: boolean): void {
    const job = this.#jobs.get(taskId);
    if (job === undefined) return;
    const waited = this.waiting.get(taskId);
    const failing = isRejected ? 'maybe' : (waited?.failing ?? this.#classify(job));
    const start: Start = { taskId, run, attempt, job, failing, term: turn.term, pollIds: poll, waited, isRejected };
    if (isRejected) start.end = { turn, trueMs: this.#world.nowMs, isBeforeHandler: false };
    else for (const observer of this.observers) observer.onClaim(start, turn);
    this.waiting.delete(taskId);
    this.starts.add(start);
  }

  /** Under a limit, the failures of other tasks also count against a task that has never succeeded. */
  #classify({ taskId, type, definition }: Job): Failing {
    const mayInherit = definition.limit !== undefined && this.#failedTypes.has(type);
    return mayInherit || this.#failedTasks.has(taskId) ? 'maybe' : 'no';
  }

  #onFailed({ taskId, type }: Job): void {
    this.#failedTasks.add(taskId);
    this.#failedTypes.add(type);
    for (const [id, waiting] of this.waiting)
      if (waiting.failing === 'no' && this.#classify(waiting.job) === 'maybe')
        this.waiting.set(id, { ...waiting, failing: 'maybe', isImmediate: false });
  }

  #apply(event: TaskEvent, turn: Turn): void {
    if (event.type === 'ClockJumped') this.rescanIndex = turn.index;
    if (event.type === 'TaskCreated' || event.type === 'TaskUpdated') this.#onWritten(event, turn);
    const job = 'taskId' in event ? this.#jobs.get(event.taskId) : undefined;
    if (job === undefined) return;
    if (job.definition.key != null) this.#changedKeys.set(job.taskId, job);
    switch (event.type) {
      case 'RunsReplaced':
        this.waiting.delete(job.taskId);
        return;
      case 'TaskCancelled':
      case 'ExecutionsWithdrawn':
        this.#end(job, 'runs' in event ? event.runs : null, turn, true);
        return;
      case 'ExecutionSucceeded':
      case 'DueTimesSkipped':
      case 'TaskReplanned':
        this.#end(job, 'run' in event ? [event.run] : [], turn, false);
        return;
      case 'ExecutionFailed':
      case 'ExecutionDoubted':
        this.#onFailed(job);
        this.#end(job, [event.run], turn, event.error === 'total_timeout');
        return;
      case 'AttemptFailed': {
        this.#onFailed(job);
        const isOverdue = event.error === 'total_timeout';
        this.#end(job, [event.run], turn, isOverdue);
        // Only the retry after the error of a handler waits for nothing but its backoff and a slot.
        if (event.status === 500) this.#wait(job, 'yes', turn, event.nextAttemptAtMs, event.nextAttemptAtMs);
        return;
      }
      case 'AttemptLost':
      case 'AttemptWithheld':
        this.#end(job, [event.run], turn, false);
        this.#wait(job, this.#classify(job), turn, event.nextAttemptAtMs, -Infinity);
        return;
      default:
        return;
    }
  }

  #onWritten(event: Extract<TaskEvent, { type: 'TaskCreated' | 'TaskUpdated' }>, turn: Turn): void {
    const { taskId, definition, nextAtMs } = event;
    const [app, type = ''] = definition.name?.split(':') ?? [];
    if (app !== APP) return;
    const job = {
      taskId,
      type,
      priority: definition.priority ?? DEFAULT_PRIORITY,
      group: definition.group,
      definition,
    };
    this.#jobs.set(taskId, job);
    this.waiting.delete(taskId);
    if (definition.key == null && nextAtMs !== null) this.#wait(job, this.#classify(job), turn, nextAtMs, nextAtMs);
  }

  #wait(job: Job, failing: Failing, turn: Turn, dueAtMs: number, placeAtMs: number): void {
    if (job.definition.schedule.kind !== 'once') return;
    const isImmediate = failing === 'no' && placeAtMs === dueAtMs && dueAtMs <= turn.leaderClockMs;
    this.waiting.set(job.taskId, { job, failing, sinceIndex: turn.index, dueAtMs, placeAtMs, isImmediate });
  }

  #end({ taskId }: Job, runs: readonly number[] | null, turn: Turn, isBeforeHandler: boolean): void {
    this.waiting.delete(taskId);
    for (const start of this.starts)
      if (start.taskId === taskId && (runs?.includes(start.run) ?? true))
        start.end ??= { turn, trueMs: this.#world.nowMs, isBeforeHandler };
  }
}

const formatEntryId = ({ term, index }: Entry): string => `${index}@${term}`;
