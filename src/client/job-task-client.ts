import type { CallOptions, Execution, GetOptions, NewTask, Task, TaskChanges, TaskFilter } from './types.ts';

/** The methods of the client that the job API is built on. */
export interface TaskClient {
  create(task: NewTask, options?: CallOptions): Promise<Task>;
  put(
    key: string,
    task: Omit<NewTask, 'key'>,
    options: CallOptions,
  ): Promise<{ readonly task: Task; readonly result: 'created' | 'changed' | 'unchanged' }>;
  get(task: string | { readonly key: string }, options: GetOptions): Promise<Task | null>;
  list(filter: TaskFilter, options: CallOptions): AsyncIterable<Task>;
  update(id: string, changes: TaskChanges, expected: undefined, options: CallOptions): Promise<Task>;
  cancel(task: string | { readonly key: string }, options: CallOptions): Promise<Task>;
  execution(id: string, run: number, options: CallOptions): Promise<Execution | null>;
}
