import { execFile } from 'node:child_process';

/** A systemd that does not respond delays a line by this long. */
const PROBE_TIMEOUT_MS = 5_000;

/**
 * Returns a function that asks systemd whether the machine shuts down (systemctl(1), "is-system-running"). It resolves
 * to false if systemd does not respond.
 */
export function createShutdownProbe(): () => Promise<boolean> {
  let hasSystemd = true;
  /** Lines that are due together share one process. */
  let pending: Promise<boolean> | null = null;
  const ask = async (): Promise<boolean> => {
    const state = await readSystemState().catch(() => 'unknown');
    if (state === 'offline') hasSystemd = false;
    pending = null;
    return state === 'stopping';
  };
  return async () => {
    if (!hasSystemd) return false;
    pending ??= ask();
    return pending;
  };
}

/** Every state but `running` has an exit status other than 0. `execFile` throws for some errors, such as ENOMEM. */
const readSystemState = (): Promise<string> =>
  new Promise((resolve) => {
    execFile('systemctl', ['is-system-running'], { timeout: PROBE_TIMEOUT_MS, killSignal: 'SIGKILL' }, (error, out) =>
      resolve(error?.code === 'ENOENT' ? 'offline' : out.trim()),
    );
  });
