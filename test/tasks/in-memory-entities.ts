import { EMPTY_META, type EntityStore, type IdempotencyRecord, type StateMeta } from '../../src/tasks/entities.ts';
import type { Execution } from '../../src/tasks/execution.ts';
import type { Task, TaskId } from '../../src/tasks/task.ts';
import { deepFreeze, type Freeze } from '../support/deep-freeze.ts';

/** An in-memory state backed by maps, with only what the code in `src/tasks` needs. It freezes its entities. */
export class InMemoryEntities implements EntityStore {
  readonly tasks = new Map<TaskId, Task>();
  readonly executions = new Map<string, Execution>();
  readonly keys = new Map<string, IdempotencyRecord>();
  readonly #freeze: Freeze;
  #meta: StateMeta;

  constructor(freeze: Freeze = deepFreeze) {
    this.#freeze = freeze;
    this.#meta = freeze(EMPTY_META);
  }

  task(taskId: TaskId): Task | undefined {
    return this.tasks.get(taskId);
  }
  addTask(task: Task): void {
    this.putTask(task);
  }
  putTask(task: Task): void {
    this.tasks.set(task.taskId, this.#freeze(task));
  }
  removeTask(taskId: TaskId): void {
    this.tasks.delete(taskId);
  }
  execution(taskId: TaskId, run: number): Execution | undefined {
    return this.executions.get(`${taskId}/${run}`);
  }
  putExecution(execution: Execution): void {
    this.executions.set(`${execution.taskId}/${execution.run}`, this.#freeze(execution));
  }
  removeExecution(taskId: TaskId, run: number): void {
    this.executions.delete(`${taskId}/${run}`);
  }
  key(key: string): IdempotencyRecord | undefined {
    return this.keys.get(key);
  }
  putKey(record: IdempotencyRecord): void {
    this.keys.set(record.key, this.#freeze(record));
  }
  removeKey(key: string): void {
    this.keys.delete(key);
  }
  meta(): StateMeta {
    return this.#meta;
  }
  putMeta(meta: StateMeta): void {
    this.#meta = this.#freeze(meta);
  }
}
