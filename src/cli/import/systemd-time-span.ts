const TIME_UNITS_MS: readonly (readonly [RegExp, number])[] = [
  [/^(?:usec|us|µs|μs)$/, 0.001],
  [/^(?:msec|ms)$/, 1],
  [/^(?:seconds?|sec|s|)$/, 1_000],
  [/^(?:minutes?|min|m)$/, 60_000],
  [/^(?:hours?|hr|h)$/, 3_600_000],
  [/^(?:days?|d)$/, 86_400_000],
  [/^(?:weeks?|w)$/, 7 * 86_400_000],
  [/^(?:months?|M)$/, 30.44 * 86_400_000],
  [/^(?:years?|y)$/, 365.25 * 86_400_000],
];

const TIME_SPAN_PART = /(\d+(?:\.\d+)?)\s*([a-zA-Zµμ]*)/g;

/** Parses a systemd.time(7) time span, such as `1h 30min`, or `90` for seconds. Returns null if it is invalid. */
export function parseTimeSpanMs(text: string): number | null {
  if (text === '' || text.replace(TIME_SPAN_PART, '').trim() !== '') return null;
  let ms = 0;
  for (const [, number, unit = ''] of text.matchAll(TIME_SPAN_PART)) {
    const unitMs = TIME_UNITS_MS.find(([name]) => name.test(unit))?.[1];
    if (unitMs === undefined) return null;
    ms += Number(number) * unitMs;
  }
  return Math.round(ms);
}
