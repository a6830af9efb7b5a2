import { existsSync, rmSync, statSync } from 'node:fs';
import { openDataDirectory, readIdentity } from '../store/data-directory.ts';
import { StorageRefused } from '../store/log/log-store.ts';
import { finishSnapshotInstall } from '../store/snapshots/snapshot-install.ts';
import { enableWalInHeader, replaceStateFile } from '../store/state/projection-copy.ts';
import { corruptProjectionError, vacuumStateFile } from '../store/state/projection-file.ts';
import { recomputeStateHash } from '../store/state/projection-verify.ts';
import { groupPaths } from '../store/store-layout.ts';

interface Defragmentation {
  readonly bytesBefore: number;
  readonly bytesAfter: number;
}

/**
 * `xcron store defrag`: rewrites the state file of a stopped node without its free pages. The new file replaces the old
 * one only after it is verified, so an interruption loses nothing. Throws `StorageRefused`.
 */
export async function defragmentState(dataDirectory: string): Promise<Defragmentation> {
  const identity = readIdentity(dataDirectory);
  const { state } = groupPaths(dataDirectory);
  if (identity === undefined || !existsSync(state))
    throw new StorageRefused(
      'io',
      `${dataDirectory} contains no state to defragment`,
      'Specify the correct directory with --data-dir.',
    );
  const directory = openDataDirectory(dataDirectory, identity.nodeId);
  const temporary = `${state}.new`;
  try {
    finishSnapshotInstall(directory);
    rmSync(temporary, { force: true });
    vacuumStateFile(state, temporary);
    const { isIntact, examples } = await recomputeStateHash(temporary);
    if (!isIntact) throw corruptProjectionError(state, examples.join(', '));
    const sizes = { bytesBefore: statSync(state).size, bytesAfter: statSync(temporary).size };
    enableWalInHeader(temporary);
    replaceStateFile(temporary, state);
    return sizes;
  } finally {
    rmSync(temporary, { force: true });
    directory.close();
  }
}
