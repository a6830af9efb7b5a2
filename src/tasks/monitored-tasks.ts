import type { EntityStore, IdempotencyRecord } from './entities.ts';
import type { SuccessExpected } from './event.ts';
import type { TaskId } from './task.ts';

/**
 * Key prefix of the rows that index success deadlines, one per task. The rows share a table with the idempotency keys,
 * ordered by the time of the next check. Those times are offset far beyond all real times, so the rows never expire.
 */
const DEADLINE_KEY_PREFIX = 'expected\n';
export const DEADLINE_ROW_EXPIRY_MIN_MS = Date.UTC(6_000, 0);
/** The latest possible check time. A later one would overlap the range of other rows, and has no practical use. */
export const DEADLINE_CHECK_MAX_MS = Date.UTC(5_000, 0);
export const DEADLINE_ROW_EXPIRY_MAX_MS = DEADLINE_ROW_EXPIRY_MIN_MS + DEADLINE_CHECK_MAX_MS;

export const encodeDeadlineRowKey = (taskId: TaskId): string => `${DEADLINE_KEY_PREFIX}${taskId}`;
export const decodeDeadlineRowKey = (row: string): TaskId => row.slice(DEADLINE_KEY_PREFIX.length) as TaskId;

/** Decodes a deadline row: since when the task's runs must succeed, and when that is checked next. */
export const decodeDeadlineWatch = ({
  fingerprint,
  expiresAtMs,
}: IdempotencyRecord): NonNullable<SuccessExpected['watch']> => ({
  sinceMs: Number(fingerprint),
  checkAtMs: expiresAtMs - DEADLINE_ROW_EXPIRY_MIN_MS,
});

export function storeSuccessDeadline(state: EntityStore, { taskId, watch }: SuccessExpected): void {
  const key = encodeDeadlineRowKey(taskId);
  if (watch === null) state.removeKey(key);
  else
    state.putKey({
      key,
      fingerprint: String(watch.sinceMs),
      taskId,
      expiresAtMs: DEADLINE_ROW_EXPIRY_MIN_MS + watch.checkAtMs,
    });
}
