/**
 * npm runs this script when xcron is installed from git, in a copy of the repository in its cache. It turns the copy
 * into what `npm run package` would pack, and npm installs that. In a clone it does nothing.
 */
import { cpSync } from 'node:fs';
import { basename, dirname, join } from 'node:path';
import { PAGES } from '../../../src/cli/launch/build.mjs';
import { removeOwn } from '../remove-own.mjs';
import { ROOT } from './project-files.ts';
import { STAGE_DIR, stagePackages } from './stage.ts';

const isNpmCacheCopy = /^git-clone/.test(basename(ROOT)) && basename(dirname(ROOT)) === 'tmp';

if (isNpmCacheCopy) {
  process.exitCode = await stagePackages();
  if (process.exitCode === 0) {
    // Remove the dashboard build together with its build stamp, which only a clone needs.
    removeOwn(join(ROOT, PAGES.directory));
    cpSync(STAGE_DIR, ROOT, { recursive: true });
  }
}
