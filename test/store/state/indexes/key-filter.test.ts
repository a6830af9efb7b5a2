import assert from 'node:assert/strict';
import { join } from 'node:path';
import { type TestContext, test } from 'node:test';
import { setImmediate as nextTurn } from 'node:timers/promises';
import Database from 'better-sqlite3';
import * as fc from 'fast-check';
import { BLOOM_BYTES_PER_KEY, BloomFilter } from '../../../../src/lib/collections/bloom-filter.ts';
import { KeyFilter } from '../../../../src/store/state/indexes/key-filter.ts';
import { KEY_SCAN_ROWS_MAX } from '../../../../src/store/state/projection-limits.ts';
import { prepareKeyScan } from '../../../../src/store/state/rows/row-reader.ts';
import type { SqliteProjection } from '../../../../src/store/state/sqlite-projection.ts';
import { groupPaths } from '../../../../src/store/store-layout.ts';
import type { TaskId } from '../../../../src/tasks/task.ts';
import { randomizedTest } from '../../../support/randomized.ts';
import { openManualFlushProjection, removeDirectory, temporaryDirectory } from '../../projection-directory.ts';

const listKeys = (prefix: string, count: number): string[] => Array.from({ length: count }, (_, at) => prefix + at);

test('a full Bloom filter has all its keys, and about one in a thousand similar ones', () => {
  const keys = listKeys('task\nshop:welcome:', 100_000);
  const filter = new BloomFilter(BLOOM_BYTES_PER_KEY * 50_000);
  for (const key of keys.slice(0, 50_000)) filter.add(key);
  assert.ok(keys.slice(0, 50_000).every((key) => filter.mayContain(key)));
  assert.ok(keys.slice(50_000).filter((key) => filter.mayContain(key)).length < 100);
});

/** A file whose scans advance by one page of three keys for each call of `respond`. */
function createFakeFile(keysMin: number) {
  const keys = new Set<string>();
  const pending: ((isFailure: boolean) => void)[] = [];
  const scan = (after: string | null) =>
    new Promise<string[]>((resolve, reject) =>
      pending.push((isFailure) => {
        if (isFailure) reject(new Error('corrupt'));
        else
          resolve(
            [...keys]
              .sort()
              .filter((key) => key > (after ?? ''))
              .slice(0, 3),
          );
      }),
    );
  async function respond(isFailure = false): Promise<void> {
    pending.shift()?.(isFailure);
    await nextTurn();
  }
  async function finishScans(): Promise<void> {
    while (pending.length > 0) await respond();
  }
  return { keys, respond, finishScans, filter: new KeyFilter(scan, keysMin) };
}

randomizedTest('the filter never excludes a key of the file, however writes, scans and replacements interleave', () => {
  const key = fc.string({ minLength: 1, maxLength: 3 });
  const step = fc.oneof(
    { weight: 10, arbitrary: fc.record({ written: key }) },
    { weight: 10, arbitrary: fc.constant({ isFailure: false }) },
    { weight: 1, arbitrary: fc.constant({ isFailure: true }) },
    { weight: 1, arbitrary: fc.record({ replacement: fc.array(key) }) },
  );
  return fc.assert(
    fc.property(fc.array(step, { maxLength: 200, size: 'max' }), async (steps) => {
      const { keys, respond, filter } = createFakeFile(4);
      for (const one of steps) {
        if ('written' in one) {
          keys.add(one.written);
          filter.add(one.written);
        } else if ('replacement' in one) {
          keys.clear();
          for (const stored of one.replacement) keys.add(stored);
          filter.reset();
        } else await respond(one.isFailure);
        assert.deepEqual(
          [...keys].filter((stored) => filter.excludes(stored)),
          [],
        );
      }
    }),
  );
});

test('the filter grows with the file, and forgets removed keys', async () => {
  const { keys, finishScans, filter } = createFakeFile(4);
  const write = async (written: string): Promise<void> => {
    keys.add(written);
    filter.add(written);
    await finishScans();
  };
  const countExcluded = (prefix: string): number => listKeys(prefix, 200).filter((key) => filter.excludes(key)).length;
  for (const key of listKeys('old-', 200)) await write(key);
  assert.ok(countExcluded('unused-') > 195);
  keys.clear();
  for (let writes = 0; writes < 1_000; writes += 1) await write('rewritten');
  assert.ok(countExcluded('old-') > 195);
});

const STORED_KEYS = listKeys('请求-', 2 * KEY_SCAN_ROWS_MAX + 1);

function createDirectory(t: TestContext): string {
  const directory = temporaryDirectory();
  t.after(() => removeDirectory(directory));
  return directory;
}

async function storeKeys(projection: SqliteProjection): Promise<void> {
  for (const key of STORED_KEYS)
    projection.entities.putKey({ key, fingerprint: '', taskId: '1' as TaskId, expiresAtMs: 1 });
  projection.markApplied(1);
  await projection.flush();
}

async function assertFindsOnlyStoredKeys(projection: SqliteProjection): Promise<void> {
  const needsLookup = (key: string): boolean => projection.findMissing([{ kind: 'key', key }]).length > 0;
  for (let turn = 0; needsLookup(`unused-${turn}`); turn += 1) await nextTurn();
  assert.ok(STORED_KEYS.every(needsLookup));
  const records = await Promise.all(STORED_KEYS.map(projection.readKey));
  assert.deepEqual(
    records.map((record) => record?.key),
    STORED_KEYS,
  );
}

test('a new key needs no lookup, and a stored one is found after a flush, a restart and a state transfer', async (t) => {
  const directory = createDirectory(t);
  const otherDirectory = createDirectory(t);
  const first = await openManualFlushProjection(directory);
  await storeKeys(first);
  await assertFindsOnlyStoredKeys(first);
  await first.close();

  const restarted = await openManualFlushProjection(directory);
  await assertFindsOnlyStoredKeys(restarted);
  const snapshot = join(otherDirectory, 'snapshot.db');
  await restarted.copyTo(snapshot);
  await restarted.close();

  const other = await openManualFlushProjection(otherDirectory);
  await other.replaceWith(snapshot);
  await assertFindsOnlyStoredKeys(other);
  await other.close();
});

test('after a misdirected write of a page, a scan fails or finds every key that a lookup finds', async (t) => {
  const directory = createDirectory(t);
  const projection = await openManualFlushProjection(directory);
  await storeKeys(projection);
  await projection.close();
  const intact = new Database(groupPaths(directory).state);
  const pageBytes = Number(intact.pragma('page_size', { simple: true }));
  const leaves = intact
    .prepare<[], number>("SELECT pageno - 1 FROM dbstat WHERE name = 'keys' AND pagetype = 'leaf' ORDER BY path")
    .pluck()
    .all();
  intact.pragma('journal_mode = DELETE');
  const image = intact.serialize();
  intact.close();

  let failures = 0;
  for (const source of [leaves[1], leaves.at(-2)]) {
    for (const target of leaves) {
      const bytes = Buffer.from(image);
      image.copy(bytes, target * pageBytes, source * pageBytes, (source + 1) * pageBytes);
      const database = new Database(bytes);
      const scanned = scanAll(database);
      const lookup = database.prepare('SELECT 1 FROM keys WHERE key = ?');
      if (scanned === null) failures += 1;
      else assert.ok(STORED_KEYS.every((key) => scanned.has(key) || lookup.get(key) === undefined));
      database.close();
    }
  }
  assert.ok(failures > 0);
});

/** Returns null if the scan reports corruption. */
function scanAll(database: Database.Database): ReadonlySet<string> | null {
  const scan = prepareKeyScan(database);
  const found: string[] = [];
  try {
    for (let keys = scan(null); keys.length > 0; keys = scan(keys.at(-1) ?? null))
      assert.ok(found.push(...keys) < 2 * STORED_KEYS.length, 'the scan does not end');
  } catch (error) {
    assert.match(String(error), /out of order/);
    return null;
  }
  return new Set(found);
}
