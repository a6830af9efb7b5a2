import type { Presence } from '../../../src/node/downtime/presence.ts';
import type { LogWriter } from '../../../src/node/replication/write-queue.ts';
import type { Entry, InstanceId } from '../../../src/raft/types.ts';
import type { DiskPart, FailingDisk } from '../../../src/sim/disk.ts';
import type { EventQueue } from '../../../src/sim/event-queue.ts';
import type { Random } from '../../../src/sim/random.ts';
import type { LogStore } from '../../../src/store/log/log-store.ts';
import { createMemoryLogDisk, openMemoryLogStore } from '../memory/memory-log-store.ts';
import { createMemoryStateDisk, type MemoryStateDisk } from '../memory/memory-projection.ts';
import { createMemorySnapshotDisk } from '../memory/memory-snapshot-store.ts';

/** A node's data directory, in memory. It outlives the processes that use it. */
export class NodeDisk implements FailingDisk {
  readonly log = createMemoryLogDisk();
  readonly state = createMemoryStateDisk();
  readonly snapshots = createMemorySnapshotDisk();
  presence: Presence | null = null;
  stalledUntilMs = 0;
  failing: 'lost' | 'written' | null = null;
  /**
   * The incarnation counter: the number of processes started on this disk. It starts above any value that an earlier
   * directory of this node reached.
   */
  starts: number;
  /** The highest incarnation that peers may have seen. It is not rolled back with the directory. */
  highestIncarnation = 0;
  /** How often the whole directory was restored. */
  #restored = 0;

  constructor(instance: InstanceId) {
    this.starts = Number(instance.slice(1)) * STARTS_MAX;
  }

  /**
   * Saves part of the disk and returns a function that restores it. That function returns false and changes nothing if
   * log and state would not match, because a node would refuse to start on them, or if the whole directory has been
   * restored since the save.
   */
  capturePart(part: DiskPart): () => boolean {
    const { starts, presence } = this;
    const restored = this.#restored;
    const restoreLog = this.log.saveForRollback();
    const { baseIndex } = this.log;
    const state = copyOfState(this.state);
    return () => {
      const stateIndex = part === 'log' ? this.state.index : state.index;
      if (stateIndex < (part === 'state' ? this.log.baseIndex : baseIndex) || restored !== this.#restored) return false;
      if (part !== 'state') restoreLog(part === 'directory');
      if (part !== 'log') replaceState(this.state, state);
      if (part === 'directory') {
        this.starts = starts;
        this.presence = presence;
        this.#restored += 1;
      }
      return true;
    };
  }

  /** Writes the first entry of a new cluster. All initial voters write the same entry. */
  bootstrap(entry: Entry): void {
    openMemoryLogStore(this.log).persist({ entries: [entry] });
  }
}

const copyOfState = (disk: MemoryStateDisk): MemoryStateDisk => ({
  ...disk,
  tasks: new Map(disk.tasks),
  executions: new Map(disk.executions),
  keys: new Map(disk.keys),
});

function replaceState(disk: MemoryStateDisk, source: MemoryStateDisk): void {
  const { tasks, executions, keys, copies: _, failure: __, ...rest } = source;
  Object.assign(disk, rest);
  refill(disk.tasks, tasks);
  refill(disk.executions, executions);
  refill(disk.keys, keys);
}

function refill<K, V>(map: Map<K, V>, source: ReadonlyMap<K, V>): void {
  map.clear();
  for (const [key, value] of source) map.set(key, value);
}

const STARTS_MAX = 10_000;
const WRITE_MS_MIN = 0.2;
const WRITE_MS_MAX = 8;

interface PendingWrite {
  readonly write: Parameters<LogWriter>[0];
  readonly durable: () => void;
  readonly failed: (error: Error) => void;
}

/**
 * A log with write latency. A crash loses the writes that are not durable yet, except for the first `surviving` ones.
 */
export class SlowLog {
  readonly #disk: NodeDisk;
  readonly #log: LogStore;
  readonly #queue: EventQueue;
  readonly #random: Random;
  /** Runs a callback in the node's process, deferred while the process is paused. */
  readonly #runInProcess: (run: () => void) => void;
  #pending: PendingWrite[] = [];
  #lastDoneMs = 0;
  #ended = false;

  constructor(
    disk: NodeDisk,
    log: LogStore,
    queue: EventQueue,
    random: Random,
    runInProcess: (run: () => void) => void,
  ) {
    this.#disk = disk;
    this.#log = log;
    this.#queue = queue;
    this.#random = random;
    this.#runInProcess = runInProcess;
  }

  readonly write: LogWriter = (write, durable, failed) => {
    if (this.#ended) return;
    this.#pending.push({ write, durable, failed });
    const { nowMs } = this.#queue;
    const soonestMs = nowMs + this.#random.between(WRITE_MS_MIN, WRITE_MS_MAX);
    this.#lastDoneMs = Math.max(this.#lastDoneMs, this.#disk.stalledUntilMs, soonestMs);
    this.#queue.after(this.#lastDoneMs - nowMs, () => this.#completeOldest());
  };

  #completeOldest(): void {
    const first = this.#pending.shift();
    if (this.#ended || first === undefined) return;
    const error = this.#persist(first.write);
    this.#runInProcess(() => (error === null ? first.durable() : first.failed(error)));
  }

  #persist(write: PendingWrite['write']): Error | null {
    const { failing } = this.#disk;
    if (failing !== null) this.#disk.log.failNextWrite('EIO', failing);
    this.#disk.failing = null;
    try {
      this.#log.persist(write);
      return null;
    } catch (error) {
      this.#ended = true;
      return error instanceof Error ? error : new Error(String(error));
    }
  }

  crash(surviving: number): void {
    if (this.#ended) return;
    for (const { write } of this.#pending.splice(0).slice(0, surviving)) this.#persist(write);
    this.#ended = true;
  }
}
