import { InvariantBroken } from '../lib/base/invariant.ts';
import { EMPTY_META, type EntityStore, type IdempotencyRecord, type StateMeta } from '../tasks/entities.ts';
import type { TaskEvent } from '../tasks/evolve/event.ts';
import { evolve } from '../tasks/evolve/evolve.ts';
import type { Execution } from '../tasks/execution.ts';
import type { EntryContent, Precondition } from '../tasks/log/entry.ts';
import { decodeEntry } from '../tasks/log/entry-codec.ts';
import type { Task, TaskId } from '../tasks/task.ts';
import type { TracedEntry } from './format.ts';

/**
 * Projects the tasks of a trace with the same `evolve` function that the nodes use. A trace may begin long after a task
 * was created; for such a task, only the events within the trace are known.
 */

/** One event of a committed entry, and whether it took effect. */
export interface FoldedEvent {
  readonly event: TaskEvent;
  /** The precondition that failed, so that the event had no effect (invariant I5), or null. */
  readonly refused: Precondition | null;
  /** Whether the event belongs to a task that is older than the trace. */
  readonly older: boolean;
}

/** One task or execution before and after an entry. Null means that it did not exist. */
export type EntityChange =
  | { readonly kind: 'task'; readonly id: TaskId; readonly before: Task | null; readonly after: Task | null }
  | {
      readonly kind: 'execution';
      readonly id: string;
      readonly before: Execution | null;
      readonly after: Execution | null;
    };

export interface FoldedEntry {
  readonly changes: readonly EntityChange[];
  readonly events: readonly FoldedEvent[];
  /** Why the entry could not be applied, or null on success. */
  readonly problem: string | null;
}

const EMPTY_RESULT: FoldedEntry = { events: [], changes: [], problem: null };

export class TraceEntityStore implements EntityStore {
  readonly tasks = new Map<TaskId, Task>();
  readonly runs = new Map<string, Execution>();
  #meta: StateMeta = EMPTY_META;
  /** The tasks and executions that the current entry changes, with their previous values. */
  readonly #changed = new Map<string, EntityChange>();

  fold(entry: TracedEntry, refusedOf: (decisionIndex: number) => Precondition | null): FoldedEntry {
    if (entry.kind !== 'events') return EMPTY_RESULT;
    if (entry.data === undefined)
      return { ...EMPTY_RESULT, problem: 'the trace does not contain the data of this entry' };
    const content = readContent(entry.data);
    if (typeof content === 'string') return { ...EMPTY_RESULT, problem: content };
    this.#changed.clear();
    const events: FoldedEvent[] = [];
    const folded = (problem: string | null): FoldedEntry => ({
      events,
      changes: [...this.#changed.values()].map((before) => this.#withCurrentValue(before)),
      problem,
    });
    try {
      for (const [at, { events: decisionEvents, by }] of content.pairs.entries()) {
        const refused = refusedOf(at);
        for (const event of decisionEvents) {
          const older = refused === null && !this.#evolve(event, by, content);
          events.push({ event, refused, older });
        }
      }
    } catch {
      // No cluster commits such an entry, so the file must have been modified.
      return folded(CORRUPT_ENTRY_MESSAGE);
    }
    return folded(null);
  }

  /** Applies an event. Returns false if the trace does not contain the task or execution that it changes. */
  #evolve(event: TaskEvent, by: string, { atMs, v }: EntryContent): boolean {
    if ('taskId' in event && requiresTask(event) && !this.tasks.has(event.taskId)) return false;
    try {
      evolve(this, event, { by, atMs, version: v });
      return true;
    } catch (error) {
      if (error instanceof InvariantBroken) return false;
      throw error;
    }
  }

  #recordTaskChange(id: TaskId): void {
    const before = this.tasks.get(id) ?? null;
    if (!this.#changed.has(id)) this.#changed.set(id, { kind: 'task', id, before, after: null });
  }

  #recordRunChange(id: string): void {
    const before = this.runs.get(id) ?? null;
    if (!this.#changed.has(id)) this.#changed.set(id, { kind: 'execution', id, before, after: null });
  }

  #withCurrentValue(change: EntityChange): EntityChange {
    if (change.kind === 'task') return { ...change, after: this.tasks.get(change.id) ?? null };
    return { ...change, after: this.runs.get(change.id) ?? null };
  }

  task = (taskId: TaskId): Task | undefined => this.tasks.get(taskId);
  addTask = (task: Task): void => this.putTask(task);
  putTask(task: Task): void {
    this.#recordTaskChange(task.taskId);
    this.tasks.set(task.taskId, task);
  }
  removeTask(taskId: TaskId): void {
    this.#recordTaskChange(taskId);
    this.tasks.delete(taskId);
  }
  execution = (taskId: TaskId, run: number): Execution | undefined => this.runs.get(`${taskId}/${run}`);
  putExecution(execution: Execution): void {
    this.#recordRunChange(`${execution.taskId}/${execution.run}`);
    this.runs.set(`${execution.taskId}/${execution.run}`, execution);
  }
  removeExecution(taskId: TaskId, run: number): void {
    this.#recordRunChange(`${taskId}/${run}`);
    this.runs.delete(`${taskId}/${run}`);
  }
  // Idempotency keys are not shown, so they are ignored.
  key = (_key: string): IdempotencyRecord | undefined => undefined;
  putKey(_record: IdempotencyRecord): void {}
  removeKey(_key: string): void {}
  meta = (): StateMeta => this.#meta;
  putMeta(meta: StateMeta): void {
    this.#meta = meta;
  }
}

/** `CommandDone` only records a result, and its task may no longer exist. */
const requiresTask = ({ type }: TaskEvent): boolean => type !== 'TaskCreated' && type !== 'CommandDone';

function readContent(data: string): Extract<ReturnType<typeof decodeEntry>, { ok: true }>['value'] | string {
  try {
    const decoded = decodeEntry(data);
    if (!decoded.ok) return decoded.error;
    return Array.isArray(decoded.value.pairs) ? decoded.value : NO_TASKS_MESSAGE;
  } catch {
    return NO_TASKS_MESSAGE;
  }
}

const CORRUPT_ENTRY_MESSAGE = 'the rest of the entry is invalid: the file is corrupt';
/** When the simulator runs only the consensus core, the entries contain test data instead of events. */
const NO_TASKS_MESSAGE = 'the entry contains no task events: this simulation ran only the consensus core';
