/** The recorded durations of test files, by which they are distributed. `npm test -- --record` rewrites them. */
import { existsSync, readFileSync, writeFileSync } from 'node:fs';

/** The seconds that each file takes. */
export type Durations = ReadonlyMap<string, number>;

/** Quicker files do not affect the balance, and recording them would only make the file long. */
const RECORDED_SECONDS_MIN = 1;

/** Reads lines of the form `SECONDS FILE`, separated by a tab. Without the file, nothing is recorded. */
export function readDurations(path: string): Durations {
  const lines = existsSync(path) ? readFileSync(path, 'utf8').split(/\r?\n/) : [];
  const durations = new Map<string, number>();
  for (const [at, line] of lines.entries()) {
    if (line === '') continue;
    const [, seconds, file] = /^(\d+(?:\.\d+)?)\t(.+)$/.exec(line) ?? [];
    if (file === undefined) throw new Error(`${path}:${at + 1}: expected a duration and a file, separated by a tab`);
    durations.set(file, Number(seconds));
  }
  return durations;
}

export const formatDuration = (file: string, seconds: number): string => `${seconds.toFixed(1)}\t${file}\n`;

export function writeDurations(path: string, durations: Durations): void {
  const slow = [...durations].filter(([, seconds]) => seconds >= RECORDED_SECONDS_MIN);
  const lines = slow.sort(([a], [b]) => (a < b ? -1 : 1)).map(([file, one]) => formatDuration(file, one));
  writeFileSync(path, lines.join(''));
}
