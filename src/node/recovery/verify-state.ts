import { existsSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { systemClock } from '../../lib/base/clock.ts';
import type { LogIndex } from '../../raft/types.ts';
import { closing } from '../../store/closing.ts';
import { openDataDirectory, readIdentity } from '../../store/data-directory.ts';
import { type LogStore, StorageRefused } from '../../store/log/log-store.ts';
import { openLogStore } from '../../store/log/sqlite-log-store.ts';
import { finishSnapshotInstall } from '../../store/snapshots/snapshot-install.ts';
import { readSnapshotMetadata } from '../../store/snapshots/snapshot-reader.ts';
import { assertLogReachesState, restoreProjection, snapshotPath } from '../../store/state/projection-repair.ts';
import { recomputeStateHash } from '../../store/state/projection-verify.ts';
import { openProjection } from '../../store/state/sqlite-projection.ts';
import { groupPaths } from '../../store/store-layout.ts';
import { withTempDir } from '../../store/temp-dir.ts';
import { replayLog } from './replay-log.ts';

/**
 * `xcron verify-state`: rebuilds the state from the log in a temporary directory, and compares its hash with the state
 * file's at the same entry (invariant I4). It also rehashes the file's rows, to distinguish rows corrupted on disk from
 * rows that were written incorrectly.
 */
export type VerifyReport =
  | {
      readonly kind: 'same' | 'different';
      readonly index: LogIndex;
      readonly rebuiltFrom: 'log' | 'snapshot';
      readonly entries: number;
      readonly recorded: string;
      readonly rebuilt: string;
    }
  | {
      readonly kind: 'rows-damaged';
      readonly index: LogIndex;
      readonly damagedRows: number;
      readonly examples: readonly string[];
    }
  /** The log was compacted, and no snapshot reaches its start. */
  | { readonly kind: 'out-of-reach'; readonly index: LogIndex; readonly logBegins: LogIndex };

export async function verifyState(dataDirectory: string, progress: (text: string) => void): Promise<VerifyReport> {
  const identity = readIdentity(dataDirectory);
  const { state } = groupPaths(dataDirectory);
  if (identity === undefined || !existsSync(state)) {
    throw new StorageRefused(
      'io',
      `${dataDirectory} contains no state to verify`,
      'Specify the correct directory with --data-dir.',
    );
  }
  using directory = closing(openDataDirectory(dataDirectory, identity.nodeId));
  finishSnapshotInstall(directory);
  const rows = await recomputeStateHash(state, (count) => progress(`${count} rows verified`));
  const { appliedIndex: index, recorded } = rows;
  if (!rows.isIntact) return { kind: 'rows-damaged', index, damagedRows: rows.corruptRows, examples: rows.examples };
  using log = closing(openLogStore(directory, { verifyFrom: 1 }));
  assertLogReachesState(dataDirectory, index, log.lastIndex);
  return await withTempDir(join(tmpdir(), 'xcron-verify-'), async (workDir) => {
    const rebuiltFrom = await prepareBaseState(log, dataDirectory, workDir, index);
    if (rebuiltFrom === null) return { kind: 'out-of-reach', index, logBegins: log.base.index + 1 };
    const projection = await openProjection({ directory: workDir, clock: systemClock });
    try {
      const entries = index - projection.appliedIndex;
      await replayLog(log, projection, index, progress);
      const { hash } = await projection.stateHash();
      return { kind: hash === recorded ? 'same' : 'different', index, rebuiltFrom, entries, recorded, rebuilt: hash };
    } finally {
      await projection.close({ flush: false });
    }
  });
}

/**
 * Starts from an empty state if the log goes back to its first entry, and otherwise from the snapshot of the last
 * compaction.
 */
async function prepareBaseState(
  log: LogStore,
  dataDirectory: string,
  workDir: string,
  index: LogIndex,
): Promise<'log' | 'snapshot' | null> {
  if (log.base.index === 0) return 'log';
  const snapshot = snapshotPath(dataDirectory);
  if (!existsSync(snapshot)) return null;
  const { appliedIndex } = readSnapshotMetadata(snapshot);
  if (appliedIndex < log.base.index || appliedIndex > index) return null;
  await restoreProjection(snapshot, workDir);
  return 'snapshot';
}
