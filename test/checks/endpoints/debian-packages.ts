/** Unpacks Debian's packages into a directory. Nothing is installed, so no service is started or enabled. */
import assert from 'node:assert/strict';
import { execFile } from 'node:child_process';
import { globSync } from 'node:fs';
import { delimiter, join } from 'node:path';
import { promisify } from 'node:util';

export interface UnpackedPackages {
  /** The directory that stands for `/`. */
  readonly root: string;
  /** The environment in which the programs find their libraries. */
  readonly env: NodeJS.ProcessEnv;
  /** Returns the path of a file whose name depends on the version or the architecture. */
  find(pattern: string): string;
}

async function run(cwd: string, program: string, ...args: readonly string[]): Promise<string> {
  const { stdout } = await promisify(execFile)(program, args, { cwd, env: { ...process.env, LC_ALL: 'C' } });
  return stdout;
}

/** The names of PHP's packages contain its version, such as `php8.2`. */
async function findPhpPackage(root: string): Promise<string> {
  const dependencies = await run(root, 'apt-cache', 'depends', 'libapache2-mod-php');
  const name = /libapache2-mod-(php[\d.]+)/.exec(dependencies)?.[1];
  assert.ok(name !== undefined, 'apt does not know libapache2-mod-php: run "apt-get update"');
  return name;
}

/** Adds the dependencies that this machine lacks. */
async function addDependencies(root: string, names: readonly string[]): Promise<ReadonlySet<string>> {
  const plan = await run(root, 'apt-get', 'install', '--simulate', '--no-install-recommends', ...names);
  const missing = [...plan.matchAll(/^Inst (\S+)/gm)].map(([, name = '']) => name);
  return new Set([...names, ...missing]);
}

/** Unpacks Apache, PHP, MariaDB and WordPress. */
export async function unpackPackages(root: string): Promise<UnpackedPackages> {
  const php = await findPhpPackage(root);
  const servers = await addDependencies(root, [
    ...['apache2-bin', `libapache2-mod-${php}`, `${php}-common`, `${php}-mysql`],
    ...['mariadb-server-core', 'mariadb-client-core'],
  ]);
  // WordPress's other dependencies serve its editor and its media library.
  await run(root, 'apt-get', 'download', 'wordpress', ...servers);
  for (const archive of globSync('*.deb', { cwd: root })) await run(root, 'dpkg-deb', '--extract', archive, '.');
  const libraries = globSync(join(root, '{usr/lib,lib}/*-linux-*'));
  return {
    root,
    env: { PATH: process.env.PATH, LD_LIBRARY_PATH: libraries.join(delimiter) },
    find(pattern) {
      const [path] = globSync(join(root, pattern));
      assert.ok(path !== undefined, `no package contains ${pattern}`);
      return path;
    },
  };
}
