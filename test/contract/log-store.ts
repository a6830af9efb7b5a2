import assert from 'node:assert/strict';
import { afterEach, beforeEach, describe, test } from 'node:test';
import * as fc from 'fast-check';
import { InvariantBroken } from '../../src/lib/base/invariant.ts';
import type { Configuration, Entry, EntryKind, InstanceId, MemberId, NodeId } from '../../src/raft/types.ts';
import { type LogStore, StorageFailed } from '../../src/store/log/log-store.ts';
import { anyCharacter } from '../support/any-character.ts';
import { randomizedTest } from '../support/randomized.ts';

/** The fixture for the log store contract tests. Each implementation runs them on its own disk. */
export interface LogStoreUnderTest {
  /** Opens a store on the same disk each time. The previous store must be closed. */
  open(): LogStore;
  /** Makes the next write of the open store fail, as on a full disk. */
  failNextWrite(): void;
  remove(): void;
}

export const logEntry = (index: number, term = 1, data = `entry ${index}`, kind: EntryKind = 'events'): Entry => ({
  index,
  term,
  kind,
  data,
});

export const logEntries = (from: number, to: number, term = 1, data?: string): Entry[] =>
  Array.from({ length: to - from + 1 }, (_, i) => logEntry(from + i, term, data));

const EVERYTHING = Number.MAX_SAFE_INTEGER;
const n1 = 'n1/a' as MemberId;
const n2 = 'n2/b' as MemberId;
const configuration: Configuration = {
  members: [{ nodeId: 'n1' as NodeId, instance: 'a' as InstanceId, kind: 'voter' }],
};

export function logStoreContract(name: string, create: () => LogStoreUnderTest): void {
  describe(`log store contract: ${name}`, () => {
    let disk: LogStoreUnderTest;
    let store: LogStore;
    beforeEach(() => {
      disk = create();
      store = disk.open();
    });
    afterEach(() => {
      store.close();
      disk.remove();
    });
    const reopen = (): void => {
      store.close();
      store = disk.open();
    };

    test('a new log store is empty', () => {
      assert.deepEqual(store.hardState, { term: 0, votedFor: null });
      assert.deepEqual(store.base, { index: 0, term: 0, checksum: '00000000', configuration: null });
      assert.equal(store.lastIndex, 0);
      assert.equal(store.lastTerm, 0);
      assert.equal(store.sizeBytes, 0);
      assert.deepEqual(store.read(1, EVERYTHING), []);
      assert.equal(store.termAt(0), 0);
      assert.equal(store.termAt(1), undefined);
      assert.equal(store.lastOfKind('configuration', 10), undefined);
    });

    test('the log store reads back persisted entries and hard state, also after reopening', () => {
      store.persist({ hardState: { term: 1, votedFor: n1 }, entries: logEntries(1, 3) });
      store.persist({ hardState: { term: 2, votedFor: null }, entries: logEntries(4, 5, 2, 'ä') });
      for (const again of [false, true]) {
        if (again) reopen();
        assert.deepEqual(store.read(1, EVERYTHING), [...logEntries(1, 3), ...logEntries(4, 5, 2, 'ä')]);
        assert.deepEqual(store.hardState, { term: 2, votedFor: null });
        assert.equal(store.lastIndex, 5);
        assert.equal(store.lastTerm, 2);
        assert.equal(store.sizeBytes, 3 * 'entry 1'.length + 2 * 2);
        assert.equal(store.termAt(3), 1);
        assert.equal(store.termAt(4), 2);
        assert.equal(store.termAt(6), undefined);
      }
    });

    test('a log read returns at least one entry, and otherwise at most maxBytes of data', () => {
      store.persist({ entries: logEntries(1, 10, 1, '0123456789') });
      const indexes = (from: number, maxBytes: number): number[] =>
        store.read(from, maxBytes).map(({ index }) => index);
      assert.deepEqual(indexes(3, 0), [3]);
      assert.deepEqual(indexes(3, 29), [3, 4]);
      assert.deepEqual(indexes(3, 30), [3, 4, 5]);
      assert.deepEqual(indexes(9, EVERYTHING), [9, 10]);
      assert.deepEqual(indexes(11, EVERYTHING), []);
    });

    test('persisting at an existing index replaces that entry and all later ones (§5.3)', () => {
      store.persist({ hardState: { term: 1, votedFor: n1 }, entries: logEntries(1, 9) });
      store.persist({ hardState: { term: 3, votedFor: null }, entries: logEntries(4, 5, 3, 'other') });
      for (const again of [false, true]) {
        if (again) reopen();
        assert.deepEqual(store.read(1, EVERYTHING), [...logEntries(1, 3), ...logEntries(4, 5, 3, 'other')]);
        assert.equal(store.lastIndex, 5);
        assert.equal(store.sizeBytes, 3 * 'entry 1'.length + 2 * 'other'.length);
        assert.equal(store.termAt(6), undefined);
      }
      store.persist({ entries: logEntries(1, 1, 3, 'all of it') });
      reopen();
      assert.deepEqual(store.read(1, EVERYTHING), logEntries(1, 1, 3, 'all of it'));
    });

    test('lastOfKind finds the latest log entry of a kind and ignores overwritten entries', () => {
      store.persist({
        entries: [
          logEntry(1, 1, '', 'term-started'),
          logEntry(2, 1, '"first"', 'configuration'),
          logEntry(3),
          logEntry(4, 1, '"second"', 'configuration'),
          logEntry(5),
        ],
      });
      const found = (kind: EntryKind, through: number): number | undefined => store.lastOfKind(kind, through)?.index;
      assert.equal(found('configuration', 1), undefined);
      assert.equal(found('configuration', 3), 2);
      assert.equal(found('configuration', 4), 4);
      assert.equal(found('configuration', 1000), 4);
      assert.equal(found('term-started', 5), 1);
      assert.equal(found('events', 4), 3);
      assert.equal(found('events', 2), undefined);
      store.persist({ entries: [logEntry(4, 2)] });
      assert.equal(found('configuration', 1000), 2);
      reopen();
      assert.equal(found('configuration', 1000), 2);
      assert.equal(store.lastOfKind('configuration', 2)?.data, '"first"');
    });

    test('a hard state without entries is durable, and terms and votes never go back (I8)', () => {
      store.persist({ hardState: { term: 5, votedFor: null }, entries: [] });
      store.persist({ hardState: { term: 5, votedFor: n1 }, entries: [] });
      reopen();
      assert.deepEqual(store.hardState, { term: 5, votedFor: n1 });
      assert.throws(() => store.persist({ hardState: { term: 5, votedFor: n2 }, entries: [] }), InvariantBroken);
      assert.throws(() => store.persist({ hardState: { term: 5, votedFor: null }, entries: [] }), InvariantBroken);
      assert.throws(() => store.persist({ hardState: { term: 4, votedFor: null }, entries: [] }), InvariantBroken);
      store.persist({ hardState: { term: 6, votedFor: n2 }, entries: [] });
    });

    test('the log store rejects gaps, wrong order, decreasing terms and lone surrogates, and stays usable', () => {
      store.persist({ entries: logEntries(1, 3, 2) });
      for (const invalid of [
        [logEntry(5, 2)],
        [logEntry(0, 2)],
        [logEntry(4, 2), logEntry(6, 2)],
        [logEntry(4, 1)],
        [logEntry(4, 3), logEntry(5, 2)],
        [logEntry(4, 2, '\ud800')],
      ])
        assert.throws(() => store.persist({ entries: invalid }), InvariantBroken);
      store.persist({ entries: [logEntry(4, 2)] });
      assert.equal(store.lastIndex, 4);
    });

    test('compaction deletes a bounded number of rows per call, and the log continues from its new base', () => {
      store.persist({ hardState: { term: 1, votedFor: n1 }, entries: logEntries(1, 100) });
      const checksums = expectedChecksums(store.read(1, EVERYTHING));
      let calls = 0;
      while (store.compact(60, configuration, 7)) {
        calls += 1;
        assert.equal(store.base.index, 60, 'the base moves at once, so that its configuration is right');
        if (calls === 3) reopen();
      }
      assert.ok(calls <= 9);
      for (const again of [false, true]) {
        if (again) reopen();
        assert.deepEqual(store.base, { index: 60, term: 1, checksum: checksums(60), configuration });
        assert.equal(store.termAt(60), 1);
        assert.equal(store.termAt(59), undefined);
        assert.throws(() => store.read(60, EVERYTHING), RangeError);
        assert.deepEqual(store.read(61, EVERYTHING), logEntries(61, 100));
        assert.equal(store.sizeBytes, 39 * 'entry 61'.length + 'entry 100'.length);
      }
      assert.equal(store.compact(10, configuration, 7), false, 'already compacted');
      assert.equal(store.base.index, 60);
      assert.throws(() => store.compact(101, configuration, 7), RangeError);
      assert.throws(
        () => store.persist({ entries: [logEntry(60, 2)] }),
        InvariantBroken,
        'below the base nothing is replaced',
      );
      store.persist({ entries: logEntries(61, 62, 2, 'after the base') });
      assert.equal(store.compact(62, configuration, 1000), false);
      reopen();
      assert.equal(store.lastIndex, 62);
      assert.equal(store.lastTerm, 2);
      assert.equal(store.sizeBytes, 0);
      store.persist({ entries: [logEntry(63, 2)] });
      reopen();
      assert.deepEqual(store.read(63, EVERYTHING), [logEntry(63, 2)]);
    });

    test('after compaction, the membership configuration is read from the log’s base, and lastOfKind no longer finds it', () => {
      store.persist({ entries: [logEntry(1, 1, '{}', 'configuration'), logEntry(2), logEntry(3)] });
      while (store.compact(2, configuration, 1));
      reopen();
      assert.equal(store.lastOfKind('configuration', 3), undefined);
      assert.deepEqual(store.base.configuration, configuration);
      assert.equal(store.lastOfKind('events', 3)?.index, 3);
      assert.equal(store.lastOfKind('events', 2), undefined);
    });

    test('resetTo restarts the log after a snapshot inside or beyond it, and drops later entries (§7)', () => {
      store.persist({ hardState: { term: 3, votedFor: n1 }, entries: logEntries(1, 100, 2) });
      for (const [index, term] of [
        [40, 2],
        [41, 3],
        [500, 3],
      ] as const) {
        store.resetTo({ index, term, configuration });
        for (const again of [false, true]) {
          if (again) reopen();
          const { checksum, ...base } = store.base;
          assert.deepEqual(base, { index, term, configuration });
          assert.equal(checksum, expectedResetChecksum(index, term), 'the chain continues from the snapshot');
          assert.deepEqual([store.lastIndex, store.lastTerm, store.sizeBytes], [index, term, 0]);
          assert.deepEqual(store.hardState, { term: 3, votedFor: n1 }, 'I8: no vote is forgotten');
          assert.deepEqual(store.read(index + 1, EVERYTHING), []);
          assert.throws(() => store.read(index, EVERYTHING), RangeError);
          assert.deepEqual([index - 1, index, index + 1].map(store.termAt.bind(store)), [undefined, term, undefined]);
          assert.equal(store.lastOfKind('events', index), undefined);
        }
        assert.throws(() => store.persist({ entries: [logEntry(index, 3)] }), InvariantBroken);
        assert.throws(() => store.persist({ entries: [logEntry(index + 2, 3)] }), InvariantBroken);
        const next = [logEntry(index + 1, 3, 'first'), logEntry(index + 2, 3, '{}', 'configuration')];
        store.persist({ entries: next });
        reopen();
        assert.deepEqual(store.read(index + 1, EVERYTHING), next);
        assert.equal(store.lastOfKind('events', index + 2)?.index, index + 1);
      }
    });

    test('after resetTo, old log rows are deleted in a few batches, however far the index has jumped', () => {
      store.persist({ entries: logEntries(1, 20, 0) });
      store.resetTo({ index: 1_000_000_000, term: 0, configuration });
      let calls = 1;
      while (store.compact(1_000_000_000, configuration, 7)) calls += 1;
      assert.ok(calls <= 4, `${calls} calls for 20 rows`);
      reopen();
      assert.deepEqual([store.base.index, store.lastIndex], [1_000_000_000, 1_000_000_000]);
    });

    test('resetTo rejects an index before the base and a term outside the known range', () => {
      store.persist({ hardState: { term: 2, votedFor: null }, entries: logEntries(1, 10, 2) });
      store.compact(5, configuration, 100);
      for (const [index, term] of [
        [4, 2],
        [0, 2],
        [7, 3],
        [7, 1],
        [7.5, 2],
      ] as const)
        assert.throws(() => store.resetTo({ index, term, configuration }), InvariantBroken, `${index} of term ${term}`);
      assert.deepEqual(store.read(6, EVERYTHING), logEntries(6, 10, 2));
      store.resetTo({ index: 5, term: 2, configuration: null });
      assert.deepEqual([store.lastIndex, store.base.configuration], [5, null]);
    });

    test('after a failed write, the log store rejects all writes and is intact when reopened', () => {
      store.persist({ hardState: { term: 1, votedFor: n1 }, entries: logEntries(1, 20) });
      disk.failNextWrite();
      assert.throws(() => store.persist({ entries: logEntries(21, 400, 1, 'x'.repeat(2000)) }), StorageFailed);
      assert.equal(store.lastIndex >= 20, true);
      for (let i = 0; i < 2; i += 1) {
        assert.throws(() => store.persist({ entries: [logEntry(21)] }), StorageFailed);
        assert.throws(() => store.compact(10, configuration, 100), StorageFailed);
        assert.throws(() => store.resetTo({ index: 30, term: 1, configuration }), StorageFailed);
        assert.throws(() => store.maintain(), StorageFailed);
      }
      reopen();
      assert.deepEqual(store.read(1, EVERYTHING).slice(0, 20), logEntries(1, 20));
      assert.deepEqual(store.hardState, { term: 1, votedFor: n1 });
      store.persist({ entries: [logEntry(21)] });
      assert.equal(store.lastIndex, 21);
    });

    test('log maintenance does not change the entries', () => {
      store.persist({ entries: logEntries(1, 5) });
      store.maintain();
      store.maintain();
      assert.deepEqual(store.read(1, EVERYTHING), logEntries(1, 5));
    });

    randomizedTest('any Unicode text round-trips through the log, however it is split into writes', async () => {
      await fc.assert(
        fc.property(
          fc.array(fc.array(fc.string({ unit: anyCharacter, maxLength: 40 }), { maxLength: 6 }), { maxLength: 8 }),
          (writes) => {
            const start = store.lastIndex + 1;
            const expected: Entry[] = [];
            for (const texts of writes) {
              const next = texts.map((text, i) => logEntry(start + expected.length + i, store.lastTerm, text));
              store.persist({ entries: next });
              expected.push(...next);
            }
            assert.deepEqual(store.read(start, EVERYTHING), expected);
          },
        ),
        { numRuns: 40 },
      );
    });
  });
}

function expectedChecksums(all: readonly Entry[]): (index: number) => string {
  return (index) => {
    let checksum = 0;
    for (const one of all.slice(0, index))
      checksum = independentCrc32(`${one.index} ${one.term} ${one.kind}\n${one.data}`, checksum);
    return checksum.toString(16).padStart(8, '0');
  };
}

const expectedResetChecksum = (index: number, term: number): string =>
  independentCrc32(`${index} ${term} last included`, 0).toString(16).padStart(8, '0');

/**
 * CRC-32 computed bit by bit from its definition (reflected polynomial 0xEDB88320). It shares no code with zlib, so it
 * serves as an independent oracle.
 */
function independentCrc32(text: string, seed: number): number {
  let crc = ~seed;
  for (const byte of Buffer.from(text)) {
    crc ^= byte;
    for (let bit = 0; bit < 8; bit += 1) crc = (crc >>> 1) ^ (crc & 1 ? 0xedb88320 : 0);
  }
  return ~crc >>> 0;
}
