import type { AnyHost } from '../../src/sim/faulty-world.ts';

/** Simulates CPU starvation: the process runs briefly and is then paused, while its messages and timers pile up. */
export function injectCpuStarvation(
  host: AnyHost,
  { runsMs, waitsMs, forMs }: { readonly runsMs: number; readonly waitsMs: number; readonly forMs: number },
  after: (delayMs: number, run: () => void) => void,
): void {
  for (let atMs = 0; atMs < forMs; atMs += runsMs + waitsMs) {
    after(atMs, () => {
      host.pause();
      after(waitsMs, () => host.resume());
    });
  }
}
