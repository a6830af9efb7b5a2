import { LegacyFormatError, type RandomAccessReader } from './byte-source.ts';

/**
 * A read-only view of a BoltDB file (https://github.com/boltdb/bolt), which is a B+tree of pages. Numbers are
 * little-endian, as on all machines that the original xcron is built for. Pages are copy-on-write, so the file is
 * consistent as of its newest valid meta page.
 */
export interface BoltFile {
  readonly read: RandomAccessReader;
  readonly pageBytes: number;
  /** The page count: every page number is lower than this. */
  readonly pages: number;
  readonly root: number;
  /** The checksum of the meta page, which changes with every transaction. */
  readonly version: string;
}

export type BoltScanItem =
  | { readonly kind: 'entry'; readonly key: Buffer; readonly value: Buffer; readonly isBucket: boolean }
  | { readonly kind: 'damage'; readonly what: string };

const MAGIC = 0xed0cdaed;
const FORMAT = 2;
const PAGE_HEADER_BYTES = 16;
const META_CHECKSUMMED_BYTES = 56;
const META_BYTES = PAGE_HEADER_BYTES + META_CHECKSUMMED_BYTES + 8;
/** There are two meta pages, the first and the second page. The position of the second depends on the page size. */
const META_POSITIONS = [0, 1_024, 2_048, 4_096, 8_192, 16_384, 32_768, 65_536];

const IS_BRANCH = 1;
const IS_LEAF = 2;
const IS_BUCKET = 1;
const ELEMENT_BYTES = 16;
const BUCKET_HEADER_BYTES = 16;
/** The size limit for a page with overflow. It is far larger than any task of the original xcron. */
const PAGE_BYTES_MAX = 64 * 1_024 * 1_024;

export function openBolt(read: RandomAccessReader): BoltFile {
  let newest: (BoltFile & { readonly transaction: bigint }) | null = null;
  for (const position of META_POSITIONS) {
    const page = read(position, META_BYTES);
    if (page.length < META_BYTES) break;
    const meta = page.subarray(PAGE_HEADER_BYTES);
    const pageBytes = meta.readUInt32LE(8);
    if (meta.readUInt32LE(0) !== MAGIC || (position !== 0 && position !== pageBytes)) continue;
    const checksum = meta.readBigUInt64LE(META_CHECKSUMMED_BYTES);
    if (checksum !== fnv64(meta.subarray(0, META_CHECKSUMMED_BYTES))) continue;
    if (meta.readUInt32LE(4) !== FORMAT)
      throw new LegacyFormatError(`the file has the unsupported BoltDB format version ${meta.readUInt32LE(4)}`);
    const transaction = meta.readBigUInt64LE(48);
    if (newest !== null && newest.transaction > transaction) continue;
    const root = Number(meta.readBigUInt64LE(16));
    const pages = Number(meta.readBigUInt64LE(40));
    newest = { read, pageBytes, pages, root, transaction, version: checksum.toString(16) };
  }
  if (newest === null) throw new LegacyFormatError('the file has no valid BoltDB header');
  return newest;
}

/**
 * Yields the entries of one bucket in key order. A corrupt page is reported, and the scan continues with the next page.
 */
export function* scanBucket(file: BoltFile, bucket: string): Generator<BoltScanItem> {
  for (const item of scanLeaves(file, file.root)) {
    if (item.kind === 'damage') yield item;
    else if (item.isBucket && item.key.toString('latin1') === bucket) yield* scanBucketValue(file, item.value);
  }
}

function* scanBucketValue(file: BoltFile, value: Buffer): Generator<BoltScanItem> {
  const root = Number(value.readBigUInt64LE(0));
  // A small bucket is stored inline and has no page of its own.
  yield* root === 0 ? elementsOf(value.subarray(BUCKET_HEADER_BYTES), 'a bucket') : scanLeaves(file, root);
}

function* scanLeaves(file: BoltFile, root: number): Generator<BoltScanItem> {
  const stack = [root];
  // In a corrupt file, page references may form a cycle.
  let pagesRemaining = file.pages;
  for (let page = stack.pop(); page !== undefined; page = stack.pop()) {
    pagesRemaining -= 1;
    if (pagesRemaining < 0) return yield { kind: 'damage', what: 'the page references form a cycle' };
    const bytes = readPage(file, page);
    if (bytes === null) yield { kind: 'damage', what: `page ${page} cannot be read` };
    else if (bytes.readUInt16LE(8) === IS_BRANCH) stack.push(...childrenOf(bytes).reverse());
    else yield* elementsOf(bytes, `page ${page}`);
  }
}

function readPage({ read, pageBytes, pages }: BoltFile, page: number): Buffer | null {
  const header = page < pages ? read(page * pageBytes, PAGE_HEADER_BYTES) : Buffer.alloc(0);
  if (header.length < PAGE_HEADER_BYTES || header.readBigUInt64LE(0) !== BigInt(page)) return null;
  const bytes = (1 + header.readUInt32LE(12)) * pageBytes;
  const content = bytes <= PAGE_BYTES_MAX ? read(page * pageBytes, bytes) : header;
  return content.length === bytes ? content : null;
}

function childrenOf(page: Buffer): number[] {
  const count = Math.min(page.readUInt16LE(10), Math.floor((page.length - PAGE_HEADER_BYTES) / ELEMENT_BYTES));
  return Array.from({ length: count }, (_, at) =>
    Number(page.readBigUInt64LE(PAGE_HEADER_BYTES + at * ELEMENT_BYTES + 8)),
  );
}

function* elementsOf(page: Buffer, name: string): Generator<BoltScanItem> {
  const count = page.length < PAGE_HEADER_BYTES || page.readUInt16LE(8) !== IS_LEAF ? null : page.readUInt16LE(10);
  if (count === null) return yield { kind: 'damage', what: `${name} has no entries` };
  for (let element = 0; element < count; element += 1) {
    const at = PAGE_HEADER_BYTES + element * ELEMENT_BYTES;
    const fits = at + ELEMENT_BYTES <= page.length;
    const keyAt = fits ? at + page.readUInt32LE(at + 4) : 0;
    const valueAt = fits ? keyAt + page.readUInt32LE(at + 8) : 0;
    const end = fits ? valueAt + page.readUInt32LE(at + 12) : 0;
    if (!fits || end > page.length) return yield { kind: 'damage', what: `${name} ends in the middle of an entry` };
    const isBucket = (page.readUInt32LE(at) & IS_BUCKET) !== 0;
    if (isBucket && end - valueAt < BUCKET_HEADER_BYTES)
      yield { kind: 'damage', what: `${name} has a truncated bucket` };
    else yield { kind: 'entry', key: page.subarray(keyAt, valueAt), value: page.subarray(valueAt, end), isBucket };
  }
}

/** FNV-1a with 64 bits. */
function fnv64(bytes: Buffer): bigint {
  let hash = 0xcbf29ce484222325n;
  for (const byte of bytes) hash = ((hash ^ BigInt(byte)) * 0x100000001b3n) & 0xffffffffffffffffn;
  return hash;
}
