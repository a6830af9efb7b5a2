import assert from 'node:assert/strict';
import { describe, test } from 'node:test';
import { fileURLToPath } from 'node:url';
import { logEntries, logEntry } from '../../contract/log-store.ts';
import { checkEachCrashPoint } from '../crash-points.ts';
import { openLog, removeDirectory } from '../log-directory.ts';
import { cluster, createCorruptLog, flipInWal, VOTE } from './corrupt-log.ts';

describe('log recovery crash safety', () => {
  test('after a crash during log recovery, the next start completes it and lostTail stays set', async (t) => {
    const path = createCorruptLog(cluster, flipInWal);
    const lengths = new Set<number>();
    const kills = await checkEachCrashPoint({
      script: fileURLToPath(new URL('../log-recover-process.ts', import.meta.url)),
      before: path,
      paths: [
        ...['log.db', 'log.db-wal', 'guard'],
        ...['guard.replacement', 'log.db.replacement', 'log.db.replacement.new', 'log.db.replacement.new-wal'],
      ].map((file) => `group-0/${file}`),
      check(directory) {
        const { store, close } = openLog(directory, { onLostTail: 'recover', walPreallocatedBytes: 65536 });
        assert.equal(store.lostTail, true);
        assert.deepEqual(store.hardState, { term: 7, votedFor: VOTE });
        const read = store.read(2, Number.MAX_SAFE_INTEGER);
        assert.deepEqual(read, logEntries(2, store.lastIndex, 0));
        lengths.add(store.lastIndex);
        store.persist({ entries: [logEntry(store.lastIndex + 1, 7)] });
        close();
      },
    });
    removeDirectory(path);
    t.diagnostic(`${kills} kills`);
    assert.ok(kills > 10);
    assert.equal(lengths.size, 1, 'every retry retains the same entries');
  });
});
