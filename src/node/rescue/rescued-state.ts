import Database from 'better-sqlite3';
import { givingTurns } from '../../clock.ts';
import type { LogIndex } from '../../raft/types.ts';
import { type LastIncluded, parseLastIncluded } from '../../store/log/log-store.ts';
import { scanWal } from '../../store/log/wal-scan.ts';
import { isNonNegativeInteger, parseChecksummedJson } from '../../store/sealed-json.ts';
import { formatHash, type RowKind, rowHash, sumHashes } from '../../store/state/entity-hash.ts';
import { FLUSH_TIME_BUDGET_MS } from '../../store/state/projection-bounds.ts';
import { decodeExecution, decodeKey, decodeMeta, decodeTask, encodeMeta, runKey } from '../../store/state/rows.ts';
import { newerFormatError, STORE_FORMAT } from '../../store/store-format.ts';
import type { IdempotencyRecord, StateMeta } from '../../tasks/entities.ts';
import type { Execution } from '../../tasks/execution.ts';
import type { Task, TaskId, TaskState } from '../../tasks/task.ts';
import { openSqlitePages, type SqlitePages } from './sqlite-pages.ts';
import { freePages, rowsOf } from './sqlite-rows.ts';

/** Everything that can be read from a state file, or a copy of one, that may be damaged anywhere. */
export interface RescuedState {
  /** The last entry in the state. */
  readonly index: LogIndex;
  /** True if the rows match the stored hash of the state. Then nothing is missing. */
  readonly isWhole: boolean;
  /**
   * True if the state matches the hashes that are stored with its rows. Then each row was found, and `meta` is
   * undamaged. The text of some rows may be damaged all the same.
   */
  readonly isComplete: boolean;
  /** How many tasks there were, as the file itself says. Null if that is lost, too. */
  readonly taskCount: number | null;
  /** Null if it is lost. */
  readonly meta: StateMeta | null;
  readonly lastIncluded: LastIncluded | null;
  /** In batches, ordered by id. */
  tasks(): Generator<readonly RescuedTask[]>;
  keys(): Iterable<IdempotencyRecord>;
  has(taskId: TaskId): boolean;
  /** Tasks that are not complete, but of which some rows or index entries were found. */
  broken(): Promise<readonly BrokenTask[]>;
  close(): void;
}

export interface RescuedTask {
  readonly task: Task;
  /** Only the undamaged ones. */
  readonly executions: readonly Execution[];
}

export interface BrokenTask {
  readonly taskId: TaskId;
  /** In lower case, as it is stored for the search. */
  readonly name: string | null;
  /** The state of the task according to an index. */
  readonly state: string | null;
}

/** Each task comes with all of its executions, which can be many more. */
const BATCH_TASKS = 50;
const TABLE = `
  CREATE TABLE found (
    kind TEXT NOT NULL, id NOT NULL, run INTEGER NOT NULL, hash INTEGER NOT NULL, document TEXT NOT NULL,
    PRIMARY KEY (kind, id, run)
  ) WITHOUT ROWID;
`;

/**
 * Collects the undamaged rows in a temporary file called `gathered`, because they are found in the order of the pages.
 * It works in short turns of the event loop, because the node may be answering requests at the same time. Null if the
 * file contains nothing of a state.
 */
export async function openRescuedState(file: string, gathered: string): Promise<RescuedState | null> {
  const pages = openSqlitePages(file, framesOf(`${file}-wal`));
  const database = new Database(gathered);
  const close = (): void => {
    pages.close();
    database.close();
  };
  try {
    database.pragma('journal_mode = OFF');
    database.pragma('synchronous = OFF');
    database.exec(TABLE);
    database.exec('BEGIN');
    const { sum, damagedSum, said } = await gather(pages, database);
    database.exec('COMMIT');
    if (sum === 0n && damagedSum === 0n && said.size === 0) {
      close();
      return null;
    }
    const format = parseChecksummedJson(said.get(BACKUP_RECORD) ?? '')?.format;
    if (isNonNegativeInteger(format) && format > STORE_FORMAT) throw newerFormatError(file, format, STORE_FORMAT);
    const meta = said.get('state') ?? '';
    const isSumOf = (rows: bigint): boolean =>
      formatHash(sumHashes(rows, rowHash('meta', '', meta))) === said.get('state_hash');
    return {
      ...positionOf(said),
      isWhole: isSumOf(sum),
      isComplete: isSumOf(sumHashes(sum, damagedSum)),
      taskCount: taskCountOf(said.get('counts')),
      meta: metaOf(meta),
      ...readsOf(database),
      broken: () => brokenTasks(pages, database),
      close,
    };
  } catch (error) {
    close();
    throw error;
  }
}

/**
 * The number of frames in the WAL that can be used. A WAL is not valid after a damaged frame. Up to there, it gives the
 * state at one entry, and the log has everything later.
 */
function framesOf(wal: string): number {
  try {
    const scan = scanWal(wal);
    return scan.kind === 'empty' ? 0 : scan.frames;
  } catch {
    return 0;
  }
}

const BACKUP_RECORD = 'backup record';
type Kind = Exclude<RowKind, 'meta'>;
/** The beginning of each kind of text, as `rows.ts` writes it. */
const BEGINNINGS: readonly (readonly [beginning: string, kind: Kind])[] = [
  ['{"state":', 'task'],
  ['{"definition":', 'definition'],
  ['{"executionId":', 'execution'],
  ['{"fingerprint":', 'key'],
];

interface Gathered {
  /** The sum of the hashes of all undamaged rows. */
  readonly sum: bigint;
  /** The sum of the hashes that are stored with damaged rows. */
  readonly damagedSum: bigint;
  /** The content of the table `meta`, and the record if this is a backup. */
  readonly said: ReadonlyMap<string, string>;
}

/**
 * Recognises rows by their content and not by their table, because the information which pages
 * belong to a table may be damaged.
 */
async function gather(pages: SqlitePages, database: Database.Database): Promise<Gathered> {
  const free = freePages(pages);
  const said = new Map<string, string>();
  const put = createPut(database);
  const othersTurn = givingTurns(FLUSH_TIME_BUDGET_MS);
  let sum = 0n;
  let damagedSum = 0n;
  for (const image of pages.current()) {
    await othersTurn();
    if (free.has(image.page)) continue;
    for (const row of rowsOf(image, pages)) {
      const values = row.values() ?? [];
      const [first, second] = values;
      if (values.length === 2 && typeof first === 'string' && typeof second === 'string') said.set(first, second);
      // The only table with a single column is the record of a backup.
      if (values.length === 1 && typeof first === 'string') said.set(BACKUP_RECORD, first);
      // All rows with a hash end with it and with their text.
      const [stored, document] = values.slice(-2);
      if (values.length < 4 || typeof stored !== 'bigint' || typeof document !== 'string') continue;
      const kind = BEGINNINGS.find(([beginning]) => document.startsWith(beginning))?.[1];
      const id = row.rowId ?? first ?? null;
      if (kind === undefined || id === null) {
        damagedSum = sumHashes(damagedSum, stored);
        continue;
      }
      const run = kind === 'execution' && typeof second === 'bigint' ? Number(second) : 0;
      const key = kind === 'execution' ? runKey(String(id) as TaskId, run) : String(id);
      const hash = rowHash(kind, key, document);
      if (stored === hash) sum = sumHashes(sum, put({ kind, id, run, hash, document }));
      else damagedSum = sumHashes(damagedSum, stored);
    }
  }
  return { sum, damagedSum, said };
}

interface Found {
  readonly kind: Kind;
  readonly id: bigint | string;
  readonly run: number;
  readonly hash: bigint;
  readonly document: string;
}

/** Stores a row. Returns how much it changes the sum of the hashes. */
function createPut(database: Database.Database): (row: Found) => bigint {
  const insert = database.prepare<[string, bigint | string, number, bigint, string]>(
    'INSERT OR IGNORE INTO found (kind, id, run, hash, document) VALUES (?, ?, ?, ?, ?)',
  );
  const replace = database.prepare<[bigint, string, string, bigint | string, number]>(
    'UPDATE found SET hash = ?, document = ? WHERE kind = ? AND id = ? AND run = ?',
  );
  const held = database
    .prepare<[string, bigint | string, number], readonly [bigint, string]>(
      'SELECT hash, document FROM found WHERE kind = ? AND id = ? AND run = ?',
    )
    .raw()
    .safeIntegers();
  return ({ kind, id, run, hash, document }) => {
    if (insert.run(kind, id, run, hash, document).changes === 1) return hash;
    // This row was found twice. One of them is a leftover in a page that is no longer used, but the damage
    // hides that. The newer one counts.
    const [before, earlier] = held.get(kind, id, run) ?? [hash, document];
    if (ageOf(kind, document) <= ageOf(kind, earlier)) return 0n;
    replace.run(hash, document, kind, id, run);
    return hash - before;
  };
}

/** A number that grows with each change of the row. */
function ageOf(kind: Kind, document: string): number {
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

/** The index is stored in several places without a checksum. The value that most of them have is used. */
function positionOf(said: ReadonlyMap<string, string>): Pick<RescuedState, 'index' | 'lastIncluded'> {
  const fieldOf = (name: string, field: string): number => {
    const found = parsed(said.get(name))?.[field];
    return isNonNegativeInteger(found) ? found : Number.NaN;
  };
  const indexes = [
    Number(said.get('applied_index') ?? Number.NaN),
    Number(said.get('missed_index') ?? Number.NaN),
    fieldOf('last_included', 'index'),
    fieldOf('refused_pairs', 'through'),
  ].filter(isNonNegativeInteger);
  const votes = (index: number): number => indexes.filter((other) => other === index).length;
  const index = indexes.toSorted((a, b) => votes(b) - votes(a) || a - b)[0] ?? 0;
  const end = said.get('last_included');
  return { index, lastIncluded: parsed(end) === undefined ? null : parseLastIncluded(end, index) };
}

function parsed(text: string | undefined): Readonly<Record<string, unknown>> | undefined {
  try {
    return (JSON.parse(text ?? '') as Readonly<Record<string, unknown>> | null) ?? undefined;
  } catch {
    return undefined;
  }
}

function metaOf(text: string): StateMeta | null {
  try {
    const found = decodeMeta(text);
    // Damaged values may be of another kind, and could not be written again.
    encodeMeta(found);
    return isNonNegativeInteger(found.logTimeMs) && /^\d+$/.test(found.lastTaskId) ? found : null;
  } catch {
    return null;
  }
}

function taskCountOf(text: string | undefined): number | null {
  const counts = Object.values(parsed(text)?.tasks ?? {});
  return counts.length > 0 && counts.every(isNonNegativeInteger) ? counts.reduce((sum, count) => sum + count, 0) : null;
}

type Reads = Pick<RescuedState, 'tasks' | 'keys' | 'has'>;

function readsOf(database: Database.Database): Reads {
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
      for (let after = 0n; ; ) {
        const rows = next.all(after, BATCH_TASKS);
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
      for (const [key, document] of keys.iterate()) yield decodeKey(key, document);
    },
    has: (taskId) => one.get(BigInt(taskId)) !== undefined,
  };
}

const STATES: ReadonlySet<unknown> = new Set<TaskState>(['scheduled', 'paused', 'completed', 'cancelled']);

async function brokenTasks(pages: SqlitePages, database: Database.Database): Promise<readonly BrokenTask[]> {
  const { has } = readsOf(database);
  const free = freePages(pages);
  const met = new Map<bigint, BrokenTask>();
  const meet = (id: bigint, more: Partial<BrokenTask>): void => {
    // Such an id comes from a damaged place.
    if (id <= 0n) return;
    const taskId = String(id) as TaskId;
    const before = met.get(id);
    if (before !== undefined || !has(taskId)) met.set(id, { taskId, name: null, state: null, ...before, ...more });
  };
  const othersTurn = givingTurns(FLUSH_TIME_BUDGET_MS);
  for (const image of pages.current()) {
    await othersTurn();
    // The first page contains the list of tables.
    if (free.has(image.page) || image.page === 1) continue;
    for (const row of rowsOf(image, pages)) {
      const values = row.values() ?? [];
      const [first, second] = values;
      if (row.rowId !== null && values.length !== 1)
        meet(row.rowId, values.length === 2 && typeof second === 'string' ? { name: second } : {});
      else if (values.length === 2 && STATES.has(first) && typeof second === 'bigint')
        meet(second, { state: String(first) });
    }
  }
  return [...met.values()];
}
