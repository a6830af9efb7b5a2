import { writeSync } from 'node:fs';
import { StorageFailed } from '../../src/store/log/log-store.ts';
import { logEntry } from '../contract/log-store.ts';
import { openLog } from './log-directory.ts';

/** A child process that makes each kind of log write once, and prints the result of each. */
const { store, close } = openLog(process.argv[2], { walPreallocatedBytes: 65_536 });
const configuration = { members: [] };
const writes = {
  open: () => {},
  vote: () => store.persist({ hardState: { term: 2, votedFor: 'n1@a' }, entries: [] }),
  append: () => store.persist({ entries: [1, 2, 3, 4].map((index) => logEntry(index, 1)) }),
  truncate: () => store.persist({ entries: [logEntry(3, 2)] }),
  compact: () => store.compact(2, configuration, 10),
  markTailLost: () => store.markTailLost(),
  markRecovered: () => store.markRecovered(),
  reset: () => store.resetTo({ index: 9, term: 2, configuration }),
};

function succeeds(action: () => unknown): boolean {
  try {
    action();
    return true;
  } catch (error) {
    if (error instanceof StorageFailed) return false;
    throw error;
  }
}

for (const [name, write] of Object.entries(writes)) {
  const isAcknowledged = succeeds(write);
  // A node with a failed disk still serves reads.
  succeeds(() => store.read(store.base.index + 1, Number.MAX_SAFE_INTEGER));
  writeSync(1, `${isAcknowledged ? 'acknowledged' : 'failed'} ${name}\n`);
  if (!isAcknowledged) break;
}
close();
