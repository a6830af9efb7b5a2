import type { ExitCode } from './action.ts';
import type { Terminal } from './terminal.ts';

/**
 * Signals within this window count as one. Under npm, a single Ctrl-C reaches the process twice within milliseconds,
 * whereas a user needs longer to press it again.
 */
const SIGNAL_DEBOUNCE_MS = 1_000;
/** The stop signals of a command for which SIGHUP means a reload. */
export const TERMINATION_SIGNALS = ['SIGINT', 'SIGTERM'] as const;
export const STOP_SIGNALS = [...TERMINATION_SIGNALS, 'SIGHUP'] as const;

/**
 * Resolves on the first stop signal. Later signals call `onRepeatedSignal`, except for duplicates of the same key
 * press.
 */
export function waitForStopSignal(
  onRepeatedSignal?: () => void,
  signals: readonly NodeJS.Signals[] = STOP_SIGNALS,
): Promise<NodeJS.Signals> {
  return new Promise((resolve) => {
    let firstAtMs: number | null = null;
    const onSignal = (signal: NodeJS.Signals): void => {
      const nowMs = performance.now();
      if (firstAtMs === null) {
        firstAtMs = nowMs;
        resolve(signal);
      } else if (nowMs - firstAtMs >= SIGNAL_DEBOUNCE_MS) onRepeatedSignal?.();
    };
    for (const signal of signals) process.on(signal, onSignal);
  });
}

/**
 * Resolves on the first stop signal, or when the reader closes standard output. Used by commands that stream output
 * until they are stopped. Later signals call `onRepeatedSignal`.
 */
export function waitForStopOrClosedPipe({ stdoutClosed }: Terminal, onRepeatedSignal?: () => void): Promise<unknown> {
  const pipeClosed = new Promise<void>((resolve) => {
    stdoutClosed.addEventListener('abort', () => resolve(), { once: true });
  });
  return Promise.race([waitForStopSignal(onRepeatedSignal), pipeClosed]);
}

const FORCED_EXIT_DELAY_MS = 500;

/**
 * Forces the process to exit after a short delay. Call this after xcron has closed its own resources: a pending NATS
 * connection attempt, a DNS lookup or a handle leaked by an unexpected error must not keep the process alive.
 */
export function scheduleForcedExit(code: ExitCode): void {
  setTimeout(() => exitImmediately(code), FORCED_EXIT_DELAY_MS).unref();
}

/** Matches the types of active resources that run in the libuv thread pool. */
const THREAD_POOL_REQUEST = /^(?:GetAddrInfo|GetNameInfo|FS)Req/;

/**
 * Exits the process immediately. `process.exit` waits for the libuv thread pool, whose work cannot be cancelled: a DNS
 * lookup takes 10 s or more if the servers do not respond, and a file on a disconnected network drive may block
 * forever. Replacing the process image with `execve` terminates all threads at once.
 */
export function exitImmediately(code: ExitCode): never {
  if (process.getActiveResourcesInfo().some((resource) => THREAD_POOL_REQUEST.test(resource))) {
    process.execve?.(process.execPath, [process.execPath, '--eval', `process.exit(${code})`], {});
  }
  process.exit(code);
}
