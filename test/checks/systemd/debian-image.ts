import assert from 'node:assert/strict';
import { spawnSync } from 'node:child_process';
import { copyFileSync, mkdirSync, readdirSync, symlinkSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { findProgram } from '../../../ops/tools/system-tools.ts';
import { ROOT } from '../../support/project-files.ts';

export interface DebianImage {
  readonly kernel: string;
  readonly disk: string;
}

export const QEMU = 'qemu-system-x86_64';
/** The cloud kernel has NVMe and ext4 built in, so it boots without an initial RAM disk. */
const PACKAGES = 'systemd,systemd-sysv,libstdc++6,libatomic1,linux-image-cloud-amd64';

/** Runs each line from the first serial port as a script in base64, and returns its exit code and output. */
const SHELL_SCRIPT = `stty raw -echo
echo booted
while read -r script; do
  bash -euc "$(echo "$script" | base64 -d)" < /dev/null > /run/test-output 2>&1
  echo "$? $(base64 -w0 /run/test-output)"
done`;
const SHELL_UNIT = `[Service]
Type=idle
ExecStart=bash /usr/local/bin/test-shell
TTYPath=/dev/ttyS0
StandardInput=tty
`;

export function imageSkipReason(): string | false {
  if (process.platform !== 'linux' || process.arch !== 'x64')
    return 'the machine gets this Node, so it needs Linux on x64';
  if (process.getuid?.() !== 0) return 'only root can run debootstrap';
  const absent = ['debootstrap', 'mke2fs', QEMU].filter((program) => findProgram(program) === null);
  return absent.length > 0 && `${absent.join(' and ')} not installed (Debian: debootstrap, e2fsprogs, qemu-system-x86)`;
}

function run(program: string, ...args: readonly string[]): void {
  const { status, stdout, stderr } = spawnSync(findProgram(program) ?? program, args, { cwd: ROOT, encoding: 'utf8' });
  assert.equal(status, 0, `${program} ${args.join(' ')}\n${stdout}${stderr}`);
}

/**
 * Builds a minimal Debian with systemd and this Node in `folder`. The machine has no network, so `unpackCommands` run
 * here, with `/opt` in the image. TEST_DEBIAN_ROOT names the result of an earlier debootstrap, which is copied instead.
 */
export function buildDebianImage(folder: string, unpackCommands: string): DebianImage {
  const root = join(folder, 'root');
  const { TEST_DEBIAN_ROOT: earlierRoot } = process.env;
  // Its own mount namespace keeps an interrupted debootstrap from leaving /proc mounted in the folder.
  if (earlierRoot === undefined)
    run('unshare', '--mount', 'debootstrap', '--variant=minbase', `--include=${PACKAGES}`, 'bookworm', root);
  else run('cp', '-a', `${earlierRoot}/.`, root);
  copyFileSync(process.execPath, join(root, 'usr/local/bin/node'));
  run('bash', '-euc', unpackCommands.replaceAll('/opt/', `${root}/opt/`));

  const units = join(root, 'etc/systemd/system');
  writeFileSync(join(root, 'usr/local/bin/test-shell'), SHELL_SCRIPT);
  writeFileSync(join(units, 'test-shell.service'), SHELL_UNIT);
  mkdirSync(join(units, 'multi-user.target.wants'), { recursive: true });
  symlinkSync('../test-shell.service', join(units, 'multi-user.target.wants/test-shell.service'));

  const disk = join(folder, 'disk.img');
  run('mke2fs', '-q', '-t', 'ext4', '-d', root, disk, '4G');
  const kernel = readdirSync(join(root, 'boot')).find((name) => name.startsWith('vmlinuz-'));
  return { disk, kernel: join(root, 'boot', kernel ?? assert.fail('the image has no kernel')) };
}
