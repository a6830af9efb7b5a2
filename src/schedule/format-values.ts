export const MONTH_NAMES: readonly string[] =
  'January February March April May June July August September October November December'.split(' ');
export const MONTH_ABBREVIATIONS: readonly string[] = MONTH_NAMES.map((name) => name.slice(0, 3));

export const WEEKDAY_NAMES = [
  'Sunday',
  'Monday',
  'Tuesday',
  'Wednesday',
  'Thursday',
  'Friday',
  'Saturday',
  'Sunday',
] as const;

/** Returns `a`, `a and b`, or `a, b and c`. */
export function formatList(parts: readonly string[]): string {
  if (parts.length < 2) return parts.join('');
  return `${parts.slice(0, -1).join(', ')} and ${parts.at(-1)}`;
}

export function padTwoDigits(value: number): string {
  return String(value).padStart(2, '0');
}

/** Returns "second", as in "every second day", or "21st", "22nd" and so on. */
export function formatOrdinal(value: number): string {
  const named = ['', 'first', 'second', 'third', 'fourth', 'fifth'][value] ?? '';
  if (named !== '') return named;
  const teen = value > 10 && value < 14;
  return `${value}${teen ? 'th' : (['th', 'st', 'nd', 'rd'][value % 10] ?? 'th')}`;
}

/** Returns a text such as `1, 2 and 4 to 10`. */
export function formatRanges(values: readonly number[], named: (value: number) => string = String): string {
  return formatList(
    toConsecutiveRanges(values).flatMap(([first, last]) => {
      if (last - first > 1) return [`${named(first)} to ${named(last)}`];
      return first === last ? [named(first)] : [named(first), named(last)];
    }),
  );
}

/** Joins consecutive values into ranges. */
export function toConsecutiveRanges(values: readonly number[]): readonly (readonly [number, number])[] {
  const ranges: [number, number][] = [];
  for (const value of values) {
    const last = ranges.at(-1);
    if (last !== undefined && value === last[1] + 1) last[1] = value;
    else ranges.push([value, value]);
  }
  return ranges;
}

interface Stride {
  readonly first: number;
  readonly last: number;
  readonly step: number;
}

/** Fewer values than this are easier to read as a list. */
const STRIDE_VALUES_MIN = 5;

/**
 * Detects evenly spaced values, such as those of a step. Returns null if the values are few, consecutive or irregular.
 */
export function findStride(values: readonly number[]): Stride | null {
  const [first, second] = values;
  const last = values.at(-1);
  if (first === undefined || second === undefined || last === undefined) return null;
  const step = second - first;
  if (step === 1 || values.length < STRIDE_VALUES_MIN) return null;
  return values.every((value, index) => value === first + index * step) ? { first, last, step } : null;
}

/**
 * Returns the step if the values start at 0 and are evenly spaced over the whole cycle, such as minutes 0, 20 and 40 of
 * 60. Otherwise returns null.
 */
export function findUniformStep(values: readonly number[], cycle: number): number | null {
  const step = cycle / values.length;
  return Number.isInteger(step) && values.every((value, index) => value === index * step) ? step : null;
}
