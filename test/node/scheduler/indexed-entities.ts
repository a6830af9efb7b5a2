import type { DuePosition } from '../../../src/store/state/positions.ts';
import { getExecutionDueAtMs } from '../../../src/store/state/rows/row-columns.ts';
import type { Execution } from '../../../src/tasks/execution.ts';
import { nextPollAtMs } from '../../../src/tasks/occurrences/due-times.ts';
import type { Task, TaskId } from '../../../src/tasks/task.ts';
import { createMemoryQueries } from '../../sim/memory/memory-projection-queries.ts';
import { InMemoryEntities } from '../../tasks/in-memory-entities.ts';

/** The state with an index of due times, so that the 17,000 scans of a virtual day do not read finished runs. */
export class IndexedEntities extends InMemoryEntities {
  readonly #due = new Map<string, DuePosition>();

  override putTask(task: Task): void {
    super.putTask(task);
    this.#index(task.taskId, 0, nextPollAtMs(task));
  }
  override removeTask(taskId: TaskId): void {
    super.removeTask(taskId);
    this.#index(taskId, 0, null);
  }
  override putExecution(execution: Execution): void {
    super.putExecution(execution);
    this.#index(execution.taskId, execution.run, getExecutionDueAtMs(execution));
  }
  override removeExecution(taskId: TaskId, run: number): void {
    super.removeExecution(taskId, run);
    this.#index(taskId, run, null);
  }

  #index(taskId: TaskId, run: number, dueAtMs: number | null): void {
    if (dueAtMs === null) this.#due.delete(`${taskId}/${run}`);
    else this.#due.set(`${taskId}/${run}`, { dueAtMs, taskId, run });
  }

  /** The index only selects candidates. The memory projection filters and sorts them. */
  scanDue(after: DuePosition | null, untilMs: number, limit: number, only?: 'runs', runsAfterMs?: number) {
    const fromMs = after?.dueAtMs ?? Number.NEGATIVE_INFINITY;
    const tasks = new Map<string, Task>();
    const executions = new Map<string, Execution>();
    for (const { dueAtMs, taskId, run } of this.#due.values()) {
      if (dueAtMs < fromMs || dueAtMs > untilMs) continue;
      const task = this.task(taskId);
      const execution = this.execution(taskId, run);
      if (task !== undefined) tasks.set(taskId, task);
      if (execution !== undefined) executions.set(`${taskId}/${run}`, execution);
    }
    if (tasks.size === 0) return [];
    const queries = createMemoryQueries({ tasks, executions, keys: this.keys });
    return queries.scanDue(after, untilMs, limit, only, runsAfterMs);
  }
}
