import { isDeepStrictEqual } from 'node:util';
import { invariant } from '../../../src/lib/base/invariant.ts';
import type { LogIndex } from '../../../src/raft/types.ts';
import { createOverlay, type Overlay } from '../../../src/store/state/overlay.ts';
import type { ProjectionStart } from '../../../src/store/state/projection.ts';
import { toFlushSlices } from '../../../src/store/state/projection-flush.ts';
import type { TaskRow } from '../../../src/store/state/projection-protocol.ts';
import { toTaskRow } from '../../../src/store/state/rows/row-columns.ts';
import {
  decodeExecution,
  decodeIdempotencyRecord,
  decodeMeta,
  decodeTask,
  EMPTY_COUNTS,
  encodeMeta,
  formatRunKey,
} from '../../../src/store/state/rows/rows.ts';
import type { EntityStore, IdempotencyRecord, StateMeta } from '../../../src/tasks/entities.ts';
import type { Execution } from '../../../src/tasks/execution.ts';
import { decodeCreatedTasks } from '../../../src/tasks/log/entry-codec.ts';
import type { Task, TaskId } from '../../../src/tasks/task.ts';

/** The entities that a flush has written, as a later read decodes them. */
interface StoredEntities {
  readonly meta: StateMeta;
  readonly tasks: Map<string, Task>;
  readonly executions: Map<string, Execution>;
  readonly keys: Map<string, IdempotencyRecord>;
}

const CACHED_ENTITIES_MAX = 32;

/**
 * Passes a simulated node's changes through the production overlay, flush and row encodings, without SQLite. A
 * simulator that only kept the objects from `evolve` could not see a store that rebuilds them differently (I4).
 */
export class StoreMirror {
  readonly #overlay: Overlay;
  readonly #definitionRows = new Map<TaskId, string>();
  /** The tasks that the current entry has created. */
  #created: TaskId[] = [];

  constructor(start: ProjectionStart) {
    this.#overlay = createOverlay({
      ...start,
      taskCounts: EMPTY_COUNTS.tasks,
      cachedEntitiesMax: CACHED_ENTITIES_MAX,
      cachedBytesMax: Number.POSITIVE_INFINITY,
    });
  }

  /** Returns a store that reads from `objects`, and writes to both `objects` and the overlay. */
  attachTo(objects: EntityStore): EntityStore {
    const { entities } = this.#overlay;
    const both = (write: (store: EntityStore) => void): void => {
      write(objects);
      write(entities);
    };
    return {
      ...objects,
      addTask: (task) => {
        this.#created.push(task.taskId);
        both((store) => store.addTask(task));
      },
      putTask: (task) => both((store) => store.putTask(task)),
      removeTask: (taskId) => both((store) => store.removeTask(taskId)),
      putExecution: (execution, isNew) => both((store) => store.putExecution(execution, isNew)),
      removeExecution: (taskId, run) => both((store) => store.removeExecution(taskId, run)),
      putKey: (record) => both((store) => store.putKey(record)),
      removeKey: (key) => both((store) => store.removeKey(key)),
      putMeta: (meta) => both((store) => store.putMeta(meta)),
    };
  }

  /** Returns the entry's new tasks as the overlay has them after it has released their objects. */
  markApplied(index: LogIndex, entry: string | undefined): readonly Task[] {
    this.#overlay.markApplied(index, entry);
    // The overlay releases the tasks of a batch at the end of the next one.
    this.#overlay.endBatch();
    this.#overlay.endBatch();
    return this.#created.splice(0).flatMap((taskId) => this.#overlay.entities.task(taskId) ?? []);
  }

  flush(): StoredEntities {
    const frozen = this.#overlay.freeze();
    const meta = assertLossless(decodeMeta(encodeMeta(frozen.meta)), frozen.meta);
    const stored: StoredEntities = { meta, tasks: new Map(), executions: new Map(), keys: new Map() };
    for (const slice of toFlushSlices(frozen)) {
      for (const { entry, createdAtMs, taskIds } of slice.createdTasks) {
        for (const task of decodeCreatedTasks(entry, createdAtMs))
          if (taskIds.includes(task.taskId)) stored.tasks.set(task.taskId, this.#storeTask(toTaskRow(task, true)));
      }
      for (const row of slice.tasks)
        stored.tasks.set(row.taskId, assertLossless(this.#storeTask(row), frozen.tasks.get(row.taskId)?.value));
      for (const { taskId, run, document } of slice.executions) {
        const key = formatRunKey(taskId, run);
        const execution = decodeExecution(taskId, run, document);
        stored.executions.set(key, assertLossless(execution, frozen.executions.get(key)?.value));
      }
      for (const { key, document } of slice.keys)
        stored.keys.set(key, assertLossless(decodeIdempotencyRecord(key, document), frozen.keys.get(key)?.value));
    }
    this.#overlay.moveFlushedToCache(() => false);
    return stored;
  }

  /** Discards the changes after a snapshot has replaced the state. */
  reset({ appliedIndex, meta }: ProjectionStart): void {
    this.#overlay.reset(appliedIndex, meta, EMPTY_COUNTS.tasks);
    this.#definitionRows.clear();
    this.#created = [];
  }

  #storeTask({ taskId, status, definitionRow }: TaskRow): Task {
    const definition = definitionRow?.definition ?? this.#definitionRows.get(taskId);
    invariant(definition !== undefined, 'I4', `the definition of task ${taskId} was never written`);
    this.#definitionRows.set(taskId, definition);
    return decodeTask(taskId, status, definition);
  }
}

/** State hashes cannot reveal a field that an encoding drops, because they are computed from the encoded rows. */
function assertLossless<Entity>(decoded: Entity, original: Entity | undefined): Entity {
  const text = JSON.stringify(original);
  if (!isDeepStrictEqual(decoded, JSON.parse(text)))
    invariant(false, 'I4', `${text} is stored as ${JSON.stringify(decoded)}`);
  return decoded;
}
