// @needs strace
// @needs prlimit

import assert from 'node:assert/strict';
import { spawnSync } from 'node:child_process';
import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import { afterEach, before, beforeEach, describe, test } from 'node:test';
import { fileURLToPath } from 'node:url';
import { recomputeStateHash } from '../../src/store/state/projection-verify.ts';
import { groupPaths } from '../../src/store/store-layout.ts';
import { applyToProjection } from '../contract/projection.ts';
import { checkEachCrashPoint } from './crash-points.ts';
import { bulkEntry, bulkHashes } from './projection-bulk.ts';
import { openManualFlushProjection, removeDirectory, temporaryDirectory } from './projection-directory.ts';

const WRITER = fileURLToPath(new URL('./projection-writer-process.ts', import.meta.url));
const ENTRIES = 20;
/** Two tasks of each entry have names like `task 10` and `task 100`. */
const NAMED_PER_ENTRY = 2;

describe('projection crash safety', () => {
  let hashes: readonly string[] = [];
  let directory = '';
  before(async () => {
    hashes = await bulkHashes(ENTRIES);
  });
  beforeEach(() => {
    directory = temporaryDirectory();
  });
  afterEach(() => removeDirectory(directory));

  /**
   * Asserts that the file holds the state at exactly one index, and that its rows match its recorded hash. Returns that
   * index.
   */
  async function checkFile(path = directory): Promise<number> {
    const { appliedIndex, hash, recorded, corruptRows } = await recomputeStateHash(groupPaths(path).state);
    assert.equal(corruptRows, 0);
    assert.equal(hash, hashes[appliedIndex], `the rows at index ${appliedIndex}`);
    assert.equal(recorded, hashes[appliedIndex]);
    const projection = await openManualFlushProjection(path);
    assert.equal(projection.start.appliedIndex, appliedIndex);
    assert.equal((await projection.stateHash()).hash, hashes[appliedIndex]);
    await projection.close();
    return appliedIndex;
  }

  test('after a crash at any system call, state.db holds the state and log index of one complete flush (known bug 29)', async (t) => {
    const seenIndexes = new Set<number>();
    const crashPoints = await checkEachCrashPoint({
      script: WRITER,
      args: ['2'],
      before: directory,
      paths: ['state.db', 'state.db-wal'].map((file) => `group-0/${file}`),
      async check(path, _, output) {
        const applied = await checkFile(path);
        const durable = Number(output.findLast((line) => line.startsWith('durable '))?.split(' ')[1] ?? 0);
        assert.ok(applied >= durable, `index ${durable} was reported durable, ${applied} is there`);
        seenIndexes.add(applied);
      },
    });
    t.diagnostic(`${crashPoints} moments, with the state at ${[...seenIndexes].join(', ')}`);
    assert.ok(seenIndexes.has(0) && seenIndexes.has(2));
  });

  test('the projection fsyncs its WAL before reporting a flush as durable (I1)', () => {
    const trace = join(directory, 'trace');
    const run = spawnSync(
      'strace',
      [
        ...['-f', '-y', '-e', 'trace=fsync,fdatasync,write', '-s', '40', '-o', trace],
        ...[process.execPath, WRITER, directory, '8'],
      ],
      { encoding: 'utf8' },
    );
    assert.match(run.stdout, /done/);
    let synced = 0;
    let reported = 0;
    let durable = '';
    let opened = false;
    for (const call of readFileSync(trace, 'utf8').split('\n')) {
      if (call.includes('"opened ')) opened = true;
      if (opened && /f(data)?sync\(\d+<.*\/state\.db-wal>/.test(call)) synced += 1;
      // The last flush may have nothing to write, and then reports the same index again.
      const [, index] = /"durable (\d+)/.exec(call) ?? [];
      if (index === undefined || index === durable) continue;
      durable = index;
      reported += 1;
      // Index, rows and hash are written in one commit. That needs one fsync, and one more when the WAL restarts.
      assert.ok(synced <= 2 * reported, `${synced} fsyncs of the WAL for ${reported} flushes`);
      assert.ok(synced >= reported, `durable was reported ${reported} times after ${synced} fsyncs of the WAL`);
    }
    assert.ok(reported >= 2);
  });

  test('after a crash while a snapshot replaces the state, state.db is either the intact old state or the snapshot (§7)', async (t) => {
    const sourceDirectory = temporaryDirectory();
    const source = await openManualFlushProjection(sourceDirectory);
    for (let index = 1; index <= 5; index += 1) await applyToProjection(source, index, bulkEntry(index));
    const before = await openManualFlushProjection(directory);
    await applyToProjection(before, 1, bulkEntry(1));
    await before.close();
    await source.copyTo(join(groupPaths(directory).directory, 'received.db'));
    await source.close();
    removeDirectory(sourceDirectory);
    const seenIndexes = new Set<number>();
    const kills = await checkEachCrashPoint({
      script: fileURLToPath(new URL('./projection-replace-process.ts', import.meta.url)),
      before: directory,
      paths: ['group-0', ...['state.db', 'state.db-wal', 'received.db'].map((file) => `group-0/${file}`)],
      async check(path, ended) {
        const { appliedIndex, hash, corruptRows } = await recomputeStateHash(groupPaths(path).state);
        assert.deepEqual([corruptRows, hash], [0, hashes[appliedIndex]]);
        assert.ok(!ended || appliedIndex === 5, 'a completed replacement is durable');
        seenIndexes.add(appliedIndex);
        const projection = await openManualFlushProjection(path);
        assert.equal(projection.start.appliedIndex, appliedIndex);
        await projection.close();
      },
    });
    t.diagnostic(`${kills} kills`);
    assert.deepEqual([...seenIndexes].sort(), [1, 5]);
  });

  test('on a full disk, the projection fails once, still serves reads, and later resumes from the last flush', async () => {
    const limited = spawnSync('prlimit', ['--fsize=500000', process.execPath, WRITER, directory, String(ENTRIES)], {
      encoding: 'utf8',
    });
    const lines = limited.stdout.trim().split('\n');
    assert.equal(lines.filter((line) => line.startsWith('failed ')).length, 1, limited.stdout + limited.stderr);
    assert.ok(lines.includes(`reads ${NAMED_PER_ENTRY * ENTRIES}`), 'memory and file together still serve reads');
    assert.equal(lines.at(-1), 'done');
    const durable = Number(lines.findLast((line) => line.startsWith('durable '))?.split(' ')[1] ?? 0);
    assert.equal(await checkFile(), durable);
    const again = spawnSync(process.execPath, [WRITER, directory, String(ENTRIES)], { encoding: 'utf8' });
    assert.match(again.stdout, /done/);
    assert.equal(await checkFile(), ENTRIES);
  });
});
