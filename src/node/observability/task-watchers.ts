import type { EntryContent } from '../../tasks/log/entry.ts';
import type { TaskId } from '../../tasks/task.ts';

/** Notifies waiting requests when an applied entry may have changed their task. The HTTP server limits their number. */
export class TaskWatchers {
  readonly #listeners = new Map<TaskId, Set<() => void>>();

  /** Returns a function that removes the listener. */
  watch(taskId: TaskId, listener: () => void): () => void {
    const listeners = this.#listeners.get(taskId) ?? new Set();
    this.#listeners.set(taskId, listeners.add(listener));
    return () => {
      if (listeners.delete(listener) && listeners.size === 0) this.#listeners.delete(taskId);
    };
  }

  applied({ pairs }: EntryContent): void {
    if (this.#listeners.size === 0) return;
    for (const { events } of pairs)
      for (const event of events)
        if ('taskId' in event) for (const listener of this.#listeners.get(event.taskId) ?? []) listener();
  }

  onStateReplaced(): void {
    for (const listeners of this.#listeners.values()) for (const listener of listeners) listener();
  }
}
