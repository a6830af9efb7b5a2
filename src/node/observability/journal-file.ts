import { readFileSync, renameSync, rmSync, statSync, utimesSync, writeFileSync } from 'node:fs';
import { rename, rm, writeFile } from 'node:fs/promises';
import { DAY_MS } from '../../lib/base/time-units.ts';
import { parseChecksummedJson, toChecksummedJson } from '../../store/checksummed-json.ts';
import { classifyTraceRecord } from '../../trace/line-schema.ts';
import {
  categorizeRecord,
  JOURNAL_BYTES_BY_CATEGORY,
  type JournalContent,
  type JournalRecord,
  type JournalStore,
  stripUserData,
} from './journal.ts';

/** Batches the records of an election into one write. A killed process loses the records of this last period. */
const WRITE_DELAY_MS = 200;
const RETRY_DELAY_MS = 10_000;
/** Twice what a node writes. A larger file is not read. */
const FILE_BYTES_MAX = 1_024 * 1_024;
/** A crash within this time of the previous one does not replace the journal of the first. */
const CRASH_SERIES_GAP_MS = 7 * DAY_MS;
const FILE_OPTIONS = { mode: 0o600 };

/**
 * Stores the journal as one checksummed trace record per line, followed by an `end` record. The thread pool replaces the
 * file atomically. It is not fsynced, because that would compete with the Raft log for the disk.
 */
export class JournalFile implements JournalStore {
  readonly restored: JournalContent;
  readonly #path: string;
  readonly #onError: (error: Error) => void;
  readonly #encoded = new WeakMap<JournalRecord, Buffer>();
  #collect: () => readonly JournalRecord[] = () => this.restored.records;
  #timer: NodeJS.Timeout | null = null;
  #writing: Promise<void> = Promise.resolve();
  #isDirty = false;
  #isFailing = false;
  #isClosed = false;

  /** `onError` is called once per series of failed writes. */
  constructor(path: string, nodeId: string, onError: (error: Error) => void) {
    this.#path = path;
    this.#onError = onError;
    this.restored = readJournal(path, nodeId);
    // Encode before the node starts, so that a write only has to encode new records.
    for (const record of this.restored.records) this.#encodeRecord(record);
  }

  scheduleWrite(collect: () => readonly JournalRecord[]): void {
    this.#collect = collect;
    this.#isDirty = true;
    if (this.#timer !== null || this.#isClosed) return;
    const write = (): void => {
      this.#writing = this.#write().then(() => {
        this.#timer = null;
        if (this.#isDirty) this.scheduleWrite(this.#collect);
      });
    };
    // A real timer, because the node's clock may be a test clock that stands still.
    this.#timer = setTimeout(write, this.#isFailing ? RETRY_DELAY_MS : WRITE_DELAY_MS).unref();
  }

  flushSync(crashedAtMs: number | null = null): void {
    if (this.#isClosed) return;
    // A write in the thread pool may still be using the other temporary file.
    const temporary = `${this.#path}.exit`;
    try {
      const content = this.#encode();
      replaceFileSync(this.#path, temporary, content);
      if (crashedAtMs === null) return;
      // A loop of restarts soon evicts the events that led to it. The copy's modification time is that of the last crash.
      const copy = `${this.#path}.first-crash`;
      const previousMs = statSync(copy, { throwIfNoEntry: false })?.mtimeMs ?? -Infinity;
      if (crashedAtMs - previousMs > CRASH_SERIES_GAP_MS) replaceFileSync(copy, temporary, content);
      utimesSync(copy, new Date(crashedAtMs), new Date(crashedAtMs));
    } catch (error) {
      this.#onError(error as Error);
    }
  }

  async close(): Promise<void> {
    this.#isClosed = true;
    clearTimeout(this.#timer ?? undefined);
    await this.#writing;
    if (this.#isDirty) await this.#write();
  }

  async #write(): Promise<void> {
    const temporary = `${this.#path}.new`;
    this.#isDirty = false;
    try {
      await writeFile(temporary, this.#encode(), FILE_OPTIONS);
      await rename(temporary, this.#path);
      this.#isFailing = false;
    } catch (error) {
      if (!this.#isFailing) this.#onError(error as Error);
      this.#isFailing = true;
      this.#isDirty = true;
      // On a full disk, the log needs the space.
      await rm(temporary, { force: true }).catch(() => {});
    }
  }

  /** Encodes the newest records of each category that fit in its limit. */
  #encode(): Buffer {
    const bytesLeft = { ...JOURNAL_BYTES_BY_CATEGORY };
    const lines: Buffer[] = [];
    for (const record of this.#collect().toReversed()) {
      const category = categorizeRecord(record);
      if (bytesLeft[category] < 0) continue;
      const line = this.#encodeRecord(record);
      bytesLeft[category] -= line.length;
      if (bytesLeft[category] >= 0) lines.push(line);
    }
    return Buffer.concat([...lines.reverse(), encodeLine({ what: 'end', lines: lines.length })]);
  }

  #encodeRecord(record: JournalRecord): Buffer {
    return this.#encoded.getOrInsertComputed(record, () => encodeLine(stripUserData(record)));
  }
}

function replaceFileSync(path: string, temporary: string, content: Buffer): void {
  try {
    writeFileSync(temporary, content, FILE_OPTIONS);
    renameSync(temporary, path);
  } finally {
    rmSync(temporary, { force: true });
  }
}

const encodeLine = (record: object): Buffer => Buffer.from(`${toChecksummedJson({ ...record })}\n`);

/** Returns the intact records of a node. A corrupt line does not affect the others. */
export function readJournal(path: string, nodeId: string): JournalContent {
  try {
    const stats = statSync(path, { throwIfNoEntry: false });
    if (stats === undefined) return { records: [], isCorrupt: false };
    if (!stats.isFile() || stats.size > FILE_BYTES_MAX) return { records: [], isCorrupt: true };
    return parseJournal(readFileSync(path, 'utf8'), nodeId);
  } catch {
    return { records: [], isCorrupt: true };
  }
}

function parseJournal(text: string, nodeId: string): JournalContent {
  const records: JournalRecord[] = [];
  let intactCount = 0;
  let writtenCount: unknown;
  for (const line of text.split(/[\r\n]+/)) {
    const value = parseChecksummedJson(line.trim());
    if (value === undefined) continue;
    if (value.what === 'end') writtenCount = value.lines;
    else intactCount += 1;
    // A later version may write other records.
    if (isJournalRecord(value) && value.node === nodeId) records.push(value);
  }
  return { records: records.sort((one, other) => one.line - other.line), isCorrupt: writtenCount !== intactCount };
}

const isJournalRecord = (value: { readonly what?: unknown }): value is JournalRecord =>
  (value.what === 'step' || value.what === 'move') && classifyTraceRecord(value) === 'line';
