import assert from 'node:assert/strict';
import { spawnSync } from 'node:child_process';
import { closeSync, openSync, readdirSync, readFileSync, statSync, truncateSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { describe, type TestContext, test } from 'node:test';
import { fileURLToPath } from 'node:url';
import { LegacyFormatError } from '../../../src/server/legacy/byte-source.ts';
import {
  findLockingProcess,
  readLegacyLogVersion,
  readLegacyRecords,
} from '../../../src/server/legacy/legacy-directory.ts';
import { type LegacyTask, parseLegacyTask } from '../../../src/server/legacy/legacy-task.ts';
import { classifyLegacyTask, createLegacyScan, scanRecord } from '../../../src/server/legacy/scan.ts';
import { createTemporaryDirectory } from '../../cli/cli-harness.ts';
import { encodeLegacyLog, writeEarlySnapshot, writeLegacyLog } from './legacy-log-writer.ts';

const FIXTURE = fileURLToPath(new URL('../../fixtures/original-directory.tgz', import.meta.url));
const DAY = 86_400_000;
/** One minute after the original xcron that wrote the fixture was stopped. */
const STOPPED = Date.parse('2026-12-21T09:35:00Z');

/** Unpacks the data directory of a real original xcron that was restarted once and took snapshots. */
function unpackFixture(t: TestContext): string {
  const directory = createTemporaryDirectory(t);
  assert.equal(spawnSync('tar', ['-xzf', FIXTURE, '-C', directory]).status, 0);
  return directory;
}

/** Returns the migration status of each task, keyed by the path of its URL. */
function classifyTasks(directory: string, nowMs: number) {
  const scan = createLegacyScan();
  const tasks = new Map<string, LegacyTask>();
  for (const found of readLegacyRecords(directory)) {
    scanRecord(scan, found);
    const task = found.kind === 'operation' ? parseLegacyTask(found) : null;
    if (task !== null && task.text !== '') tasks.set(task.taskId, task);
  }
  const named = [...tasks.values()].map((task) => [
    new URL(JSON.parse(task.text).callback.url).pathname.slice(1),
    classifyLegacyTask(task, scan, nowMs),
  ]);
  return { corruption: scan.corruption, fates: Object.fromEntries(named) };
}

describe('the original xcron’s data directory', () => {
  const waiting = ['year-2100', 'no-body', 'more-1', 'more-2', 'more-3', 'more-4', 'more-5', 'more-6', 'last'];
  const waits = Object.fromEntries(waiting.map((name) => [name, 'waits']));

  test('the scan of a legacy data directory classifies each task as waiting, started, finished, missed or too old', (t) => {
    const directory = unpackFixture(t);
    const expected = { ...waits, missed: 'waits', called: null, failed: 'begun', forgotten: 'missed' };
    assert.deepEqual(classifyTasks(directory, STOPPED), { corruption: null, fates: expected });
    const later = { ...expected, missed: 'old', failed: 'old', forgotten: 'old' };
    assert.deepEqual(classifyTasks(directory, STOPPED + 8 * DAY), { corruption: null, fates: later });
  });

  test('the legacy scan falls back to the previous snapshot and reports it if the newest is truncated', (t) => {
    const directory = unpackFixture(t);
    const [, newest = ''] = readdirSync(join(directory, 'snapshots')).sort();
    truncateSync(join(directory, 'snapshots', newest, 'state.bin'), 2_000);
    const { corruption, fates: found } = classifyTasks(directory, STOPPED);
    assert.equal(corruption, 'the newest snapshot is incomplete');
    // The missing data may have recorded that the task already ran.
    assert.deepEqual([found.last, found.missed], ['waits', 'missed']);
  });

  test('a truncated legacy log never yields an unknown task, and missing tasks are reported as corruption', (t) => {
    const content = readFileSync(join(unpackFixture(t), 'raft.db'));
    const directory = createTemporaryDirectory(t);
    const log = join(directory, 'raft.db');
    writeFileSync(log, content);
    const known = classifyTasks(directory, STOPPED).fates;
    for (let length = 0; length < content.length; length += 1_777) {
      writeFileSync(log, content.subarray(0, length));
      try {
        const { corruption, fates: found } = classifyTasks(directory, STOPPED);
        const hasFewerTasks = Object.keys(found).length < Object.keys(known).length;
        assert.ok(!hasFewerTasks || corruption !== null, `no corruption is reported at ${length}`);
        for (const name of Object.keys(found)) assert.ok(name in known);
      } catch (error) {
        assert.ok(error instanceof LegacyFormatError, `${length}: ${error}`);
      }
    }
  });

  test('a legacy log with any flipped byte is either read or rejected with a format error', (t) => {
    const directory = createTemporaryDirectory(t);
    const log = encodeLegacyLog([['set', '1', '{"task_id":"1","state":1,"create_time":1,"format":"4102444800"}']]);
    for (let at = 0; at < log.length; at += 1) {
      if (log[at] === 0 && log[at - 1] === 0 && log[at + 1] === 0) continue;
      const changed = Buffer.from(log);
      changed.writeUInt8((changed[at] ?? 0) ^ 0xff, at);
      writeFileSync(join(directory, 'raft.db'), changed);
      try {
        for (const found of readLegacyRecords(directory)) scanRecord(createLegacyScan(), found);
      } catch (error) {
        assert.ok(error instanceof LegacyFormatError, `${at}: ${error}`);
      }
    }
  });

  test('the legacy lock check finds the process that has the legacy log open, and ignores another file with the same inode number', (t) => {
    const directory = createTemporaryDirectory(t);
    const log = writeLegacyLog(directory, []);
    const locks = `1: FLOCK  ADVISORY  WRITE ${process.pid} 08:01:${statSync(log).ino} 0 EOF\n`;
    assert.equal(findLockingProcess(directory, locks), null);
    const handle = openSync(log, 'r');
    t.after(() => closeSync(handle));
    assert.equal(findLockingProcess(directory, locks), process.pid);
  });

  test('readLogVersion returns a different value after the legacy log has been written to', (t) => {
    const directory = unpackFixture(t);
    const version = readLegacyLogVersion(directory);
    writeLegacyLog(directory, []);
    assert.notEqual(readLegacyLogVersion(directory), version);
  });

  test('the legacy scan reads the snapshot format of early versions', (t) => {
    const directory = createTemporaryDirectory(t);
    writeLegacyLog(directory, []);
    writeEarlySnapshot(directory, [
      { id: '1', dueAt: STOPPED + DAY, url: 'http://a/later' },
      { id: '2', dueAt: STOPPED - DAY, url: 'http://a/over', state: 3 },
    ]);
    assert.deepEqual(classifyTasks(directory, STOPPED), { corruption: null, fates: { later: 'waits', over: null } });
  });

  test('a legacy record with an impossible task id is reported as corruption', (t) => {
    const directory = createTemporaryDirectory(t);
    for (const id of ['', 'a\u0000b', '1'.repeat(300)]) {
      writeLegacyLog(directory, [{ id, dueAt: STOPPED + DAY }]);
      assert.deepEqual(classifyTasks(directory, STOPPED), { corruption: 'an entry is not a task', fates: {} });
    }
  });

  test('a deleted legacy task stays finished, regardless of later records', (t) => {
    const directory = createTemporaryDirectory(t);
    const task = '{"task_id":"1","state":0,"create_time":1,"format":"4102444800","callback":{"url":"http://a/x"}}';
    const late = JSON.stringify({ state: 2, data: Buffer.from(task).toString('base64') });
    writeFileSync(
      join(directory, 'raft.db'),
      encodeLegacyLog([
        ['set', '1', task],
        ['delete', '1', ''],
        ['queue', 'k', late],
      ]),
    );
    assert.deepEqual(classifyTasks(directory, STOPPED), { corruption: null, fates: { x: null } });
  });
});
