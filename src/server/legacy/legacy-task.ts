import { isRecord } from '../../lib/base/is-record.ts';
import { tryParseJson } from '../../lib/text/try-parse-json.ts';
import type { LegacyRecord } from './records.ts';

/** One stored version of a task in the original xcron's data files. */
export interface LegacyTask {
  readonly taskId: string;
  /** The task's state number, which only increases. */
  readonly state: number;
  readonly dueAtMs: number;
  readonly createdAtMs: number;
  /** The task's complete JSON. */
  readonly text: string;
}

/** The task states of the original xcron, plus one for deleted tasks. */
export const LEGACY_STATE_STARTED = 2;
export const LEGACY_STATE_DONE = 3;
const LEGACY_STATE_DELETED = 4;

/** Parses the task in a record. Returns null if the record is corrupt. */
export function parseLegacyTask({
  name,
  key,
  value,
}: LegacyRecord & { readonly kind: 'operation' }): LegacyTask | null {
  if (name === 'delete') return { taskId: key, state: LEGACY_STATE_DELETED, dueAtMs: 0, createdAtMs: 0, text: '' };
  const text = name === 'queue' ? decodeQueuedTask(value) : value.toString('utf8');
  const task = text === null ? null : tryParseJson(text);
  if (text === null || !isRecord(task)) return null;
  const { task_id: taskId, state, format, create_time: createdAt } = task;
  // The id becomes a task key, and the original xcron only assigned numeric ids.
  if (typeof taskId !== 'string' || !/^[0-9]{1,20}$/.test(taskId)) return null;
  if (typeof state !== 'number' || typeof createdAt !== 'number') return null;
  // The original xcron only ever fired tasks whose schedule was in Unix seconds.
  const dueAtMs = typeof format === 'string' && /^\d{10}$/.test(format) ? Number(format) * 1_000 : 0;
  return { taskId, state, dueAtMs, createdAtMs: createdAt * 1_000, text };
}

function decodeQueuedTask(value: Buffer): string | null {
  const queued = tryParseJson(value.toString('utf8'));
  return isRecord(queued) && typeof queued.data === 'string' ? Buffer.from(queued.data, 'base64').toString() : null;
}
