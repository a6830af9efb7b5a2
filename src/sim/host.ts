import type { Incarnation, InstanceId, MemberId, NodeId } from '../raft/types.ts';
import { memberId } from '../raft/types.ts';
import type { SimulatedClock } from './clock.ts';
import type { FailingDisk, SimulatedDisk } from './disk.ts';
import type { EventQueue } from './event-queue.ts';
import type { HostedProcess, SimulatedProcess } from './process.ts';

/**
 * The parts of a node that survive the end of its process: the disk, the clock, the place in the
 * network, and the identity on the disk.
 */
export class Host<Disk extends FailingDisk = SimulatedDisk, Process extends HostedProcess = SimulatedProcess> {
  readonly number: number;
  readonly nodeId: NodeId;
  instance: InstanceId;
  incarnation = 0 as Incarnation;
  disk: Disk;
  readonly clock: SimulatedClock;
  process: Process | null = null;
  /** The disk has lost something, and the node has not recovered yet. It counts as down. */
  impaired = false;
  /**
   * The data directory is an older copy. The other nodes have already heard from a later start, so
   * they ignore this node as outdated.
   */
  isOutdated = false;
  /** The node runs the released version. */
  isReleased = false;
  /** How often the process has continued after a pause. */
  resumeCount = 0;
  readonly #queue: EventQueue;
  #pauses = 0;
  /** Timers that ran out while the process was paused, and everything else that it has to do. */
  #timers: (() => void)[] = [];
  #postponed: (() => void)[] = [];

  constructor(number: number, queue: EventQueue, clock: SimulatedClock, disk: Disk) {
    this.number = number;
    this.nodeId = `n${number + 1}` as NodeId;
    this.instance = 'i1' as InstanceId;
    this.clock = clock;
    this.disk = disk;
    this.#queue = queue;
  }

  get member(): MemberId {
    return memberId(this.nodeId, this.instance);
  }

  get isPaused(): boolean {
    return this.#pauses > 0;
  }

  /**
   * Plans something for the current process. It is forgotten when the process ends, and postponed while it is paused.
   */
  later(delayMs: number, run: () => void): void {
    this.#plan(delayMs, () => this.now(run));
  }

  /**
   * Sets a timer. When a process wakes up, Node first runs all timers that are late, and only then reads what has arrived
   * (the phases `timers` and `poll` of its event loop).
   */
  timer(delayMs: number, run: () => void): void {
    this.#plan(delayMs, () => {
      if (this.#pauses > 0) this.#timers.push(run);
      else run();
    });
  }

  #plan(delayMs: number, run: () => void): void {
    const incarnation = this.incarnation;
    this.#queue.after(delayMs, () => {
      if (incarnation === this.incarnation && this.process !== null) run();
    });
  }

  /** Runs something at once, or later if the process is paused. */
  now(run: () => void): void {
    if (this.process === null) return;
    if (this.#pauses > 0) this.#postponed.push(run);
    else run();
  }

  pause(): void {
    this.#pauses += 1;
  }

  resume(): void {
    this.#pauses = Math.max(0, this.#pauses - 1);
    if (this.#pauses > 0) return;
    this.resumeCount += 1;
    const incarnation = this.incarnation;
    for (const run of [...this.#timers.splice(0), ...this.#postponed.splice(0)])
      if (incarnation === this.incarnation && this.process !== null) run();
  }

  /** Ends the process and forgets everything that it had planned. */
  stop(): void {
    this.process = null;
    this.incarnation = (this.incarnation + 1) as Incarnation;
    this.#timers = [];
    this.#postponed = [];
  }
}
