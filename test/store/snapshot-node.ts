import { systemClock } from '../../src/lib/base/clock.ts';
import { type DataDirectory, openDataDirectory } from '../../src/store/data-directory.ts';
import type { LogStore } from '../../src/store/log/log-store.ts';
import { openLogStore } from '../../src/store/log/sqlite-log-store.ts';
import { createFileSnapshotStore, type FileSnapshotStore } from '../../src/store/snapshots/file-snapshot-store.ts';
import { finishSnapshotInstall } from '../../src/store/snapshots/snapshot-install.ts';
import type { SqliteProjection } from '../../src/store/state/sqlite-projection.ts';
import { testNode } from './log-directory.ts';
import { openManualFlushProjection } from './projection-directory.ts';

const SMALL_WAL = { walPreallocatedBytes: 65536 };

export interface OpenedSnapshotNode {
  readonly directory: DataDirectory;
  readonly log: LogStore;
  readonly projection: SqliteProjection;
  readonly snapshots: FileSnapshotStore;
  /** Closes everything without flushing, as a process exit would. */
  close(): Promise<void>;
}

/** Opens the state, log and snapshot store of a data directory in the same way as a node. */
export async function openSnapshotNode(path: string, nodeId = testNode): Promise<OpenedSnapshotNode> {
  const directory = openDataDirectory(path, nodeId);
  finishSnapshotInstall(directory, SMALL_WAL);
  const projection = await openManualFlushProjection(path);
  const log = openLogStore(directory, SMALL_WAL);
  const snapshots = createFileSnapshotStore({ directory, projection, log, clock: systemClock });
  return {
    ...{ directory, log, projection, snapshots },
    async close() {
      await snapshots.close();
      await projection.close({ flush: false });
      log.close();
      directory.close();
    },
  };
}
