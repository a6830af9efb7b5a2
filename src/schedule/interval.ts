import { ok } from '../result.ts';
import type { ScheduleToken } from './cron-expression.ts';
import { quoteInput, refuseSchedule, type ScheduleParseResult } from './errors.ts';
import { INTERVAL_MAX_MS, INTERVAL_MIN_MS } from './limits.ts';
import type { TextReplacement } from './types.ts';

const UNITS: readonly (readonly [RegExp, number])[] = [
  [/^(?:ms|milliseconds?)$/i, 1],
  [/^(?:s|secs?|seconds?)$/i, 1_000],
  [/^(?:m|mins?|minutes?)$/i, 60_000],
  [/^(?:h|hrs?|hours?)$/i, 3_600_000],
  [/^(?:d|days?)$/i, 86_400_000],
  [/^(?:w|weeks?)$/i, 7 * 86_400_000],
];
const EXAMPLE = 'write it as 90s, 5m, 2h or 1h30m';

/**
 * Parses a duration such as `90s`, `1h30m`, `1.5h` (as in Go and Kubernetes) or `5 minutes` (as in EventBridge). `end`
 * is the error position if the duration is missing.
 */
export function parseDuration(words: readonly ScheduleToken[], end: number): ScheduleParseResult<number> {
  // Spaces are preserved, because `1 30s` is not 130 seconds.
  const text = words.map((word) => word.text).join(' ');
  const start = words[0]?.start ?? end;
  if (text === '') return refuse(start, `The duration is missing: ${EXAMPLE}`);
  let totalMs = 0;
  for (let at = 0; at < text.length; ) {
    const [whole = '', number, unit = ''] = /^([0-9]+(?:\.[0-9]+)?) ?([a-z]*) ?/i.exec(text.slice(at)) ?? [];
    const unitMs = UNITS.find(([name]) => name.test(unit))?.[1];
    if (unitMs === undefined) {
      const position = positionOf(words, at);
      if (number === undefined || unit !== '') {
        return refuse(position, `${quoteInput(text.slice(at))} is not a duration: ${EXAMPLE}`);
      }
      const after = position + number.length;
      const fixes = ['s', 'm'].map((letter) => ({ start: after, end: after, text: letter }));
      return refuse(position, `${quoteInput(number)} has no unit, such as s for seconds or m for minutes`, ...fixes);
    }
    totalMs += Number(number) * unitMs;
    at += whole.length;
  }
  if (totalMs < INTERVAL_MIN_MS)
    return refuse(start, `${quoteInput(text)} is too short: an interval must be at least one second`);
  if (totalMs > INTERVAL_MAX_MS)
    return refuse(start, `${quoteInput(text)} is too long: an interval must be at most 366 days`);
  return ok(Math.round(totalMs));
}

/** Maps an index in the space-joined tokens to its position in the original schedule text. */
function positionOf(words: readonly ScheduleToken[], at: number): number {
  let before = 0;
  for (const { text, start } of words) {
    if (at < before + text.length) return start + at - before;
    before += text.length + 1;
  }
  return 0;
}

const refuse = (position: number, what: string, ...fixes: readonly TextReplacement[]): ScheduleParseResult<never> =>
  refuseSchedule('schedule_every', position, `${what}.`, ...fixes);
