import { existsSync } from 'node:fs';
import { writeFileDurably } from '../store/durable-file.ts';
import { groupPaths, identityPaths, legacyLogPath, migratedTasksPath } from '../store/store-layout.ts';

/** Whether a node has ever been started in this directory. This loads no heavy module. */
export const holdsNode = (directory: string): boolean =>
  [...identityPaths(directory), groupPaths(directory).log].some((file) => existsSync(file));

/** Whether the original xcron has left its log in this directory. */
export const holdsOriginal = (directory: string): boolean => existsSync(legacyLogPath(directory));

/**
 * Call this before a node is created in this directory. If it takes the place of the original xcron, it is to take over
 * the tasks. A node that was here before could not do that yet. By now its owner may have created the tasks anew, and
 * then each would be called twice.
 */
export function expectOriginal(directory: string): void {
  const path = migratedTasksPath(directory);
  if (holdsOriginal(directory) && !holdsNode(directory) && !existsSync(path)) writeFileDurably(path, '{}\n');
}
