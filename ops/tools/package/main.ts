/** `npm run package` builds the published tarballs: dist/xcron-VERSION.tgz and dist/xcron-client-VERSION.tgz. */
import type { SpawnOptions } from 'node:child_process';
import { globSync, rmSync } from 'node:fs';
import { basename, join } from 'node:path';
import { runChild } from '../../../src/cli/launch/child.mjs';
import { ROOT, readJson } from './project-files.ts';
import { getTarballNames, type ProjectManifest } from './published-manifest.ts';
import { CLIENT_STAGE_DIR, STAGE_DIR, stagePackages } from './stage.ts';

const DIST = join(ROOT, 'dist');

for (const old of globSync('*.tgz', { cwd: DIST })) rmSync(join(DIST, old));
process.exitCode = (await stagePackages()) || (await npmPack(CLIENT_STAGE_DIR)) || (await npmPack(STAGE_DIR));
if (process.exitCode === 0) {
  const { full, client } = getTarballNames((readJson('package.json') as ProjectManifest).version);
  // Scripts read the path of the full package from stdout, so everything else goes to stderr.
  console.error(join('dist', client));
  console.log(join('dist', full));
}

function npmPack(directory: string): Promise<number> {
  const args = ['pack', '--silent', '--ignore-scripts', '--pack-destination', DIST];
  const npmCli = process.env.npm_execpath;
  const isNpm = npmCli !== undefined && basename(npmCli) === 'npm-cli.js';
  const options: SpawnOptions = { cwd: directory, stdio: ['ignore', 'ignore', 2] };
  return isNpm
    ? runChild(process.execPath, [npmCli, ...args], options)
    : runChild('npm', args, { ...options, shell: process.platform === 'win32' });
}
