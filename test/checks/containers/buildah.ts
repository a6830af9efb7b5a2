import assert from 'node:assert/strict';
import { type ChildProcess, spawn, spawnSync } from 'node:child_process';
import { copyFileSync, mkdirSync, readFileSync, realpathSync, writeFileSync } from 'node:fs';
import { dirname, join } from 'node:path';
import { findProgram } from '../../../ops/tools/system-tools.ts';
import { ROOT } from '../../support/project-files.ts';

/** The CA certificates that this machine trusts. Behind a proxy, npm also needs them inside the image. */
const CA_CERTIFICATES = '/etc/ssl/certs/ca-certificates.crt';
const NODE_USER = 1_000;

/** Returns the reason why images cannot be built on this machine, or false if they can. */
export function imageBuildSkipReason(): string | false {
  if (process.getuid?.() !== 0) return 'only root can build one without an engine';
  const absent = ['buildah', 'mmdebstrap'].filter((program) => findProgram(program) === null);
  return absent.length > 0 && `${absent.join(' and ')} not installed (Debian has packages with these names)`;
}

/** Builds and runs images without a container engine. All files stay in `folder`, and nothing remains mounted there. */
export function createBuildah(folder: string) {
  const environment = { ...process.env, TMPDIR: folder };
  const run = (program: string, args: readonly string[]): string => {
    const { status, stdout, stderr } = spawnSync(program, args, { cwd: ROOT, env: environment, encoding: 'utf8' });
    assert.equal(status, 0, `${program} ${args.join(' ')}\n${stdout}${stderr}`);
    return stdout.trim();
  };
  const storage = ['--root', join(folder, 'images'), '--runroot', join(folder, 'run'), '--storage-driver', 'vfs'];
  const buildah = (...args: readonly string[]): string => run('buildah', [...storage, ...args]);
  const runArgs = (container: string, variables: Readonly<Record<string, string>>, command: readonly string[]) => [
    ...[...storage, 'run', '--isolation', 'chroot', '--volume', `${join(folder, 'given')}:/given:ro`],
    ...Object.entries(variables).flatMap(([name, value]) => ['--env', `${name}=${value}`]),
    ...[container, '--', ...command],
  ];
  return {
    buildah,
    /** Builds the base image of ops/Dockerfile: a minimal system with this Node.js, npm and a `node` user. */
    makeBase(name: string): void {
      const npm = dirname(
        dirname(realpathSync(process.env.npm_execpath ?? findProgram('npm') ?? assert.fail('no npm'))),
      );
      const files = join(folder, 'base');
      mkdirSync(join(files, 'usr/local/bin'), { recursive: true });
      mkdirSync(join(files, 'usr/local/etc'));
      copyFileSync(process.execPath, join(files, 'usr/local/bin/node'));
      const registry = run('npm', ['config', 'get', 'registry']);
      writeFileSync(join(files, 'usr/local/etc/npmrc'), `registry=${registry}\ncafile=${CA_CERTIFICATES}\n`);
      const [, release = ''] = /^VERSION_CODENAME=(.*)$/m.exec(readFileSync('/etc/os-release', 'utf8')) ?? [];
      const archive = join(folder, 'base.tar');
      run('mmdebstrap', [
        ...['--quiet', '--variant=minbase', '--include=ca-certificates,libatomic1'],
        `--customize-hook=chroot "$1" useradd --uid ${NODE_USER} --create-home node`,
        `--customize-hook=copy-in ${CA_CERTIFICATES} ${dirname(CA_CERTIFICATES)}`,
        `--customize-hook=sync-in ${files} /`,
        '--customize-hook=mkdir -p "$1/usr/local/lib/node_modules"',
        `--customize-hook=cp -r '${npm}' "$1/usr/local/lib/node_modules/npm"`,
        '--customize-hook=ln -s ../lib/node_modules/npm/bin/npm-cli.js "$1/usr/local/bin/npm"',
        ...[release, archive],
      ]);
      const container = buildah('from', 'scratch');
      buildah('add', '--quiet', container, archive, '/');
      buildah('commit', '--quiet', '--rm', container, name);
    },
    /** Starts a command in a container, with the folder `given` mounted at /given. */
    start: (...args: Parameters<typeof runArgs>): ChildProcess =>
      spawn('buildah', runArgs(...args), { env: environment, stdio: ['ignore', 'pipe', 'pipe'] }),
  };
}

/** Asserts that nothing is mounted below a folder, so that deleting it cannot delete mounted data. */
export function assertNothingMounted(folder: string): void {
  const mounts = readFileSync('/proc/self/mounts', 'utf8').split('\n');
  assert.deepEqual(
    mounts.filter((line) => line.split(' ')[1]?.startsWith(folder)),
    [],
  );
}
