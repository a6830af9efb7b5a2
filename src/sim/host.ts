import type { Incarnation, InstanceId, MemberId, NodeId } from '../raft/types.ts';
import { memberId } from '../raft/types.ts';
import type { SimulatedClock } from './clock.ts';
import type { FailingDisk, SimulatedDisk } from './disk.ts';
import type { EventQueue } from './event-queue.ts';
import type { HostedProcess, SimulatedProcess } from './process.ts';

/**
 * A simulated machine: the parts of a node that outlive its process, namely the disk, the clock, the network address
 * and the stored identity.
 */
export class Host<Disk extends FailingDisk = SimulatedDisk, Process extends HostedProcess = SimulatedProcess> {
  readonly number: number;
  readonly nodeId: NodeId;
  instance: InstanceId;
  incarnation = 0 as Incarnation;
  disk: Disk;
  readonly clock: SimulatedClock;
  process: Process | null = null;
  /** Whether the disk has lost data that the node has not recovered yet. Such a node counts as down. */
  impaired = false;
  /**
   * Whether the data directory is an older copy. The other nodes have already seen a later incarnation, so they ignore
   * this node.
   */
  isOutdated = false;
  /** Whether the node supports only the entry version of the previous release. */
  isPreviousRelease = false;
  /** The number of times that the process has resumed after a pause. */
  resumeCount = 0;
  readonly #queue: EventQueue;
  #pauses = 0;
  /** The timers that expired while the process was paused. Its other pending work is in `#postponed`. */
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
   * Schedules a callback for the current process. It is discarded if the process exits, and postponed while the process
   * is paused.
   */
  schedule(delayMs: number, run: () => void): void {
    this.#scheduleForIncarnation(delayMs, () => this.now(run));
  }

  /**
   * Sets a timer. When a paused process resumes, Node.js runs all overdue timers before it reads incoming data (the
   * `timers` and `poll` phases of its event loop).
   */
  timer(delayMs: number, run: () => void): void {
    this.#scheduleForIncarnation(delayMs, () => {
      if (this.#pauses > 0) this.#timers.push(run);
      else run();
    });
  }

  #scheduleForIncarnation(delayMs: number, run: () => void): void {
    const incarnation = this.incarnation;
    this.#queue.after(delayMs, () => {
      if (incarnation === this.incarnation && this.process !== null) run();
    });
  }

  /** Runs a callback immediately, or on resume if the process is paused. */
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

  /** Terminates the process and discards all of its scheduled work. */
  stop(): void {
    this.process = null;
    this.incarnation = (this.incarnation + 1) as Incarnation;
    this.#timers = [];
    this.#postponed = [];
  }
}
