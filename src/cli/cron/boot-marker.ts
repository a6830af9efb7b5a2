import { spawnSync } from 'node:child_process';
import { hash } from 'node:crypto';
import { lstatSync, readFileSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';

/**
 * Returns whether this is the first call for the crontab since the machine or container booted. Like cron's
 * /run/crond.reboot, a file records that. Its name includes the boot, because a container keeps /run when it restarts.
 */
export function claimFirstStartOfBoot(crontabId: string, warn: (message: string) => void): boolean {
  const name = `xcron-cron-${hash('sha256', JSON.stringify([identifyBoot(), process.geteuid?.(), crontabId]))}`;
  for (const path of ['/run', '/dev/shm', tmpdir()].map((directory) => join(directory, name))) {
    try {
      writeFileSync(path, '', { flag: 'wx' });
      return true;
    } catch (error) {
      // The file of another user must not suppress the commands.
      if ((error as NodeJS.ErrnoException).code === 'EEXIST' && lstatSync(path).uid === process.geteuid?.())
        return false;
    }
  }
  warn('@reboot runs at every start, because no marker can be written to /run, /dev/shm or TMPDIR');
  return true;
}

/** The kernel's id of the boot, and the start time of process 1, which is the container's (proc_pid_stat(5), field 22). */
function identifyBoot(): readonly unknown[] {
  if (process.platform !== 'linux') return [spawnSync('/usr/sbin/sysctl', ['-n', 'kern.boottime']).stdout?.toString()];
  return [
    readIfVisible('/proc/sys/kernel/random/boot_id'),
    readIfVisible('/proc/1/stat').split(') ').at(-1)?.split(' ')[19],
  ];
}

function readIfVisible(path: string): string {
  try {
    return readFileSync(path, 'utf8');
  } catch {
    return '';
  }
}
