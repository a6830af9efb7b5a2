import { spawn } from 'node:child_process';
import { once } from 'node:events';
import type { Writable } from 'node:stream';
import { setTimeout as pause } from 'node:timers/promises';
import type { CommandStreams } from './command-streams.ts';
import type { Invocation } from './invocation.ts';

export type Exit = { readonly status: number } | { readonly signal: string };

/** The time from SIGTERM to SIGKILL, as in `docker stop`. */
export const KILL_GRACE_MS = 10_000;
const GROUP_POLL_INTERVAL_MS = 50;

/** Each line lists the running process groups. The input ends when the runner does, even by SIGKILL. */
const WATCHDOG_SCRIPT = `trap '' HUP INT TERM
while read -r line; do running=$line; done
for group in $running; do kill -KILL "-$group"; done`;

/** Runs each command in a process group of its own, which ends with this process unless the command has finished. */
export class ProcessGroups {
  readonly #graceMs: number;
  readonly #running = new Set<number>();
  #watchdog: Writable | null = null;

  constructor(graceMs = KILL_GRACE_MS) {
    this.#graceMs = graceMs;
  }

  /**
   * Resolves when the command has exited, and after an abort when its whole group has. Rejects if it cannot start. A
   * detached command outlives this process.
   */
  async run(
    { file, args, env, cwd }: Invocation,
    streams: CommandStreams,
    signal: AbortSignal,
    isDetached = false,
  ): Promise<Exit> {
    let child: ReturnType<typeof spawn>;
    try {
      signal.throwIfAborted();
      // The watchdog starts first, so that it learns of the command immediately.
      this.#updateWatchdog();
      child = spawn(file, args, { env, cwd, stdio: [...streams.stdio], detached: true });
    } finally {
      streams.release();
    }
    const group = child.pid;
    if (group === undefined) throw (await once(child, 'error'))[0];
    if (!isDetached) this.#running.add(group);
    this.#updateWatchdog();
    let terminated: Promise<void> | undefined;
    const terminate = (): void => {
      terminated = this.#terminate(group);
    };
    signal.addEventListener('abort', terminate);
    const [status, signalName] = (await once(child, 'exit')) as [number | null, string];
    signal.removeEventListener('abort', terminate);
    await terminated;
    this.#running.delete(group);
    this.#updateWatchdog();
    streams.drain();
    return status === null ? { signal: signalName } : { status };
  }

  async #terminate(group: number): Promise<void> {
    const killAtMs = performance.now() + this.#graceMs;
    for (let exists = signalGroup(group, 'SIGTERM'); exists; exists = signalGroup(group, 0)) {
      if (performance.now() >= killAtMs) return void signalGroup(group, 'SIGKILL');
      await pause(GROUP_POLL_INTERVAL_MS);
    }
  }

  #updateWatchdog(): void {
    if (this.#watchdog?.writable !== true) {
      const shell = spawn('/bin/sh', ['-c', WATCHDOG_SCRIPT], {
        env: {},
        stdio: ['pipe', 'ignore', 'ignore'],
        detached: true,
      });
      shell.on('error', () => {}).unref();
      // If it fails, the next update starts another. Without a free descriptor, it has no input.
      this.#watchdog = shell.stdin?.on('error', () => {}) ?? null;
    }
    this.#watchdog?.write(`${[...this.#running].join(' ')}\n`);
  }
}

/** Returns false if the group has no process left. */
function signalGroup(group: number, signal: NodeJS.Signals | 0): boolean {
  try {
    return process.kill(-group, signal);
  } catch {
    return false;
  }
}
