/** A copy of the syntax in `src/text/duration.ts`. `test/text/duration.test.ts` checks that the two agree. */
const UNITS: readonly (readonly [names: string, ms: number])[] = [
  ['ms|milliseconds?', 1],
  ['s|secs?|seconds?', 1_000],
  ['m|mins?|minutes?', 60_000],
  ['h|hrs?|hours?', 3_600_000],
  ['d|days?', 86_400_000],
  ['w|weeks?', 604_800_000],
];
const TERM = new RegExp(`(\\d+(?:\\.\\d+)?) ?(?:${UNITS.map(([names]) => `(${names})`).join('|')})(?![a-z]) ?`, 'gy');

/** The maximum delay of setTimeout. A longer delay would fire immediately. */
export const TIMER_MS_MAX = 2 ** 31 - 1;

/** Converts milliseconds or a duration such as `1m30s` to whole milliseconds. A negative number counts as zero. */
export function parseDurationMs(duration: number | string, subject: string): number {
  if (typeof duration === 'number' && !Number.isNaN(duration)) return Math.max(0, Math.ceil(duration));
  if (typeof duration !== 'string' || duration === '' || duration.replace(TERM, '') !== '')
    throw new TypeError(`${subject} is ${String(duration)}; allowed: milliseconds, or a duration such as 30s or 10m`);
  let totalMs = 0;
  for (const [, amount, ...units] of duration.matchAll(TERM))
    totalMs += Number(amount) * (UNITS[units.findIndex(Boolean)]?.[1] ?? 0);
  return Math.round(totalMs);
}
