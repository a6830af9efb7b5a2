import { spawnSync } from 'node:child_process';
import { existsSync, mkdirSync, mkdtempSync, readdirSync, renameSync } from 'node:fs';
import { join } from 'node:path';
import { removeOwn } from '../../ops/tools/remove-own.mjs';

const CACHE = join(import.meta.dirname, '..', '..', 'node_modules', '.cache');
const CACHED_PROMTOOL = join(CACHE, 'promtool');

const run = (command: string, args: readonly string[], cwd?: string) =>
  spawnSync(command, args, { cwd, encoding: 'utf8', env: { ...process.env, DEBIAN_FRONTEND: 'noninteractive' } });

/**
 * Returns the path of promtool, Prometheus's configuration checker. If it is not installed, it is extracted from
 * Debian's package. The package is only unpacked, because installing it would start Prometheus.
 */
export function findPromtool(): string {
  if (run('promtool', ['--version']).status === 0) return 'promtool';
  if (existsSync(CACHED_PROMTOOL)) return CACHED_PROMTOOL;
  mkdirSync(CACHE, { recursive: true });
  const folder = mkdtempSync(join(CACHE, 'unpacking-'));
  try {
    const download = () => run('apt-get', ['-q', 'download', 'prometheus'], folder);
    let downloaded = download();
    // A new container has no package lists yet.
    if (downloaded.status !== 0 && run('apt-get', ['-q', 'update']).status === 0) downloaded = download();
    const file = readdirSync(folder).find((name) => name.endsWith('.deb'));
    if (file === undefined || run('dpkg-deb', ['--extract', file, '.'], folder).status !== 0) {
      throw new Error(
        `promtool is needed to check ops/prometheus: install Prometheus, whose package has it, and try again. ${downloaded.stderr ?? 'There is no apt-get here.'}`,
      );
    }
    renameSync(join(folder, 'usr', 'bin', 'promtool'), CACHED_PROMTOOL);
    return CACHED_PROMTOOL;
  } finally {
    removeOwn(folder);
  }
}
