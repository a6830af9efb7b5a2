import { spawnSync } from 'node:child_process';
import { mkdirSync } from 'node:fs';
import { join } from 'node:path';
import { fileURLToPath } from 'node:url';
import { commandLine } from '../../../src/cli/launch/build.mjs';
import { strangersEnvironment } from '../stranger.ts';

const ROOT = fileURLToPath(new URL('../../..', import.meta.url));

/** Versions that people run, as commits in the history of this repository, with the newest entries that each reads. */
export const RELEASED = [
  { commit: '2226a6d', entryVersion: 7 },
  { commit: '0d77eb82', entryVersion: 8 },
  { commit: '428038b2', entryVersion: 9 },
] as const;

/** Why the released versions cannot be had from this clone. Undefined if they can. */
export const historyIsMissing = (): string | undefined =>
  RELEASED.every(({ commit }) => run('git', ['cat-file', '-e', `${commit}^{commit}`], ROOT).isDone)
    ? undefined
    : 'the history of this clone ends before the released versions: run "git fetch --unshallow"';

/** Puts a version into an empty folder, with the packages of its time. Returns its command line. */
export function checkOut(commit: string, folder: string): string {
  mkdirSync(folder);
  const packed = join(folder, 'sources.tar');
  const npm = ['ci', '--omit=dev', '--omit=optional', '--ignore-scripts', '--engine-strict=false'];
  for (const [program, args, directory] of [
    ['git', ['archive', '--output', packed, commit], ROOT],
    ['tar', ['-xf', packed], folder],
    ['npm', [...npm, '--no-audit', '--no-fund', '--prefer-offline'], folder],
  ] as const) {
    const { isDone, said } = run(program, args, directory);
    if (!isDone) throw new Error(`${program} ${args[0]}: ${said}`);
  }
  return commandLine(folder);
}

function run(program: string, args: readonly string[], cwd: string) {
  const { status, error, output } = spawnSync(program, args, { cwd, env: strangersEnvironment(), encoding: 'utf8' });
  return { isDone: status === 0, said: error?.message ?? output.join('') };
}
