import { InvariantBroken, invariant } from '../../lib/base/invariant.ts';
import type { LogIndex } from '../../raft/types.ts';
import { hasLargeBody } from '../../tasks/callbacks/large-bodies.ts';
import type { EntityStore, IdempotencyRecord, StateMeta } from '../../tasks/entities.ts';
import type { Execution } from '../../tasks/execution.ts';
import type { EntityRef } from '../../tasks/log/entry.ts';
import { decodeCreatedTasks } from '../../tasks/log/entry-codec.ts';
import type { Task, TaskId, TaskState } from '../../tasks/task.ts';
import type { KeyFilter } from './indexes/key-filter.ts';
import { JobCounter } from './job-counter.ts';
import { compareTaskIds } from './positions.ts';
import { formatRunKey, type ProjectionCounts } from './rows/rows.ts';
import { UnfinishedTaskCounter } from './task-usage.ts';

interface ExecutionChangeInfo {
  /**
   * The state of the task when the execution was stored, or undefined if the task was not in memory. Any later state is
   * in the task layers.
   */
  readonly taskState: TaskState | undefined;
  /** True if the execution is not in the file yet. */
  readonly isNew: boolean;
}

export interface FrozenOverlay {
  readonly index: LogIndex;
  readonly meta: StateMeta;
  /** The new watermark of compact runs, or null if it has not moved since the last flush. */
  readonly convertsRunsThrough: TaskId | null;
  readonly tasks: ReadonlyMap<string, EntityChange<Task, TaskChangeInfo>>;
  readonly executions: ReadonlyMap<string, EntityChange<Execution, ExecutionChangeInfo>>;
  readonly keys: ReadonlyMap<string, EntityChange<IdempotencyRecord, null>>;
}

/**
 * The in-memory part of the state: a write-back buffer of changes that are not in the file yet, and a cache of entities
 * that were read from the file.
 */
export interface Overlay {
  readonly entities: EntityStore;
  readonly tasks: Collection<Task, TaskChangeInfo>;
  readonly executions: Collection<Execution, ExecutionChangeInfo>;
  readonly keys: Collection<IdempotencyRecord, null>;
  readonly appliedIndex: LogIndex;
  readonly size: number;
  readonly weight: number;
  /** The number of tasks with a key that were created since the last freeze. Each adds two entities to `size`. */
  readonly newKeyedTasks: number;
  /** The number of batches of stored runs that the next flush must convert. */
  readonly conversionBatches: number;
  readonly cachedEntities: number;
  /** The number of tasks in each state at the applied index. */
  readonly taskCounts: ProjectionCounts['tasks'];
  readonly unfinishedTasks: UnfinishedTaskCounter;
  readonly jobs: JobCounter;
  findMissing(refs: readonly EntityRef[]): readonly EntityRef[];
  pin(refs: readonly EntityRef[]): void;
  /**
   * Marks the entry at `index` as applied. `entry` is its serialized text, from which the tasks that it created can be
   * rebuilt.
   */
  markApplied(index: LogIndex, entry?: string): void;
  /**
   * Ends a batch. Responses for the previous batch have been sent, so its new tasks are no longer needed as objects.
   */
  endBatch(): void;
  /**
   * Freezes the pending changes for a flush. Must be called between two entries, so that the frozen state belongs to
   * exactly one index (invariant I4).
   */
  freeze(): FrozenOverlay;
  moveFlushedToCache(shouldYield: () => boolean): boolean;
  /** Discards everything in memory, after the file has been replaced. */
  reset(appliedIndex: LogIndex, meta: StateMeta, taskCounts: ProjectionCounts['tasks']): void;
}

interface OverlayOptions {
  readonly appliedIndex: LogIndex;
  readonly meta: StateMeta;
  readonly taskCounts: ProjectionCounts['tasks'];
  readonly cachedEntitiesMax: number;
  readonly cachedBytesMax: number;
  readonly keyFilter?: KeyFilter;
}

/**
 * Finished tasks, finished runs and written keys are not cached, because they are rarely needed again. Neither are new tasks that have not
 * been read: they exist only as text and are not worth materializing.
 */
const isTaskCached = (change: EntityChange<Task, TaskChangeInfo>): boolean =>
  change instanceof CreatedTask ? change.isMaterialized : (change.value?.finishedAtMs ?? null) === null;
const isRunCached = ({ value }: EntityChange<Execution, ExecutionChangeInfo>): boolean =>
  (value?.endedAtMs ?? null) === null;

/**
 * The share of the cache for each kind of entity. Executions are mostly needed only while they are in the overlay, and
 * an idempotency key is looked up only once.
 */
const TASK_SHARE = 1 / 2;
const EXECUTION_SHARE = 3 / 8;
const KEY_SHARE = 1 / 8;

export function createOverlay(options: OverlayOptions): Overlay {
  const limits = (share: number) => ({
    entriesMax: Math.max(1, Math.floor(options.cachedEntitiesMax * share)),
    weightMax: options.cachedBytesMax * share,
  });
  const tasks = createCollection<Task, TaskChangeInfo>('task', estimateTaskBytes, limits(TASK_SHARE), isTaskCached);
  const executions = createCollection<Execution, ExecutionChangeInfo>(
    'execution',
    estimateExecutionBytes,
    limits(EXECUTION_SHARE),
    isRunCached,
  );
  const keys = createCollection<IdempotencyRecord, null>(
    'key',
    estimateKeyBytes,
    limits(KEY_SHARE),
    () => false,
    options.keyFilter,
  );
  let meta = options.meta;
  let appliedIndex = options.appliedIndex;
  let taskCounts = { ...options.taskCounts };
  const unfinishedTasks = new UnfinishedTaskCounter();
  let jobs = new JobCounter();
  let betweenEntries = true;
  let conversionBatches = 0;
  let newKeyedTasks = 0;
  /** The tasks created by the current entry, by the earlier entries of this batch, and by the previous batch. */
  let creating: EntryCreations | null = null;
  let created: EntryCreations[] = [];
  let createdBefore: EntryCreations[] = [];

  const entities: EntityStore = {
    task: (taskId) => tasks.get(taskId),
    addTask(task) {
      betweenEntries = false;
      taskCounts[task.state] += 1;
      unfinishedTasks.onTaskChanged(undefined, task);
      jobs.onTaskChanged(undefined, task);
      if (task.definition.key !== undefined) newKeyedTasks += 1;
      // A clock correction changes the log time within an entry. The tasks before it then remain objects.
      if (creating?.createdAtMs !== task.createdAtMs) creating = new EntryCreations(task.createdAtMs);
      tasks.set(task.taskId, creating.add(task));
    },
    putTask(task) {
      betweenEntries = false;
      const before = tasks.has(task.taskId) ? tasks.get(task.taskId) : undefined;
      const earlier = tasks.pending(task.taskId)?.note;
      if (before !== undefined) taskCounts[before.state] -= 1;
      taskCounts[task.state] += 1;
      unfinishedTasks.onTaskChanged(before, task);
      jobs.onTaskChanged(before, task);
      const resuming = before !== undefined && before.state !== 'scheduled' && task.state === 'scheduled';
      tasks.put(task.taskId, task, {
        definitionChanged:
          earlier?.definitionChanged === true ||
          before?.definition !== task.definition ||
          before.records !== task.records,
        // The task may have been resumed in any layer that is not in the file yet.
        resumed: resuming || tasks.unflushedChange(task.taskId)?.note.resumed === true,
        createdBy: null,
      });
    },
    removeTask(taskId) {
      betweenEntries = false;
      const before = tasks.has(taskId) ? tasks.get(taskId) : undefined;
      if (before !== undefined) taskCounts[before.state] -= 1;
      unfinishedTasks.onTaskChanged(before, undefined);
      jobs.onTaskChanged(before, undefined);
      tasks.put(taskId, undefined, { definitionChanged: true, resumed: false, createdBy: null });
    },
    execution: (taskId, run) => executions.get(formatRunKey(taskId, run)),
    putExecution(execution, isNew = false) {
      betweenEntries = false;
      const { taskId, run } = execution;
      const key = formatRunKey(taskId, run);
      const taskState = tasks.has(taskId) ? tasks.get(taskId)?.state : undefined;
      if (execution.cancelledBy !== undefined) jobs.onRunStopped(taskId, run);
      executions.put(key, execution, { taskState, isNew: isNew || executions.pending(key)?.note.isNew === true });
    },
    removeExecution(taskId, run) {
      betweenEntries = false;
      executions.put(formatRunKey(taskId, run), undefined, { taskState: undefined, isNew: false });
    },
    key: (key) => keys.get(key),
    putKey(record) {
      betweenEntries = false;
      keys.put(record.key, record, null);
    },
    removeKey(key) {
      betweenEntries = false;
      keys.put(key, undefined, null);
    },
    meta: () => meta,
    putMeta(changed) {
      betweenEntries = false;
      if (changed.quotas !== meta.quotas) unfinishedTasks.onQuotasChanged(changed.quotas);
      if (changed.runsConvertedThrough !== meta.runsConvertedThrough) conversionBatches += 1;
      meta = changed;
    },
  };

  function isMissing(ref: EntityRef): boolean {
    switch (ref.kind) {
      case 'task':
        // An entry can then create and claim a job without a lookup, even if the creation is rejected.
        if (ref.isNew === true && compareTaskIds(ref.taskId, meta.lastTaskId) > 0) tasks.pinAsAbsent(ref.taskId);
        return !tasks.has(ref.taskId);
      case 'execution':
        return !executions.has(formatRunKey(ref.taskId, ref.run));
      case 'key':
        return !keys.has(ref.key);
      case 'open-executions':
        return (
          !tasks.has(ref.taskId) ||
          (tasks.get(ref.taskId)?.openRuns.some((run) => !executions.has(formatRunKey(ref.taskId, run))) ?? false)
        );
    }
  }

  function pin(ref: EntityRef): void {
    if (ref.kind === 'key') keys.pin(ref.key);
    else if (ref.kind === 'execution') executions.pin(formatRunKey(ref.taskId, ref.run));
    else {
      tasks.pin(ref.taskId);
      if (ref.kind === 'task' || !tasks.has(ref.taskId)) return;
      for (const run of tasks.get(ref.taskId)?.openRuns ?? []) executions.pin(formatRunKey(ref.taskId, run));
    }
  }

  return {
    entities,
    tasks,
    executions,
    keys,
    unfinishedTasks,
    get jobs() {
      return jobs;
    },
    get appliedIndex() {
      return appliedIndex;
    },
    get size() {
      return tasks.overlaySize + executions.overlaySize + keys.overlaySize;
    },
    get weight() {
      return tasks.overlayWeight + executions.overlayWeight + keys.overlayWeight;
    },
    get newKeyedTasks() {
      return newKeyedTasks;
    },
    get conversionBatches() {
      return conversionBatches;
    },
    get cachedEntities() {
      return tasks.cacheSize + executions.cacheSize + keys.cacheSize;
    },
    get taskCounts() {
      return taskCounts;
    },
    findMissing: (refs) => refs.filter(isMissing),
    pin(refs) {
      for (const ref of refs) pin(ref);
    },
    markApplied(index, entry) {
      invariant(index > appliedIndex, 'I4', `entry ${index} is applied after ${appliedIndex}`);
      appliedIndex = index;
      betweenEntries = true;
      if (creating !== null && entry !== undefined) {
        creating.entry = entry;
        created.push(creating);
      }
      creating = null;
      tasks.unpin();
      executions.unpin();
      keys.unpin();
    },
    endBatch() {
      for (const creations of createdBefore) creations.release();
      createdBefore = created;
      created = [];
    },
    freeze() {
      invariant(betweenEntries, 'I4', `a flush would write half of the entry after ${appliedIndex}`);
      const convertsRunsThrough = conversionBatches === 0 ? null : (meta.runsConvertedThrough ?? null);
      conversionBatches = 0;
      newKeyedTasks = 0;
      return {
        index: appliedIndex,
        meta,
        convertsRunsThrough,
        tasks: tasks.freeze(),
        executions: executions.freeze(),
        keys: keys.freeze(),
      };
    },
    // Executions are moved first. While a changed execution is in memory, its task must be too, because the state of
    // the task decides whether the execution is due.
    moveFlushedToCache: (shouldYield) =>
      executions.moveFlushedToCache(shouldYield) &&
      tasks.moveFlushedToCache(shouldYield) &&
      keys.moveFlushedToCache(shouldYield),
    reset(index, stored, counts) {
      for (const collection of [tasks, executions, keys]) collection.clear();
      options.keyFilter?.reset();
      creating = null;
      created = [];
      createdBefore = [];
      appliedIndex = index;
      meta = stored;
      conversionBatches = 0;
      newKeyedTasks = 0;
      unfinishedTasks.counts.clear();
      jobs = new JobCounter();
      taskCounts = { ...counts };
      betweenEntries = true;
    },
  };
}

/**
 * A change that is not in the file yet. `value` is undefined if the entity was removed. `note` holds metadata about the
 * change.
 */
export interface EntityChange<V, N> {
  readonly value: V | undefined;
  readonly note: N;
  readonly weight: number;
}

/** The memory overhead of each entry in bytes, in addition to its strings. */
const ENTRY_OVERHEAD_BYTES = 100;
const ABSENT: CleanEntry<never> = { value: undefined, weight: 0 };

type Collection<V, N> = ReturnType<typeof createCollection<V, N>>;

/**
 * All entities of one kind, in four layers: overlay (changed since the last freeze), flushing (being written), cache
 * (identical to the file) and pinned (loaded for the next entry). A lookup uses the first layer that has the key. The
 * layers also hold negative entries for keys that do not exist, and a filter can prove that without a lookup.
 */
function createCollection<V, N>(
  kind: string,
  weightOf: (value: V) => number,
  limits: CacheLimits,
  isCached: (change: EntityChange<V, N>) => boolean,
  filter?: KeyFilter,
) {
  let overlay = new Map<string, EntityChange<V, N>>();
  let flushing = new Map<string, EntityChange<V, N>>();
  const cache = createCache<V>(limits);
  const pinned = new Map<string, CleanEntry<V>>();
  let overlayWeight = 0;

  /** Returns the unflushed change that supersedes the row in the file, if there is one. */
  const unflushedChange = (key: string): EntityChange<V, N> | undefined => overlay.get(key) ?? flushing.get(key);
  /**
   * A one-entry cache of the most recent lookup, because deciding or applying an event reads the same key many times in
   * succession. Any operation that adds or drops other keys resets it.
   */
  let lastKey: string | null = null;
  let last: CleanEntry<V> | undefined;

  function lookup(key: string): CleanEntry<V> | undefined {
    if (key !== lastKey)
      last = unflushedChange(key) ?? cache.get(key) ?? pinned.get(key) ?? (filter?.excludes(key) ? ABSENT : undefined);
    lastKey = key;
    return last;
  }

  function set(key: string, change: EntityChange<V, N>): void {
    const before = overlay.get(key);
    overlayWeight += change.weight - (before?.weight ?? 0);
    overlay.set(key, change);
    lastKey = key;
    last = change;
    // Only the first change needs to evict the key from the cache.
    if (before === undefined) cache.delete(key);
    pinned.delete(key);
  }

  return {
    get overlaySize() {
      return overlay.size;
    },
    get overlayWeight() {
      return overlayWeight;
    },
    get cacheSize() {
      return cache.size;
    },
    /** Whether any layer has the key, including as a negative entry. */
    has: (key: string) => lookup(key) !== undefined,
    /** Throws if the key was not loaded, because a guess could make the states of the nodes diverge (invariant I4). */
    get(key: string) {
      const entry = lookup(key);
      if (entry === undefined) throw new InvariantBroken('I4', `${kind} ${key} is used before it was loaded`);
      return entry.value;
    },
    /** Returns the change for this key in the overlay layer only, or undefined if there is none. */
    pending: (key: string) => overlay.get(key),
    put(key: string, value: V | undefined, note: N) {
      set(key, { value, note, weight: ENTRY_OVERHEAD_BYTES + (value === undefined ? 0 : weightOf(value)) });
    },
    set,
    /**
     * Caches an entity that was read from the file. An entry that is already in memory wins, because it is never older
     * than the file.
     */
    cacheLoaded(key: string, value: V | undefined, pin: boolean) {
      const entry = { value, weight: ENTRY_OVERHEAD_BYTES + (value === undefined ? 0 : weightOf(value)) };
      const current = lookup(key) ?? entry;
      lastKey = null;
      if (pin) pinned.set(key, current);
      if (current === entry) cache.set(key, entry);
    },
    /** Keeps an entity in memory until `unpin`. */
    pin(key: string) {
      const entry = lookup(key);
      if (entry !== undefined) pinned.set(key, entry);
    },
    /** Like `pin`, for a key that the file is known not to have. */
    pinAsAbsent(key: string) {
      pinned.set(key, lookup(key) ?? ABSENT);
      lastKey = null;
    },
    unpin() {
      lastKey = null;
      pinned.clear();
    },
    /** Moves the overlay to the flushing layer, which must be empty. */
    freeze(): ReadonlyMap<string, EntityChange<V, N>> {
      if (flushing.size > 0) throw new Error('a flush started while another was in progress');
      flushing = overlay;
      overlay = new Map();
      overlayWeight = 0;
      return flushing;
    },
    /**
     * Moves flushed entities to the cache until `shouldYield()` returns true. Call this after the commit. Returns
     * whether all entities were moved.
     */
    moveFlushedToCache(shouldYield: () => boolean) {
      lastKey = null;
      for (const [key, change] of flushing) {
        if (shouldYield()) return false;
        flushing.delete(key);
        if (filter !== undefined && change.value !== undefined) filter.add(key);
        // A pinned entity is still read when its entry is applied.
        if (!(isCached(change) || pinned.has(key)) || overlay.has(key)) continue;
        cache.set(key, { value: change.value, weight: change.weight });
      }
      return true;
    },
    unflushedChange,
    /** Calls `visit` with the latest unflushed change of every key that has one. */
    forEachUnflushed(visit: (key: string, change: EntityChange<V, N>) => void) {
      for (const [key, change] of overlay) visit(key, change);
      for (const [key, change] of flushing) if (!overlay.has(key)) visit(key, change);
    },
    /** Discards all layers, after the file has been replaced. */
    clear() {
      lastKey = null;
      overlay = new Map();
      flushing = new Map();
      overlayWeight = 0;
      cache.clear();
      pinned.clear();
    },
  };
}

/**
 * Lazy materialization of new tasks, which saves memory. Most tasks are not read again before they are flushed. Until
 * then, only the text of the log entry that created them is retained, and many tasks share that text. A read rebuilds
 * the task from the text. As objects, these tasks would survive the young generation of the garbage collector, which
 * would cost more than anything else except socket writes (decision 0019). The worker thread also builds the rows from
 * this text.
 */
export interface Creations {
  /** The text of the log entry. Null until the entry is applied, and afterwards if the caller did not pass the text. */
  readonly entry: string | null;
  /** The log time at which the tasks were created, which can differ from the time in the text. */
  readonly createdAtMs: number;
  /** None of these tasks is due before this time. */
  readonly dueFromMs: number;
}

interface TaskChangeInfo {
  /** The row in `definitions` differs from the one in the layer below. */
  readonly definitionChanged: boolean;
  /**
   * True if the task was paused at some point in this layer and is scheduled now, which makes its waiting executions
   * due again.
   */
  readonly resumed: boolean;
  /**
   * Set if the task is unchanged since its creation in this layer, so that its row can be built from the creating
   * entry.
   */
  readonly createdBy: Creations | null;
}

/** A task that is due within this time after its creation will be needed again soon, so it stays materialized. */
const DUE_SOON_MS = 10_000;

/** The tasks that one entry creates at the same log time. */
class EntryCreations implements Creations {
  entry: string | null = null;
  readonly createdAtMs: number;
  dueFromMs = Number.POSITIVE_INFINITY;
  readonly #note: TaskChangeInfo = { definitionChanged: true, resumed: false, createdBy: this };
  #releasable: CreatedTask[] = [];
  #materialized: Map<string, Task> | null = null;

  constructor(createdAtMs: number) {
    this.createdAtMs = createdAtMs;
  }

  add(task: Task): EntityChange<Task, TaskChangeInfo> {
    const created = new CreatedTask(task, this, this.#note);
    if (task.nextAtMs !== null) this.dueFromMs = Math.min(this.dueFromMs, task.nextAtMs);
    if (task.nextAtMs !== null && task.nextAtMs - task.createdAtMs > DUE_SOON_MS) this.#releasable.push(created);
    return created;
  }

  /**
   * Releases the task objects. They are no longer needed once the responses to the creating requests have been sent.
   */
  release(): void {
    for (const created of this.#releasable) created.release();
    this.#releasable = [];
  }

  /** Rebuilds a task from the entry text. The first call rebuilds all tasks of the entry. */
  materialize(taskId: TaskId): Task {
    invariant(this.entry !== null, 'I4', `task ${taskId} was released before its entry was applied`);
    if (this.#materialized === null) {
      this.#materialized = new Map();
      for (const task of decodeCreatedTasks(this.entry, this.createdAtMs)) this.#materialized.set(task.taskId, task);
    }
    const task = this.#materialized.get(taskId);
    invariant(task !== undefined, 'I4', `the entry that created task ${taskId} does not name it`);
    return task;
  }
}

class CreatedTask implements EntityChange<Task, TaskChangeInfo> {
  readonly note: TaskChangeInfo;
  readonly weight: number;
  readonly #taskId: TaskId;
  readonly #creations: EntryCreations;
  #task: Task | null;

  constructor(task: Task, creations: EntryCreations, note: TaskChangeInfo) {
    this.note = note;
    this.weight = ENTRY_OVERHEAD_BYTES + estimateTaskBytes(task);
    this.#taskId = task.taskId;
    this.#creations = creations;
    this.#task = task;
  }

  get value(): Task {
    this.#task ??= this.#creations.materialize(this.#taskId);
    return this.#task;
  }

  /** Whether the task exists as an object, because it has been read or will be needed soon. */
  get isMaterialized(): boolean {
    return this.#task !== null;
  }

  release(): void {
    this.#task = null;
  }
}

/** An entity that is identical to its row in the file. `value` is undefined if the file is known not to have it. */
interface CleanEntry<V> {
  readonly value: V | undefined;
  readonly weight: number;
}

interface CacheLimits {
  readonly entriesMax: number;
  readonly weightMax: number;
}

/**
 * A two-generation cache that approximates LRU without per-entry eviction work. Used entries move to the young
 * generation. When that is full, it becomes the old generation, and the previous old one is dropped. The cache is
 * limited by count and by size, because one callback body can be as large as a thousand tasks.
 */
function createCache<V>({ entriesMax, weightMax }: CacheLimits) {
  let young = new Map<string, CleanEntry<V>>();
  let old = new Map<string, CleanEntry<V>>();
  let youngWeight = 0;
  const generationMax = Math.max(1, Math.floor(entriesMax / 2));

  function set(key: string, entry: CleanEntry<V>): void {
    const before = young.get(key);
    if (before !== undefined) youngWeight -= before.weight;
    else if (young.size >= generationMax || youngWeight + entry.weight > weightMax / 2) {
      old = entriesMax > 1 ? young : new Map();
      young = new Map();
      youngWeight = 0;
    }
    young.set(key, entry);
    youngWeight += entry.weight;
    if (old.size > 0) old.delete(key);
  }

  return {
    get size() {
      return young.size + old.size;
    },
    get(key: string) {
      const entry = young.get(key);
      if (entry !== undefined) return entry;
      const aged = old.get(key);
      if (aged === undefined) return undefined;
      // A read never evicts other entries, because callers pin several entities in succession and need all of them.
      old.delete(key);
      young.set(key, aged);
      youngWeight += aged.weight;
      return aged;
    },
    set,
    delete(key: string) {
      const entry = young.get(key);
      if (entry !== undefined) {
        youngWeight -= entry.weight;
        young.delete(key);
      } else if (old.size > 0) old.delete(key);
    },
    clear() {
      young = new Map();
      old = new Map();
      youngWeight = 0;
    },
  };
}

/** Estimates of the memory overhead in bytes. The size of an entity is its strings plus these measured constants. */
const TASK_BYTES = 1_200;
const RECORD_BYTES = 80;
const EXECUTION_BYTES = 400;
const ATTEMPT_BYTES = 200;
const KEY_BYTES = 200;
const NUMBER_BYTES = 8;

function estimateTaskBytes(task: Task): number {
  const { definition, records, openRuns } = task;
  const { callback, tags, name } = definition;
  let bytes = TASK_BYTES + records.length * RECORD_BYTES + openRuns.length * NUMBER_BYTES;
  // One character beyond Latin-1 makes V8 store the whole text with two bytes per character.
  bytes += callback.url.length + (callback.body?.length ?? 0) * (hasLargeBody(task) ? 2 : 1) + (name?.length ?? 0);
  for (const tag of tags) bytes += tag.length;
  for (const header in callback.headers) bytes += header.length + (callback.headers[header]?.length ?? 0);
  return bytes;
}

function estimateExecutionBytes({ attempts, own, output }: Execution): number {
  let bytes = EXECUTION_BYTES + (own?.body?.length ?? 0) + (output?.length ?? 0);
  for (const { excerpt, error, errorStack, log, worker } of attempts) {
    bytes += ATTEMPT_BYTES + (errorStack?.length ?? 0) + (excerpt?.length ?? 0) + (error?.length ?? 0);
    bytes += (log?.length ?? 0) + (worker?.host?.length ?? 0);
  }
  return bytes;
}

const estimateKeyBytes = ({ key, fingerprint }: IdempotencyRecord): number =>
  KEY_BYTES + key.length + fingerprint.length;
