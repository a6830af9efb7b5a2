import assert from 'node:assert/strict';
import { readFileSync, truncateSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { afterEach, beforeEach, describe, test } from 'node:test';
import Database from 'better-sqlite3';
import { scanWal } from '../../../src/store/log/wal-scan.ts';
import { removeDirectory, temporaryDirectory } from '../log-directory.ts';
import { createSeededRandom, flipBit } from '../log-image.ts';

const PAGE_BYTES = 4096;
const FRAME_BYTES = 24 + PAGE_BYTES;
const frameStart = (frame: number): number => 32 + frame * FRAME_BYTES;

describe('scanWal', () => {
  let directory: string;
  let path: string;
  let database: Database.Database;
  beforeEach(() => {
    directory = temporaryDirectory();
    path = join(directory, 'copy-wal');
    database = new Database(join(directory, 'some.db'));
    database.pragma('journal_mode = WAL');
    database.pragma('wal_autocheckpoint = 0');
    database.exec('CREATE TABLE t (a INTEGER PRIMARY KEY, b TEXT)');
    database.pragma('wal_checkpoint(TRUNCATE)');
  });
  afterEach(() => {
    database.close();
    removeDirectory(directory);
  });

  const commit = (rows: number, bytes = 10): void => {
    const insert = database.prepare('INSERT INTO t (b) VALUES (?)');
    database.transaction(() => {
      for (let i = 0; i < rows; i += 1) insert.run('y'.repeat(bytes));
    })();
  };
  const framesInSqlite = (): number => {
    const [, frames] = database.prepare<[], [number, number, number]>('PRAGMA wal_checkpoint(NOOP)').raw().get() ?? [
      0, 0,
    ];
    return frames;
  };
  const copyWal = (): void => writeFileSync(path, readFileSync(join(directory, 'some.db-wal')));

  test('scanWal counts the same frames and commits as SQLite', () => {
    for (let i = 1; i <= 30; i += 1) {
      commit(1, i * 400);
      copyWal();
      assert.deepEqual(scanWal(path), { kind: 'whole', frames: framesInSqlite(), commits: i });
    }
  });

  test('scanWal treats a missing, empty or zero-filled file as empty, and ignores trailing zeros', () => {
    assert.deepEqual(scanWal(path), { kind: 'empty' });
    writeFileSync(path, '');
    assert.deepEqual(scanWal(path), { kind: 'empty' });
    writeFileSync(path, Buffer.alloc(3_000_000));
    assert.deepEqual(scanWal(path), { kind: 'empty' });
    commit(3);
    copyWal();
    writeFileSync(path, Buffer.concat([readFileSync(path), Buffer.alloc(1_000_000)]));
    assert.deepEqual(scanWal(path), { kind: 'whole', frames: framesInSqlite(), commits: 1 });
  });

  test('scanWal does not report stale frames of an earlier generation as corruption', () => {
    for (let i = 0; i < 20; i += 1) commit(5, 500);
    const before = framesInSqlite();
    database.pragma('wal_checkpoint(PASSIVE)');
    commit(1);
    copyWal();
    assert.ok(readFileSync(path).length >= frameStart(before));
    assert.deepEqual(scanWal(path), { kind: 'whole', frames: framesInSqlite(), commits: 1 });
  });

  test('scanWal reports a transaction with truncated or missing frames as torn', () => {
    commit(1);
    const committedFrames = framesInSqlite();
    commit(40, 1000);
    copyWal();
    const content = readFileSync(path);
    const frames = framesInSqlite();
    assert.ok(frames > committedFrames + 5);
    for (let end = committedFrames + 1; end < frames; end += 1) {
      writeFileSync(path, content);
      truncateSync(path, frameStart(end) + (end % 3 === 0 ? 0 : 1000));
      assert.deepEqual(scanWal(path), { kind: 'torn', frames: committedFrames, commits: 1 }, `cut behind frame ${end}`);
      const holed = Buffer.from(content);
      holed.fill(0, frameStart(end - 1), frameStart(end));
      writeFileSync(path, holed);
      assert.deepEqual(
        scanWal(path),
        { kind: 'torn', frames: committedFrames, commits: 1 },
        `without frame ${end - 1}`,
      );
    }
  });

  test('scanWal reports any flipped bit before the last two commits as corruption at its frame', () => {
    for (let i = 0; i < 30; i += 1) commit(1 + (i % 4), 700);
    const safe = framesInSqlite();
    commit(1);
    commit(1);
    copyWal();
    const content = readFileSync(path);
    const random = createSeededRandom(3);
    for (let round = 0; round < 200; round += 1) {
      writeFileSync(path, content);
      const bit = random(frameStart(safe) * 8);
      flipBit(path, bit);
      const scan = scanWal(path);
      assert.ok(scan.kind === 'damaged', `bit ${bit}: ${scan.kind}`);
      const at = Math.floor(bit / 8);
      const expected = at < 32 ? 0 : frameStart(Math.floor((at - 32) / FRAME_BYTES));
      assert.equal(scan.offsetBytes, expected);
    }
  });

  test('scanWal reports a zeroed header followed by frames as corruption', () => {
    commit(1);
    copyWal();
    const content = readFileSync(path);
    content.fill(0, 0, 32);
    writeFileSync(path, content);
    assert.equal(scanWal(path).kind, 'damaged');
  });

  test('scanWal reads a WAL with big-endian checksums', () => {
    // SQLite writes this form on a big-endian machine. The test recomputes the checksums itself.
    commit(2);
    copyWal();
    const content = readFileSync(path);
    content.writeUInt32BE(0x377f0683, 0);
    let first = 0;
    let second = 0;
    const sum = (from: number, bytes: number): void => {
      for (let at = from; at < from + bytes; at += 8) {
        first = (first + content.readUInt32BE(at) + second) >>> 0;
        second = (second + content.readUInt32BE(at + 4) + first) >>> 0;
      }
    };
    const store = (at: number): void => {
      content.writeUInt32BE(first, at);
      content.writeUInt32BE(second, at + 4);
    };
    sum(0, 24);
    store(24);
    const frames = framesInSqlite();
    for (let frame = 0; frame < frames; frame += 1) {
      sum(frameStart(frame), 8);
      sum(frameStart(frame) + 24, PAGE_BYTES);
      store(frameStart(frame) + 16);
    }
    writeFileSync(path, content);
    assert.deepEqual(scanWal(path), { kind: 'whole', frames, commits: 1 });
  });

  test('scanWal follows the checksums through a WAL that takes several reads', () => {
    for (let i = 0; i < 3; i += 1) commit(600, 2000);
    copyWal();
    assert.ok(framesInSqlite() * FRAME_BYTES > 3 * 2 ** 20);
    assert.deepEqual(scanWal(path), { kind: 'whole', frames: framesInSqlite(), commits: 3 });
  });
});
