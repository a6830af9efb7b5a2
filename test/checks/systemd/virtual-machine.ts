import assert from 'node:assert/strict';
import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { readFileSync } from 'node:fs';
import { createInterface } from 'node:readline';
import { type DebianImage, QEMU } from './debian-image.ts';

export interface VirtualMachine {
  /** Runs a script as root, and resolves to its output. Rejects if a command fails. */
  run(script: string): Promise<string>;
  /** Repeats a shell condition until it holds. */
  waitUntil(condition: string): Promise<void>;
  /** Resolves after the next boot. */
  reboot(): Promise<void>;
  stop(): Promise<void>;
}

/** Emulation is slow, so these limits only end a check that hangs. */
export const WAIT_TIMEOUT_S = 600;
const RESPONSE_TIMEOUT_MS = 2 * WAIT_TIMEOUT_S * 1_000;
/** With random addresses, QEMU would translate a program again at each start. */
const SPEED_OPTIONS = 'norandmaps nokaslr mitigations=off apparmor=0 audit=0 quiet systemd.show_status=no';
const MASKED_UNITS = [
  'dbus.socket',
  'dbus.service',
  'systemd-logind.service',
  'modprobe@.service',
  'systemd-modules-load.service',
  'kmod-static-nodes.service',
  'dev-hugepages.mount',
  'sys-kernel-config.mount',
  'sys-kernel-debug.mount',
  'sys-kernel-tracing.mount',
  'sys-fs-fuse-connections.mount',
  'getty.target',
  'timers.target',
  'systemd-udevd.service',
  'systemd-udev-trigger.service',
  'e2scrub_reap.service',
];

/** Boots the image with one CPU, no swap and no network. It needs no hardware acceleration. */
export async function bootVirtualMachine({ kernel, disk }: DebianImage): Promise<VirtualMachine> {
  const consoleFile = `${disk}.console`;
  const masks = MASKED_UNITS.map((unit) => `systemd.mask=${unit}`).join(' ');
  const qemu = spawn(
    QEMU,
    [
      ...['-nodefaults', '-display', 'none', '-m', '768', '-kernel', kernel],
      ...['-append', `root=/dev/nvme0n1 rootwait rw console=ttyS1 ${SPEED_OPTIONS} ${masks}`],
      ...['-drive', `file=${disk},format=raw,if=none,id=disk,cache=unsafe`, '-device', 'nvme,drive=disk,serial=disk'],
      ...['-serial', 'stdio', '-serial', `file:${consoleFile}`],
    ],
    { stdio: ['pipe', 'pipe', 'inherit'] },
  );
  const exited = once(qemu, 'exit');
  const lines = createInterface({ input: qemu.stdout })[Symbol.asyncIterator]();
  const readLine = async (): Promise<string> => {
    const timer = setTimeout(() => qemu.kill(), RESPONSE_TIMEOUT_MS);
    const { value } = await lines.next();
    clearTimeout(timer);
    return value ?? assert.fail(`the machine does not respond:\n${readFileSync(consoleFile, 'utf8').slice(-4_000)}`);
  };
  const send = (script: string): boolean => qemu.stdin.write(`${Buffer.from(script).toString('base64')}\n`);
  const execute = async (script: string): Promise<{ readonly code: string; readonly output: string }> => {
    send(script);
    const [code = '', encoded = ''] = (await readLine()).split(' ');
    return { code, output: Buffer.from(encoded, 'base64').toString().trim() };
  };
  const run = async (script: string): Promise<string> => {
    const { code, output } = await execute(script);
    if (code === '0') return output;
    const journal = await execute('journalctl --lines 40');
    return assert.fail(`exit ${code} from:\n${script}\n${output}\n${journal.output}`);
  };
  const waitForBoot = async (): Promise<void> => {
    for (;;) if ((await readLine()).endsWith('booted')) return;
  };
  await waitForBoot();
  return {
    run,
    async waitUntil(condition) {
      await run(`until ${condition}; do [ $SECONDS -lt ${WAIT_TIMEOUT_S} ]; sleep 3; done`);
    },
    async reboot() {
      send('systemctl reboot');
      await waitForBoot();
    },
    async stop() {
      qemu.kill();
      await exited;
    },
  };
}
