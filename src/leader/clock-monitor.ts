import type { Clock } from '../clock.ts';
import type { NodeDeps, ReplanReport } from '../node/dependencies.ts';
import { featureLevelOf } from '../raft/membership.ts';
import type { ClusterClock } from '../replication/cluster-clock.ts';
import type { Leadership } from '../replication/leadership.ts';
import { proposeAsync } from '../replication/proposal-queue.ts';
import type { Replica } from '../replication/replica.ts';
import { detectReinterpretedSchedule, type ReinterpretedSchedule } from '../schedule/legacy-parse.ts';
import { CLOCK_JUMP_MS_MIN } from '../scheduler/limits.ts';
import type { Projection } from '../store/state/projection.ts';
import type { SchedulePlanner } from '../tasks/due-times.ts';
import type { BackwardClockStep, ClockJump, StateMeta } from '../tasks/entities.ts';
import type { LogDecision } from '../tasks/entry.ts';
import { FEATURE_LEVELS } from '../tasks/entry-version.ts';
import { deadlineRowKeyOf, deadlineWatchOf } from '../tasks/monitored-tasks.ts';
import { namespacedKeyOf } from '../tasks/namespaced-key.ts';
import {
  isAffectedByClockStep,
  replanAfterBackwardStep,
  replanAfterCalendarChange,
  replanAfterTzdataChange,
} from '../tasks/replan.ts';
import { decideDeadlineReplan } from '../tasks/success-deadline.ts';
import type { Task, TaskId } from '../tasks/task.ts';
import { rowOfTaskKey } from '../tasks/task-key.ts';
import { MISPARSED_REPORTED_MAX, REPLAN_EXECUTIONS, REPLAN_PAGE_SIZE } from './limits.ts';

/**
 * Monitors the cluster clock on the leader. It detects clock jumps and corrects the due times of tasks afterwards
 * (0028).
 */
interface ClockMonitorOptions extends Pick<NodeDeps, 'projection' | 'planner' | 'events'> {
  readonly replica: Replica;
  readonly leadership: Leadership;
  readonly clock: ClusterClock;
  readonly failed: (error: Error) => void;
}

const WARNING_DURATION_MS = 86_400_000;

const formatTime = (ms: number): string => new Date(ms).toISOString();

function describeClockStep({ fromMs, toMs, isOver }: BackwardClockStep): string {
  const what = `the clock went back from ${formatTime(fromMs)} to ${formatTime(toMs)}`;
  return isOver
    ? `${what}: due times were recomputed; callbacks that were sent too early are not sent again`
    : `${what}: due times are being recomputed`;
}

export class ClockMonitor {
  readonly #options: ClockMonitorOptions;
  readonly #jumpDetector: ClockJumpDetector;
  readonly #replanner: Replanner;
  #isImplausible = false;

  constructor(options: ClockMonitorOptions) {
    const { projection, events } = options;
    this.#options = options;
    this.#jumpDetector = new ClockJumpDetector({
      ...options,
      meta: () => projection.entities.meta(),
      onJump: (jump, wasObserved) => events.clockJumped(jump, wasObserved),
    });
    this.#replanner = new Replanner({ ...options, replanned: (report) => events.replanned(report) });
  }

  /** Whether every clock jump is recorded in the log and all due times are corrected. Only then are ages reliable. */
  get isReliable(): boolean {
    return this.#jumpDetector.isReliable && this.#options.projection.entities.meta().setBack?.isOver !== false;
  }

  /** Warnings for the operator. A clock step is reported for one day. */
  get warnings(): readonly string[] {
    const { clock, projection } = this.#options;
    const { implausibleMs } = clock;
    const { setBack, logTimeMs } = projection.entities.meta();
    const warnings: string[] = [];
    if (implausibleMs !== null)
      warnings.push(`this machine’s clock is wrong (it shows ${formatTime(implausibleMs)}): correct it`);
    if (setBack !== undefined && logTimeMs - setBack.toMs < WARNING_DURATION_MS)
      warnings.push(describeClockStep(setBack));
    return warnings;
  }

  /** Called at the start of each turn. Returns whether runs may be claimed based on the current time. */
  poll(nowMs: number): boolean {
    const { clock, events } = this.#options;
    const { implausibleMs } = clock;
    if ((implausibleMs !== null) !== this.#isImplausible) {
      this.#isImplausible = implausibleMs !== null;
      events.clockImplausible(implausibleMs);
    }
    this.#jumpDetector.poll(nowMs);
    return !this.#jumpDetector.isProposing;
  }

  afterTurn(): void {
    this.#replanner.poll();
  }
}

interface ClockJumpDetectorOptions {
  /** The cluster clock. */
  readonly clock: Clock;
  readonly meta: () => StateMeta;
  readonly replica: Pick<Replica, 'propose' | 'core'>;
  readonly leadership: Pick<Leadership, 'leader' | 'isStartingTerm' | 'mayDecide'>;
  /**
   * Called when the clock has jumped. `wasObserved` is true if this node was running at the time; otherwise the clock
   * may have been wrong earlier.
   */
  readonly onJump: (jump: ClockJump, wasObserved: boolean) => void;
}

/**
 * Detects jumps by comparing cluster time with the monotonic clock, and with the log after a start. The leader records
 * each jump in the log (0028).
 */
class ClockJumpDetector {
  readonly #options: ClockJumpDetectorOptions;
  /** Cluster time at the last poll. After a start, it is initialized from the log. */
  #lastClusterMs: number;
  #lastMonotonicMs: number;
  #wasObserved = false;
  #isProposing = false;
  #isReliable = false;

  constructor(options: ClockJumpDetectorOptions) {
    this.#options = options;
    this.#lastClusterMs = options.meta().logTimeMs;
    this.#lastMonotonicMs = options.clock.monotonicMs();
  }

  /** Whether this node is the leader and every jump is recorded in the log. */
  get isReliable(): boolean {
    return this.#isReliable;
  }

  /** Whether a jump has been proposed but not applied. No decision may be based on the new time until then. */
  get isProposing(): boolean {
    return this.#isProposing;
  }

  /** Called at the start of each turn, so that a jump precedes its consequences in the log. */
  poll(nowMs: number): void {
    const { leadership, replica } = this.#options;
    if (!leadership.mayDecide) this.#isReliable = false;
    if (this.#isProposing || leadership.leader === null || leadership.isStartingTerm) return;
    if (leadership.mayDecide && featureLevelOf(replica.core.configuration) >= FEATURE_LEVELS.clockJumps) {
      const jump = this.#detectJump(nowMs);
      if (jump !== null) {
        this.#proposeJump(jump);
        return;
      }
    }
    this.#recordSample(nowMs);
    this.#isReliable = leadership.mayDecide;
  }

  #detectJump(nowMs: number): ClockJump | null {
    const { logTimeMs } = this.#options.meta();
    if (logTimeMs === 0) return null;
    const elapsedMs = this.#options.clock.monotonicMs() - this.#lastMonotonicMs;
    const fromMs = Math.max(logTimeMs, Math.floor(this.#lastClusterMs + elapsedMs));
    const isBackwards = nowMs < logTimeMs - CLOCK_JUMP_MS_MIN;
    return isBackwards || nowMs > fromMs + CLOCK_JUMP_MS_MIN ? { fromMs, toMs: nowMs } : null;
  }

  #proposeJump(jump: ClockJump): void {
    this.#isProposing = true;
    this.#isReliable = false;
    const decision = { requires: [], events: [{ type: 'ClockJumped', ...jump }], by: 'clock' } as const;
    this.#options.replica.propose(decision, ({ kind }) => {
      this.#isProposing = false;
      if (kind !== 'applied') return;
      this.#options.onJump(jump, this.#wasObserved);
      this.#recordSample(jump.toMs);
    });
  }

  #recordSample(lastClusterMs: number): void {
    this.#lastClusterMs = lastClusterMs;
    this.#lastMonotonicMs = this.#options.clock.monotonicMs();
    this.#wasObserved = true;
  }
}

interface ReplannerOptions {
  readonly projection: Projection;
  readonly replica: Replica;
  readonly planner: SchedulePlanner;
  readonly clock: Clock;
  readonly leadership: Leadership;
  readonly replanned: (report: ReplanReport) => void;
  readonly failed: (error: Error) => void;
}

/**
 * Recomputes the due times of all tasks after the clock was stepped back, or when this leader's time zone data differs
 * from the data that produced them (0028).
 */
class Replanner {
  readonly #options: ReplannerOptions;
  #isScanning = false;

  constructor(options: ReplannerOptions) {
    this.#options = options;
  }

  /** Starts a scan if one is needed. Called in each turn. */
  poll(): void {
    const { projection, replica, planner, leadership, failed } = this.#options;
    if (
      this.#isScanning ||
      !leadership.mayDecide ||
      featureLevelOf(replica.core.configuration) < FEATURE_LEVELS.clockJumps
    )
      return;
    const { setBack, tzdata, calendarsChanged = {} } = projection.entities.meta();
    const open = setBack?.isOver === false ? setBack : null;
    const [changed] = Object.entries(calendarsChanged);
    if (open === null && tzdata === planner.tzdata && changed === undefined) return;
    this.#isScanning = true;
    const { term } = leadership;
    const scan =
      open === null && tzdata === planner.tzdata && changed !== undefined
        ? this.#replanCalendar(...changed, term)
        : this.#replanAll(open, tzdata !== planner.tzdata, term);
    scan.then(
      () => {
        this.#isScanning = false;
      },
      (error: Error) => {
        this.#isScanning = false;
        // The node may be shutting down, with its stores already closed.
        if (this.#isLeaderOf(term)) failed(error);
      },
    );
  }

  readonly #isLeaderOf = (term: number): boolean => {
    const { leadership } = this.#options;
    return leadership.mayDecide && leadership.term === term;
  };

  async #replanAll(setBack: BackwardClockStep | null, tzdataChanged: boolean, term: number): Promise<void> {
    const { projection, replica, planner, clock, replanned } = this.#options;
    // If newer time zone data arrives meanwhile, all tasks are scanned again.
    const { tzdata } = planner;
    let count = 0;
    let misparsed = 0;
    const misparsedSample: (ReinterpretedSchedule & { taskId: TaskId })[] = [];
    for (let after: TaskId | null = null; ; ) {
      const tasks: readonly Task[] = await projection.listTasks({}, after, REPLAN_PAGE_SIZE);
      if (!this.#isLeaderOf(term)) return;
      const moved = await Promise.all(
        tasks.map((task) => this.#replan(task, (current) => this.#decide(current, setBack, tzdataChanged))),
      );
      // This node is losing leadership. The next leader repeats the scan.
      if (moved.includes(null) || !(await this.#updateSuccessDeadlines(tasks))) return;
      count += moved.filter((isMoved) => isMoved === true).length;
      for (const { taskId, state, definition } of tzdataChanged ? tasks : []) {
        const found =
          state === 'scheduled' || state === 'paused'
            ? detectReinterpretedSchedule(definition.schedule, taskId, clock.nowMs())
            : null;
        if (found === null) continue;
        misparsed += 1;
        if (misparsedSample.length < MISPARSED_REPORTED_MAX) misparsedSample.push({ taskId, ...found });
      }
      after = tasks.at(-1)?.taskId ?? null;
      if (tasks.length < REPLAN_PAGE_SIZE) break;
    }
    const event = { type: 'TasksLookedThrough', tzdata, setBackToMs: setBack?.toMs ?? null } as const;
    const { kind } = await proposeAsync(replica, { requires: [], events: [event], by: 'schedule' });
    if (kind === 'applied')
      replanned({ tasks: count, because: setBack === null ? 'tzdata' : 'clock', misparsed, misparsedSample });
  }

  /** Recomputes the next runs of the tasks whose calendar has changed. */
  async #replanCalendar(name: string, changedAtMs: number, term: number): Promise<void> {
    const { projection, replica, planner, clock } = this.#options;
    for (let after: TaskId | null = null; ; ) {
      const tasks: readonly Task[] = await projection.listTasks({ calendar: name }, after, REPLAN_PAGE_SIZE);
      if (!this.#isLeaderOf(term)) return;
      const calendarExists = Object.hasOwn(projection.entities.meta().calendars ?? {}, name);
      const decide = async (task: Task): Promise<LogDecision | null> => {
        // A finished task is revived only if the calendar still exists and no other task has taken its key.
        if (task.finishedAtMs !== null && !(calendarExists && (await this.#ownsKey(task)))) return null;
        return replanAfterCalendarChange(task, clock.nowMs(), planner);
      };
      const moved = await Promise.all(tasks.map((task) => this.#replan(task, decide)));
      if (moved.includes(null) || !(await this.#updateSuccessDeadlines(tasks))) return;
      after = tasks.at(-1)?.taskId ?? null;
      if (tasks.length < REPLAN_PAGE_SIZE) break;
    }
    await proposeAsync(replica, {
      requires: [],
      events: [{ type: 'CalendarFollowed', name, changedAtMs }],
      by: 'schedule',
    });
  }

  async #ownsKey({ taskId, definition }: Task): Promise<boolean> {
    const key = namespacedKeyOf(definition);
    return key === null || (await this.#options.projection.readKey(rowOfTaskKey(key)))?.taskId === taskId;
  }

  /**
   * Moves the success deadlines of tasks whose due times have changed. Returns whether this node can still make
   * decisions.
   */
  async #updateSuccessDeadlines(tasks: readonly Task[]): Promise<boolean> {
    const { projection, planner, clock } = this.#options;
    const monitored = tasks.filter(({ definition }) => definition.expect !== undefined);
    const decide = async (task: Task): Promise<LogDecision | null> => {
      const record = await projection.readKey(deadlineRowKeyOf(task.taskId));
      return decideDeadlineReplan(task, record === undefined ? null : deadlineWatchOf(record), clock.nowMs(), planner);
    };
    const read = await Promise.all(monitored.map(({ taskId }) => projection.readTask(taskId)));
    const remaining = read.filter((task) => task !== undefined);
    return !(await Promise.all(remaining.map((task) => this.#replan(task, decide)))).includes(null);
  }

  /** Replans one task. Returns whether its due time changed, or null if this node can no longer make decisions. */
  async #replan(
    task: Task,
    decide: (task: Task) => LogDecision | null | Promise<LogDecision | null>,
  ): Promise<boolean | null> {
    for (
      let current: Task | undefined = task;
      current !== undefined;
      current = await this.#options.projection.readTask(task.taskId)
    ) {
      const decision = await decide(current);
      if (decision === null) return false;
      const { kind } = await proposeAsync(this.#options.replica, decision);
      if (kind === 'applied') return true;
      if (kind !== 'not-applied') return null;
    }
    return false;
  }

  async #decide(task: Task, setBack: BackwardClockStep | null, tzdataChanged: boolean): Promise<LogDecision | null> {
    const { projection, planner, clock } = this.#options;
    if (setBack !== null && isAffectedByClockStep(task, setBack)) {
      const newest = await projection.listExecutions(task.taskId, null, REPLAN_EXECUTIONS);
      return replanAfterBackwardStep(task, newest, setBack, clock.nowMs(), planner);
    }
    return tzdataChanged ? replanAfterTzdataChange(task, planner) : null;
  }
}
