import { writeSync } from 'node:fs';
import { StorageFailed, StorageRefused } from '../../src/store/log/log-store.ts';
import { logEntry } from '../contract/log-store.ts';
import { openLog } from './log-directory.ts';

/**
 * A child process that writes to a log until it is killed or has made `persists` writes. It prints `begin`, then
 * `acknowledged <last index> <term>` after each write, and `end`, all unbuffered. Every 20th write starts a new term
 * and replaces the last two entries, and maintenance runs periodically.
 */
const [directory = '', persistsText = '', walBytes = '65536', seedText = '1'] = process.argv.slice(2);
const print = (line: string): void => {
  for (;;)
    try {
      writeSync(1, `${line}\n`);
      return;
    } catch (error) {
      // The pipe does not block, and is full while the test's process is busy.
      if ((error as NodeJS.ErrnoException).code !== 'EAGAIN') throw error;
      Atomics.wait(new Int32Array(new SharedArrayBuffer(4)), 0, 0, 10);
    }
};

try {
  const { store, close } = openLog(directory, { walPreallocatedBytes: Number(walBytes) });
  print(`open ${store.lastIndex} ${store.hardState.term}`);
  print('begin');
  for (let i = 1; i <= Number(persistsText); i += 1) {
    const replaces = i % 20 === 0 && store.lastIndex > 2;
    const term = replaces ? store.hardState.term + 1 : store.hardState.term;
    const from = replaces ? store.lastIndex - 1 : store.lastIndex + 1;
    const entries = Array.from({ length: 1 + (i % 5) }, (_, k) =>
      logEntry(from + k, term, `${seedText} ${term} ${from + k}`),
    );
    store.persist(replaces ? { hardState: { term, votedFor: null }, entries } : { entries });
    print(`acknowledged ${store.lastIndex} ${term}`);
    if (i % 25 === 0) store.maintain();
  }
  print('end');
  close();
  print('done');
} catch (error) {
  if (error instanceof StorageRefused) print(`refused ${error.code} ${error.message}`);
  else if (error instanceof StorageFailed) print(`failed ${error.operation} ${error.message}`);
  else throw error;
}
