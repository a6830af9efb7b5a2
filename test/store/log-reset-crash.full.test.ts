import assert from 'node:assert/strict';
import { describe, test } from 'node:test';
import { fileURLToPath } from 'node:url';
import { logEntries, logEntry } from '../contract/log-store.ts';
import { checkEachCrashPoint } from './crash-points.ts';
import { openLog, removeDirectory, temporaryDirectory } from './log-directory.ts';

const SCRIPT = fileURLToPath(new URL('./log-reset-process.ts', import.meta.url));
const PATHS = ['log.db', 'log.db-wal', 'guard'].map((file) => `group-0/${file}`);

describe('log reset crash safety (§7)', () => {
  test('after a crash during a reset, the log is the intact old or new one and accepts writes', async (t) => {
    const directory = temporaryDirectory();
    const old = openLog(directory, { walPreallocatedBytes: 65536 });
    old.store.persist({ hardState: { term: 2, votedFor: null }, entries: logEntries(1, 12, 2) });
    old.close();
    let reset = 0;
    let kept = 0;
    const kills = await checkEachCrashPoint({
      script: SCRIPT,
      before: directory,
      paths: PATHS,
      check(path, ended) {
        const { store, close } = openLog(path, { walPreallocatedBytes: 65536 });
        assert.deepEqual(store.hardState, { term: 2, votedFor: null });
        if (store.base.index === 0) {
          assert.equal(ended, false, 'a completed reset is durable');
          assert.deepEqual(store.read(1, Number.MAX_SAFE_INTEGER), logEntries(1, 12, 2));
          kept += 1;
        } else {
          assert.deepEqual([store.base.index, store.base.term, store.lastIndex], [8, 2, 8]);
          assert.deepEqual(store.read(9, Number.MAX_SAFE_INTEGER), []);
          reset += 1;
        }
        store.persist({ entries: [logEntry(store.lastIndex + 1, 2)] });
        close();
        openLog(path).close();
      },
    });
    removeDirectory(directory);
    t.diagnostic(`${kills} kills: ${kept} times the old log, ${reset} times the new one`);
    assert.ok(kept > 0 && reset > 0);
  });
});
