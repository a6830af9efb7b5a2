import { openBolt, scanBucket } from './bolt-file.ts';
import {
  type ByteSource,
  createBufferSource,
  createByteSource,
  LegacyFormatError,
  type RandomAccessReader,
} from './byte-source.ts';
import { readGobBytes, readGobUint, skipGobTypes } from './gob.ts';
import { readMsgpackMap } from './msgpack.ts';

/** One change to the original xcron's tables, read from its log or snapshot, or a report of corruption. */
export type LegacyRecord =
  | { readonly kind: 'operation'; readonly name: string; readonly key: string; readonly value: Buffer }
  | { readonly kind: 'damage'; readonly what: string };

/** Log entries of this type hold a table change. Other types concern the cluster. */
const COMMAND = 0;

export function* readLogRecords(read: RandomAccessReader): Generator<LegacyRecord> {
  for (const item of scanBucket(openBolt(read), 'logs')) {
    if (item.kind === 'damage') yield item;
    else yield* decodeLogEntry(item.value);
  }
}

function* decodeLogEntry(entry: Buffer): Generator<LegacyRecord> {
  try {
    const fields = readMsgpackMap(createBufferSource(entry));
    const data = fields.get('Data');
    if (fields.get('Type') === COMMAND && Buffer.isBuffer(data)) yield decodeRecord(createBufferSource(data));
  } catch (error) {
    yield toCorruptionRecord(error);
  }
}

function decodeRecord(source: ByteSource): LegacyRecord {
  skipGobTypes(source);
  const fields: Buffer[] = ['', '', ''].map(() => Buffer.alloc(0));
  // A gob struct identifies each field by its delta from the previous field, and omits empty fields.
  for (let field = -1, distance = readGobUint(source); distance !== 0; distance = readGobUint(source)) {
    field += distance;
    if (field >= fields.length) throw new LegacyFormatError('an operation has an unknown field');
    fields[field] = readGobBytes(source);
  }
  return { kind: 'operation', name: `${fields[0]}`, key: `${fields[1]}`, value: fields[2] ?? Buffer.alloc(0) };
}

/**
 * A snapshot has two tables: `s` holds the stored tasks, and `q` holds the queue. Early versions of the original xcron
 * had no queue, and wrote the tasks without an enclosing table.
 */
const TABLES: Readonly<Record<string, string>> = { s: 'set', q: 'queue' };

export function* readSnapshotRecords(read: RandomAccessReader): Generator<LegacyRecord> {
  try {
    const source = createByteSource(read);
    skipGobTypes(source);
    // A value that is not a struct is preceded by a zero.
    readGobUint(source);
    for (let tables = readGobUint(source); tables > 0; tables -= 1) {
      const table = readGobBytes(source).toString('latin1');
      const name = TABLES[table];
      if (name === undefined) {
        yield { kind: 'operation', name: 'set', key: table, value: Buffer.from(readGobBytes(source)) };
        continue;
      }
      for (let remaining = readGobUint(source); remaining > 0; remaining -= 1) {
        const key = readGobBytes(source).toString();
        yield { kind: 'operation', name, key, value: Buffer.from(readGobBytes(source)) };
      }
    }
  } catch (error) {
    yield toCorruptionRecord(error);
  }
}

function toCorruptionRecord(error: unknown): LegacyRecord {
  if (error instanceof LegacyFormatError) return { kind: 'damage', what: error.message };
  throw error;
}
