import assert from 'node:assert/strict';
import { spawnSync } from 'node:child_process';
import { join } from 'node:path';
import { ROOT, readJson } from '../../ops/tools/package/project-files.ts';
import { getTarballNames, type ProjectManifest } from '../../ops/tools/package/published-manifest.ts';

export const BUILD_COMMAND = 'npm run package';

/**
 * Returns the path of the full package's tarball. It builds the package, unless this process or the one that started it
 * has done so: `npm run verify` builds it once for all checks.
 */
export function ensurePackage(): string {
  if (process.env.TEST_PACKAGE === undefined) {
    const { status, stderr } = spawnSync(BUILD_COMMAND, { cwd: ROOT, encoding: 'utf8', shell: true });
    assert.equal(status, 0, stderr);
    const { version } = readJson('package.json') as ProjectManifest;
    process.env.TEST_PACKAGE = join(ROOT, 'dist', getTarballNames(version).full);
  }
  return process.env.TEST_PACKAGE;
}
