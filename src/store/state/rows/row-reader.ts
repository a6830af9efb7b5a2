import type Database from 'better-sqlite3';
import { unreachable } from '../../../lib/base/invariant.ts';
import { formatSummaryKey } from '../indexes/task-summaries.ts';
import { corruptProjectionError } from '../projection-file.ts';
import { KEY_SCAN_ROWS_MAX, READ_RESPONSE_CHARS_MAX } from '../projection-limits.ts';
import type { FetchedEntity, FetchRef, FetchRequest, FetchResult } from '../projection-protocol.ts';
import { hashRow, type RowKind } from './entity-hash.ts';
import { DOCUMENT_SQL } from './execution-parts.ts';
import { formatRunKey } from './rows.ts';

/**
 * Returns a function that verifies the text of a row against its hash. SQLite pages have no checksums, and corruption
 * could make the states of the nodes diverge (invariant I4).
 */
export function createRowVerifier(path: string) {
  return (kind: RowKind | 'summary', key: string, text: string, hash: bigint): string => {
    if (hashRow(kind, key, text) !== hash) throw corruptProjectionError(path, `${kind} ${key} does not match its hash`);
    return text;
  };
}

/** Prepares the lookup of one entity by its primary key. The texts that it returns are verified. */
export function prepareEntityReader(database: Database.Database): (ref: FetchRef) => FetchedEntity {
  const verifyRow = createRowVerifier(database.name);
  /** Prepares a statement that returns `hash`, which needs a BigInt. */
  const exact = <P extends unknown[], R>(sql: string) => database.prepare<P, R>(sql).raw().safeIntegers();
  const statements = {
    task: exact<[bigint], readonly [string, bigint, string, bigint]>(
      `SELECT status, tasks.hash, definition, definitions.hash FROM tasks JOIN definitions USING (id) WHERE id = ?`,
    ),
    summary: exact<[bigint], readonly [string, bigint, string, bigint, bigint]>(
      `SELECT status, tasks.hash, summary, task_summaries.hash, definitions.hash
       FROM task_summaries CROSS JOIN tasks USING (id) CROSS JOIN definitions USING (id) WHERE id = ?`,
    ),
    execution: exact<[bigint, number], readonly [string, bigint]>(
      `SELECT ${DOCUMENT_SQL}, hash FROM executions WHERE task_id = ? AND run = ?`,
    ),
    key: exact<[string], readonly [string, bigint]>('SELECT document, hash FROM keys WHERE key = ?'),
  };
  return function readEntity(ref): FetchedEntity {
    switch (ref.kind) {
      case 'summary': {
        const row = statements.summary.get(BigInt(ref.taskId));
        if (row === undefined) return readEntity({ kind: 'task', taskId: ref.taskId });
        const [status, statusHash, summary, summaryHash, definitionHash] = row;
        verifyRow('task', ref.taskId, status, statusHash);
        verifyRow('summary', formatSummaryKey(ref.taskId, definitionHash), summary, summaryHash);
        return [status, summary];
      }
      case 'task': {
        const row = statements.task.get(BigInt(ref.taskId));
        if (row === undefined) return null;
        const [status, statusHash, definition, definitionHash] = row;
        verifyRow('task', ref.taskId, status, statusHash);
        verifyRow('definition', ref.taskId, definition, definitionHash);
        return [status, definition];
      }
      case 'execution': {
        const row = statements.execution.get(BigInt(ref.taskId), ref.run);
        return row === undefined ? null : [verifyRow('execution', formatRunKey(ref.taskId, ref.run), ...row)];
      }
      case 'key': {
        const row = statements.key.get(ref.key);
        return row === undefined ? null : [verifyRow('key', ref.key, ...row)];
      }
      default:
        return unreachable(ref);
    }
  };
}

export function prepareFetch(database: Database.Database): (request: FetchRequest) => FetchResult[] {
  const readEntity = prepareEntityReader(database);
  const findLarge = database.prepare('SELECT 1 FROM task_summaries WHERE id = ? AND body_chars > ?');
  return ({ refs, prefetchBodyCharsMax }) => {
    const response: FetchResult[] = [];
    let characters = 0;
    for (const ref of refs) {
      if (
        ref.kind === 'task' &&
        ref.isPrefetch === true &&
        findLarge.get(BigInt(ref.taskId), prefetchBodyCharsMax) !== undefined
      ) {
        response.push('skipped');
        continue;
      }
      const texts = readEntity(ref);
      response.push(texts);
      for (const text of texts ?? []) characters += text.length;
      if (characters > READ_RESPONSE_CHARS_MAX) break;
    }
    return response;
  };
}

/**
 * Prepares the scan of all keys. Each page is counted again from its end, because a corrupt or misplaced last key would
 * make the next page skip intact keys, or repeat them.
 */
export function prepareKeyScan(database: Database.Database): (after: string | null) => readonly string[] {
  const select = database
    .prepare<[string], string>(`SELECT key FROM keys WHERE key > ? ORDER BY key LIMIT ${KEY_SCAN_ROWS_MAX}`)
    .pluck();
  const countBackward = database
    .prepare<[string, string], number>(
      `SELECT count(*) FROM (SELECT 1 FROM keys WHERE key > ? AND key <= ? ORDER BY key DESC LIMIT ${KEY_SCAN_ROWS_MAX + 1})`,
    )
    .pluck();
  return (after) => {
    const keys = select.all(after ?? '');
    const last = keys.at(-1);
    if (last === undefined || countBackward.get(after ?? '', last) === keys.length) return keys;
    throw corruptProjectionError(database.name, 'its keys are out of order');
  };
}
