import type Database from 'better-sqlite3';
import { toNamespacedKey } from '../../../tasks/namespaced-key.ts';
import type { TaskId } from '../../../tasks/task.ts';
import { encodeTaskKeyRowKey, NEVER_MS } from '../../../tasks/task-key.ts';
import type { TaskKeyRef } from '../../../tasks/task-name.ts';
import type { IdempotencyKeyRow, TaskLabels } from '../projection-protocol.ts';
import { encodeTaskKeyAsTag } from '../rows/row-columns.ts';

/**
 * The lookup of tasks by key. The table `keys` names the task that owns a key, so only former owners need a row in
 * `tags`. That saves a random page write for each new task. The tag is omitted only if the row in `keys` was written
 * since entry version 10, which its expiry shows (`assignTaskKey`).
 */

/** Matches the rows in `keys` that stand in for a tag. */
export const REPLACES_TAG_SQL = `expires_at > ${NEVER_MS}`;

/** Selects the ids of all tasks with a key, as `task_id`. `toKeyParameters` returns its parameters. */
export const TASKS_WITH_KEY_SQL = `SELECT CAST(document ->> 'taskId' AS INTEGER) AS task_id FROM keys
  WHERE key = @keyRow AND ${REPLACES_TAG_SQL} AND json_valid(document)
  UNION SELECT task_id FROM tags WHERE tag = @keyTag`;

const toKeyRow = ({ namespace, key }: TaskKeyRef): string => encodeTaskKeyRowKey(toNamespacedKey(namespace, key));

export const toKeyParameters = (ref: TaskKeyRef) => ({ keyRow: toKeyRow(ref), keyTag: encodeTaskKeyAsTag(ref) });

export const hasKey = (labels: TaskLabels): labels is TaskLabels & TaskKeyRef => labels.key !== undefined;

/** Returns a function that checks whether a lookup by key finds the task. */
export function prepareKeyLookupCheck(database: Database.Database): (id: bigint, ref: TaskKeyRef) => boolean {
  const select = database.prepare(
    `SELECT 1 FROM keys WHERE key = @keyRow AND ${REPLACES_TAG_SQL}
       AND iif(json_valid(document), document ->> 'taskId', NULL) = CAST(@id AS TEXT)
     UNION ALL SELECT 1 FROM tags WHERE tag = @keyTag AND task_id = @id`,
  );
  return (id, ref) => select.get({ id, ...toKeyParameters(ref) }) !== undefined;
}

/** Writes the tags of keys. A flush writes all tasks before the rows in `keys`. */
export class KeyTagWriter {
  /** The tasks of this flush whose row in `keys` has not arrived yet, with the key of that row. */
  readonly #pending = new Map<TaskId, string>();
  readonly #readLabels: (id: bigint) => TaskLabels | undefined;
  readonly #isFound: ReturnType<typeof prepareKeyLookupCheck>;
  readonly #insert: Database.Statement<[string, bigint]>;
  readonly #delete: Database.Statement<[string, bigint]>;

  constructor(database: Database.Database, readLabels: (id: bigint) => TaskLabels | undefined) {
    this.#readLabels = readLabels;
    this.#isFound = prepareKeyLookupCheck(database);
    this.#insert = database.prepare('INSERT INTO tags (tag, task_id) VALUES (?, ?)');
    this.#delete = database.prepare('DELETE FROM tags WHERE tag = ? AND task_id = ?');
  }

  onLabelsAdded(taskId: TaskId, labels: TaskLabels): void {
    if (hasKey(labels)) this.#pending.set(taskId, toKeyRow(labels));
  }

  onLabelsRemoved(id: bigint, labels: TaskLabels): void {
    if (hasKey(labels)) this.#delete.run(encodeTaskKeyAsTag(labels), id);
  }

  onKeyWritten({ key, taskId, expiresAtMs }: IdempotencyKeyRow): void {
    if (expiresAtMs > NEVER_MS && this.#pending.get(taskId) === key) this.#pending.delete(taskId);
  }

  /** Adds the tag of a task if a lookup by its key would miss it. Call this when a task has lost its row in `keys`. */
  ensureTag(taskId: TaskId): void {
    const id = BigInt(taskId);
    const labels = this.#readLabels(id);
    if (labels !== undefined && hasKey(labels) && !this.#isFound(id, labels))
      this.#insert.run(encodeTaskKeyAsTag(labels), id);
  }

  /** Call this before the commit. */
  writePending(): void {
    for (const taskId of this.#pending.keys()) this.ensureTag(taskId);
    this.#pending.clear();
  }
}
