import type { IdempotencyRecord } from '../entities.ts';
import type { CommandDone } from '../evolve/event.ts';
import { parseResultTaskVersion } from '../evolve/handlers/keys.ts';
import type { LogDecision, Precondition } from '../log/entry.ts';
import type { TaskId } from '../task.ts';
import { type CommandId, formatCommandResultKey, NO_TASK } from './command.ts';

/**
 * I15: all copies of a request with an id take effect once, and none does after a retry has completed.
 *
 * Each write stores its result under a command id that all copies share. A copy that changes nothing leaves no such
 * result, so a retry also stores its response under the request id, and every write requires that id to be unused.
 */

/** What is stored under a command id or a request id. */
export type CommandResult =
  /** `version` is null for a creation, and for a change that was stored before entry version 8. */
  | { readonly kind: 'task'; readonly taskId: TaskId; readonly version: number | null }
  /** `response` is null if it was too large to store. */
  | { readonly kind: 'response'; readonly response: string | null };

/** A result has the stored form of an idempotency key, whose field `fingerprint` holds its version or response. */
export const toCommandResult = (row: IdempotencyRecord): CommandResult =>
  row.taskId === NO_TASK
    ? { kind: 'response', response: row.fingerprint || null }
    : { kind: 'task', taskId: row.taskId, version: parseResultTaskVersion(row) };

export const requireUnusedId = (commandId: CommandId): Precondition => ({
  type: 'key-is-free',
  key: formatCommandResultKey(commandId),
});

/**
 * Adds the command's result to the decision, so that both are applied atomically. The duplicate check is the first
 * precondition. Otherwise a retry would fail on a later one, such as the key that its own task has taken. For the same
 * reason, the check of the request comes after that of an idempotency key.
 */
export function withCommandResult(
  decision: LogDecision,
  commandId: CommandId | null,
  result: Omit<CommandDone, 'type' | 'commandId'>,
  requestId?: CommandId,
): LogDecision {
  const isPartOfRequest = requestId !== undefined && requestId !== commandId;
  const guarded = isPartOfRequest
    ? { ...decision, requires: [...decision.requires, requireUnusedId(requestId)] }
    : decision;
  if (commandId === null) return guarded;
  return {
    ...guarded,
    requires: [requireUnusedId(commandId), ...guarded.requires],
    events: [...guarded.events, { type: 'CommandDone', commandId, ...result }],
  };
}
