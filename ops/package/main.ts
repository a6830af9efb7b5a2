/** `npm run package` builds dist/xcron-VERSION.tgz, the tarball that is published. */
import type { SpawnOptions } from 'node:child_process';
import { globSync, rmSync } from 'node:fs';
import { basename, join } from 'node:path';
import { runChild } from '../../src/cli/launch/child.mjs';
import type { ProjectManifest } from './published-manifest.ts';
import { ROOT, readJson, STAGE_DIR, stagePackage } from './stage.ts';

const DIST = join(ROOT, 'dist');

for (const old of globSync('*.tgz', { cwd: DIST })) rmSync(join(DIST, old));
// Progress goes to stderr. The last line on stdout is the path of the package, for scripts.
process.exitCode = (await stagePackage()) || (await npmPack());

async function npmPack(): Promise<number> {
  const args = ['pack', '--silent', '--ignore-scripts', '--pack-destination', DIST];
  const npmCli = process.env.npm_execpath;
  const isNpm = npmCli !== undefined && basename(npmCli) === 'npm-cli.js';
  const options: SpawnOptions = { cwd: STAGE_DIR, stdio: ['ignore', 2, 2] };
  const code = isNpm
    ? await runChild(process.execPath, [npmCli, ...args], options)
    : await runChild('npm', args, { ...options, shell: process.platform === 'win32' });
  if (code === 0) {
    const { name, version } = readJson('package.json') as ProjectManifest;
    console.log(join('dist', `${name}-${version}.tgz`));
  }
  return code;
}
