import { execFile } from 'node:child_process';

/** A systemd that does not respond delays a line by this long. */
const PROBE_TIMEOUT_MS = 5_000;

/** Asks systemd whether the machine shuts down (systemctl(1), "is-system-running"). */
export class ShutdownProbe {
  #hasSystemd = true;
  /** Lines that are due together share one process. */
  #pending: Promise<boolean> | null = null;

  /** Resolves to false if there is no answer. */
  async isShuttingDown(): Promise<boolean> {
    if (!this.#hasSystemd) return false;
    this.#pending ??= this.#ask().finally(() => {
      this.#pending = null;
    });
    return this.#pending;
  }

  async #ask(): Promise<boolean> {
    const state = await readSystemState().catch(() => 'unknown');
    if (state === 'offline') this.#hasSystemd = false;
    return state === 'stopping';
  }
}

/** Every state but `running` has an exit status other than 0. `execFile` throws for some errors, such as ENOMEM. */
const readSystemState = (): Promise<string> =>
  new Promise((resolve) => {
    execFile('systemctl', ['is-system-running'], { timeout: PROBE_TIMEOUT_MS, killSignal: 'SIGKILL' }, (error, out) =>
      resolve(error?.code === 'ENOENT' ? 'offline' : out.trim()),
    );
  });
