/**
 * The duration syntax of the API, settings, command line and schedules: one or more terms such as `250ms`, `1m30s`,
 * `1.5h`, `2d` or `5 minutes`. A day has 24 hours. Units are lowercase, because `1M` could mean a month.
 */

/** The names of each unit, and its milliseconds. */
const UNITS = {
  'ms|milliseconds?': 1,
  's|secs?|seconds?': 1_000,
  'm|mins?|minutes?': 60_000,
  'h|hrs?|hours?': 3_600_000,
  'd|days?': 86_400_000,
  'w|weeks?': 604_800_000,
};
export const UNIT_NAMES = Object.keys(UNITS);
const UNIT_MS = Object.values(UNITS);
export const NUMBER = '[0-9]+(?:\\.[0-9]+)?';

export const DURATION_CHARS_MAX = 40;

/** Each unit has its own capture group, after that of the number. */
const TERM = new RegExp(`(${NUMBER}) ?(?:(${UNIT_NAMES.join(')|(')}))(?![a-zA-Z]) ?`, 'gy');

/** Adds up the terms at the start of a text. `length` is the number of characters that they occupy. */
export function parseDurationPrefix(text: string): { readonly ms: number; readonly length: number } {
  let ms = 0;
  let length = 0;
  for (const [term, number, ...units] of text.matchAll(TERM)) {
    ms += Number(number) * (UNIT_MS[units.findIndex(Boolean)] ?? 0);
    length += term.length;
  }
  return { ms: Math.round(ms), length };
}

/** Parses a duration into whole milliseconds. Returns null if the text is not a duration. Callers check the range. */
export function parseDuration(text: string): number | null {
  const { ms, length } = parseDurationPrefix(text);
  return length > 0 && length === text.length ? ms : null;
}

/** Clients expect only these units in responses. */
const RESPONSE_UNITS_MS = { h: 3_600_000, m: 60_000, s: 1_000, ms: 1 } as const;

/** Formats a duration in the largest unit that gives a whole number, so that each duration has one canonical form. */
export function serializeDuration(ms: number): string {
  if (ms === 0) return '0s';
  for (const [unit, unitMs] of Object.entries(RESPONSE_UNITS_MS)) {
    if (ms % unitMs === 0) return `${ms / unitMs}${unit}`;
  }
  return `${ms}ms`;
}
