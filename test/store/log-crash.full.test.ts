import assert from 'node:assert/strict';
import { type ChildProcess, spawn } from 'node:child_process';
import { once } from 'node:events';
import { createInterface } from 'node:readline';
import { after, before, describe, test } from 'node:test';
import { fileURLToPath } from 'node:url';
import Database from 'better-sqlite3';
import { StorageRefused } from '../../src/store/log/log-store.ts';
import { checkEachCrashPoint } from './crash-points.ts';
import { openLog, removeDirectory, temporaryDirectory } from './log-directory.ts';

const WRITER = fileURLToPath(new URL('./log-writer-process.ts', import.meta.url));
const FOREVER = '1000000';
/** The 20th write replaces entries, and maintenance follows the 25th. */
const PERSISTS = 27;

const startWriter = (directory: string): ChildProcess =>
  spawn(process.execPath, [WRITER, directory, FOREVER, '65536'], {
    stdio: ['ignore', 'pipe', 'inherit'],
  });

/** Collects all lines that the process prints until it exits. */
async function collectLines(writer: ChildProcess): Promise<string[]> {
  assert.ok(writer.stdout !== null);
  const lines: string[] = [];
  const ended = once(writer, 'close');
  createInterface(writer.stdout).on('line', (line) => void lines.push(line));
  await ended;
  return lines;
}

describe('log store crash safety', () => {
  let directory: string;
  before(() => {
    directory = temporaryDirectory();
  });
  after(() => removeDirectory(directory));

  test('after a crash at any system call, acknowledged entries survive and replacements are atomic (I1, §5.3)', async (t) => {
    const terms = new Set<number>();
    const crashPoints = await checkEachCrashPoint({
      script: WRITER,
      args: [String(PERSISTS), '65536'],
      before: directory,
      paths: ['log.db', 'log.db-wal', 'guard'].map((file) => `group-0/${file}`),
      check(path, _, output) {
        const acknowledged = output.findLast((line) => line.startsWith('acknowledged')) ?? 'acknowledged 0 0';
        const [lastIndex = 0, term = 0] = acknowledged.split(' ').slice(1).map(Number);
        const { store, close } = openLog(path, { walPreallocatedBytes: 65536 });
        // One more write may be on disk without a printed acknowledgement. If it replaced entries, the log ends in a
        // later term.
        assert.ok(store.hardState.term >= term);
        assert.ok(store.lastIndex >= lastIndex || store.lastTerm > term, `${store.lastIndex} after ${acknowledged}`);
        assert.equal(store.lastTerm, store.hardState.term, 'entries and term in one transaction');
        const read = store.read(1, Number.MAX_SAFE_INTEGER);
        assert.equal(read.length, store.lastIndex);
        for (const [at, { data, term: entryTerm }] of read.entries())
          assert.match(data, new RegExp(`^\\d+ ${entryTerm} ${at + 1}$`));
        terms.add(store.lastTerm);
        close();
      },
    });
    t.diagnostic(`${crashPoints} moments`);
    assert.deepEqual([...terms], [0, 1]);
  });

  test('a second process is locked out immediately, and can open the log once the first is killed', async (t) => {
    const holder = startWriter(directory);
    assert.ok(holder.stdout !== null);
    await once(createInterface(holder.stdout), 'line');
    const { close } = Database.prototype;
    const busyTimeoutsMs: unknown[] = [];
    // Each failed attempt closes its connection.
    t.mock.method(Database.prototype, 'close', function (this: Database.Database) {
      busyTimeoutsMs.push(this.pragma('busy_timeout', { simple: true }));
      return close.call(this);
    });
    assert.throws(
      () => openLog(directory),
      (error: unknown) =>
        error instanceof StorageRefused &&
        error.code === 'locked' &&
        error.message.includes(directory) &&
        error.remedy.includes('--data-dir'),
    );
    assert.deepEqual(busyTimeoutsMs, [0], 'one attempt, which does not wait for the lock');
    const second = await collectLines(startWriter(directory));
    assert.match(second[0] ?? '', /^refused locked/);
    holder.kill('SIGKILL');
    await once(holder, 'close');
    openLog(directory).close();
  });
});
