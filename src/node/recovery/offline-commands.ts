/**
 * Offline maintenance of the data directory of a stopped node. Other modules access the store only through this one.
 */

export { describeLogCorruption } from '../../store/log/log-inspection.ts';
export type { StorageRefused } from '../../store/log/log-store.ts';
export { verifyBackup } from '../../store/repair/backup-file.ts';
export { type ForceNewClusterResult, forceNewCluster } from '../../store/repair/force-new-cluster.ts';
export { checkStore, type StoreCorruption, type StoreReport } from '../../store/repair/store-check.ts';
export { type RestoreOptions, restoreStore } from '../../store/repair/store-restore.ts';
export { type FeasibleTruncationPlan, truncateStore } from '../../store/repair/store-truncate.ts';
export type { TruncationPlan } from '../../store/repair/truncation-plan.ts';
export { detectSqliteVersion } from '../../store/sqlite-support.ts';
export { createTempDir, withTempDir } from '../../store/temp-dir.ts';
export { defragmentState } from './defragment.ts';
export { backupStore } from './offline-backup.ts';
export { rebuildState } from './rebuild-state.ts';
export { type VerifyReport, verifyState } from './verify-state.ts';
