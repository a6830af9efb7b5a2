const UNITS: readonly (readonly [name: string, seconds: number])[] = [
  ['d', 86_400],
  ['h', 3_600],
  ['min', 60],
  ['s', 1],
];

/** Formats a duration for people, in at most two units: `250 ms`, `1.5 s`, `45 s`, `2 min 10 s`, `3 h 5 min`, `2 d`. */
export function formatDuration(ms: number): string {
  if (ms < 1_000) return `${Math.round(ms)} ms`;
  if (ms < 10_000) return `${Math.round(ms / 100) / 10} s`;
  let rest = Math.round(ms / 1_000);
  const largest = UNITS.findIndex(([, seconds]) => rest >= seconds);
  const parts: string[] = [];
  for (const [name, seconds] of UNITS.slice(largest, largest + 2)) {
    if (rest >= seconds) parts.push(`${Math.floor(rest / seconds)} ${name}`);
    rest %= seconds;
  }
  return parts.join(' ');
}

/** Drops the fraction of a second, for a duration that is an estimate or is still growing. Gives at least `1 s`. */
export const formatWholeSeconds = (ms: number): string => formatDuration(Math.max(1_000, ms - (ms % 1_000)));
