import { mkdirSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';

/**
 * A task to write into a log in the original xcron's format, for tests that need specific tasks. The fixture
 * `original-directory.tgz` holds a real log.
 */
export interface LegacyTaskSpec {
  readonly id: string;
  readonly dueAt: number;
  /** 0 and 1 are waiting, 2 is started, and 3 is done. */
  readonly state?: number;
  readonly url?: string;
  readonly createdAt?: number;
}

const PAGE_BYTES = 4_096;
const ENTRIES_PER_PAGE = 8;
const seconds = (ms: number): number => Math.floor(ms / 1_000);

const encodeLegacyTask = ({
  id,
  dueAt,
  state = 1,
  url = 'http://127.0.0.1:9/',
  createdAt = 0,
}: LegacyTaskSpec): string =>
  JSON.stringify({
    task_id: id,
    type: 1,
    state,
    format: String(seconds(dueAt)),
    callback: { url, data: { id } },
    create_time: seconds(createdAt),
  });

export function writeLegacyLog(directory: string, tasks: readonly LegacyTaskSpec[]): string {
  mkdirSync(directory, { recursive: true });
  const path = join(directory, 'raft.db');
  writeFileSync(path, encodeLegacyLog(tasks.map((task) => ['set', task.id, encodeLegacyTask(task)])));
  return path;
}

export function encodeLegacyLog(operations: readonly (readonly [name: string, key: string, value: string])[]): Buffer {
  const entries = operations.map((operation, at): [Buffer, Buffer] => [
    uint64(at + 1),
    encodeLogEntry(at + 1, operation),
  ]);
  const pages: Buffer[] = [];
  let next = 3;
  const add = (page: Buffer): number => {
    pages.push(page);
    next += page.length / PAGE_BYTES;
    return next - page.length / PAGE_BYTES;
  };
  const leaves: number[] = [];
  for (let at = 0; at < Math.max(1, entries.length); at += ENTRIES_PER_PAGE)
    leaves.push(add(leafPage(next, entries.slice(at, at + ENTRIES_PER_PAGE), 0)));
  const root = add(branchPage(next, leaves));
  const bucket = Buffer.concat([uint64(root, 'LE'), uint64(0)]);
  const buckets = leafPage(2, [[Buffer.from('logs'), bucket]], 1);
  return Buffer.concat([metaPage(0, next), metaPage(1, next), buckets, ...pages]);
}

/**
 * Writes a snapshot of an early version, which held only tasks. It starts with the gob type definition of a map from
 * strings to bytes.
 */
export function writeEarlySnapshot(directory: string, tasks: readonly LegacyTaskSpec[]): void {
  const folder = join(directory, 'snapshots', '1-5-1581823751000');
  mkdirSync(folder, { recursive: true });
  const pairs = tasks.flatMap((task) => [encodeGobBytes(task.id), encodeGobBytes(encodeLegacyTask(task))]);
  const value = Buffer.concat([Buffer.from([0xff, 0x80, 0, tasks.length]), ...pairs]);
  const state = Buffer.concat([Buffer.from('0d7f040102ff8000010c010a0000', 'hex'), encodeGobUint(value.length), value]);
  writeFileSync(join(folder, 'state.bin'), state);
  writeFileSync(join(folder, 'meta.json'), JSON.stringify({ Size: state.length }));
}

function encodeLogEntry(index: number, operation: readonly string[]): Buffer {
  const fields = operation.map((text) => Buffer.concat([Buffer.from([1]), encodeGobBytes(text)]));
  const value = Buffer.concat([Buffer.from([0xff, 0x82]), ...fields, Buffer.from([0])]);
  const data = Buffer.concat([encodeGobUint(value.length), value]);
  const named = (name: string, ...bytes: Buffer[]) => [Buffer.from([0xa0 + name.length]), Buffer.from(name), ...bytes];
  const length = Buffer.alloc(5);
  length.writeUInt8(0xdb);
  length.writeUInt32BE(data.length, 1);
  return Buffer.concat([
    Buffer.from([0x84]),
    ...named('Data', length, data),
    ...named('Index', Buffer.from([0xcf]), uint64(index)),
    ...named('Term', Buffer.from([1])),
    ...named('Type', Buffer.from([0])),
  ]);
}

function encodeGobBytes(text: string): Buffer {
  const bytes = Buffer.from(text);
  return Buffer.concat([encodeGobUint(bytes.length), bytes]);
}

function encodeGobUint(count: number): Buffer {
  if (count < 128) return Buffer.from([count]);
  const bytes = Buffer.alloc(5);
  bytes.writeInt8(-4);
  bytes.writeUInt32BE(count, 1);
  return bytes;
}

function uint64(value: number, order: 'BE' | 'LE' = 'BE'): Buffer {
  const bytes = Buffer.alloc(8);
  if (order === 'BE') bytes.writeBigUInt64BE(BigInt(value));
  else bytes.writeBigUInt64LE(BigInt(value));
  return bytes;
}

function encodePageHeader(page: number, flags: number, count: number, bytes: number): Buffer {
  const header = Buffer.alloc(16);
  header.writeBigUInt64LE(BigInt(page));
  header.writeUInt16LE(flags, 8);
  header.writeUInt16LE(count, 10);
  header.writeUInt32LE(Math.ceil(bytes / PAGE_BYTES) - 1, 12);
  return header;
}

const padToPage = (parts: readonly Buffer[]): Buffer => {
  const bytes = Buffer.concat(parts);
  return Buffer.concat([bytes, Buffer.alloc(Math.ceil(bytes.length / PAGE_BYTES) * PAGE_BYTES - bytes.length)]);
};

function leafPage(page: number, entries: readonly (readonly [Buffer, Buffer])[], flags: number): Buffer {
  const data = entries.map(([key, value]) => Buffer.concat([key, value]));
  let at = entries.length * 16;
  const elements = entries.map(([key, value], element) => {
    const bytes = Buffer.alloc(16);
    for (const [index, number] of [flags, at - element * 16, key.length, value.length].entries())
      bytes.writeUInt32LE(number, index * 4);
    at += key.length + value.length;
    return bytes;
  });
  return padToPage([encodePageHeader(page, 2, entries.length, 16 + at), ...elements, ...data]);
}

function branchPage(page: number, children: readonly number[]): Buffer {
  const elements = children.map((child) => Buffer.concat([Buffer.alloc(8), uint64(child, 'LE')]));
  return padToPage([encodePageHeader(page, 1, children.length, 16 + elements.length * 16), ...elements]);
}

function metaPage(page: number, pages: number): Buffer {
  const meta = Buffer.alloc(64);
  meta.writeUInt32LE(0xed0cdaed);
  meta.writeUInt32LE(2, 4);
  meta.writeUInt32LE(PAGE_BYTES, 8);
  for (const [at, value] of [
    [16, 2],
    [40, pages],
    [48, page + pages],
  ] as const)
    meta.writeBigUInt64LE(BigInt(value), at);
  let hash = 0xcbf29ce484222325n;
  for (const byte of meta.subarray(0, 56)) hash = BigInt.asUintN(64, (hash ^ BigInt(byte)) * 0x100000001b3n);
  meta.writeBigUInt64LE(hash, 56);
  return padToPage([encodePageHeader(page, 4, 0, 1), meta]);
}
