import Database from 'better-sqlite3';
import { createPeriodicYield } from '../../../lib/base/clock.ts';
import { tryParseJson } from '../../../lib/text/try-parse-json.ts';
import type { ClusterId, LogIndex } from '../../../raft/types.ts';
import { decodeCalendar } from '../../../schedule/calendars/calendar-content.ts';
import { isNonNegativeInteger, parseChecksummedJson } from '../../../store/checksummed-json.ts';
import { type LastIncluded, parseLastIncluded } from '../../../store/log/log-store.ts';
import { scanWal } from '../../../store/log/wal-scan.ts';
import { type SettingsChecksums, salvageSettings } from '../../../store/repair/settings-checksums.ts';
import { FLUSH_TIME_BUDGET_MS } from '../../../store/state/projection-limits.ts';
import { isCompactRun, readCompactOutcome } from '../../../store/state/rows/compact-run.ts';
import { formatHash, hashRow, type RowKind, sumHashes } from '../../../store/state/rows/entity-hash.ts';
import { isDocumentHead, joinDocument } from '../../../store/state/rows/execution-parts.ts';
import {
  decodeExecution,
  decodeIdempotencyRecord,
  decodeMeta,
  decodeTask,
  encodeMeta,
  formatRunKey,
} from '../../../store/state/rows/rows.ts';
import { newerFormatError, STORE_FORMAT_VERSION } from '../../../store/store-format.ts';
import { EMPTY_META, type IdempotencyRecord, type StateMeta } from '../../../tasks/entities.ts';
import type { Execution } from '../../../tasks/execution.ts';
import { parseTaskId, type Task, type TaskId, type TaskState } from '../../../tasks/task.ts';
import { openSqlitePages, type PageImage, type SqlitePages } from './sqlite-pages.ts';
import { findFreePages, readPageRows, type SqliteValue } from './sqlite-rows.ts';
import { listStateLosses, type StateLoss } from './state-losses.ts';

/** The readable content of a state file or snapshot that may be corrupt anywhere. */
export interface SalvagedState {
  /** The index of the last entry applied to the state. */
  readonly index: LogIndex;
  /** True if the rows match the stored state hash, so that nothing is missing or corrupt. */
  readonly isIntact: boolean;
  /**
   * True if the state hash matches the hashes stored with the rows. Every row was then found, although the text of
   * some rows may still be corrupt.
   */
  readonly isComplete: boolean;
  /** True if `meta` is verified and complete. */
  readonly hasSettings: boolean;
  /** The number of tasks that the file records. Null if that is lost too. */
  readonly taskCount: number | null;
  /** The state's metadata, or null if it is lost. */
  readonly meta: StateMeta | null;
  /** The cluster that a backup names. Undefined for a state file, or if the record is lost. */
  readonly clusterId: ClusterId | undefined;
  readonly lastIncluded: LastIncluded | null;
  /** Yields the intact tasks in batches, ordered by id. */
  tasks(): Generator<readonly SalvagedTask[]>;
  keys(): Iterable<IdempotencyRecord>;
  has(taskId: TaskId): boolean;
  /** Returns the incomplete tasks of which some rows or index entries were found. */
  findIncomplete(): Promise<readonly IncompleteTask[]>;
  findLosses(): Promise<readonly StateLoss[]>;
  close(): void;
}

export interface SalvagedTask {
  readonly task: Task;
  /** The task's intact executions. */
  readonly executions: readonly Execution[];
}

export interface IncompleteTask {
  readonly taskId: TaskId;
  /** The task's name in lower case, as stored for searching. */
  readonly name: string | null;
  /** The state of the task according to an index. */
  readonly state: string | null;
}

/** Batches are small, because each task comes with all its executions. */
const TASK_BATCH_SIZE = 50;
const CREATE_TABLE_SQL = `
  CREATE TABLE found (
    kind TEXT NOT NULL, id NOT NULL, run INTEGER NOT NULL, hash INTEGER NOT NULL, document TEXT NOT NULL,
    PRIMARY KEY (kind, id, run)
  ) WITHOUT ROWID;
  CREATE TABLE heads (id INTEGER NOT NULL, run INTEGER NOT NULL, hash INTEGER NOT NULL, head TEXT NOT NULL);
  CREATE TABLE parts (hash INTEGER NOT NULL, part INTEGER NOT NULL, text TEXT NOT NULL, UNIQUE (hash, part));
`;

/**
 * Salvages a state file. The intact rows are found in page order, so they are collected in the temporary database
 * `tempFile`. Yields to the event loop regularly, because the node may be serving requests. Returns null if the file
 * contains no state data.
 */
export async function openSalvagedState(file: string, tempFile: string): Promise<SalvagedState | null> {
  const pages = openSqlitePages(file, countValidFrames(`${file}-wal`));
  const database = new Database(tempFile);
  const close = (): void => {
    pages.close();
    database.close();
  };
  try {
    database.pragma('journal_mode = OFF');
    database.pragma('synchronous = OFF');
    database.exec(CREATE_TABLE_SQL);
    database.exec('BEGIN');
    const { sum, corruptSum, corruptRows, metaValues } = await collectRows(pages, database);
    database.exec('COMMIT');
    if (sum === 0n && corruptSum === 0n && metaValues.size === 0) {
      close();
      return null;
    }
    const record = parseChecksummedJson(metaValues.get(BACKUP_RECORD) ?? '');
    const format = record?.format;
    if (isNonNegativeInteger(format) && format > STORE_FORMAT_VERSION)
      throw newerFormatError(file, format, STORE_FORMAT_VERSION);
    const row = metaValues.get('state') ?? '';
    const checksums = record?.settings as SettingsChecksums | undefined;
    const rowHash = checksums === undefined ? hashRow('meta', '', row) : BigInt(checksums.rowHash);
    const isSumOf = (rows: bigint): boolean =>
      [metaValues.get('state_hash'), record?.stateHash].includes(formatHash(sumHashes(rows, rowHash)));
    const isComplete = isSumOf(sumHashes(sum, corruptSum));
    // Without checksums, only the state hash can verify the settings row.
    const { meta, lost } =
      checksums === undefined
        ? { meta: parseMeta(row), lost: isComplete ? [] : null }
        : salvageSettings(row, checksums);
    const hasSettings = lost?.length === 0;
    return {
      ...readPosition(metaValues),
      isIntact: hasSettings && isSumOf(sum),
      isComplete,
      hasSettings,
      taskCount: parseTaskCount(metaValues.get('counts')),
      meta: meta && { ...EMPTY_META, ...meta },
      clusterId: record?.clusterId as ClusterId | undefined,
      async findLosses() {
        const lostKeys = isSumOf(sum) ? [] : await findLostKeys(pages, database);
        return listStateLosses({
          lostSettings: lost,
          lostKeys,
          hasLostRuns: corruptRows.executions > 0,
          hasUnknownRows: !isComplete || corruptRows.keys > lostKeys.length,
        });
      },
      ...createReaders(database),
      findIncomplete: () => findIncompleteTasks(pages, database),
      close,
    };
  } catch (error) {
    close();
    throw error;
  }
}

/**
 * Counts the usable frames of the WAL, which is invalid after its first corrupt frame. Up to there it yields the state
 * at one entry, and the log has everything later.
 */
function countValidFrames(wal: string): number {
  try {
    const scan = scanWal(wal);
    return scan.kind === 'empty' ? 0 : scan.frames;
  } catch {
    return 0;
  }
}

const BACKUP_RECORD = 'backup record';
type Kind = Exclude<RowKind, 'meta'>;
/** The prefix of each kind of document, as `rows.ts` writes it. */
const DOCUMENT_PREFIXES: readonly (readonly [beginning: string, kind: Kind])[] = [
  ['{"state":', 'task'],
  ['{"definition":', 'definition'],
  ['{"executionId":', 'execution'],
  ['[', 'execution'],
  ['{"fingerprint":', 'key'],
];

/** Iterates over the pages that are in use, and yields to the event loop regularly. */
async function* iterateUsedPages(pages: SqlitePages): AsyncGenerator<PageImage> {
  const free = findFreePages(pages);
  const yieldIfNeeded = createPeriodicYield(FLUSH_TIME_BUDGET_MS);
  for (const image of pages.current()) {
    await yieldIfNeeded();
    if (!free.has(image.page)) yield image;
  }
}

/**
 * Collects the rows of all pages. Rows are recognized by content rather than by table, because the mapping of pages to
 * tables may be corrupt.
 */
async function collectRows(pages: SqlitePages, database: Database.Database) {
  /** The content of the table `meta`, and the record if this is a backup. */
  const metaValues = new Map<string, string>();
  const put = createRowUpserter(database);
  /** The sum of the hashes of all intact rows. */
  let sum = 0n;
  /** The sum of the hashes that are stored with corrupt rows. */
  let corruptSum = 0n;
  const corruptRows = { executions: 0, keys: 0 };
  const countCorrupt = (rowId: bigint | null, first: unknown, stored: bigint): void => {
    corruptSum = sumHashes(corruptSum, stored);
    // Of the hashed tables, only these two have no row id, and only `keys` starts with a text column.
    if (rowId === null) corruptRows[typeof first === 'string' ? 'keys' : 'executions'] += 1;
  };
  const putHead = database.prepare('INSERT INTO heads VALUES (?, ?, ?, ?)');
  const putPart = database.prepare('INSERT OR IGNORE INTO parts VALUES (?, ?, ?)');
  for await (const image of iterateUsedPages(pages)) {
    for (const row of readPageRows(image, pages)) {
      const values = row.values() ?? [];
      const [first, second] = values;
      if (values.length === 2 && typeof first === 'string' && typeof second === 'string') metaValues.set(first, second);
      // The only table with a single column is the record of a backup.
      if (values.length === 1 && typeof first === 'string') metaValues.set(BACKUP_RECORD, first);
      // Every hashed row ends with its hash and its document.
      const [stored, document] = values.slice(-2);
      if (values.length < 4 || typeof stored !== 'bigint' || typeof document !== 'string') continue;
      // A row of SQLite's schema table has the same shape: it ends with a page number and a statement.
      if (row.rowId !== null && isSchemaRow(values)) continue;
      if (row.rowId !== null && isRunPart(values)) {
        putPart.run(stored, values[2], document);
        continue;
      }
      const kind = DOCUMENT_PREFIXES.find(([prefix]) => document.startsWith(prefix))?.[1];
      const id = row.rowId ?? first ?? null;
      if (kind === undefined || id === null) {
        countCorrupt(row.rowId, first, stored);
        continue;
      }
      const run = kind === 'execution' && typeof second === 'bigint' ? Number(second) : 0;
      const key = kind === 'execution' ? formatRunKey(String(id) as TaskId, run) : String(id);
      const hash = hashRow(kind, key, document);
      if (stored === hash) sum = sumHashes(sum, put({ kind, id, run, hash, document }));
      else if (kind === 'execution' && isDocumentHead(document)) putHead.run(id, run, stored, document);
      else countCorrupt(row.rowId, first, stored);
    }
  }
  const yieldIfNeeded = createPeriodicYield(FLUSH_TIME_BUDGET_MS);
  for (const row of joinSplitRuns(database)) {
    await yieldIfNeeded();
    const key = formatRunKey(String(row.id) as TaskId, row.run);
    if (hashRow('execution', key, row.document) === row.hash) sum = sumHashes(sum, put(row));
    else countCorrupt(null, row.id, row.hash);
  }
  return { sum, corruptSum, corruptRows, metaValues };
}

const isSchemaRow = ([first]: readonly SqliteValue[]): boolean => first === 'table' || first === 'index';
/** Of the tables with a row id, only `execution_parts` stores a number in its first column. */
const isRunPart = (values: readonly SqliteValue[]): boolean => values.length === 5 && typeof values[0] === 'bigint';

/** Joins each head of a large run with the parts that were found for it. The results are not verified. */
function* joinSplitRuns(database: Database.Database): Generator<FoundRow> {
  const headAt = database
    .prepare<[number], readonly [bigint, bigint, bigint, string]>('SELECT * FROM heads WHERE rowid = ?')
    .raw()
    .safeIntegers();
  const partsOf = database.prepare<[bigint], string>('SELECT text FROM parts WHERE hash = ? ORDER BY part').pluck();
  for (let at = 1, row = headAt.get(at); row !== undefined; at += 1, row = headAt.get(at)) {
    const [id, run, hash, head] = row;
    yield { kind: 'execution', id, run: Number(run), hash, document: joinDocument(head, partsOf.all(hash)) };
  }
}

/** Lists the keys that the index `keys_by_expiry` contains, but for which no intact row was found. */
async function findLostKeys(pages: SqlitePages, database: Database.Database): Promise<readonly string[]> {
  const select = database.prepare<[string]>("SELECT 1 FROM found WHERE kind = 'key' AND id = ?");
  const lost = new Set<string>();
  for await (const image of iterateUsedPages(pages)) {
    for (const row of readPageRows(image, pages)) {
      const [expiresAt, key, ...rest] = row.rowId === null ? (row.values() ?? []) : [];
      const isIndexEntry = typeof expiresAt === 'bigint' && typeof key === 'string' && rest.length === 0;
      if (isIndexEntry && select.get(key) === undefined) lost.add(key);
    }
  }
  return [...lost];
}

interface FoundRow {
  readonly kind: Kind;
  readonly id: bigint | string;
  readonly run: number;
  readonly hash: bigint;
  readonly document: string;
}

/** Creates a function that stores a row and returns the resulting change in the hash sum. */
function createRowUpserter(database: Database.Database): (row: FoundRow) => bigint {
  const insert = database.prepare<[string, bigint | string, number, bigint, string]>(
    'INSERT OR IGNORE INTO found (kind, id, run, hash, document) VALUES (?, ?, ?, ?, ?)',
  );
  const replace = database.prepare<[bigint, string, string, bigint | string, number]>(
    'UPDATE found SET hash = ?, document = ? WHERE kind = ? AND id = ? AND run = ?',
  );
  const selectStored = database
    .prepare<[string, bigint | string, number], readonly [bigint, string]>(
      'SELECT hash, document FROM found WHERE kind = ? AND id = ? AND run = ?',
    )
    .raw()
    .safeIntegers();
  return ({ kind, id, run, hash, document }) => {
    if (insert.run(kind, id, run, hash, document).changes === 1) return hash;
    // The row was found twice. One is a leftover in a free page that the corruption hides. The newer one wins.
    const [before, earlier] = selectStored.get(kind, id, run) ?? [hash, document];
    if (revisionOf(kind, document) <= revisionOf(kind, earlier)) return 0n;
    replace.run(hash, document, kind, id, run);
    return hash - before;
  };
}

/** A number that grows with each change of the row. */
function revisionOf(kind: Kind, document: string): number {
  if (isCompactRun(document)) return readCompactOutcome(document).endedAtMs ?? 0;
  const row = JSON.parse(document) as Partial<Task & Execution & IdempotencyRecord>;
  switch (kind) {
    case 'task':
      return (row.version ?? 0) + (row.runCount ?? 0) - (row.openRuns?.length ?? 0) / 1_000;
    case 'definition':
      return row.records?.at(-1)?.atMs ?? 0;
    case 'execution':
      return row.endedAtMs ?? row.attempts?.at(-1)?.number ?? 0;
    case 'key':
      return row.expiresAtMs ?? 0;
  }
}

/** The applied index is stored in several fields without a checksum, so the majority value is used. */
function readPosition(metaValues: ReadonlyMap<string, string>): Pick<SalvagedState, 'index' | 'lastIncluded'> {
  const fieldOf = (name: string, field: string): number => {
    const found = parseFields(metaValues.get(name))?.[field];
    return isNonNegativeInteger(found) ? found : Number.NaN;
  };
  const indexes = [
    Number(metaValues.get('applied_index') ?? Number.NaN),
    Number(metaValues.get('failing_index') ?? Number.NaN),
    fieldOf('last_included', 'index'),
    fieldOf('refused_pairs', 'through'),
  ].filter(isNonNegativeInteger);
  const votes = (index: number): number => indexes.filter((other) => other === index).length;
  const index = indexes.toSorted((a, b) => votes(b) - votes(a) || a - b)[0] ?? 0;
  const end = metaValues.get('last_included');
  return { index, lastIncluded: parseFields(end) === undefined ? null : parseLastIncluded(end, index) };
}

function parseFields(text: string | undefined): Readonly<Record<string, unknown>> | undefined {
  return (tryParseJson(text ?? '') as Readonly<Record<string, unknown>> | null) ?? undefined;
}

function parseMeta(text: string): StateMeta | null {
  try {
    const found = decodeMeta(text);
    // Corrupt values may have the wrong type, which would make encoding fail later.
    encodeMeta(found);
    for (const calendar of Object.values(found.calendars ?? {})) decodeCalendar(calendar);
    const { logTimeMs, lastTaskId, runsConvertedThrough } = found;
    const isWatermarkValid = runsConvertedThrough === undefined || parseTaskId(runsConvertedThrough) !== null;
    return isNonNegativeInteger(logTimeMs) && /^\d+$/.test(lastTaskId) && isWatermarkValid ? found : null;
  } catch {
    return null;
  }
}

function parseTaskCount(text: string | undefined): number | null {
  const counts = Object.values(parseFields(text)?.tasks ?? {});
  return counts.length > 0 && counts.every(isNonNegativeInteger) ? counts.reduce((sum, count) => sum + count, 0) : null;
}

type StateReaders = Pick<SalvagedState, 'tasks' | 'keys' | 'has'>;

function createReaders(database: Database.Database): StateReaders {
  type Row = readonly [id: TaskId, status: string, definition: string];
  const joined = `SELECT CAST(task.id AS TEXT), task.document, definition.document FROM found AS task
    JOIN found AS definition ON definition.kind = 'definition' AND definition.id = task.id
    WHERE task.kind = 'task' AND task.id`;
  const next = database.prepare<[bigint, number], Row>(`${joined} > ? ORDER BY task.id LIMIT ?`).raw();
  const one = database.prepare<[bigint], Row>(`${joined} = ?`).raw();
  const runs = database
    .prepare<[bigint], readonly [number, string]>(
      "SELECT run, document FROM found WHERE kind = 'execution' AND id = ? ORDER BY run",
    )
    .raw();
  const keys = database
    .prepare<[], readonly [string, string]>("SELECT id, document FROM found WHERE kind = 'key'")
    .raw();
  return {
    *tasks() {
      for (let after = 0n; ;) {
        const rows = next.all(after, TASK_BATCH_SIZE);
        const last = rows.at(-1);
        if (last === undefined) return;
        after = BigInt(last[0]);
        yield rows.map(([taskId, status, definition]) => ({
          task: decodeTask(taskId, status, definition),
          executions: runs.all(BigInt(taskId)).map(([run, document]) => decodeExecution(taskId, run, document)),
        }));
      }
    },
    *keys() {
      for (const [key, document] of keys.iterate()) yield decodeIdempotencyRecord(key, document);
    },
    has: (taskId) => one.get(BigInt(taskId)) !== undefined,
  };
}

const STATES: ReadonlySet<unknown> = new Set<TaskState>(['scheduled', 'paused', 'completed', 'cancelled']);

async function findIncompleteTasks(
  pages: SqlitePages,
  database: Database.Database,
): Promise<readonly IncompleteTask[]> {
  const { has } = createReaders(database);
  const incomplete = new Map<bigint, IncompleteTask>();
  const record = (id: bigint, more: Partial<IncompleteTask>): void => {
    // Such an id comes from corrupt data.
    if (id <= 0n) return;
    const taskId = String(id) as TaskId;
    const before = incomplete.get(id);
    if (before !== undefined || !has(taskId))
      incomplete.set(id, { taskId, name: null, state: null, ...before, ...more });
  };
  for await (const image of iterateUsedPages(pages)) {
    // The first page contains the list of tables.
    if (image.page === 1) continue;
    for (const row of readPageRows(image, pages)) {
      const values = row.values() ?? [];
      const [first, second] = values;
      if (isSchemaRow(values) || isRunPart(values)) continue;
      if (row.rowId !== null && values.length !== 1)
        record(row.rowId, values.length === 2 && typeof second === 'string' ? { name: second } : {});
      else if (values.length === 2 && STATES.has(first) && typeof second === 'bigint')
        record(second, { state: String(first) });
    }
  }
  return [...incomplete.values()];
}
