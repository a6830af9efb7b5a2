import { ok } from '../lib/base/result.ts';
import { parseDurationPrefix } from '../lib/text/duration.ts';
import type { ScheduleToken } from './cron/cron-expression.ts';
import { quoteInput, refuseSchedule, type ScheduleParseResult } from './errors.ts';
import { INTERVAL_MAX_MS, INTERVAL_MIN_MS } from './limits.ts';
import type { TextReplacement } from './types.ts';

const EXAMPLE = 'write it as 90s, 5m, 2h or 1h30m';

/**
 * Parses a duration such as `90s`, `1h30m`, `1.5h` (as in Go and Kubernetes) or `5 minutes` (as in EventBridge). `end`
 * is the error position if the duration is missing.
 */
export function parseDurationWords(words: readonly ScheduleToken[], end: number): ScheduleParseResult<number> {
  // Spaces are preserved, because `1 30s` is not 130 seconds.
  const text = words.map((word) => word.text).join(' ');
  const start = words[0]?.start ?? end;
  if (text === '') return refuse(start, `The duration is missing: ${EXAMPLE}`);
  // Schedules are case-insensitive.
  const { ms: totalMs, length: at } = parseDurationPrefix(text.replace(/[A-Z]/g, (letter) => letter.toLowerCase()));
  if (at < text.length) {
    const [, number, unit] = /^([0-9]+(?:\.[0-9]+)?) ?([a-z]*)/i.exec(text.slice(at)) ?? [];
    const position = positionOf(words, at);
    if (number === undefined || unit !== '')
      return refuse(position, `${quoteInput(text.slice(at))} is not a duration: ${EXAMPLE}`);
    const after = position + number.length;
    const fixes = ['s', 'm'].map((letter) => ({ start: after, end: after, text: letter }));
    return refuse(position, `${quoteInput(number)} has no unit, such as s for seconds or m for minutes`, ...fixes);
  }
  return ok(totalMs);
}

export function parseInterval(words: readonly ScheduleToken[], end: number): ScheduleParseResult<number> {
  const parsed = parseDurationWords(words, end);
  if (!parsed.ok || (parsed.value >= INTERVAL_MIN_MS && parsed.value <= INTERVAL_MAX_MS)) return parsed;
  const text = words.map((word) => word.text).join(' ');
  const start = words[0]?.start ?? end;
  if (parsed.value < INTERVAL_MIN_MS)
    return refuse(start, `${quoteInput(text)} is too short: an interval must be at least one second`);
  return refuse(start, `${quoteInput(text)} is too long: an interval must be at most 366 days`);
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
