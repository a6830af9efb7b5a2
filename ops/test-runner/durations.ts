/** The recorded durations of test files, by which they are distributed. `npm test -- --record` rewrites them. */
import { existsSync, readFileSync, writeFileSync } from 'node:fs';

export interface Duration {
  /** The CPU time of the test process. */
  readonly busySeconds: number;
  /** The time that its event loop was idle: waiting for timers, sockets, threads and other processes. */
  readonly waitingSeconds: number;
}

export type Durations = ReadonlyMap<string, Duration>;

/** Quicker files do not affect the balance, and recording them would only make the file long. */
const RECORDED_SECONDS_MIN = 1;

/** Reads lines of the form `BUSY WAITING FILE`, separated by tabs. Without the file, nothing is recorded. */
export function readDurations(path: string): Durations {
  const lines = existsSync(path) ? readFileSync(path, 'utf8').split(/\r?\n/) : [];
  const durations = new Map<string, Duration>();
  for (const [at, line] of lines.entries()) {
    if (line === '') continue;
    const [, busy, waiting, file] = /^(\d+(?:\.\d+)?)\t(\d+(?:\.\d+)?)\t(.+)$/.exec(line) ?? [];
    if (file === undefined) throw new Error(`${path}:${at + 1}: expected two durations and a file, separated by tabs`);
    durations.set(file, { busySeconds: Number(busy), waitingSeconds: Number(waiting) });
  }
  return durations;
}

export const formatDuration = (file: string, { busySeconds, waitingSeconds }: Duration): string =>
  `${busySeconds.toFixed(1)}\t${waitingSeconds.toFixed(1)}\t${file}\n`;

export function writeDurations(path: string, durations: Durations): void {
  const slow = [...durations].filter(([, one]) => one.busySeconds + one.waitingSeconds >= RECORDED_SECONDS_MIN);
  const lines = slow.sort(([a], [b]) => (a < b ? -1 : 1)).map(([file, one]) => formatDuration(file, one));
  writeFileSync(path, lines.join(''));
}
