import { mkdtempSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { removeOwn } from '../../ops/tools/remove-own.mjs';
import type { NodeId } from '../../src/raft/types.ts';
import { openDataDirectory } from '../../src/store/data-directory.ts';
import type { LogStore } from '../../src/store/log/log-store.ts';
import { openLogStore, type SqliteLogStoreOptions } from '../../src/store/log/sqlite-log-store.ts';

export const testNode = 'n1' as NodeId;

export const temporaryDirectory = (): string => mkdtempSync(join(tmpdir(), 'xcron-log-'));

export const removeDirectory = (path: string): void => removeOwn(path);

/** An open data directory and its log. `close` closes both cleanly. */
export interface OpenedLog {
  readonly store: LogStore;
  closeDirectory(): void;
  close(): void;
}

export function openLog(path: string, options: SqliteLogStoreOptions = {}): OpenedLog {
  const directory = openDataDirectory(path, testNode);
  try {
    const store = openLogStore(directory, options);
    return {
      store,
      closeDirectory: () => directory.close(),
      close: () => {
        store.close();
        directory.close();
      },
    };
  } catch (error) {
    directory.close();
    throw error;
  }
}
