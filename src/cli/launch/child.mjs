// Runs a child process as a transparent substitute for this one, forwarding its output and exit code, and the signals
// that this process receives.
import { spawn } from 'node:child_process';
import { constants } from 'node:os';
import { setImmediate as nextTurn } from 'node:timers/promises';
import { fileURLToPath } from 'node:url';

const FORWARDED_SIGNALS = ['SIGINT', 'SIGTERM', 'SIGHUP', 'SIGQUIT', 'SIGUSR2'];
/**
 * Repeated signals within this window count as one. Ctrl-C arrives twice, from the terminal and from npm, a few
 * milliseconds apart, whereas a user needs longer to press it again.
 */
const SIGNAL_DEBOUNCE_MS = 1_000;
const FOLLOW_LAUNCHER = fileURLToPath(new URL('./follow-launcher.cjs', import.meta.url));

/**
 * Runs a child process and resolves to its exit code, or to 128 + n if signal n killed it. The child has its own
 * process group, so a signal to the launcher's group (Ctrl-C) reaches it only by forwarding, and only once.
 */
export function runChild(command, args, options = {}) {
  return new Promise((resolve, reject) => {
    const windows = process.platform === 'win32';
    const forwardedAtMs = new Map();
    let child;
    const forward = (signal) => {
      const nowMs = performance.now();
      const lastMs = forwardedAtMs.get(signal);
      if (lastMs !== undefined && nowMs - lastMs < SIGNAL_DEBOUNCE_MS) return;
      forwardedAtMs.set(signal, nowMs);
      // On Windows the console signals the child directly, and kill() would prevent a graceful shutdown.
      if (!windows) child.kill(signal);
    };
    // Install the handlers before the child starts, because a signal in between would terminate only this process.
    // Handlers run in a later tick of the event loop, when the child already exists.
    for (const signal of FORWARDED_SIGNALS) process.on(signal, forward);
    child = spawn(command, args, { stdio: 'inherit', detached: !windows, ...options });
    const settle = (finish) => {
      for (const signal of FORWARDED_SIGNALS) process.off(signal, forward);
      finish();
    };
    child.once('error', (error) => settle(() => reject(error)));
    child.once('exit', (code, signal) => settle(() => resolve(code ?? 128 + constants.signals[signal])));
  });
}

/**
 * Runs a step that prepares the actual command, such as a build. A signal that `runChild` forwards is meant for the
 * whole command, so this process exits with 128 + n once the step has ended, even if the step has succeeded.
 */
export async function runPreparation(step) {
  let received;
  const record = (signal) => {
    received ??= signal;
  };
  for (const signal of FORWARDED_SIGNALS) process.on(signal, record);
  try {
    return await step();
  } finally {
    // A signal that arrived together with the child's exit has not been handled yet.
    await nextTurn();
    for (const signal of FORWARDED_SIGNALS) process.off(signal, record);
    if (received !== undefined) process.exit(128 + constants.signals[received]);
  }
}

/**
 * Like `runChild`, for a Node process. The child also shuts down gracefully if this process is killed and cannot
 * forward a signal.
 */
export function runNode(node, args, options = {}) {
  return runChild(node, ['--require', FOLLOW_LAUNCHER, ...args], {
    stdio: ['inherit', 'inherit', 'inherit', 'ipc'],
    ...options,
    env: { ...process.env, ...options.env, XCRON_FOLLOW_LAUNCHER: '1' },
  });
}
