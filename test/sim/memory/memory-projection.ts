import { InvariantBroken, invariant } from '../../../src/lib/base/invariant.ts';
import type { LogIndex } from '../../../src/raft/types.ts';
import type { Random } from '../../../src/sim/random.ts';
import {
  type LastIncluded,
  type LastIncludedSource,
  readLastIncludedAt,
  StorageFailed,
  StorageRefused,
} from '../../../src/store/log/log-store.ts';
import { createRejectedDecisions } from '../../../src/store/log/rejected-decisions.ts';
import { compareTaskIds } from '../../../src/store/state/positions.ts';
import type { Projection, ProjectionStart } from '../../../src/store/state/projection.ts';
import { formatHash, hashRow, sumHashes } from '../../../src/store/state/rows/entity-hash.ts';
import {
  EMPTY_COUNTS,
  encodeExecution,
  encodeIdempotencyRecord,
  encodeMeta,
  encodeTaskDefinition,
  encodeTaskStatus,
  formatRunKey,
  INITIAL_STATE_META,
  type ProjectionCounts,
} from '../../../src/store/state/rows/rows.ts';
import type { EntityStore, IdempotencyRecord, StateMeta } from '../../../src/tasks/entities.ts';
import type { Execution } from '../../../src/tasks/execution.ts';
import type { EntityRef } from '../../../src/tasks/log/entry.ts';
import { hasCompactRuns } from '../../../src/tasks/retention/run-conversion.ts';
import { isLaterTaskId, type Task, type TaskState } from '../../../src/tasks/task.ts';
import { summarize } from '../../../src/tasks/task-summary.ts';
import type { Freeze } from '../../support/deep-freeze.ts';
import { createMemoryQueries, toAsyncQueries } from './memory-projection-queries.ts';
import { StoreMirror } from './store-mirror.ts';

/**
 * An in-memory substitute for state.db. It outlives the projection that wrote it, so a simulated crash loses only
 * unflushed changes.
 */
export interface MemoryStateDisk {
  index: LogIndex;
  meta: StateMeta;
  hash: bigint;
  counts: ProjectionCounts;
  lastIncluded: LastIncluded | null;
  refused: string | null;
  readonly tasks: Map<string, Task>;
  readonly executions: Map<string, Execution>;
  readonly keys: Map<string, IdempotencyRecord>;
  /** Copies made by `copyTo`, by file name. Each of them can be opened as a disk. */
  readonly copies: Map<string, MemoryStateDisk>;
  /** If set, every write fails with this error. */
  failure: Error | null;
}

export const createMemoryStateDisk = (): MemoryStateDisk => ({
  index: 0,
  meta: INITIAL_STATE_META,
  hash: hashRow('meta', '', encodeMeta(INITIAL_STATE_META)),
  counts: EMPTY_COUNTS,
  lastIncluded: null,
  refused: null,
  tasks: new Map(),
  executions: new Map(),
  keys: new Map(),
  copies: new Map(),
  failure: null,
});

export interface MemoryProjectionOptions {
  readonly disk?: MemoryStateDisk;
  /** Every load, read and flush awaits this, so that a simulator controls the disk latency. */
  readonly delay?: () => Promise<void>;
  /** Evicts all entities on each flush, like a small cache, so that they must be loaded again before use. */
  readonly evictsOnFlush?: boolean;
  /**
   * If set, every change also passes through the production store's overlay and row encodings. The disk then holds what
   * they rebuild, and so does the memory for the entities that this generator evicts.
   */
  readonly evictionRandom?: Random;
  /** Called with every entity that enters the memory, from a change, the disk or a snapshot. */
  readonly freeze?: Freeze | undefined;
}

const EVICTION_CHANCE = 0.5;

/** Opens a projection backed by Maps, for tests and the simulator. It has no timers and flushes only on request. */
export function openMemoryProjection(options: MemoryProjectionOptions = {}): Projection & {
  readonly start: ProjectionStart;
} {
  const { disk = createMemoryStateDisk(), delay = async () => undefined, evictsOnFlush = false, freeze } = options;
  const start: ProjectionStart = { appliedIndex: disk.index, meta: disk.meta };
  let { meta } = disk;
  freeze?.(meta);
  let appliedIndex = disk.index;
  let refused = createRejectedDecisions(disk.refused, disk.index);
  let betweenEntries = true;
  let closed = false;
  let log: LastIncludedSource | undefined;
  /** Counts full state replacements. A flush that started before a replacement is abandoned. */
  let replacements = 0;
  let failure: Error | undefined;
  const listeners: ((error: Error) => void)[] = [];
  const tasks = createEntityTable(disk.tasks, evictsOnFlush, freeze, taskHash);
  const executions = createEntityTable(disk.executions, evictsOnFlush, freeze, (key, run) =>
    executionHash(key, run, disk.meta),
  );
  const keys = createEntityTable(disk.keys, evictsOnFlush, freeze, keyHash);

  const { evictionRandom } = options;
  const mirror = evictionRandom && new StoreMirror(start);
  const isEvicted = (): boolean => evictionRandom?.chance(EVICTION_CHANCE) === true;

  const objects: EntityStore = {
    task: (taskId) => tasks.get(taskId),
    addTask: (task) => change(() => tasks.put(task.taskId, task)),
    putTask: (task) => change(() => tasks.put(task.taskId, task)),
    removeTask: (taskId) => change(() => tasks.put(taskId, undefined)),
    execution: (taskId, run) => executions.get(formatRunKey(taskId, run)),
    putExecution: (execution) => change(() => executions.put(formatRunKey(execution.taskId, execution.run), execution)),
    removeExecution: (taskId, run) => change(() => executions.put(formatRunKey(taskId, run), undefined)),
    key: (key) => keys.get(key),
    putKey: (record) => change(() => keys.put(record.key, record)),
    removeKey: (key) => change(() => keys.put(key, undefined)),
    meta: () => meta,
    putMeta: (changed) =>
      change(() => {
        meta = changed;
        freeze?.(meta);
      }),
  };
  const entities = mirror?.attachTo(objects) ?? objects;
  function change(make: () => void): void {
    betweenEntries = false;
    make();
  }

  function isMissing(ref: EntityRef): boolean {
    if (ref.kind === 'task' && ref.isNew === true) tasks.loadIntoCache(ref.taskId);
    if (ref.kind === 'task') return !tasks.has(ref.taskId);
    if (ref.kind === 'key') return !keys.has(ref.key);
    if (ref.kind === 'execution') return !executions.has(formatRunKey(ref.taskId, ref.run));
    const openRuns = tasks.has(ref.taskId) ? (tasks.get(ref.taskId)?.openRuns ?? []) : undefined;
    return openRuns === undefined || openRuns.some((run) => !executions.has(formatRunKey(ref.taskId, run)));
  }

  function loadIntoCache(refs: readonly EntityRef[]): void {
    for (const ref of refs) {
      if (ref.kind === 'key') keys.loadIntoCache(ref.key);
      else if (ref.kind === 'execution') executions.loadIntoCache(formatRunKey(ref.taskId, ref.run));
      else {
        tasks.loadIntoCache(ref.taskId);
        if (ref.kind === 'task') continue;
        for (const run of tasks.get(ref.taskId)?.openRuns ?? [])
          executions.loadIntoCache(formatRunKey(ref.taskId, run));
      }
    }
  }

  function throwIfDiskFailed(operation: string): void {
    if (disk.failure === null) return;
    failure ??= new StorageFailed(operation, disk.failure);
    for (const listener of listeners.splice(0)) listener(failure);
    throw failure;
  }

  async function flush(): Promise<void> {
    if (failure !== undefined) throw failure;
    invariant(betweenEntries, 'I4', `a flush would write half of the entry after ${appliedIndex}`);
    // The data is captured now and written after the delay. A crash in between loses it, as with a real disk.
    const stored = mirror?.flush();
    const frozen = {
      index: appliedIndex,
      meta: stored?.meta ?? meta,
      lastIncluded: log === undefined ? null : readLastIncludedAt(log, appliedIndex),
      refused: refused.serialize(appliedIndex),
    };
    const writes = [
      tasks.freeze(isEvicted, stored?.tasks),
      executions.freeze(isEvicted, stored?.executions),
      keys.freeze(isEvicted, stored?.keys),
    ];
    const generation = replacements;
    await delay();
    throwIfDiskFailed('flush the projection');
    if (generation !== replacements) return;
    // A later flush may have finished first, and has already written everything that this one would.
    if (closed || frozen.index <= disk.index) return;
    for (const write of writes) disk.hash = sumHashes(disk.hash, write());
    const replaced = hashRow('meta', '', encodeMeta(frozen.meta)) - hashRow('meta', '', encodeMeta(disk.meta));
    disk.hash = sumHashes(disk.hash, replaced);
    if (frozen.meta.runsConvertedThrough !== disk.meta.runsConvertedThrough)
      for (const [key, run] of disk.executions)
        disk.hash = sumHashes(disk.hash, executionHash(key, run, frozen.meta) - executionHash(key, run, disk.meta));
    disk.index = frozen.index;
    disk.meta = frozen.meta;
    disk.lastIncluded = frozen.lastIncluded;
    disk.refused = frozen.refused;
    disk.counts = countsOf(disk);
  }

  const reads = createMemoryQueries({ tasks: tasks.all, executions: executions.all, keys: keys.all });
  const afterDelay = async <T>(read: () => T): Promise<T> => {
    await delay();
    return read();
  };

  return {
    start,
    entities,
    get appliedIndex() {
      return appliedIndex;
    },
    get durableIndex() {
      return disk.index;
    },
    get overlaySize() {
      return tasks.changes() + executions.changes() + keys.changes();
    },
    get counts() {
      return disk.counts;
    },
    get lastIncluded() {
      return disk.lastIncluded;
    },
    get rejectedDecisions() {
      return refused;
    },
    attachLog(ends) {
      log = ends;
    },
    findMissing: (refs) => refs.filter(isMissing),
    load: (refs) => afterDelay(() => loadIntoCache(refs)),
    markApplied(index, entry) {
      invariant(index > appliedIndex, 'I4', `entry ${index} is applied after ${appliedIndex}`);
      appliedIndex = index;
      betweenEntries = true;
      for (const task of mirror?.markApplied(index, entry) ?? []) if (isEvicted()) tasks.put(task.taskId, task);
    },
    flush,
    async waitForCapacity() {
      if (failure !== undefined) throw failure;
    },
    readTask: (taskId) => afterDelay(() => tasks.all.get(taskId)),
    readTaskSummary: (taskId) =>
      afterDelay(() => {
        const task = tasks.all.get(taskId);
        return task && summarize(task);
      }),
    readExecution: (taskId, run) => afterDelay(() => executions.all.get(formatRunKey(taskId, run))),
    readKey: (key) => afterDelay(() => keys.all.get(key)),
    ...toAsyncQueries(reads, afterDelay),
    findRunBatchEnd: (after, runs) =>
      afterDelay(() => {
        const owners = [...disk.executions.values()].map(({ taskId }) => taskId);
        return (
          owners.filter((taskId) => after === null || isLaterTaskId(taskId, after)).sort(compareTaskIds)[runs - 1] ??
          null
        );
      }),
    taskUsage: { get: (namespace) => reads.countUnfinishedTasks(namespace), load: async () => {} },
    async stateHash() {
      await flush();
      return { index: disk.index, hash: formatHash(disk.hash) };
    },
    async copyTo(file) {
      await flush();
      const { tasks: t, executions: x, keys: k } = disk;
      disk.copies.set(file, {
        ...disk,
        tasks: new Map(t),
        executions: new Map(x),
        keys: new Map(k),
        copies: new Map(),
      });
      return { index: disk.index };
    },
    async replaceWith(file) {
      await delay();
      if (failure !== undefined || closed) throw failure ?? new Error('the projection is closed');
      const copy = disk.copies.get(file);
      if (copy === undefined) throw new StorageRefused('damaged', `${file} is no copy of a state`, 'Copy it again.');
      throwIfDiskFailed('replace the state');
      disk.copies.delete(file);
      ({ index: disk.index, meta: disk.meta, hash: disk.hash, counts: disk.counts } = copy);
      disk.lastIncluded = copy.lastIncluded;
      disk.refused = copy.refused;
      refused = createRejectedDecisions(copy.refused, copy.index);
      tasks.replaceAll(copy.tasks);
      executions.replaceAll(copy.executions);
      keys.replaceAll(copy.keys);
      ({ index: appliedIndex, meta } = copy);
      freeze?.(meta);
      mirror?.reset({ appliedIndex, meta });
      betweenEntries = true;
      replacements += 1;
    },
    // In-memory data does not get corrupted, so there is nothing to repair.
    setRepairHandler() {},
    async close({ flush: flushing } = { flush: true }) {
      if (flushing && failure === undefined) await flush();
      closed = true;
    },
    onFailure(listener) {
      if (failure === undefined) listeners.push(listener);
      else listener(failure);
    },
  };
}

interface EntityTable<V> {
  readonly all: ReadonlyMap<string, V>;
  has(key: string): boolean;
  get(key: string): V | undefined;
  put(key: string, value: V | undefined): void;
  loadIntoCache(key: string): void;
  changes(): number;
  /** Replaces all content, on disk and in memory. */
  replaceAll(stored: ReadonlyMap<string, V>): void;
  /**
   * Captures the pending changes. The returned function writes them to the disk and returns the change in the state
   * hash. The `stored` form of an entity replaces it on the disk, and in memory if it is evicted.
   */
  freeze(isEvicted: () => boolean, stored?: ReadonlyMap<string, V>): () => bigint;
}

function createEntityTable<V>(
  disk: Map<string, V>,
  evictsOnFlush: boolean,
  freezeEntity: Freeze | undefined,
  hashOf: (key: string, value: V) => bigint,
): EntityTable<V> {
  const all = new Map(disk);
  freezeEntity?.([...all.values()]);
  const resident = new Set<string>();
  let changed = new Set<string>();
  const has = (key: string): boolean => !evictsOnFlush || resident.has(key) || changed.has(key);
  return {
    all,
    has,
    get(key) {
      if (!has(key)) throw new InvariantBroken('I4', `${key} is used before it was loaded`);
      return all.get(key);
    },
    put(key, value) {
      freezeEntity?.(value);
      changed.add(key);
      resident.add(key);
      if (value === undefined) all.delete(key);
      else all.set(key, value);
    },
    loadIntoCache: (key) => {
      resident.add(key);
    },
    changes: () => changed.size,
    replaceAll(stored) {
      freezeEntity?.([...stored.values()]);
      for (const map of [disk, all]) {
        map.clear();
        for (const [key, value] of stored) map.set(key, value);
      }
      changed = new Set();
      resident.clear();
    },
    freeze(isEvicted, stored) {
      const frozen = [...changed].map((key) => [key, (stored ?? all).get(key)] as const);
      for (const [key, value] of stored ?? []) if (isEvicted()) all.set(key, freezeEntity?.(value) ?? value);
      changed = new Set();
      resident.clear();
      return () => {
        let difference = 0n;
        for (const [key, value] of frozen) {
          const old = disk.get(key);
          if (old !== undefined) difference -= hashOf(key, old);
          if (value === undefined) disk.delete(key);
          else {
            difference += hashOf(key, value);
            disk.set(key, value);
          }
        }
        return difference;
      };
    },
  };
}

const taskHash = (taskId: string, task: Task): bigint =>
  sumHashes(hashRow('task', taskId, encodeTaskStatus(task)), hashRow('definition', taskId, encodeTaskDefinition(task)));
const executionHash = (key: string, execution: Execution, meta: StateMeta): bigint =>
  hashRow('execution', key, encodeExecution(execution, hasCompactRuns(meta, execution.taskId)));
const keyHash = (key: string, record: IdempotencyRecord): bigint =>
  hashRow('key', key, encodeIdempotencyRecord(record));

/** Computes the hash and counts from the rows, for a disk that a test has filled directly. */
export function computeHashAndCounts(disk: MemoryStateDisk): Pick<MemoryStateDisk, 'hash' | 'counts'> {
  let hash = hashRow('meta', '', encodeMeta(disk.meta));
  for (const [taskId, task] of disk.tasks) hash = sumHashes(hash, taskHash(taskId, task));
  for (const [key, execution] of disk.executions) hash = sumHashes(hash, executionHash(key, execution, disk.meta));
  for (const [key, record] of disk.keys) hash = sumHashes(hash, keyHash(key, record));
  return { hash, counts: countsOf(disk) };
}

function countsOf({ tasks, executions }: MemoryStateDisk): ProjectionCounts {
  const byState: Record<TaskState, number> = { ...EMPTY_COUNTS.tasks };
  for (const { state } of tasks.values()) byState[state] += 1;
  return { tasks: byState, executions: executions.size };
}
