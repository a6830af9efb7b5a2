import type Database from 'better-sqlite3';
import { invariant } from '../../invariant.ts';
import type { Configuration, Entry, EntryKind, HardState, LogIndex, Term } from '../../raft/types.ts';
import type { DataDirectory } from '../data-directory.ts';
import { makeDirectoryDurably } from '../durable-file.ts';
import { formatChecksum, seal } from '../sealed-json.ts';
import { type GroupPaths, groupPaths } from '../store-layout.ts';
import { type GuardFile, type GuardRecord, openGuardFile } from './guard-file.ts';
import { inspectLog, type LogInspection, refusalOf, refusedRead } from './log-inspection.ts';
import {
  beginBehindState,
  finishReplacement,
  isMarkedDamaged,
  markDamage,
  recovered,
  type StateEnd,
  unmarkDamage,
} from './log-recovery.ts';
import {
  assertFollows,
  baseBehind,
  EMPTY_BASE,
  EMPTY_LOG_CHECKSUM,
  EntryDamaged,
  type EntryRow,
  entryOfRow,
  FIRST_HARD_STATE,
  INSERT_ROW,
  insertRow,
  LOST_TAIL,
  type LogTail,
  ROW_COLUMNS,
  rowAfter,
  type StoredBase,
  sealBase,
  sealHardState,
  tailOfBase,
  tailOfRow,
} from './log-rows.ts';
import {
  assertResettable,
  assertWritable,
  type LastIncluded,
  type LogBase,
  type LogStore,
  type LogWrite,
  StorageFailed,
  StorageRefused,
  sameHardState,
} from './log-store.ts';
import { createLogFile, limitFile, openLogFile } from './sqlite-log-file.ts';

/**
 * A checkpoint copies the WAL into the database and fsyncs it. Measured when every frame is another page: 7 ms for 512
 * frames (2 MiB; at most 15 ms), 12 ms for 1,024 (at most 37 ms), 72 ms for 4,096 (at most 85 ms). Small turns rewrite
 * the same page and take 1 to 2 ms. I10 allows 50 ms.
 */
const CHECKPOINT_DUE_FRAMES = 512;
/** With this many frames, `persist` does the checkpoint itself. */
export const CHECKPOINT_FORCED_FRAMES = 1024;
/** `read` stops after this many entries. It reads 300,000 rows per second, so this takes 14 ms. */
export const READ_ENTRIES_MAX = 4096;
/**
 * Limits the data that is deleted at once. A row may have 256 KiB, and its pages are read and freed one by one, at 3 to
 * 6 ms for a MiB. One slice follows the other, and a callback needs several turns of the event loop between them.
 */
export const FORGET_BYTES = 512 * 1_024;

export interface SqliteLogStoreOptions {
  /** Earlier entries are only checked when they are read, because the projection already has them durably. */
  readonly verifyFrom?: LogIndex;
  readonly group?: number;
  /** With `recover`, the log of a cluster member continues with its complete part and sets `lostTail`. */
  readonly onLostTail?: 'refuse' | 'recover';
  /** The end of the projection beside the log. A recovered log begins there if the state is ahead of it. */
  readonly state?: StateEnd;
  readonly walPregrownBytes?: number;
  /** From this size on, writes fail as on a full disk. By default, only the device sets the limit. */
  readonly logBytesMax?: number;
  /** Called with the duration of each operation, for metrics. */
  readonly observe?: (operation: 'persist' | 'checkpoint', durationMs: number) => void;
}

export function openLogStore(directory: DataDirectory, options: SqliteLogStoreOptions = {}): LogStore {
  const paths = groupPaths(directory.path, options.group);
  try {
    makeDirectoryDurably(paths.directory);
    finishReplacement(paths);
    if (!directory.logCreated) createLog(directory, paths);
    const { state } = options;
    const isBehind = state !== undefined && isMarkedDamaged(paths);
    const verifyFrom = isBehind ? state.appliedIndex : (options.verifyFrom ?? 0);
    const described = { instance: directory.identity.instance, stateEnd: state?.lastIncluded ?? null };
    const inspect = () => inspectLog(directory.path, { ...options, verifyFrom, ...described });
    const found = options.onLostTail === 'recover' ? recovered(directory, paths, inspect, state) : inspect();
    if (found.kind !== 'whole') throw refusalOf(found, directory.path);
    const database = openLogFile(paths.log, paths.wal, options.walPregrownBytes);
    try {
      if (options.logBytesMax !== undefined) limitFile(database, options.logBytesMax);
      const log = new SqliteLog(database, directory, found, options);
      if (isBehind) beginBehindState(log, state);
      unmarkDamage(paths);
      return log;
    } catch (error) {
      database.close();
      throw error;
    }
  } catch (error) {
    if (error instanceof StorageRefused) throw error;
    throw new StorageRefused(
      'io',
      `cannot open ${paths.log}: ${error instanceof Error ? error.message : String(error)}`,
      'Free space on the device, check that this user may write there and that the disk is well, and start again.',
      error,
    );
  }
}

/** Creates a log. Nothing was ever written to one that is not marked as created, so leftovers may be replaced. */
function createLog(directory: DataDirectory, paths: GroupPaths): void {
  createLogFile(paths.log, {
    instance: directory.identity.instance,
    hardState: FIRST_HARD_STATE,
    base: EMPTY_BASE,
  });
  openGuardFile(paths.guard, { ...FIRST_HARD_STATE, lastIndex: 0, checksum: tailOfBase(EMPTY_BASE).checksum }).close();
  directory.markLogCreated();
}

/**
 * Newer entries can only follow a configuration that allows them. So older versions refuse the directory before it has
 * any.
 */
function raiseFormat(directory: DataDirectory, { entries }: LogWrite): void {
  for (const { kind, data } of entries)
    if (kind === 'configuration') directory.raiseFormat(JSON.parse(data) as Configuration);
}

class SqliteLog implements LogStore {
  readonly #database: Database.Database;
  readonly #directory: DataDirectory;
  readonly #paths: GroupPaths;
  readonly #guard: GuardFile;
  readonly #observe: NonNullable<SqliteLogStoreOptions['observe']>;
  readonly #statements: LogStatements;
  #hardState: HardState;
  #base: StoredBase;
  #tail: LogTail;
  /** The oldest row that is still in the file. Rows up to the base no longer belong to the log. */
  #firstRow: LogIndex;
  #lostTail: boolean;
  #walFrames = 0;
  #failure: StorageFailed | undefined;

  constructor(
    database: Database.Database,
    directory: DataDirectory,
    found: LogInspection & { kind: 'whole' },
    options: SqliteLogStoreOptions,
  ) {
    this.#database = database;
    this.#directory = directory;
    this.#paths = groupPaths(directory.path, options.group);
    this.#observe = options.observe ?? (() => undefined);
    this.#statements = prepareLogStatements(database);
    this.#hardState = found.hardState;
    this.#base = found.base;
    this.#tail = found.tail;
    this.#firstRow = found.firstRow;
    this.#lostTail = found.lostTail;
    this.#guard = openGuardFile(this.#paths.guard, this.#guardRecord());
  }

  get hardState(): HardState {
    return this.#hardState;
  }
  get base(): LogBase {
    const { endBytes: _, ...base } = this.#base;
    return base;
  }
  get lastIndex(): LogIndex {
    return this.#tail.index;
  }
  get lastTerm(): Term {
    return this.#tail.term;
  }
  get sizeBytes(): number {
    return this.#tail.endBytes - this.#base.endBytes;
  }
  get lostTail(): boolean {
    return this.#lostTail;
  }
  get checkpointDue(): boolean {
    return this.#walFrames >= CHECKPOINT_DUE_FRAMES;
  }

  persist(write: LogWrite): void {
    assertWritable(write, {
      hardState: this.#hardState,
      baseIndex: this.#base.index,
      lastIndex: this.#tail.index,
      termAt: (index) => this.termAt(index),
    });
    const hardStateChanged = write.hardState !== undefined && !sameHardState(write.hardState, this.#hardState);
    if (write.entries.length === 0 && !hardStateChanged) return;
    const first = write.entries[0];
    const kept = first === undefined || first.index > this.#tail.index ? this.#tail : this.#tailAt(first.index - 1);

    this.#write('persist', () => {
      const startedAtMs = performance.now();
      raiseFormat(this.#directory, write);
      // The guard must never claim more than the log contains, so it is lowered first, and durably.
      if (kept !== this.#tail) this.#guard.writeSynced(this.#guardRecord(kept));
      let tail = kept;
      this.#statements.transaction(() => {
        if (kept !== this.#tail) this.#statements.deleteAfter.run(kept.index);
        for (const entry of write.entries) {
          const row = rowAfter(tail, entry);
          insertRow(this.#statements.insert, row);
          tail = tailOfRow(row);
        }
        if (hardStateChanged) this.#statements.setMeta.run(sealHardState(write.hardState), 'hard-state');
      });
      this.#tail = tail;
      if (hardStateChanged) {
        this.#hardState = write.hardState;
        this.#guard.writeSynced(this.#guardRecord());
      } else {
        this.#guard.write(this.#guardRecord());
      }
      this.#observe('persist', performance.now() - startedAtMs);
      this.#walFrames = this.#framesToCheckpoint();
      if (this.#walFrames >= CHECKPOINT_FORCED_FRAMES) this.#checkpoint();
    });
  }

  read(fromIndex: LogIndex, maxBytes: number): readonly Entry[] {
    if (fromIndex <= this.#base.index)
      throw new RangeError(`entry ${fromIndex} was compacted away; the log begins at ${this.#base.index + 1}`);
    if (fromIndex > this.#tail.index) return [];
    return this.#reading(() => {
      const entries: Entry[] = [];
      let checksum = this.#checksumAt(fromIndex - 1);
      let index = fromIndex;
      let bytes = 0;
      for (const row of this.#statements.from.iterate(fromIndex)) {
        checksum = assertFollows(row, index, checksum).checksum;
        bytes += Buffer.byteLength(row.data);
        if (entries.length > 0 && bytes > maxBytes) return entries;
        entries.push(entryOfRow(row));
        index += 1;
        if (entries.length === READ_ENTRIES_MAX) return entries;
      }
      if (index <= this.#tail.index) throw new EntryDamaged(index, 'is missing');
      return entries;
    });
  }

  termAt(index: LogIndex): Term | undefined {
    if (index === this.#tail.index) return this.#tail.term;
    if (index === this.#base.index) return this.#base.term;
    if (index < this.#base.index || index > this.#tail.index) return undefined;
    return this.#reading(() => this.#row(index).term);
  }

  lastOfKind(kind: EntryKind, throughIndex: LogIndex): Entry | undefined {
    const through = Math.min(throughIndex, this.#tail.index);
    if (through <= this.#base.index) return undefined;
    return this.#reading(() => {
      const index = this.#indexOfKind(kind, this.#row(through));
      if (index === undefined || index <= this.#base.index) return undefined;
      const row = this.#row(index);
      if (row.kind !== kind)
        throw new EntryDamaged(through, `points to entry ${index} as ${kind}, which is ${row.kind}`);
      return entryOfRow(row);
    });
  }

  #indexOfKind(kind: EntryKind, row: EntryRow): LogIndex | undefined {
    switch (kind) {
      case 'configuration':
        return row.configuration_at;
      case 'term-started':
        return row.term_started_at;
      case 'events':
        // Nearly all entries are of this kind.
        return this.#statements.lastEvents.get(row.idx);
    }
  }

  compact(throughIndex: LogIndex, configuration: Configuration, maxRows: number): boolean {
    if (throughIndex > this.#tail.index)
      throw new RangeError(`cannot compact through ${throughIndex}: the log ends at ${this.#tail.index}`);
    const moves = throughIndex > this.#base.index;
    const base = moves ? this.#baseAt(throughIndex, configuration) : this.#base;
    const deleteThrough = Math.min(base.index, this.#firstRow + maxRows - 1);
    if (moves || deleteThrough >= this.#firstRow)
      this.#write('compact', () => {
        // The base moves at once, to fit its configuration. The rows before it are deleted bit by bit.
        this.#statements.transaction(() => {
          if (moves) this.#statements.setMeta.run(sealBase(base), 'base');
          this.#statements.forget(deleteThrough);
        });
        this.#base = base;
        this.#firstRow = this.#statements.firstRow.get() ?? base.index + 1;
        this.#walFrames = this.#framesToCheckpoint();
      });
    return this.#firstRow <= this.#base.index;
  }

  resetTo(end: LastIncluded): void {
    assertResettable(end, { hardState: this.#hardState, base: this.#base });
    const base = baseBehind(end);
    this.#write('reset', () => {
      // This is true for the old and the new log, so after a crash the guard reports no damage for either.
      this.#guard.writeSynced({ ...this.#hardState, lastIndex: 0, checksum: EMPTY_LOG_CHECKSUM });
      this.#statements.transaction(() => {
        this.#statements.deleteAfter.run(base.index);
        this.#statements.setMeta.run(sealBase(base), 'base');
      });
      this.#base = base;
      this.#tail = tailOfBase(base);
      this.#guard.writeSynced(this.#guardRecord());
      this.#walFrames = this.#framesToCheckpoint();
    });
  }

  tailLost(): void {
    if (this.#lostTail) return;
    this.#write('mark the lost end', () => {
      this.#statements.addMeta.run(seal({ lostTail: true }), LOST_TAIL);
      this.#lostTail = true;
    });
  }

  recovered(): void {
    if (!this.#lostTail) return;
    this.#write('unmark the lost end', () => {
      this.#statements.deleteMeta.run(LOST_TAIL);
      this.#lostTail = false;
    });
  }

  #baseAt(index: LogIndex, configuration: Configuration): StoredBase {
    return this.#reading(() => {
      const row = this.#row(index);
      return { index, term: row.term, checksum: formatChecksum(row.checksum), configuration, endBytes: row.end_bytes };
    });
  }

  maintain(): void {
    this.#write('maintain', () => {
      this.#guard.sync();
      if (this.checkpointDue) this.#checkpoint();
    });
  }

  close(): void {
    if (!this.#database.open) return;
    try {
      if (this.#failure === undefined) this.#guard.sync();
    } finally {
      this.#guard.close();
      this.#database.close();
    }
  }

  /** After a failed write, nobody knows what is on the disk, so all further writes are refused. */
  #write(operation: string, action: () => void): void {
    if (this.#failure !== undefined)
      throw new StorageFailed(operation, `refused, because an earlier write failed (${this.#failure.message})`);
    try {
      action();
    } catch (error) {
      this.#failure = new StorageFailed(operation, error);
      throw this.#failure;
    }
  }

  #reading<T>(action: () => T): T {
    try {
      return action();
    } catch (error) {
      const refusal = refusedRead(error, this.#paths.log);
      if (refusal instanceof StorageRefused && refusal.code === 'damaged') markDamage(this.#paths);
      throw refusal;
    }
  }

  /** Reads a row and checks it against the one before it. */
  #row(index: LogIndex): EntryRow {
    return assertFollows(this.#statements.from.get(index), index, this.#checksumAt(index - 1));
  }

  #tailAt(index: LogIndex): LogTail {
    return index === this.#base.index ? tailOfBase(this.#base) : this.#reading(() => tailOfRow(this.#row(index)));
  }

  #checksumAt(index: LogIndex): number {
    if (index === this.#base.index) return tailOfBase(this.#base).checksum;
    const checksum = this.#statements.checksum.get(index);
    if (checksum === undefined) throw new EntryDamaged(index, 'is missing');
    return checksum;
  }

  #guardRecord(tail: LogTail = this.#tail): GuardRecord {
    return { ...this.#hardState, lastIndex: tail.index, checksum: tail.checksum };
  }

  #framesToCheckpoint(): number {
    const [, written, checkpointed] = this.#statements.walState.get() ?? [0, 0, 0];
    return written - checkpointed;
  }

  /** A passive checkpoint copies everything, because nobody else reads this file. The WAL then starts over. */
  #checkpoint(): void {
    const startedAtMs = performance.now();
    const [busy, written, checkpointed] = this.#statements.checkpoint.get() ?? [1, 0, 0];
    invariant(busy === 0 && written === checkpointed, 'I10', `checkpoint ended at frame ${checkpointed} of ${written}`);
    this.#walFrames = 0;
    this.#observe('checkpoint', performance.now() - startedAtMs);
  }
}

type LogStatements = ReturnType<typeof prepareLogStatements>;
/** The result of the checkpoint pragma. With NOOP it only returns the state of the WAL, which takes 7 µs. */
type WalState = [busy: number, written: number, checkpointed: number];

function prepareLogStatements(database: Database.Database) {
  const run = database.transaction((action: () => void) => action());
  const sizes = database
    // SQLite finds this size in the header of a row, without reading the text.
    .prepare<[number], [index: number, bytes: number]>(
      'SELECT idx, octet_length(data) FROM entries WHERE idx <= ? ORDER BY idx',
    )
    .raw();
  const deleteThrough = database.prepare<[number]>('DELETE FROM entries WHERE idx <= ?');
  return {
    transaction: (action: () => void): void => run.immediate(action),
    insert: database.prepare(INSERT_ROW),
    deleteAfter: database.prepare<[number]>('DELETE FROM entries WHERE idx > ?'),
    /** Deletes the oldest entries up to this one: at least one, and otherwise at most FORGET_BYTES. */
    forget(throughIndex: number): void {
      let last = 0;
      let left = FORGET_BYTES;
      for (const [index, bytes] of sizes.iterate(throughIndex)) {
        left -= bytes;
        if (last > 0 && left < 0) break;
        last = index;
      }
      deleteThrough.run(last);
    },
    firstRow: database.prepare<[], number>('SELECT idx FROM entries ORDER BY idx LIMIT 1').pluck(),
    setMeta: database.prepare<[string, string]>('UPDATE meta SET value = ? WHERE name = ?'),
    addMeta: database.prepare<[string, string]>('INSERT OR REPLACE INTO meta (value, name) VALUES (?, ?)'),
    deleteMeta: database.prepare<[string]>('DELETE FROM meta WHERE name = ?'),
    from: database.prepare<[number], EntryRow>(`SELECT ${ROW_COLUMNS} FROM entries WHERE idx >= ? ORDER BY idx`),
    checksum: database.prepare<[number], number>('SELECT checksum FROM entries WHERE idx = ?').pluck(),
    lastEvents: database
      .prepare<[number], number>("SELECT idx FROM entries WHERE idx <= ? AND kind = 'events' ORDER BY idx DESC LIMIT 1")
      .pluck(),
    walState: database.prepare<[], WalState>('PRAGMA wal_checkpoint(NOOP)').raw(),
    checkpoint: database.prepare<[], WalState>('PRAGMA wal_checkpoint(PASSIVE)').raw(),
  };
}
