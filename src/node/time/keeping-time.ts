import type { Clock } from '../../clock.ts';
import { featureLevelOf } from '../../raft/membership.ts';
import { detectReinterpretedSchedule, type ReinterpretedSchedule } from '../../schedule/misread.ts';
import type { Projection } from '../../store/state/projection.ts';
import type { SchedulePlanner } from '../../tasks/due-times.ts';
import type { BackwardClockStep, ClockJump, StateMeta } from '../../tasks/entities.ts';
import type { LogDecision } from '../../tasks/entry.ts';
import { CLOCK_JUMPS_LEVEL } from '../../tasks/entry-version.ts';
import { decideDeadlineReplan } from '../../tasks/expecting.ts';
import {
  isAffectedByClockStep,
  replanAfterBackwardStep,
  replanAfterCalendarChange,
  replanAfterTzdataChange,
} from '../../tasks/replan.ts';
import type { Task, TaskId } from '../../tasks/task.ts';
import { rowOfTaskKey } from '../../tasks/task-key.ts';
import { deadlineRowKeyOf, deadlineWatchOf } from '../../tasks/watched-tasks.ts';
import { namespacedKeyOf } from '../../tasks/whole-key.ts';
import { CLOCK_JUMP_MS_MIN, MISREAD_TOLD_MAX, REPLAN_EXECUTIONS, REPLAN_PAGE } from '../limits.ts';
import type { Leadership } from '../log/leadership.ts';
import { proposed } from '../log/proposal-queue.ts';
import type { Replica } from '../log/replica.ts';
import type { NodeParts, Replanned } from '../node-parts.ts';
import type { ClusterTime } from './cluster-time.ts';

/**
 * Keeps the time of a leader. It notices wrong clocks, and makes sure that tasks are due when their schedules say
 * (0028).
 */
interface KeepingTimeOptions extends Pick<NodeParts, 'projection' | 'planner' | 'events'> {
  readonly replica: Replica;
  readonly leadership: Leadership;
  readonly clock: ClusterTime;
  readonly failed: (error: Error) => void;
}

const TOLD_FOR_MS = 86_400_000;

const inWords = (ms: number): string => new Date(ms).toISOString();

function setBackInWords({ fromMs, toMs, isOver }: BackwardClockStep): string {
  const what = `the clock went back from ${inWords(fromMs)} to ${inWords(toMs)}`;
  return isOver
    ? `${what}: due times were computed again; callbacks that were sent too early are not sent again`
    : `${what}: due times are being computed again`;
}

export class KeepingTime {
  readonly #options: KeepingTimeOptions;
  readonly #watch: ClockWatch;
  readonly #replanning: Replanning;
  #isImpossible = false;

  constructor(options: KeepingTimeOptions) {
    const { projection, events } = options;
    this.#options = options;
    this.#watch = new ClockWatch({
      ...options,
      meta: () => projection.entities.meta(),
      jumped: (jump, wasSeen) => events.clockJumped(jump, wasSeen),
    });
    this.#replanning = new Replanning({ ...options, replanned: (told) => events.replanned(told) });
  }

  /**
   * Whether the log knows of every jump of the clock and all due times were corrected. Only then can the age of
   * something be told.
   */
  get isSure(): boolean {
    return this.#watch.isSure && this.#options.projection.entities.meta().setBack?.isOver !== false;
  }

  /** Warnings for the operator. They are shown for a day. */
  get warnings(): readonly string[] {
    const { clock, projection } = this.#options;
    const { impossibleMs } = clock;
    const { setBack, logTimeMs } = projection.entities.meta();
    const warnings: string[] = [];
    if (impossibleMs !== null)
      warnings.push(`this machine’s clock is wrong (it shows ${inWords(impossibleMs)}): correct it`);
    if (setBack !== undefined && logTimeMs - setBack.toMs < TOLD_FOR_MS) warnings.push(setBackInWords(setBack));
    return warnings;
  }

  /** Called at the beginning of each turn. Returns whether claims may be made by the present time. */
  look(nowMs: number): boolean {
    const { clock, events } = this.#options;
    const { impossibleMs } = clock;
    if ((impossibleMs !== null) !== this.#isImpossible) {
      this.#isImpossible = impossibleMs !== null;
      events.clockImpossible(impossibleMs);
    }
    this.#watch.look(nowMs);
    return !this.#watch.isTelling;
  }

  /** Called at the end of each turn. */
  turned(): void {
    this.#replanning.look();
  }
}

interface ClockWatchOptions {
  /** Shows cluster time. */
  readonly clock: Clock;
  readonly meta: () => StateMeta;
  readonly replica: Pick<Replica, 'propose' | 'core'>;
  readonly leadership: Pick<Leadership, 'leader' | 'isBeginning' | 'mayDecide'>;
  /**
   * Called when the clock has jumped. `wasSeen` tells whether this node was running at that time. If not, the clock may
   * have been wrong before.
   */
  readonly jumped: (jump: ClockJump, wasSeen: boolean) => void;
}

/**
 * Compares cluster time with the monotonic clock, and after a start with the log. If it has jumped, the leader writes
 * that into the log (0028).
 */
class ClockWatch {
  readonly #options: ClockWatchOptions;
  /** Cluster time when it was last looked at. After a start, this comes from the log. */
  #shownMs: number;
  #seenAtMs: number;
  #wasSeen = false;
  #isTelling = false;
  #isSure = false;

  constructor(options: ClockWatchOptions) {
    this.#options = options;
    this.#shownMs = options.meta().logTimeMs;
    this.#seenAtMs = options.clock.monotonicMs();
  }

  /** Whether this node leads and the log knows of every jump. */
  get isSure(): boolean {
    return this.#isSure;
  }

  /** Whether a jump is on its way into the log. Nothing may be decided by the new time before that is applied. */
  get isTelling(): boolean {
    return this.#isTelling;
  }

  /** Called at the beginning of each turn, so that a jump is in the log before its consequences. */
  look(nowMs: number): void {
    const { leadership, replica } = this.#options;
    if (!leadership.mayDecide) this.#isSure = false;
    if (this.#isTelling || leadership.leader === null || leadership.isBeginning) return;
    if (leadership.mayDecide && featureLevelOf(replica.core.configuration) >= CLOCK_JUMPS_LEVEL) {
      const jump = this.#jumpTo(nowMs);
      if (jump !== null) {
        this.#tell(jump);
        return;
      }
    }
    this.#saw(nowMs);
    this.#isSure = leadership.mayDecide;
  }

  #jumpTo(nowMs: number): ClockJump | null {
    const { logTimeMs } = this.#options.meta();
    if (logTimeMs === 0) return null;
    const passedMs = this.#options.clock.monotonicMs() - this.#seenAtMs;
    const fromMs = Math.max(logTimeMs, Math.floor(this.#shownMs + passedMs));
    const isBack = nowMs < logTimeMs - CLOCK_JUMP_MS_MIN;
    return isBack || nowMs > fromMs + CLOCK_JUMP_MS_MIN ? { fromMs, toMs: nowMs } : null;
  }

  #tell(jump: ClockJump): void {
    this.#isTelling = true;
    this.#isSure = false;
    const pair = { requires: [], events: [{ type: 'ClockJumped', ...jump }], by: 'clock' } as const;
    this.#options.replica.propose(pair, ({ kind }) => {
      this.#isTelling = false;
      if (kind !== 'applied') return;
      this.#options.jumped(jump, this.#wasSeen);
      this.#saw(jump.toMs);
    });
  }

  #saw(shownMs: number): void {
    this.#shownMs = shownMs;
    this.#seenAtMs = this.#options.clock.monotonicMs();
    this.#wasSeen = true;
  }
}

interface ReplanningOptions {
  readonly projection: Projection;
  readonly replica: Replica;
  readonly planner: SchedulePlanner;
  readonly clock: Clock;
  readonly leadership: Leadership;
  readonly replanned: (told: Replanned) => void;
  readonly failed: (error: Error) => void;
}

/**
 * Corrects the due times of all tasks after clocks were set back, and when this leader has other rules of time zones
 * than the one that computed the due times (0028).
 */
class Replanning {
  readonly #options: ReplanningOptions;
  #isLooking = false;

  constructor(options: ReplanningOptions) {
    this.#options = options;
  }

  /** Called in each turn. */
  look(): void {
    const { projection, replica, planner, leadership, failed } = this.#options;
    if (this.#isLooking || !leadership.mayDecide || featureLevelOf(replica.core.configuration) < CLOCK_JUMPS_LEVEL)
      return;
    const { setBack, tzdata, calendarsChanged = {} } = projection.entities.meta();
    const open = setBack?.isOver === false ? setBack : null;
    const [changed] = Object.entries(calendarsChanged);
    if (open === null && tzdata === planner.tzdata && changed === undefined) return;
    this.#isLooking = true;
    const { term } = leadership;
    const looked =
      open === null && tzdata === planner.tzdata && changed !== undefined
        ? this.#followCalendar(...changed, term)
        : this.#lookThrough(open, tzdata !== planner.tzdata, term);
    looked.then(
      () => {
        this.#isLooking = false;
      },
      (error: Error) => {
        this.#isLooking = false;
        // The node may be stopping, and what was read may be closed already.
        if (this.#leads(term)) failed(error);
      },
    );
  }

  readonly #leads = (term: number): boolean => {
    const { leadership } = this.#options;
    return leadership.mayDecide && leadership.term === term;
  };

  async #lookThrough(setBack: BackwardClockStep | null, byRules: boolean, term: number): Promise<void> {
    const { projection, replica, planner, clock, replanned } = this.#options;
    // If newer data comes meanwhile, all tasks are looked through again.
    const { tzdata } = planner;
    let count = 0;
    let misread = 0;
    const misreadFirst: (ReinterpretedSchedule & { taskId: TaskId })[] = [];
    for (let after: TaskId | null = null; ; ) {
      const tasks: readonly Task[] = await projection.listTasks({}, after, REPLAN_PAGE);
      if (!this.#leads(term)) return;
      const moved = await Promise.all(
        tasks.map((task) => this.#replan(task, (now) => this.#decide(now, setBack, byRules))),
      );
      // Another node is about to lead. It looks through the tasks again.
      if (moved.includes(null) || !(await this.#watchAgain(tasks))) return;
      count += moved.filter((isMoved) => isMoved === true).length;
      for (const { taskId, state, definition } of byRules ? tasks : []) {
        const found =
          state === 'scheduled' || state === 'paused'
            ? detectReinterpretedSchedule(definition.schedule, taskId, clock.nowMs())
            : null;
        if (found === null) continue;
        misread += 1;
        if (misreadFirst.length < MISREAD_TOLD_MAX) misreadFirst.push({ taskId, ...found });
      }
      after = tasks.at(-1)?.taskId ?? null;
      if (tasks.length < REPLAN_PAGE) break;
    }
    const event = { type: 'TasksLookedThrough', tzdata, setBackToMs: setBack?.toMs ?? null } as const;
    const { kind } = await proposed(replica, { requires: [], events: [event], by: 'schedule' });
    if (kind === 'applied')
      replanned({ tasks: count, because: setBack === null ? 'tzdata' : 'clock', misread, misreadFirst });
  }

  /** The next runs move when the days of their calendar have changed. */
  async #followCalendar(name: string, changedAtMs: number, term: number): Promise<void> {
    const { projection, replica, planner, clock } = this.#options;
    for (let after: TaskId | null = null; ; ) {
      const tasks: readonly Task[] = await projection.listTasks({ calendar: name }, after, REPLAN_PAGE);
      if (!this.#leads(term)) return;
      const isThere = Object.hasOwn(projection.entities.meta().calendars ?? {}, name);
      const decide = async (task: Task): Promise<LogDecision | null> => {
        // A task that is over goes on only by days that somebody has set, and if no other task has its key.
        if (task.finishedAtMs !== null && !(isThere && (await this.#hasItsKey(task)))) return null;
        return replanAfterCalendarChange(task, clock.nowMs(), planner);
      };
      const moved = await Promise.all(tasks.map((task) => this.#replan(task, decide)));
      if (moved.includes(null) || !(await this.#watchAgain(tasks))) return;
      after = tasks.at(-1)?.taskId ?? null;
      if (tasks.length < REPLAN_PAGE) break;
    }
    await proposed(replica, {
      requires: [],
      events: [{ type: 'CalendarFollowed', name, changedAtMs }],
      by: 'schedule',
    });
  }

  async #hasItsKey({ taskId, definition }: Task): Promise<boolean> {
    const key = namespacedKeyOf(definition);
    return key === null || (await this.#options.projection.readKey(rowOfTaskKey(key)))?.taskId === taskId;
  }

  /** A success is expected at another time when due times have moved. Returns whether this node can still decide. */
  async #watchAgain(tasks: readonly Task[]): Promise<boolean> {
    const { projection, planner, clock } = this.#options;
    const expecting = tasks.filter(({ definition }) => definition.expect !== undefined);
    const decide = async (task: Task): Promise<LogDecision | null> => {
      const record = await projection.readKey(deadlineRowKeyOf(task.taskId));
      return decideDeadlineReplan(task, record === undefined ? null : deadlineWatchOf(record), clock.nowMs(), planner);
    };
    const read = await Promise.all(expecting.map(({ taskId }) => projection.readTask(taskId)));
    const left = read.filter((task) => task !== undefined);
    return !(await Promise.all(left.map((task) => this.#replan(task, decide)))).includes(null);
  }

  /** Returns whether the task is due at another time now, or null if this node cannot decide any more. */
  async #replan(
    task: Task,
    decide: (task: Task) => LogDecision | null | Promise<LogDecision | null>,
  ): Promise<boolean | null> {
    for (
      let now: Task | undefined = task;
      now !== undefined;
      now = await this.#options.projection.readTask(task.taskId)
    ) {
      const pair = await decide(now);
      if (pair === null) return false;
      const { kind } = await proposed(this.#options.replica, pair);
      if (kind === 'applied') return true;
      if (kind !== 'not-applied') return null;
    }
    return false;
  }

  async #decide(task: Task, setBack: BackwardClockStep | null, byRules: boolean): Promise<LogDecision | null> {
    const { projection, planner, clock } = this.#options;
    if (setBack !== null && isAffectedByClockStep(task, setBack)) {
      const newest = await projection.listExecutions(task.taskId, null, REPLAN_EXECUTIONS);
      return replanAfterBackwardStep(task, newest, setBack, clock.nowMs(), planner);
    }
    return byRules ? replanAfterTzdataChange(task, planner) : null;
  }
}
