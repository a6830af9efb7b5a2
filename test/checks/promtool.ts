import { spawnSync } from 'node:child_process';
import { existsSync, mkdirSync, mkdtempSync, readdirSync, renameSync } from 'node:fs';
import { join } from 'node:path';
import { removeOwn } from '../../ops/tools/remove-own.mjs';

const CACHE = join(import.meta.dirname, '..', '..', 'node_modules', '.cache');

const run = (command: string, args: readonly string[], cwd?: string) =>
  spawnSync(command, args, { cwd, encoding: 'utf8', env: { ...process.env, DEBIAN_FRONTEND: 'noninteractive' } });

/** Returns the path of promtool, Prometheus's configuration checker. */
export const findPromtool = (): string => findPrometheusProgram('promtool');

/**
 * Returns the path of a program of Prometheus. If it is not installed, it is extracted from Debian's package. The package
 * is only unpacked, because installing it would start Prometheus.
 */
export function findPrometheusProgram(name: 'prometheus' | 'promtool'): string {
  if (run(name, ['--version']).status === 0) return name;
  const cached = join(CACHE, name);
  if (existsSync(cached)) return cached;
  mkdirSync(CACHE, { recursive: true });
  const folder = mkdtempSync(join(CACHE, 'unpacking-'));
  try {
    const download = () => run('apt-get', ['-q', 'download', 'prometheus'], folder);
    let downloaded = download();
    // A new container has no package lists yet.
    if (downloaded.status !== 0 && run('apt-get', ['-q', 'update']).status === 0) downloaded = download();
    const file = readdirSync(folder).find((entry) => entry.endsWith('.deb'));
    if (file === undefined || run('dpkg-deb', ['--extract', file, '.'], folder).status !== 0) {
      throw new Error(
        `${name} is needed to check ops/prometheus: install Prometheus, whose package has it, and try again. ${downloaded.stderr ?? 'There is no apt-get here.'}`,
      );
    }
    renameSync(join(folder, 'usr', 'bin', name), cached);
    return cached;
  } finally {
    removeOwn(folder);
  }
}
