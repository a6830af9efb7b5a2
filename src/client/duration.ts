const UNIT_MS: Readonly<Record<string, number>> = { ms: 1, s: 1_000, m: 60_000, h: 3_600_000, d: 86_400_000 };
const DURATION = /^(?:\d+(?:\.\d+)?(?:ms|[smhd]))+$/;
const DURATION_PART = /([\d.]+)(ms|[smhd])/g;

/** Converts milliseconds or a duration such as `1m30s` to whole milliseconds. A negative number counts as zero. */
export function parseDurationMs(duration: number | string, subject: string): number {
  if (typeof duration === 'number' && !Number.isNaN(duration)) return Math.max(0, Math.ceil(duration));
  if (typeof duration !== 'string' || !DURATION.test(duration))
    throw new TypeError(`${subject} is ${String(duration)}; allowed: milliseconds, or a duration such as 30s or 10m`);
  let totalMs = 0;
  for (const [, amount, unit = ''] of duration.matchAll(DURATION_PART))
    totalMs += Number(amount) * (UNIT_MS[unit] ?? 0);
  return Math.ceil(totalMs);
}
