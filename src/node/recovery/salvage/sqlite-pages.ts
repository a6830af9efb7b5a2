import { closeSync, existsSync, fstatSync, openSync, readSync } from 'node:fs';

/**
 * Reads a SQLite file page by page without SQLite (https://www.sqlite.org/fileformat2.html), for salvaging data only.
 * SQLite refuses a file whose first page is corrupt, can lose much of a table through one bad pointer, and needs to
 * write files next to the database. Nothing read here is trusted: every important row has its own checksum.
 */
export interface PageImage {
  readonly page: number;
  readonly bytes: Buffer;
  /**
   * Orders the versions of a page. The file itself has age 0, and newer versions in the WAL have higher ages. Negative
   * ages are old frames that were already copied into the file.
   */
  readonly age: number;
}

export interface SqlitePages {
  /** The current version of each page. */
  current(): Generator<PageImage>;
  /** All versions of all pages in the file and its WAL. */
  allVersions(): Generator<PageImage>;
  /** The page as it was when a version with this age was written. Undefined if it cannot be read. */
  read(page: number, age: number): Buffer | undefined;
  /** Whether the file has the expected number of pages, and none of them is all zeros. */
  hasAllPages(): boolean;
  close(): void;
}

/** The default page size of better-sqlite3. The size in the file header is ignored, because it may be corrupt. */
export const PAGE_BYTES = 4096;
const WAL_HEADER_BYTES = 32;
const FRAME_HEADER_BYTES = 24;
const FRAME_BYTES = FRAME_HEADER_BYTES + PAGE_BYTES;

interface Frame {
  readonly page: number;
  readonly age: number;
  readonly offset: number;
}

/**
 * Opens a SQLite file and its WAL, of which at most the first `framesMax` frames are used. There are no pages if
 * neither file exists. Throws if a file is not readable.
 */
export function openSqlitePages(path: string, framesMax = Number.MAX_SAFE_INTEGER): SqlitePages {
  const main = openToRead(path);
  const wal = openToRead(`${path}-wal`);
  const mainPages = main === undefined ? 0 : Math.ceil(fstatSync(main).size / PAGE_BYTES);
  const { frames, ends } = wal === undefined ? { frames: [], ends: [] } : readFrames(wal, framesMax);
  const versions = Map.groupBy(frames, ({ page }) => page);
  const added = [...versions.keys()].filter((page) => page > mainPages);

  const fromMain = (page: number): Buffer | undefined =>
    main === undefined || page > mainPages ? undefined : readPage(main, (page - 1) * PAGE_BYTES);
  const fromWal = ({ offset }: Frame): Buffer | undefined => (wal === undefined ? undefined : readPage(wal, offset));

  function read(page: number, age: number): Buffer | undefined {
    // A transaction writes its pages in any order, so all pages of the same transaction count.
    const through = age > 0 ? (ends[age] ?? age) : age;
    const later = versions.get(page)?.findLast((frame) => frame.age <= through && (age < 0 || frame.age > 0));
    return later === undefined ? fromMain(page) : fromWal(later);
  }

  function* newestOf(page: number): Generator<PageImage> {
    const newest = versions.get(page)?.findLast(({ age }) => age > 0);
    const bytes = newest === undefined ? fromMain(page) : fromWal(newest);
    if (bytes !== undefined) yield { page, bytes, age: newest?.age ?? 0 };
  }

  function* current(): Generator<PageImage> {
    for (let page = 1; page <= mainPages; page += 1) yield* newestOf(page);
    for (const page of added) yield* newestOf(page);
  }

  return {
    current,
    hasAllPages() {
      let nonEmpty = 0;
      let expected = Number.POSITIVE_INFINITY;
      for (const { page, bytes } of current()) {
        // See "In-header database size", section 1.3.8 of the format.
        if (page === 1) expected = bytes.readUInt32BE(28);
        if (page <= expected && bytes.some((byte) => byte !== 0)) nonEmpty += 1;
      }
      return nonEmpty === expected;
    },
    *allVersions() {
      for (let page = 1; page <= mainPages; page += 1) {
        const bytes = fromMain(page);
        if (bytes !== undefined) yield { page, bytes, age: 0 };
      }
      for (const frame of frames) {
        const bytes = fromWal(frame);
        if (bytes !== undefined) yield { page: frame.page, bytes, age: frame.age };
      }
    },
    read,
    close() {
      if (main !== undefined) closeSync(main);
      if (wal !== undefined) closeSync(wal);
    },
  };
}

const openToRead = (path: string): number | undefined => (existsSync(path) ? openSync(path, 'r') : undefined);

/**
 * Reads the WAL's frame headers. After a full checkpoint, SQLite restarts at the beginning of the WAL, so old frames
 * may follow the new ones.
 */
function readFrames(wal: number, framesMax: number): { readonly frames: readonly Frame[]; readonly ends: number[] } {
  const count = Math.min(framesMax, Math.floor((fstatSync(wal).size - WAL_HEADER_BYTES) / FRAME_BYTES));
  const frames: Frame[] = [];
  const commits: number[] = [];
  const header = Buffer.alloc(FRAME_HEADER_BYTES);
  let salts: string | undefined;
  for (let frame = 0; frame < count; frame += 1) {
    const at = WAL_HEADER_BYTES + frame * FRAME_BYTES;
    if (!readFully(wal, header, at)) continue;
    const page = header.readUInt32BE(0);
    if (page === 0) continue;
    const own = header.toString('latin1', 8, 16);
    salts ??= own;
    const age = own === salts ? frame + 1 : frame - count;
    frames.push({ page, age, offset: at + FRAME_HEADER_BYTES });
    if (age > 0 && header.readUInt32BE(4) !== 0) commits.push(age);
  }
  const ends: number[] = [];
  let age = 0;
  for (const end of commits) for (; age <= end; age += 1) ends[age] = end;
  return { frames: frames.sort((a, b) => a.age - b.age), ends };
}

function readPage(handle: number, offset: number): Buffer | undefined {
  const bytes = Buffer.alloc(PAGE_BYTES);
  return readFully(handle, bytes, offset) ? bytes : undefined;
}

/** Returns false if the disk fails or the file ends. */
function readFully(handle: number, into: Buffer, offset: number): boolean {
  try {
    return readSync(handle, into, 0, into.length, offset) === into.length;
  } catch {
    return false;
  }
}
