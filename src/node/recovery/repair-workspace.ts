import { existsSync, mkdirSync, renameSync, rmSync } from 'node:fs';
import { join } from 'node:path';
import { type Clock, sleep, waitForNextTurn } from '../../lib/base/clock.ts';
import type { SnapshotMetadata } from '../../raft/messages.ts';
import type { LogIndex } from '../../raft/types.ts';
import { isCorruptionError, type LogStore } from '../../store/log/log-store.ts';
import { copySparseFile } from '../../store/sparse-file.ts';
import type { Projection } from '../../store/state/projection.ts';
import { enableWalInHeader } from '../../store/state/projection-copy.ts';
import {
  findRebuildSource,
  type LostTasks,
  quarantineStateFile,
  readLostTasks,
  recordLostTasks,
  snapshotPath,
} from '../../store/state/projection-repair.ts';
import { openProjection } from '../../store/state/sqlite-projection.ts';
import { type GroupPaths, groupPaths } from '../../store/store-layout.ts';
import { withTempDir } from '../../store/temp-dir.ts';
import type { Replica } from '../replication/replica.ts';
import { STATE_REPAIR_POLL_INTERVAL_MS } from './limits.ts';
import { replayLog } from './replay-log.ts';

/** Rebuilds a corrupt state while the node keeps running. */
export interface StateRepairer {
  /** Runs `work` with a new work directory, which is removed afterwards. */
  withWorkspace(replica: RepairedReplica, work: (workspace: RepairWorkspace) => Promise<void>): Promise<void>;
  lostTasks(): LostTasks;
}

type RepairedReplica = Pick<Replica, 'appliedIndex' | 'core' | 'pauseApplyingWhile'>;

/** The disk operations of one repair. One of the first three provides the base state. */
interface RepairWorkspace {
  /** Resolves to the error if the snapshot is corrupt too. */
  restoreSnapshot(): Promise<Error | null>;
  salvage(): Promise<void>;
  /** `download` resolves to null if it is cancelled. */
  fetch(download: (paths: GroupPaths, fromIndex: LogIndex) => Promise<SnapshotMetadata | null>): Promise<void>;
  replay(signal: AbortSignal): Promise<void>;
  install(signal: AbortSignal): Promise<void>;
}

interface StateRepairerOptions {
  readonly dataDirectory: string;
  readonly log: LogStore;
  readonly projection: Projection;
  readonly clock: Clock;
}

/**
 * Repairs a corrupt state by rebuilding it, never by patching. A new state is built next to it from the last snapshot
 * and the log while the node keeps working. Once the new state has caught up, applying pauses briefly, and the new
 * state replaces the old at exactly the same entry. This removes all corruption, whether in the file, a row, an index
 * or a page.
 *
 * If the last snapshot is corrupt too, a single node salvages what is intact in either. A cluster member fetches an
 * intact state from a peer. That state may be ahead of this node's applied index, and replaces the old one as a Raft
 * snapshot would.
 */
export function createStateRepairer(options: StateRepairerOptions): StateRepairer {
  const { dataDirectory } = options;
  return {
    withWorkspace: (replica, work) =>
      withTempDir(groupPaths(dataDirectory).repairDirPrefix, async (workDir) => {
        const { workspace, close } = openWorkspace(options, replica, workDir);
        await work(workspace).finally(close);
      }),
    lostTasks: () => readLostTasks(dataDirectory),
  };
}

function openWorkspace(
  { dataDirectory, log, projection, clock }: StateRepairerOptions,
  replica: RepairedReplica,
  workDir: string,
) {
  const paths = groupPaths(workDir);
  // A copy of the corrupt state is retained if tasks were lost, because an operator may still recover them from it.
  const corruptCopy = join(workDir, 'damaged.db');
  let opened: ReturnType<typeof openProjection> | undefined;
  const openRebuilt = () => (opened ??= openProjection({ directory: workDir, clock }));
  const catchUp = async (signal: AbortSignal): Promise<void> =>
    replayLog(log, await openRebuilt(), replica.appliedIndex, () => signal.throwIfAborted());
  mkdirSync(paths.directory);

  const workspace: RepairWorkspace = {
    async restoreSnapshot() {
      try {
        const source = await findRebuildSource(dataDirectory, log.base.index);
        if (source !== null) await copySparseFile(source, paths.state);
        return null;
      } catch (error) {
        if (!isCorruptionError(error)) throw error;
        return error;
      }
    },
    async salvage() {
      await projection.copyTo(corruptCopy, 'unverified');
      const { salvageState } = await import('./salvage/salvage-state.ts');
      const lost = await salvageState(workDir, log, [snapshotPath(dataDirectory), corruptCopy], clock);
      recordLostTasks(dataDirectory, lost);
      if (lost.length === 0) rmSync(corruptCopy);
    },
    async fetch(download) {
      if ((await download(paths, log.base.index)) === null) return;
      enableWalInHeader(paths.partial);
      renameSync(paths.partial, paths.state);
    },
    async replay(signal) {
      const rebuilt = await openRebuilt();
      while (!canResumeAt(replica, rebuilt.appliedIndex)) {
        signal.throwIfAborted();
        await sleep(clock, STATE_REPAIR_POLL_INTERVAL_MS);
      }
      rebuilt.attachLog(log);
      await catchUp(signal);
    },
    async install(signal) {
      const rebuilt = await openRebuilt();
      await replica.pauseApplyingWhile(async () => {
        // A leader can apply an entry that its followers have persisted shortly before it is in the leader's own log.
        while (log.lastIndex < replica.appliedIndex) await waitForNextTurn(clock);
        await catchUp(signal);
        // Unlike `close`, `flush` reports an error if the state could not be written.
        await rebuilt.flush();
        await rebuilt.close();
        if (existsSync(corruptCopy)) quarantineStateFile(groupPaths(dataDirectory).state, corruptCopy);
        await projection.replaceWith(paths.state);
        return projection.appliedIndex;
      });
    },
  };
  // If opening failed, the step that opened it has reported that.
  const close = async (): Promise<void> => (await opened?.catch(() => undefined))?.close({ flush: false });
  return { workspace, close };
}

/**
 * Whether this node may continue with a state at `index`. An index beyond the applied one must be known to be
 * committed. On a leader it must also precede the current term, because a leader decides based on what it has applied
 * itself. Otherwise the node must transfer leadership first.
 */
function canResumeAt({ appliedIndex, core }: RepairedReplica, index: LogIndex): boolean {
  if (index <= appliedIndex) return true;
  return index <= core.reportedCommitIndex && (core.leading === null || core.leading.termStartIndex > index);
}
