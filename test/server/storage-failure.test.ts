import assert from 'node:assert/strict';
import { test } from 'node:test';
import { pino } from 'pino';
import { EXIT_CODES } from '../../src/cli/action.ts';
import { printStorageDiagnosis } from '../../src/cli/serve/print-problems.ts';
import { diagnoseStorageError, waitForDiskSpace } from '../../src/server/storage-failure.ts';
import { StorageFailed, StorageRefused } from '../../src/store/log/log-store.ts';
import { fakeStatfs } from '../support/fake-statfs.ts';

test('diagnoseStorageError recognizes disk errors, and returns null for bugs', () => {
  const refused = new StorageRefused('damaged', 'the log is damaged', 'do this');
  assert.deepEqual(diagnoseStorageError(refused), { message: 'the log is damaged', remedy: 'do this' });
  const disk = [
    new StorageFailed('fsync', new Error('x')),
    new SuppressedError(new StorageFailed('fsync', new Error('x')), new Error('y')),
    Object.assign(new Error('disk full'), { code: 'SQLITE_FULL' }),
    Object.assign(new Error('short read'), { code: 'SQLITE_IOERR_SHORT_READ' }),
    Object.assign(new Error('no space'), { code: 'ENOSPC' }),
  ];
  for (const error of disk) assert.match(diagnoseStorageError(error)?.remedy ?? '', /and restart/);
  assert.equal(diagnoseStorageError(new TypeError('x is not a function')), null);
  assert.equal(diagnoseStorageError(Object.assign(new Error('x'), { code: 'SQLITE_CONSTRAINT' })), null);
});

test('store rescue is recommended only for storage errors that may indicate corruption', () => {
  const errorWithCode = (code: string) => Object.assign(new Error(code), { code });
  const remedyOf = (error: Error): string => diagnoseStorageError(error, 'data')?.remedy ?? '';
  const refused = (code: string) =>
    new StorageRefused('io', 'cannot lock it', 'Make it writable.', errorWithCode(code));
  assert.match(remedyOf(refused('SQLITE_IOERR')), /^Make it writable\. .*store rescue/);
  assert.equal(remedyOf(refused('EACCES')), 'Make it writable.');
  for (const full of [refused('SQLITE_FULL'), errorWithCode('ENOSPC')])
    assert.match(
      remedyOf(full),
      /^Free some disk space, and restart\. [^`]*`xcron store defrag --disk-full --data-dir [^`]*`\.$/,
    );
  assert.match(remedyOf(errorWithCode('EMFILE')), /Raise the file descriptor limit/);
});

test('the error for a data directory from another xcron version is printed on a single line', () => {
  const printed: string[] = [];
  const terminal = {
    out() {},
    err: (line: string) => void printed.push(line),
    errIsTty: false,
    stdoutClosed: new AbortController().signal,
  };
  const newer = diagnoseStorageError(
    new StorageRefused('format', 'it has format 2; this xcron knows 1', 'Run the newer xcron.'),
  );
  assert.ok(newer !== null);
  assert.equal(printStorageDiagnosis(terminal, newer), EXIT_CODES.storage);
  assert.deepEqual(printed, ['xcron: it has format 2; this xcron knows 1. Run the newer xcron.']);
});

test('a node with a full disk restarts only when the true free space is enough', async (t) => {
  // The wait does not keep the process alive.
  const keepAlive = setInterval(() => {}, 1_000);
  t.after(() => clearInterval(keepAlive));
  const freeBlocks = [1_000, 20_000];
  fakeStatfs(t, () => ({ bsize: 2 ** 20, frsize: 4_096, blocks: 250_000, bavail: freeBlocks.shift() ?? 0 }));
  assert.ok(await waitForDiskSpace('.', pino({ enabled: false }), () => true, 0));
  assert.deepEqual(freeBlocks, []);
});
