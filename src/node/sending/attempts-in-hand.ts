import type { Clock, Timer } from '../../clock.ts';
import { invariant } from '../../invariant.ts';
import { type Execution, hasOpenAttempt } from '../../tasks/execution.ts';
import type { Task, TaskId } from '../../tasks/task.ts';
import { YoungMap } from '../../young-map.ts';
import { HELD_LOOK_MS, maxHeldClaims } from '../limits.ts';
import { Heap } from '../queues.ts';

/** One attempt of this start of the node, from its claim until its result is committed. */
export interface InHand {
  readonly taskId: TaskId;
  readonly run: number;
  readonly attempt: number;
  /** Whether its result is reported at once, and not together with others. */
  readonly isAwaited: boolean;
  /**
   * The task was paused, changed or cancelled in the meantime. If the request was not sent yet, it must not be sent.
   */
  superseded: boolean;
  /** Whether the state says that this attempt has ended. */
  over: boolean;
  tellOver: (() => void) | null;
  /**
   * Set while the attempt waits for its time or for a lease. It ends the waiting, and returns whether there was any.
   */
  takeBack: (() => boolean) | null;
  /** Set if the attempt was claimed before its due time. It ends the waiting for that, if it still waits. */
  fallDue: (() => void) | null;
  isGivenBack: boolean;
  /** Whether the request has ended, or was never sent. */
  isEnded: boolean;
}

/** Whether the state says that this attempt is open. That counts more than what the node itself knows. */
export const isOpen = (execution: Execution | undefined, attempt: number): execution is Execution =>
  hasOpenAttempt(execution) && execution.attempts.at(-1)?.number === attempt;

/**
 * Whether the leader needs the result at once. A callback that may be sent only once waits in no line at a node, so its
 * place is needed at once. And if this node died with the result, nobody could find out what came of the run.
 */
export const isAwaited = ({ definition }: Task, { trigger }: Execution): boolean =>
  definition.limit !== undefined ||
  definition.overlap !== 'allow' ||
  definition.delivery === 'at_most_once' ||
  trigger === 'backfill';

type Place = Pick<InHand, 'taskId' | 'run' | 'attempt'>;

export const keyOf = ({ taskId, run, attempt }: Place): string => `${taskId}/${run}/${attempt}`;

/** The attempts that this node has to make and that are not settled yet. They can be found by attempt and by task. */
export class AttemptsInHand {
  readonly #byKey = new YoungMap<string, InHand>();
  readonly #byTask = new YoungMap<TaskId, Set<InHand>>();

  get size(): number {
    return this.#byKey.size;
  }
  get all(): Iterable<InHand> {
    return this.#byKey.values();
  }

  get(place: Place): InHand | undefined {
    return this.#byKey.get(keyOf(place));
  }

  ofTask(taskId: TaskId): Iterable<InHand> {
    return this.#byTask.get(taskId) ?? NONE;
  }

  add(inHand: InHand): void {
    this.#byKey.set(keyOf(inHand), inHand);
    let ofTask = this.#byTask.get(inHand.taskId);
    if (ofTask === undefined) {
      ofTask = new Set();
      this.#byTask.set(inHand.taskId, ofTask);
    }
    ofTask.add(inHand);
  }

  remove(inHand: InHand): void {
    this.#byKey.delete(keyOf(inHand));
    const ofTask = this.#byTask.get(inHand.taskId);
    ofTask?.delete(inHand);
    if (ofTask?.size === 0) this.#byTask.delete(inHand.taskId);
  }
}

const NONE: readonly InHand[] = [];

/** A claim that waits for its due time. */
interface Held {
  readonly dueAtMs: number;
  readonly due: () => void;
  isHeld: boolean;
}

export class HeldClaims {
  readonly #clock: Clock;
  readonly #askLeader: () => Promise<boolean>;
  readonly #heap = new Heap<Held>((a, b) => a.dueAtMs - b.dueAtMs);
  readonly #sizeMax: number;
  #size = 0;
  #timer: Timer | null = null;
  #lookAtMs = 0;
  #isAsking = false;

  /** `askLeader` resolves when everything is applied that the leader had committed by then, or if nobody leads. */
  constructor(clock: Clock, askLeader: () => Promise<boolean>, maxInFlight?: number) {
    this.#sizeMax = maxHeldClaims(maxInFlight);
    this.#clock = clock;
    this.#askLeader = askLeader;
  }

  get size(): number {
    return this.#size;
  }

  /**
   * Calls `due` once, at that time or later. Returns a function that takes the claim back. That one returns false if it
   * is too late.
   */
  hold(dueAtMs: number, due: () => void): () => boolean {
    invariant(this.#size < this.#sizeMax, 'I10', `more than ${this.#sizeMax} claims are held ahead of their time`);
    const held: Held = { dueAtMs, due, isHeld: true };
    this.#size += 1;
    this.#heap.push(held);
    if (this.#heap.first === held) this.#arm();
    return () => this.#end(held);
  }

  /** From now on, nothing falls due. */
  stop(): void {
    this.#timer?.cancel();
    this.#heap.clear();
  }

  #end(held: Held): boolean {
    if (!held.isHeld) return false;
    held.isHeld = false;
    this.#size -= 1;
    return true;
  }

  /**
   * After this node stood still, its timers run before it reads what others have said meanwhile. So it asks the leader
   * whether the claims are still its own. If nobody answers, its send lease decides.
   */
  #look(): void {
    if (this.#clock.monotonicMs() - this.#lookAtMs <= HELD_LOOK_MS) {
      this.#release();
      return;
    }
    this.#isAsking = true;
    void this.#askLeader().then(() => {
      this.#isAsking = false;
      this.#release();
    });
  }

  #release(): void {
    const nowMs = this.#clock.nowMs();
    for (let first = this.#heap.first; first !== undefined && isOver(first, nowMs); first = this.#heap.first) {
      this.#heap.pop();
      if (this.#end(first)) first.due();
    }
    this.#arm();
  }

  /** Never sleeps for long, because clocks can be set, and to notice that the node stood still. */
  #arm(): void {
    this.#timer?.cancel();
    const first = this.#heap.first;
    if (first === undefined || this.#isAsking) return;
    const delayMs = Math.min(Math.max(first.dueAtMs - this.#clock.nowMs(), 0), HELD_LOOK_MS);
    this.#lookAtMs = this.#clock.monotonicMs() + delayMs;
    this.#timer = this.#clock.setTimer(delayMs, () => this.#look());
  }
}

const isOver = ({ isHeld, dueAtMs }: Held, nowMs: number): boolean => !isHeld || dueAtMs <= nowMs;
