const SHORT_ESCAPES: Readonly<Record<string, string>> = { '\n': '\\n', '\r': '\\r', '\t': '\\t' };

/**
 * Escapes control characters in untrusted text, such as a callback body or a task name. Otherwise they could move the
 * cursor or change the terminal title, and bidirectional marks could disguise the content of a line.
 */
export function escapeControlCharacters(text: string): string {
  return text.replace(UNSAFE_CHARACTERS, (character) => {
    const short = SHORT_ESCAPES[character];
    if (short !== undefined) return short;
    return `\\u{${(character.codePointAt(0) ?? 0).toString(16)}}`;
  });
}

/**
 * Control and format characters (such as direction marks and zero-width ones), line and paragraph separators, and lone
 * surrogates.
 */
const UNSAFE_CHARACTERS = /[\p{Cc}\p{Cf}\p{Zl}\p{Zp}\p{Cs}]/gu;

/** Truncates a text to at most `charsMax` characters, the last of which is then `…`. Never splits a surrogate pair. */
export function truncateText(text: string, charsMax: number): string {
  if (text.length <= charsMax) return text;
  const characters = [...text.slice(0, (charsMax + 1) * 2)];
  return characters.length <= charsMax ? text : `${characters.slice(0, charsMax - 1).join('')}…`;
}

/** Replaces each sequence of white space and control characters with one space, and truncates the result. */
export const toSingleLine = (text: string, charsMax = text.length): string =>
  truncateText(text.replace(/[\s\p{Cc}]+/gu, ' ').trim(), charsMax);
