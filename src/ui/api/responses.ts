import type { Execution, ListedTask, RecentRun, Task } from '../../client/responses.ts';
import { extractJsonMemberText } from './json-text.ts';

/**
 * The response types are generated from the API schemas. They describe the current version: during a rolling upgrade,
 * an older node may omit newer fields.
 */
export type * from '../../client/responses.ts';
export type * from './dashboard-responses.ts';

export interface PaginatedResponse<T> {
  readonly items: readonly T[];
  readonly next_cursor: string | null;
}

/** A task in a list that was requested with `runs`. */
export interface TaskWithRuns extends ListedTask {
  readonly health: NonNullable<Task['health']>;
  readonly recent_runs: readonly RecentRun[];
}

/** Only plain lists omit the health of a task. */
export type TaskWithHealth = Task & Required<Pick<Task, 'health' | 'health_since' | 'health_cause'>>;

/** A single task, with the exact text of its callback body. */
export interface TaskWithBody extends TaskWithHealth {
  /** The callback body exactly as the client sent it, or null if the callback has no body. */
  readonly bodyText: string | null;
}

export const parseTaskResponse = (text: string): TaskWithBody => ({
  ...(JSON.parse(text) as TaskWithHealth),
  bodyText: extractJsonMemberText(text, ['callback', 'body']) ?? null,
});

/** A single run, with the exact text of its body and its result. */
export interface RunWithBody extends Execution {
  /** The exact text of the body that was sent, or of the run's own body override. Null if no body is known. */
  readonly bodyText: string | null;
  readonly resultText: string | null;
}

export const parseRunResponse = (text: string): RunWithBody => ({
  ...(JSON.parse(text) as Execution),
  bodyText: extractJsonMemberText(text, ['sent', 'body']) ?? extractJsonMemberText(text, ['body']) ?? null,
  resultText: extractJsonMemberText(text, ['result']) ?? null,
});
