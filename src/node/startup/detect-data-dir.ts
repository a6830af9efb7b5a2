import { existsSync } from 'node:fs';
import { writeFileDurably } from '../../store/durable-file.ts';
import { groupPaths, identityPaths, legacyLogPath, migratedTasksPath } from '../../store/store-layout.ts';

export { makeDirectoryDurably } from '../../store/durable-file.ts';

/** Whether a node has ever been started in this directory. Imports no heavy modules. */
export const hasNodeData = (directory: string): boolean =>
  [...identityPaths(directory), groupPaths(directory).log].some((file) => existsSync(file));

/** Whether this directory contains a legacy log file of the original xcron. */
export const hasLegacyData = (directory: string): boolean => existsSync(legacyLogPath(directory));

/**
 * Marks a directory with legacy data for migration. Call this before creating a node in it. A directory that already
 * has a node is not marked: that node predates migration, its owner may have recreated the tasks since, and each task
 * would then be called twice.
 */
export function markLegacyMigrationPending(directory: string): void {
  const path = migratedTasksPath(directory);
  if (hasLegacyData(directory) && !hasNodeData(directory) && !existsSync(path)) writeFileDurably(path, '{}\n');
}
