/** The units of API durations. A duration is one number and one unit, such as `250ms`, `30s`, `5m` or `2h`. */

const UNITS_MS = { h: 3_600_000, m: 60_000, s: 1_000, ms: 1 } as const;

export const DURATION_PATTERN = '^[0-9]{1,9}(ms|s|m|h)$';
const DURATION = /^([0-9]{1,9})(ms|s|m|h)$/;

/** Parses a duration into milliseconds. Returns null if the text is not a duration. */
export function parseDuration(text: string): number | null {
  const [, digits, unit] = DURATION.exec(text) ?? [];
  return unit === undefined ? null : Number(digits) * UNITS_MS[unit as keyof typeof UNITS_MS];
}

/** Formats a duration in the largest unit that gives a whole number, so that each duration has one canonical form. */
export function serializeDuration(ms: number): string {
  if (ms === 0) return '0s';
  for (const [unit, unitMs] of Object.entries(UNITS_MS)) {
    if (ms % unitMs === 0) return `${ms / unitMs}${unit}`;
  }
  return `${ms}ms`;
}
