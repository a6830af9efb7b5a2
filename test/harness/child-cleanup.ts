/**
 * The PIDs of the child processes to kill when this process exits. Brokers and frozen nodes would not exit by
 * themselves.
 */
const started = new Set<number>();

export function killOnExit(pid: number): void {
  started.add(pid);
}

export function untrackChild(pid: number): void {
  started.delete(pid);
}

process.on('exit', () => {
  for (const pid of started) {
    try {
      process.kill(pid, 'SIGKILL');
    } catch {
      // The process has already exited.
    }
  }
});
for (const [signal, code] of [
  ['SIGINT', 130],
  ['SIGTERM', 143],
  ['SIGHUP', 129],
] as const) {
  process.once(signal, () => process.exit(code));
}
