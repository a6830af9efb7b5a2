import assert from 'node:assert/strict';
import { cpSync, readFileSync, rmSync, statSync, truncateSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { after, before, describe, test } from 'node:test';
import { removeOwn } from '../../ops/tools/remove-own.mjs';
import type { Entry, HardState, MemberId } from '../../src/raft/types.ts';
import { inspectLog } from '../../src/store/log/log-inspection.ts';
import { StorageRefused } from '../../src/store/log/log-store.ts';
import { groupPaths } from '../../src/store/store-layout.ts';
import { logEntry } from '../contract/log-store.ts';
import { randomizedTest } from '../support/randomized.ts';
import { SEED_OFFSET } from '../support/seeds.ts';
import { isThorough } from '../support/thorough.ts';
import { openLog, removeDirectory, temporaryDirectory } from './log-directory.ts';
import { copyImage, createCrashImage, createSeededRandom, flipBit } from './log-image.ts';

const SMALL_WAL = { walPreallocatedBytes: 64 * 1024 };
const FLIPS_PER_FILE = isThorough ? 200 : 20;
const SEED = SEED_OFFSET + 20261122;
const WAL_HEADER_BYTES = 32;
const FRAME_BYTES = 24 + 4096;

const hardState: HardState = { term: 3, votedFor: 'n1/a' as MemberId };

/**
 * Creates a log that is half in log.db and half in its WAL, as a killed process leaves it. Returns the acknowledged
 * entries.
 */
function createCrashedLog(path: string): Entry[] {
  const random = createSeededRandom(SEED);
  const acknowledged: Entry[] = [];
  const write = (store: ReturnType<typeof openLog>['store'], persists: number): void => {
    for (let i = 0; i < persists; i += 1) {
      const next = Array.from({ length: 1 + random(6) }, (_, k) =>
        logEntry(acknowledged.length + 1 + k, 3, `${i} ${'x'.repeat(random(400))}`),
      );
      store.persist({ entries: next });
      acknowledged.push(...next);
    }
  };
  const first = openLog(path, SMALL_WAL);
  first.store.persist({ hardState, entries: [] });
  write(first.store, 150);
  first.close();
  images.oldGuard = readFileSync(groupPaths(path).guard);
  const second = openLog(path, SMALL_WAL);
  write(second.store, 150);
  images.killed = createCrashImage(path);
  second.close();
  return acknowledged;
}
const images = { killed: '', oldGuard: Buffer.alloc(0) };

type Outcome = 'refused' | 'refused when read' | 'whole';

/** Opens and reads the log. Only two outcomes are correct: the log has every acknowledged entry, or it is rejected. */
function outcomeOf(directory: string, acknowledged: readonly Entry[]): Outcome {
  const isCorruption = (error: unknown): boolean =>
    error instanceof StorageRefused && error.code === 'damaged' && error.remedy.length > 0;
  let opened: ReturnType<typeof openLog>;
  try {
    opened = openLog(directory, { ...SMALL_WAL, verifyFrom: acknowledged.length });
  } catch (error) {
    assert.ok(isCorruption(error), String(error));
    return 'refused';
  }
  try {
    assert.deepEqual(opened.store.hardState, hardState);
    assert.equal(opened.store.lastIndex, acknowledged.length);
    const read: Entry[] = [];
    while (read.length < acknowledged.length) read.push(...opened.store.read(read.length + 1, 50_000));
    assert.deepEqual(read, acknowledged);
    return 'whole';
  } catch (error) {
    if (error instanceof assert.AssertionError) throw error;
    assert.ok(isCorruption(error), String(error));
    return 'refused when read';
  } finally {
    opened.close();
  }
}

describe('a corrupt log is rejected and never silently truncated', () => {
  let path: string;
  let acknowledged: Entry[];
  before(() => {
    path = temporaryDirectory();
    acknowledged = createCrashedLog(path);
  });
  after(() => {
    removeDirectory(path);
    removeDirectory(images.killed);
  });

  const withCopy = <T>(action: (copy: string) => T): T => {
    const copy = copyImage(images.killed);
    try {
      return action(copy);
    } finally {
      removeDirectory(copy);
    }
  };

  test('an uncorrupted log of a killed process has all acknowledged entries', () => {
    assert.equal(
      withCopy((copy) => outcomeOf(copy, acknowledged)),
      'whole',
    );
  });

  for (const file of ['wal', 'log', 'guard'] as const)
    randomizedTest(
      `a flipped bit in ${file} is detected or harmless (${FLIPS_PER_FILE} offsets, seed ${SEED})`,
      (t) => {
        const random = createSeededRandom(SEED + file.length);
        const counts: Record<Outcome, number> = { refused: 0, 'refused when read': 0, whole: 0 };
        for (let round = 0; round < FLIPS_PER_FILE; round += 1)
          withCopy((copy) => {
            const target = groupPaths(copy)[file];
            const bit = random(statSync(target).size * 8);
            flipBit(target, bit);
            try {
              counts[outcomeOf(copy, acknowledged)] += 1;
            } catch (error) {
              throw new Error(`bit ${bit} of ${file}`, { cause: error });
            }
          });
        t.diagnostic(JSON.stringify(counts));
        if (file !== 'guard') assert.ok(counts.refused + counts['refused when read'] > FLIPS_PER_FILE / 4);
        else assert.equal(counts.refused, 0, 'the other slot is intact');
      },
    );

  randomizedTest(
    'if the guard file is out of date, the WAL scan still detects corruption that precedes the last two commits',
    () => {
      const { wal } = groupPaths(images.killed);
      const frames = Math.floor((statSync(wal).size - WAL_HEADER_BYTES) / FRAME_BYTES);
      const content = readFileSync(wal);
      const commits = Array.from({ length: frames }, (_, frame) => frame).filter(
        (frame) => content.readUInt32BE(WAL_HEADER_BYTES + frame * FRAME_BYTES + 4) !== 0,
      );
      const safeBytes = WAL_HEADER_BYTES + ((commits.at(-3) ?? 0) + 1) * FRAME_BYTES;
      const random = createSeededRandom(SEED);
      for (let round = 0; round < FLIPS_PER_FILE; round += 1)
        withCopy((copy) => {
          // Restores the guard file from the start of the second process, 150 writes earlier.
          writeFileSync(groupPaths(copy).guard, images.oldGuard);
          const bit = random(safeBytes * 8);
          flipBit(groupPaths(copy).wal, bit);
          assert.equal(outcomeOf(copy, acknowledged), 'refused', `bit ${bit}`);
        });
    },
  );

  test('the guard file detects a truncated or missing WAL', () => {
    const { size } = statSync(groupPaths(images.killed).wal);
    const random = createSeededRandom(SEED);
    for (let round = 0; round < 20; round += 1)
      withCopy((copy) => {
        truncateSync(groupPaths(copy).wal, round === 0 ? 0 : random(size - FRAME_BYTES));
        assert.equal(outcomeOf(copy, acknowledged), 'refused');
      });
    withCopy((copy) => {
      rmSync(groupPaths(copy).wal);
      assert.equal(outcomeOf(copy, acknowledged), 'refused');
    });
  });

  test('a missing log, guard file or group directory is reported as data loss, not as a new directory', () => {
    for (const file of ['log', 'guard', 'directory'] as const)
      withCopy((copy) => {
        removeOwn(groupPaths(copy)[file]);
        assert.equal(outcomeOf(copy, acknowledged), 'refused', file);
      });
  });

  test('rejecting a corrupt log leaves its files unchanged and names the repair commands', () => {
    withCopy((parent) => {
      const copy = join(parent, 'my data');
      cpSync(images.killed, copy, { recursive: true });
      const { wal, log } = groupPaths(copy);
      flipBit(wal, (WAL_HEADER_BYTES + 3 * FRAME_BYTES + 500) * 8);
      const before = [readFileSync(wal), readFileSync(log)];
      assert.throws(
        () => openLog(copy, SMALL_WAL),
        (error: unknown) =>
          error instanceof StorageRefused &&
          error.remedy.includes(`xcron store check --data-dir '${copy}'`) &&
          error.remedy.includes(`xcron store truncate --accept-loss --data-dir '${copy}'`),
      );
      assert.deepEqual([readFileSync(wal), readFileSync(log)], before);
      const inspection = inspectLog(copy);
      assert.ok(inspection.kind === 'damaged' && inspection.corruptions.some(({ kind }) => kind === 'wal'));
    });
  });
});
