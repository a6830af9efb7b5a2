import { existsSync, readFileSync } from 'node:fs';
import { checkStore } from '../../../src/store/repair/store-check.ts';
import { verifyStateFile } from '../../../src/store/state/projection-verify.ts';
import { groupPaths, identityPaths } from '../../../src/store/store-layout.ts';

/** Lists the corruption that remains in the data directory of a stopped node. */
export function findRemainingCorruption(directory: string): readonly string[] {
  const report = checkStore(directory);
  const { snapshot } = groupPaths(directory);
  const [identity, copy] = identityPaths(directory).map((path) => readFileSync(path, 'utf8'));
  return [
    ...(report.kind === 'whole' ? [] : [`xcron store check: ${JSON.stringify(report)}`]),
    ...(isSnapshotIntact(snapshot) ? [] : ['the last copy of the state is damaged']),
    ...(identity === copy ? [] : ['the identity differs from its copy']),
  ];
}

function isSnapshotIntact(snapshot: string): boolean {
  try {
    return !existsSync(snapshot) || verifyStateFile(snapshot).isIntact;
  } catch {
    return false;
  }
}
