import { PAGE_BYTES, type PageImage, type SqlitePages } from './sqlite-pages.ts';

/** Parses the rows in a page of a SQLite file. Anything that does not match the format is skipped; nothing throws. */
export type SqliteValue = bigint | string | null;

interface SqliteRow {
  /** Null in an index, and in a table without row ids, which SQLite stores like an index. */
  readonly rowId: bigint | null;
  /** Reads the row's values, including overflow pages. Returns undefined if the row is too corrupt to parse. */
  values(): readonly SqliteValue[] | undefined;
}

const TABLE_LEAF = 0x0d;
const INDEX_LEAF = 0x0a;
const INDEX_INTERIOR = 0x02;
/** Page 1 begins with the header of the file. */
const FILE_HEADER_BYTES = 100;

export function* readPageRows({ page, bytes, age }: PageImage, pages: SqlitePages): Generator<SqliteRow> {
  const start = page === 1 ? FILE_HEADER_BYTES : 0;
  const kind = bytes[start];
  if (kind !== TABLE_LEAF && kind !== INDEX_LEAF && kind !== INDEX_INTERIOR) return;
  const pointers = start + (kind === INDEX_INTERIOR ? 12 : 8);
  const count = Math.min(bytes.readUInt16BE(start + 3), (PAGE_BYTES - pointers) >> 1);
  for (let cell = 0; cell < count; cell += 1) {
    const at = bytes.readUInt16BE(pointers + 2 * cell) + (kind === INDEX_INTERIOR ? 4 : 0);
    const size = readVarint(bytes, at);
    const id = kind === TABLE_LEAF && size !== undefined ? readVarint(bytes, size.end) : undefined;
    if (size === undefined || (kind === TABLE_LEAF && id === undefined)) continue;
    const from = (id ?? size).end;
    yield {
      rowId: id === undefined ? null : BigInt.asIntN(64, id.value),
      values: () => {
        const payload = readPayload(bytes, from, Number(size.value), kind === TABLE_LEAF, (next) =>
          pages.read(next, age),
        );
        return payload === undefined ? undefined : parseRecord(payload);
      },
    };
  }
}

/** A longer row must be corrupt, because the longest log entry and the largest task are much shorter. */
const ROW_BYTES_MAX = 64 * 1024 * 1024;

/** See "Cell payload overflow pages", section 1.6 of the format. */
function readPayload(
  bytes: Buffer,
  from: number,
  size: number,
  isTable: boolean,
  read: (page: number) => Buffer | undefined,
): Buffer | undefined {
  if (size > ROW_BYTES_MAX) return undefined;
  const localMax = isTable ? PAGE_BYTES - 35 : Math.floor(((PAGE_BYTES - 12) * 64) / 255) - 23;
  if (size <= localMax) return from + size > PAGE_BYTES ? undefined : bytes.subarray(from, from + size);
  const localMin = Math.floor(((PAGE_BYTES - 12) * 32) / 255) - 23;
  const fitting = localMin + ((size - localMin) % (PAGE_BYTES - 4));
  const local = fitting <= localMax ? fitting : localMin;
  if (from + local + 4 > PAGE_BYTES) return undefined;
  const parts = [bytes.subarray(from, from + local)];
  let next = bytes.readUInt32BE(from + local);
  for (let left = size - local; left > 0; left -= PAGE_BYTES - 4) {
    const more = next === 0 ? undefined : read(next);
    if (more === undefined) return undefined;
    parts.push(more.subarray(4, 4 + Math.min(left, PAGE_BYTES - 4)));
    next = more.readUInt32BE(0);
  }
  return Buffer.concat(parts);
}

/** See "Record format", section 2.1 of the format. xcron only stores integers and texts. */
function parseRecord(payload: Buffer): readonly SqliteValue[] | undefined {
  const header = readVarint(payload, 0);
  if (header === undefined || header.value > payload.length) return undefined;
  const values: SqliteValue[] = [];
  let at = Number(header.value);
  for (let next = header.end; next < Number(header.value);) {
    const type = readVarint(payload, next);
    if (type === undefined) return undefined;
    next = type.end;
    const code = Number(type.value);
    const bytes = code >= 12 ? (code - (code % 2 === 0 ? 12 : 13)) / 2 : INTEGER_BYTES[code];
    if (bytes === undefined || at + bytes > payload.length) return undefined;
    if (code >= 12) values.push(payload.toString('utf8', at, at + bytes));
    else if (code === 0) values.push(null);
    else values.push(bytes === 0 ? BigInt(code - 8) : readInteger(payload, at, bytes));
    at += bytes;
  }
  return values;
}

/** The length of an integer by its type code. Code 7 is a floating-point number, which xcron never stores. */
const INTEGER_BYTES: readonly (number | undefined)[] = [0, 1, 2, 3, 4, 6, 8, undefined, 0, 0];

const readInteger = (payload: Buffer, at: number, bytes: number): bigint =>
  bytes === 8 ? payload.readBigInt64BE(at) : BigInt(payload.readIntBE(at, bytes));

interface Varint {
  readonly value: bigint;
  readonly end: number;
}

function readVarint(bytes: Buffer, at: number): Varint | undefined {
  let small = 0;
  for (let read = 0; read < 4; read += 1) {
    const byte = bytes[at + read];
    if (byte === undefined) return undefined;
    small = small * 128 + (byte & 0x7f);
    if (byte < 0x80) return { value: BigInt(small), end: at + read + 1 };
  }
  let value = BigInt(small);
  for (let read = 4; read < 9; read += 1) {
    const byte = bytes[at + read];
    if (byte === undefined) return undefined;
    // All eight bits of the ninth byte belong to the value.
    value = read === 8 ? value * 256n + BigInt(byte) : value * 128n + BigInt(byte & 0x7f);
    if (byte < 0x80 || read === 8) return { value, end: at + read + 1 };
  }
  return undefined;
}

/** Finds the pages that are no longer used. They still contain their old rows. */
export function findFreePages(pages: SqlitePages): ReadonlySet<number> {
  const free = new Set<number>();
  const newest = Number.MAX_SAFE_INTEGER;
  let trunk = pages.read(1, newest)?.readUInt32BE(32) ?? 0;
  while (trunk !== 0 && !free.has(trunk)) {
    const bytes = pages.read(trunk, newest);
    if (bytes === undefined) break;
    free.add(trunk);
    const count = Math.min(bytes.readUInt32BE(4), PAGE_BYTES / 4 - 2);
    for (let leaf = 0; leaf < count; leaf += 1) free.add(bytes.readUInt32BE(8 + 4 * leaf));
    trunk = bytes.readUInt32BE(0);
  }
  return free;
}
