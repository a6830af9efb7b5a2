import type { TaskEvent } from '../../../tasks/evolve/event.ts';
import { decodeEntry } from '../../../tasks/log/entry-codec.ts';

/** The meaning of a log entry of the sandbox. Such an entry contains one decision about one task. */
export interface EntryDescription {
  /** `release` ends the claim of a node that is lost. */
  readonly kind: 'task' | 'claim' | 'release' | 'result';
  /** The name of the task. */
  readonly task: string;
}

export const UNKNOWN_ENTRY: EntryDescription = { kind: 'task', task: 'a task' };

const KIND_BY_EVENT: Partial<Record<TaskEvent['type'], EntryDescription['kind']>> = {
  TaskCreated: 'task',
  ExecutionClaimed: 'claim',
  AttemptClaimed: 'claim',
  AttemptLost: 'release',
};

/** Describes log entries. Only the entry that creates a task contains its name, so it must be described first. */
export class EntryDescriber {
  readonly #namesByTaskId = new Map<string, string>();
  readonly #cache = new Map<string, EntryDescription>();

  describe(data: string): EntryDescription {
    const description = this.#cache.get(data) ?? this.#decode(data);
    this.#cache.set(data, description);
    return description;
  }

  #decode(data: string): EntryDescription {
    const decoded = decodeEntry(data);
    const event = decoded.ok ? decoded.value.pairs[0]?.events[0] : undefined;
    if (event === undefined || !('taskId' in event)) return UNKNOWN_ENTRY;
    if (event.type === 'TaskCreated' && event.definition.name !== null)
      this.#namesByTaskId.set(event.taskId, event.definition.name);
    const task = this.#namesByTaskId.get(event.taskId) ?? UNKNOWN_ENTRY.task;
    return { kind: KIND_BY_EVENT[event.type] ?? 'result', task };
  }
}

export function formatEntry({ kind, task }: EntryDescription): string {
  if (kind === 'task') return task;
  return {
    claim: `a claim on ${task}`,
    release: `the release of the claim on ${task}`,
    result: `the result of ${task}`,
  }[kind];
}
