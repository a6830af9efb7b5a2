import { spawnSync } from 'node:child_process';
import { accessSync, constants, existsSync, writeFileSync } from 'node:fs';
import { delimiter, join, resolve } from 'node:path';

const CACHE = join(import.meta.dirname, '..', '..', 'node_modules', '.cache', 'conda-tools');
const INSTALL_TIMEOUT_MS = 600_000;

/**
 * Returns the path of `command`, from PATH or else from conda-forge's `packageName`, which micromamba installs once.
 * Returns null if neither the command nor micromamba is on PATH. Throws if the installation fails.
 */
export function findCondaTool(command: string, packageName: string): string | null {
  return findOnPath(command) ?? installCondaTool(command, packageName);
}

/** Like `findCondaTool`, but ignores PATH. The package can have a version, as in `NAME=VERSION`. */
export function installCondaTool(command: string, packageName: string): string | null {
  const prefix = join(CACHE, packageName.replace('=', '-'));
  const installed = join(prefix, 'bin', command);
  // An interrupted installation leaves no marker, so the next call repeats it.
  const marker = join(prefix, '.installed');
  if (existsSync(marker)) return installed;
  const micromamba = findOnPath('micromamba');
  if (micromamba === null) return null;
  const { status, stdout, stderr, error } = spawnSync(
    micromamba,
    ['create', '--yes', '--quiet', '--prefix', prefix, '--override-channels', '--channel', 'conda-forge', packageName],
    { encoding: 'utf8', timeout: INSTALL_TIMEOUT_MS },
  );
  if (status !== 0 || !isExecutable(installed))
    throw new Error(`micromamba did not install ${command} from ${packageName}: ${error?.message ?? stdout + stderr}`);
  writeFileSync(marker, '');
  return installed;
}

function findOnPath(command: string): string | null {
  const directories = (process.env.PATH ?? '').split(delimiter).filter((directory) => directory !== '');
  return directories.map((directory) => resolve(directory, command)).find(isExecutable) ?? null;
}

function isExecutable(path: string): boolean {
  try {
    accessSync(path, constants.X_OK);
    return true;
  } catch {
    return false;
  }
}
