import { existsSync, readdirSync } from 'node:fs';
import { resolve } from 'node:path';
import Database from 'better-sqlite3';
import { ok, type Result, refused } from '../../lib/base/result.ts';
import type { Configuration, Incarnation, InstanceId, NodeId } from '../../raft/types.ts';
import type { StateMeta } from '../../tasks/entities.ts';
import { closing } from '../closing.ts';
import { generateRandomId, type NodeIdentity, toSingleNodeIdentity, writeIdentity } from '../data-directory.ts';
import { makeDirectoryDurably, syncDirectory } from '../durable-file.ts';
import { lockDirectory } from '../exclusive-lock.ts';
import { openGuardFile } from '../log/guard-file.ts';
import { baseToLogTail, EMPTY_LOG_BASE, snapshotToLogBase } from '../log/log-rows.ts';
import { createLogFile } from '../log/sqlite-log-file.ts';
import { readSnapshotMetadata } from '../snapshots/snapshot-reader.ts';
import { copySparseFile } from '../sparse-file.ts';
import { enableWalInHeader } from '../state/projection-copy.ts';
import { readStateFileMetadata } from '../state/projection-file.ts';
import { formatHash, hashRow, sumHashes } from '../state/rows/entity-hash.ts';
import { decodeMeta, encodeMeta } from '../state/rows/rows.ts';
import { STORE_FORMAT_VERSION } from '../store-format.ts';
import { groupPaths } from '../store-layout.ts';
import { type BackupRecord, removeBackupRecord, verifyBackup } from './backup-file.ts';

interface RestoreResult {
  readonly backup: BackupRecord;
  readonly identity: NodeIdentity;
  /**
   * The names of the tokens in the backup. These tokens are valid again, even if they were revoked after the backup.
   */
  readonly tokens: readonly string[];
}

export interface RestoreOptions {
  /** The new cluster sends no callbacks until an operator resumes it. */
  readonly isPaused?: boolean;
  /** The time of the restore. Absent if nothing has run since the backup. */
  readonly lostRunsUntilMs?: number | undefined;
  /** The backups among which xcron has selected this one. */
  readonly candidates?: readonly { readonly clusterId: string; readonly madeAtMs: number }[] | undefined;
}

/**
 * Implements `xcron store restore`: turns an empty directory into the only voter of a new cluster that starts with the
 * state of a backup. The instance id and cluster id are new, so that old members do not mistake the node for the old
 * one. An interrupted restore leaves the directory marked as incomplete, and no node starts in it. Throws
 * `StorageRefused` if the backup is corrupt.
 */
export async function restoreStore(
  file: string,
  directory: string,
  nodeId: NodeId,
  { isPaused, lostRunsUntilMs, candidates = [] }: RestoreOptions = {},
): Promise<Result<RestoreResult, string>> {
  if (!existsSync(file)) return refused(`${file} does not exist`);
  if (existsSync(directory) && readdirSync(directory).length > 0)
    return refused(`${resolve(directory)} is not empty: a backup is restored into an empty directory only`);
  const backup = await verifyBackup(file);
  const { meta } = readSnapshotMetadata(file);
  const { restored } = meta;
  if (candidates.some(({ clusterId, madeAtMs }) => clusterId === restored?.fromClusterId && madeAtMs > restored.atMs))
    return refused(
      `this backup comes from a copy of cluster ${restored?.fromClusterId} that ran beside it, such as the test of a restore. Pass the full URL or path of the backup to restore`,
    );
  const changes: Partial<StateMeta> = {
    ...(isPaused && { schedulingPaused: true }),
    ...(lostRunsUntilMs !== undefined && { restored: { atMs: lostRunsUntilMs, fromClusterId: backup.clusterId } }),
  };
  makeDirectoryDurably(directory);
  using _lock = lockDirectory(directory);
  const identity = await populateDirectory(directory, nodeId, file, backup, meta, changes);
  return ok({ backup, identity, tokens: Object.keys(meta.tokens ?? {}) });
}

async function populateDirectory(
  directory: string,
  nodeId: NodeId,
  file: string,
  backup: BackupRecord,
  meta: StateMeta,
  changes: Partial<StateMeta>,
): Promise<NodeIdentity> {
  const paths = groupPaths(directory);
  // Claims in the state identify their sender by node and incarnation. The new incarnation is higher than all old ones,
  // so old claims have no owner and the first start reclaims them.
  const incarnations = Object.values(meta.nodes).map(({ incarnation }) => incarnation);
  const identity = toSingleNodeIdentity({
    clusterId: backup.clusterId,
    nodeId,
    instance: generateRandomId() as InstanceId,
    incarnation: Math.max(0, ...incarnations) as Incarnation,
  });
  // An older version would drop `restored`, and send the runs again.
  const format = changes.restored === undefined ? backup.format : STORE_FORMAT_VERSION;
  writeIdentity(directory, { format, ...identity, logCreated: false, restoring: true });

  makeDirectoryDurably(paths.directory);
  await copySparseFile(file, paths.state);
  if (Object.keys(changes).length > 0) changeMeta(paths.state, changes);
  const configuration: Configuration = {
    members: [{ nodeId, instance: identity.instance, kind: 'voter' }],
    ...(backup.configuration?.featureLevel === undefined ? {} : { featureLevel: backup.configuration.featureLevel }),
  };
  const { index, term } = backup;
  removeBackupRecord(paths.state, { index, term, configuration });
  enableWalInHeader(paths.state);
  // Even the log of an empty state must begin with a configuration.
  const base = index === 0 ? { ...EMPTY_LOG_BASE, configuration } : snapshotToLogBase({ index, term, configuration });
  const hardState = { term, votedFor: null };
  openGuardFile(paths.guard, { ...hardState, lastIndex: index, checksum: baseToLogTail(base).checksum }).close();
  createLogFile(paths.log, { instance: identity.instance, hardState, base });
  syncDirectory(paths.directory);
  writeIdentity(directory, { format, ...identity, logCreated: true });
  return identity;
}

function changeMeta(file: string, changes: Partial<StateMeta>): void {
  using database = closing(new Database(file, { fileMustExist: true }));
  const state = readStateFileMetadata(database, file);
  const meta = encodeMeta({ ...decodeMeta(state.meta), ...changes });
  const hash = sumHashes(state.hash - hashRow('meta', '', state.meta), hashRow('meta', '', meta));
  // `writeStateFileMetadata` would also mark the derived tables as valid, although an older backup may lack them.
  const update = database.prepare('UPDATE meta SET value = ? WHERE name = ?');
  database.transaction(() => {
    update.run(meta, 'state');
    update.run(formatHash(hash), 'state_hash');
  })();
}
