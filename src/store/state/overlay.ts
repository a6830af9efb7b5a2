import { InvariantBroken, invariant } from '../../invariant.ts';
import type { LogIndex } from '../../raft/types.ts';
import type { Entities, IdempotencyRecord, StateMeta } from '../../tasks/entities.ts';
import type { EntityRef } from '../../tasks/entry.ts';
import { creationsIn } from '../../tasks/entry-text.ts';
import type { Execution } from '../../tasks/execution.ts';
import type { Task, TaskId, TaskState } from '../../tasks/task.ts';
import type { ProjectionCounts } from './projection.ts';
import { runKey } from './rows.ts';

interface ExecutionNote {
  /**
   * The state of the task when the execution was stored. A later state is in the layers of the tasks. Undefined
   * if the task was not in memory.
   */
  readonly taskState: TaskState | undefined;
  /** The file does not have it yet. */
  readonly isNew: boolean;
}

export interface Frozen {
  readonly index: LogIndex;
  readonly meta: StateMeta;
  readonly tasks: ReadonlyMap<string, Change<Task, TaskNote>>;
  readonly executions: ReadonlyMap<string, Change<Execution, ExecutionNote>>;
  readonly keys: ReadonlyMap<string, Change<IdempotencyRecord, null>>;
}

/**
 * The part of the state that is in memory: changes that are not in the file yet, and a cache of what was read from it.
 */
export interface Overlay {
  readonly entities: Entities;
  readonly tasks: Collection<Task, TaskNote>;
  readonly executions: Collection<Execution, ExecutionNote>;
  readonly keys: Collection<IdempotencyRecord, null>;
  readonly appliedIndex: LogIndex;
  readonly size: number;
  readonly weight: number;
  readonly cachedEntities: number;
  /** The number of tasks in each state at the applied index. */
  readonly taskCounts: ProjectionCounts['tasks'];
  missing(refs: readonly EntityRef[]): readonly EntityRef[];
  pin(refs: readonly EntityRef[]): void;
  /** `entry` is the text of the entry. Tasks that it created can be created from it again. */
  applied(index: LogIndex, entry?: string): void;
  /** The requests of the previous batch were answered, so its new tasks are no longer needed as objects. */
  batchOver(): void;
  /** Must be called between two entries, so that the frozen state belongs to exactly one index (I4). */
  freeze(): Frozen;
  settle(enough: () => boolean): boolean;
  /** Continues with another file and forgets everything in memory. */
  startAnew(appliedIndex: LogIndex, meta: StateMeta, taskCounts: ProjectionCounts['tasks']): void;
}

interface OverlayOptions {
  readonly appliedIndex: LogIndex;
  readonly meta: StateMeta;
  readonly taskCounts: ProjectionCounts['tasks'];
  readonly cachedEntitiesMax: number;
  readonly cachedBytesMax: number;
}

/**
 * The cache leaves out tasks and runs that are over, because they are hardly needed again. It also leaves out new tasks
 * that nobody has asked for: they are only text, and are not worth turning into objects.
 */
const isTaskCached = (change: Change<Task, TaskNote>): boolean =>
  change instanceof CreatedTask ? change.isObject : (change.value?.finishedAtMs ?? null) === null;
const isRunCached = ({ value }: Change<Execution, ExecutionNote>): boolean => (value?.endedAtMs ?? null) === null;

/**
 * How the cache is divided. Executions are mostly needed only while they are in the overlay,
 * and a key is looked up only once.
 */
const TASK_SHARE = 1 / 2;
const EXECUTION_SHARE = 3 / 8;
const KEY_SHARE = 1 / 8;

export function createOverlay(options: OverlayOptions): Overlay {
  const bounds = (share: number) => ({
    entriesMax: Math.max(1, Math.floor(options.cachedEntitiesMax * share)),
    weightMax: options.cachedBytesMax * share,
  });
  const tasks = createCollection<Task, TaskNote>('task', taskWeight, bounds(TASK_SHARE), isTaskCached);
  const executions = createCollection<Execution, ExecutionNote>(
    'execution',
    executionWeight,
    bounds(EXECUTION_SHARE),
    isRunCached,
  );
  const keys = createCollection<IdempotencyRecord, null>('key', keyWeight, bounds(KEY_SHARE));
  let meta = options.meta;
  let appliedIndex = options.appliedIndex;
  let taskCounts = { ...options.taskCounts };
  let betweenEntries = true;
  /** The tasks created by the current entry, by the earlier entries of this batch, and by the previous batch. */
  let creating: EntryCreations | null = null;
  let created: EntryCreations[] = [];
  let createdBefore: EntryCreations[] = [];

  const entities: Entities = {
    task: (taskId) => tasks.get(taskId),
    addTask(task) {
      betweenEntries = false;
      taskCounts[task.state] += 1;
      creating ??= new EntryCreations();
      tasks.set(task.taskId, creating.add(task));
    },
    putTask(task) {
      betweenEntries = false;
      const before = tasks.has(task.taskId) ? tasks.get(task.taskId) : undefined;
      const earlier = tasks.pending(task.taskId)?.note;
      if (before !== undefined) taskCounts[before.state] -= 1;
      taskCounts[task.state] += 1;
      const resuming = before !== undefined && before.state !== 'scheduled' && task.state === 'scheduled';
      tasks.put(task.taskId, task, {
        definitionChanged:
          earlier?.definitionChanged === true ||
          before?.definition !== task.definition ||
          before.records !== task.records,
        // The task may have been resumed in any layer that is not in the file yet.
        resumed: resuming || tasks.shadow(task.taskId)?.note.resumed === true,
        createdBy: null,
      });
    },
    removeTask(taskId) {
      betweenEntries = false;
      const before = tasks.has(taskId) ? tasks.get(taskId) : undefined;
      if (before !== undefined) taskCounts[before.state] -= 1;
      tasks.put(taskId, undefined, { definitionChanged: true, resumed: false, createdBy: null });
    },
    execution: (taskId, run) => executions.get(runKey(taskId, run)),
    putExecution(execution, isNew = false) {
      betweenEntries = false;
      const { taskId, run } = execution;
      const key = runKey(taskId, run);
      const taskState = tasks.has(taskId) ? tasks.get(taskId)?.state : undefined;
      executions.put(key, execution, { taskState, isNew: isNew || executions.pending(key)?.note.isNew === true });
    },
    removeExecution(taskId, run) {
      betweenEntries = false;
      executions.put(runKey(taskId, run), undefined, { taskState: undefined, isNew: false });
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
      meta = changed;
    },
  };

  function isMissing(ref: EntityRef): boolean {
    switch (ref.kind) {
      case 'task':
        return !tasks.has(ref.taskId);
      case 'execution':
        return !executions.has(runKey(ref.taskId, ref.run));
      case 'key':
        return !keys.has(ref.key);
      case 'open-executions':
        return (
          !tasks.has(ref.taskId) ||
          (tasks.get(ref.taskId)?.openRuns.some((run) => !executions.has(runKey(ref.taskId, run))) ?? false)
        );
    }
  }

  function pin(ref: EntityRef): void {
    if (ref.kind === 'key') keys.pin(ref.key);
    else if (ref.kind === 'execution') executions.pin(runKey(ref.taskId, ref.run));
    else {
      tasks.pin(ref.taskId);
      if (ref.kind === 'task' || !tasks.has(ref.taskId)) return;
      for (const run of tasks.get(ref.taskId)?.openRuns ?? []) executions.pin(runKey(ref.taskId, run));
    }
  }

  return {
    entities,
    tasks,
    executions,
    keys,
    get appliedIndex() {
      return appliedIndex;
    },
    get size() {
      return tasks.overlaySize + executions.overlaySize + keys.overlaySize;
    },
    get weight() {
      return tasks.overlayWeight + executions.overlayWeight + keys.overlayWeight;
    },
    get cachedEntities() {
      return tasks.cacheSize + executions.cacheSize + keys.cacheSize;
    },
    get taskCounts() {
      return taskCounts;
    },
    missing: (refs) => refs.filter(isMissing),
    pin(refs) {
      for (const ref of refs) pin(ref);
    },
    applied(index, entry) {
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
    batchOver() {
      for (const creations of createdBefore) creations.release();
      createdBefore = created;
      created = [];
    },
    freeze() {
      invariant(betweenEntries, 'I4', `a flush would write half of the entry after ${appliedIndex}`);
      return {
        index: appliedIndex,
        meta,
        tasks: tasks.freeze(),
        executions: executions.freeze(),
        keys: keys.freeze(),
      };
    },
    // Executions are moved first. While a changed execution is in memory, its task must be too, because the state of
    // the task decides whether the execution is due.
    settle: (enough) => executions.settle(enough) && tasks.settle(enough) && keys.settle(enough),
    startAnew(index, stored, counts) {
      for (const collection of [tasks, executions, keys]) collection.clear();
      creating = null;
      created = [];
      createdBefore = [];
      appliedIndex = index;
      meta = stored;
      taskCounts = { ...counts };
      betweenEntries = true;
    },
  };
}

/**
 * A change that is not in the file yet. `value` is undefined if the entity was removed. `note` contains
 * further information about the change.
 */
export interface Change<V, N> {
  readonly value: V | undefined;
  readonly note: N;
  readonly weight: number;
}

/**
 * All entities of one kind, in four layers: the overlay (changed since the last freeze), flushing (being written now),
 * the cache (as in the file), and pinned entities (loaded for the next entry). A look-up uses the first layer that
 * knows the key. The layers also remember that something does not exist.
 */
interface Collection<V, N> {
  readonly overlaySize: number;
  readonly overlayWeight: number;
  readonly cacheSize: number;
  /** Whether memory knows the key, even if only that it does not exist. */
  has(key: string): boolean;
  /** Throws if the key is not known. A guess could make the states of the nodes differ (I4). */
  get(key: string): V | undefined;
  /** Undefined if the overlay itself has no change for this key. */
  pending(key: string): Change<V, N> | undefined;
  put(key: string, value: V | undefined, note: N): void;
  set(key: string, change: Change<V, N>): void;
  /**
   * Adds an entity that was read from the file. If memory already knows the key, that is kept, because it is never
   * older than an answer from the file.
   */
  remember(key: string, entry: Clean<V>, pin: boolean): void;
  /** Keeps an entity in memory until `unpin`. */
  pin(key: string): void;
  unpin(): void;
  /** Moves the overlay to the flushing layer, which must be empty. */
  freeze(): ReadonlyMap<string, Change<V, N>>;
  /**
   * Call this after the commit. Moves flushed entities to the cache until `enough()` returns true.
   * Returns whether all were moved.
   */
  settle(enough: () => boolean): boolean;
  /** The change that makes the row in the file outdated, if there is one. */
  shadow(key: string): Change<V, N> | undefined;
  /** Calls `visit` for every key whose row in the file is outdated, with its newest change. */
  eachShadow(visit: (key: string, change: Change<V, N>) => void): void;
  /** The file was replaced, so everything in memory is forgotten. */
  clear(): void;
}

/** The memory that each entry needs in addition to its texts. */
const ENTRY_WEIGHT = 100;

function createCollection<V, N>(
  kind: string,
  weigh: (value: V) => number,
  bounds: CacheBounds,
  isCached: (change: Change<V, N>) => boolean = () => true,
): Collection<V, N> {
  let overlay = new Map<string, Change<V, N>>();
  let flushing = new Map<string, Change<V, N>>();
  const cache = createCache<V>(bounds);
  const pinned = new Map<string, Clean<V>>();
  let overlayWeight = 0;

  const shadow = (key: string): Change<V, N> | undefined => overlay.get(key) ?? flushing.get(key);
  /**
   * The key that was asked for last, and what is known of it. A decision or an event asks for the same one many times in
   * a row. Whatever adds or drops other keys resets this.
   */
  let lastKey: string | null = null;
  let last: Clean<V> | undefined;

  function known(key: string): Clean<V> | undefined {
    if (key !== lastKey) last = shadow(key) ?? cache.get(key) ?? pinned.get(key);
    lastKey = key;
    return last;
  }

  function set(key: string, change: Change<V, N>): void {
    const before = overlay.get(key);
    overlayWeight += change.weight - (before?.weight ?? 0);
    overlay.set(key, change);
    lastKey = key;
    last = change;
    // The first change has removed it from the cache already.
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
    has: (key) => known(key) !== undefined,
    get(key) {
      const entry = known(key);
      if (entry === undefined) throw new InvariantBroken('I4', `${kind} ${key} is used before it was loaded`);
      return entry.value;
    },
    pending: (key) => overlay.get(key),
    put(key, value, note) {
      set(key, { value, note, weight: ENTRY_WEIGHT + (value === undefined ? 0 : weigh(value)) });
    },
    set,
    remember(key, entry, pin) {
      const current = known(key) ?? entry;
      lastKey = null;
      if (pin) pinned.set(key, current);
      if (current === entry) cache.set(key, { value: entry.value, weight: ENTRY_WEIGHT + entry.weight });
    },
    pin(key) {
      const entry = known(key);
      if (entry !== undefined) pinned.set(key, entry);
    },
    unpin() {
      lastKey = null;
      pinned.clear();
    },
    freeze() {
      if (flushing.size > 0) throw new Error('a flush begins while another runs');
      flushing = overlay;
      overlay = new Map();
      overlayWeight = 0;
      return flushing;
    },
    settle(enough) {
      lastKey = null;
      for (const [key, change] of flushing) {
        if (enough()) return false;
        flushing.delete(key);
        // A pinned entity is still read when its entry is applied.
        if (!(isCached(change) || pinned.has(key)) || overlay.has(key)) continue;
        cache.set(key, { value: change.value, weight: change.weight });
      }
      return true;
    },
    shadow,
    eachShadow(visit) {
      for (const [key, change] of overlay) visit(key, change);
      for (const [key, change] of flushing) if (!overlay.has(key)) visit(key, change);
    },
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
 * Saves memory for new tasks. Most tasks are not used again before they are written to the file. Until then, only
 * the text of the entry that created them is kept, which many tasks share. If somebody asks for a task, it is
 * created from that text again. As objects, these tasks would survive the young generation of the garbage
 * collector, and handling them would cost more than anything else except writing to the socket (0009). The worker
 * also makes the rows from this text.
 */
interface Creations {
  /** Null until the entry is applied. It stays null if nobody passes the text. */
  readonly entry: string | null;
  /** None of these tasks is due before this time. */
  readonly dueFromMs: number;
}

interface TaskNote {
  /** The row in `definitions` differs from the one in the layer below. */
  readonly definitionChanged: boolean;
  /** The task was paused at some time in this layer and is scheduled now. So its waiting executions are due again. */
  readonly resumed: boolean;
  /** Set if nothing else happened to the task in this layer, so that its row can be made from that entry. */
  readonly createdBy: Creations | null;
}

/** A task that is due sooner than this after its creation will be needed again soon, so it stays an object. */
const WANTED_SOON_MS = 10_000;

/** The tasks that one entry creates. */
class EntryCreations implements Creations {
  entry: string | null = null;
  dueFromMs = Number.POSITIVE_INFINITY;
  readonly #note: TaskNote = { definitionChanged: true, resumed: false, createdBy: this };
  #held: CreatedTask[] = [];
  #made: Map<string, Task> | null = null;

  add(task: Task): Change<Task, TaskNote> {
    const created = new CreatedTask(task, this, this.#note);
    if (task.nextAtMs !== null) this.dueFromMs = Math.min(this.dueFromMs, task.nextAtMs);
    if (task.nextAtMs !== null && task.nextAtMs - task.createdAtMs > WANTED_SOON_MS) this.#held.push(created);
    return created;
  }

  /** The requests that created these tasks have been answered, so the objects are no longer needed. */
  release(): void {
    for (const created of this.#held) created.release();
    this.#held = [];
  }

  /** Creates all tasks of the entry when the first of them is requested. */
  make(taskId: TaskId): Task {
    invariant(this.entry !== null, 'I4', `task ${taskId} was released before its entry was applied`);
    if (this.#made === null) {
      this.#made = new Map();
      for (const task of creationsIn(this.entry)) this.#made.set(task.taskId, task);
    }
    const task = this.#made.get(taskId);
    invariant(task !== undefined, 'I4', `the entry that created task ${taskId} does not name it`);
    return task;
  }
}

class CreatedTask implements Change<Task, TaskNote> {
  readonly note: TaskNote;
  readonly weight: number;
  readonly #taskId: TaskId;
  readonly #creations: EntryCreations;
  #task: Task | null;

  constructor(task: Task, creations: EntryCreations, note: TaskNote) {
    this.note = note;
    this.weight = ENTRY_WEIGHT + taskWeight(task);
    this.#taskId = task.taskId;
    this.#creations = creations;
    this.#task = task;
  }

  get value(): Task {
    this.#task ??= this.#creations.make(this.#taskId);
    return this.#task;
  }

  /** The task exists as an object, because it was requested or will be soon. */
  get isObject(): boolean {
    return this.#task !== null;
  }

  release(): void {
    this.#task = null;
  }
}

/** An entity as it is in the file. `value` is undefined if it is known that the file does not have it. */
interface Clean<V> {
  readonly value: V | undefined;
  readonly weight: number;
}

interface CacheBounds {
  readonly entriesMax: number;
  readonly weightMax: number;
}

/**
 * A cache with two generations. Entries that are used move to the young one. When that is full, it becomes the old
 * one, and the previous old one is dropped. This is about as good as dropping the least recently used entries, but
 * needs no work for each dropped entry. The cache is limited by number and by size, because the body of one callback
 * can be as large as a thousand tasks.
 */
interface Cache<V> {
  readonly size: number;
  get(key: string): Clean<V> | undefined;
  set(key: string, entry: Clean<V>): void;
  delete(key: string): void;
  clear(): void;
}

function createCache<V>({ entriesMax, weightMax }: CacheBounds): Cache<V> {
  let young = new Map<string, Clean<V>>();
  let old = new Map<string, Clean<V>>();
  let youngWeight = 0;
  const generationMax = Math.max(1, Math.floor(entriesMax / 2));

  function set(key: string, entry: Clean<V>): void {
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
    get(key) {
      const entry = young.get(key);
      if (entry !== undefined) return entry;
      const aged = old.get(key);
      if (aged === undefined) return undefined;
      // Reading never drops other entries, because callers pin several entities one after
      // the other and need all of them.
      old.delete(key);
      young.set(key, aged);
      youngWeight += aged.weight;
      return aged;
    },
    set,
    delete(key) {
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

/** The approximate memory of an entity in bytes: its texts, and a measured constant for the rest. */
const TASK_BYTES = 1_200;
const RECORD_BYTES = 80;
const EXECUTION_BYTES = 400;
const ATTEMPT_BYTES = 200;
const KEY_BYTES = 200;
const NUMBER_BYTES = 8;

export function taskWeight({ definition, records, openRuns }: Task): number {
  const { callback, tags, name } = definition;
  let bytes = TASK_BYTES + records.length * RECORD_BYTES + openRuns.length * NUMBER_BYTES;
  bytes += callback.url.length + (callback.body?.length ?? 0) + (name?.length ?? 0);
  for (const tag of tags) bytes += tag.length;
  for (const header in callback.headers) bytes += header.length + (callback.headers[header]?.length ?? 0);
  return bytes;
}

export function executionWeight({ attempts, own }: Execution): number {
  let bytes = EXECUTION_BYTES + (own?.body?.length ?? 0);
  for (const { excerpt, error } of attempts) bytes += ATTEMPT_BYTES + (excerpt?.length ?? 0) + (error?.length ?? 0);
  return bytes;
}

export const keyWeight = ({ key, fingerprint }: IdempotencyRecord): number =>
  KEY_BYTES + key.length + fingerprint.length;
