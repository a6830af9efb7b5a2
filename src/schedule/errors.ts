import { type Result, refused } from '../lib/base/result.ts';
import { ERROR_EXCERPT_CHARS_MAX } from './limits.ts';
import type { ScheduleRefusal, ScheduleRefusalCode, TextReplacement } from './types.ts';

export type ScheduleParseFailure = { readonly ok: false; readonly error: ScheduleRefusal };
export type ScheduleParseResult<T> = Result<T, ScheduleRefusal>;

export function refuseSchedule(
  code: ScheduleRefusalCode,
  position: number | null,
  message: string,
  ...fixes: readonly TextReplacement[]
): ScheduleParseFailure {
  return refused({ code, message, position, part: 'schedule', ...(fixes.length === 0 ? {} : { fixes }) });
}

/**
 * Quotes and truncates part of the input for an error message, and replaces unprintable characters with their code
 * points.
 */
export function quoteInput(text: string): string {
  const characters = [...text.slice(0, ERROR_EXCERPT_CHARS_MAX + 1)];
  const shown = characters.slice(0, ERROR_EXCERPT_CHARS_MAX).map(escapeCharacter).join('');
  return characters.length > ERROR_EXCERPT_CHARS_MAX ? `"${shown}…"` : `"${shown}"`;
}

function escapeCharacter(character: string): string {
  if (character >= ' ' && character <= '~') return character;
  const codePoint = character.codePointAt(0) ?? 0;
  return `\\u{${codePoint.toString(16)}}`;
}
