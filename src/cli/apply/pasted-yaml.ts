import { type Document, visit } from 'yaml';

/**
 * Repairs the artifacts that a chat, a web page or a word processor adds to pasted YAML: Markdown code fences and
 * Unicode whitespace.
 */

/** Matches a Markdown code fence. */
const FENCE = '(?:`{3,}|~{3,})';
/** Matches an opening code fence, which may be preceded by comments and a document marker. */
const FENCE_AT_START = new RegExp(`^(?:\\s*(?:#.*|---)(?=[\\r\\n])){0,50}\\s*${FENCE}.*`);

/** Removes the Markdown code fence around a file, and preserves the line numbers of the content. */
export function stripCodeFences(text: string): string {
  const [start = ''] = FENCE_AT_START.exec(text) ?? [];
  const [indent = ''] = /[ \t]*(?=[`~][^\r\n]*$)/.exec(start) ?? [];
  const end = text.trimEnd();
  const lastAt = Math.max(end.lastIndexOf('\n'), end.lastIndexOf('\r')) + 1;
  // A last line that is indented deeper than the opening fence may be part of a string in the file.
  const isFence = lastAt >= start.length && new RegExp(`^${indent}${FENCE}$`).test(end.slice(lastAt));
  return start.replace(/[^\r\n]/g, '') + text.slice(start.length, isFence ? lastAt : undefined);
}

/** Unicode spaces that YAML treats as ordinary characters, and invisible marks. */
const UNICODE_SPACE_CLASS = '[\\xa0\\u1680\\u2000-\\u200b\\u202f\\u205f\\u2060\\u3000\\ufeff]';
export const UNICODE_SPACE = new RegExp(UNICODE_SPACE_CLASS);
/**
 * Matches such a space at either end of a scalar, after the colon that should end a key, or after the dash that should
 * start an item.
 */
const MISREAD_SPACE = new RegExp(
  `^${UNICODE_SPACE_CLASS}|${UNICODE_SPACE_CLASS}$|(?<=[^\\s:]:|^-)${UNICODE_SPACE_CLASS}`,
  'g',
);

/**
 * Returns the offsets of Unicode spaces that change the meaning of a document. With a no-break space, `limit: 5` is a
 * string instead of a mapping entry. Inside quotes and between words, such spaces are considered intentional.
 */
export function findMisreadWhitespace(documents: readonly Document[], text: string): readonly number[] {
  if (!UNICODE_SPACE.test(text)) return [];
  const offsets: number[] = [];
  for (const document of documents)
    visit(document, {
      Scalar: (_, { type, range }) => {
        if (type !== 'PLAIN' || !range) return;
        for (const { index } of text.slice(range[0], range[1]).matchAll(MISREAD_SPACE)) offsets.push(range[0] + index);
      },
    });
  return offsets;
}

export function describeUnicodeSpace(line: string): string {
  const code = UNICODE_SPACE.exec(line)?.[0].charCodeAt(0).toString(16).toUpperCase().padStart(4, '0');
  const description = code === '00A0' ? 'a no-break space (U+00A0)' : `a Unicode space (U+${code})`;
  return `${description}, which YAML does not treat as whitespace: use a regular space, or put the text in quotation marks`;
}

/** Matches an unquoted cron expression. This is a common mistake, because `*` starts an alias in YAML. */
const UNQUOTED_SCHEDULE = /^(\s*(?:- +)?["']?schedule["']?\s*:\s+)([*@][^"'#]{0,500}?)(\s*(?:#.*)?)$/;
const STRING_OR_WHITESPACE = /"(?:[^"\\]|\\.)*(?:"|$)|'[^']*(?:'|$)|[\s\u200b\u2060]+/g;

/** Repairs the given lines, which either failed to parse or would be misinterpreted. */
export const repairYamlLines = (text: string, lineNumbers: ReadonlySet<number>): string =>
  text
    .split('\n')
    .map((line, index) => (lineNumbers.has(index + 1) ? repairLine(line) : line))
    .join('\n');

const repairLine = (line: string): string =>
  line
    .replace(STRING_OR_WHITESPACE, (found, at: number) => {
      const before = line[at - 1] ?? ':';
      const after = line[at + found.length] ?? ':';
      const isNextToIndicator = ':-,{['.includes(before) || ':#,}]'.includes(after);
      return /^["']/.test(found) || !isNextToIndicator
        ? found
        : found.replace(/[\u200b\u2060\ufeff]/g, '').replace(/[^\S\t]/g, ' ');
    })
    .replace(UNQUOTED_SCHEDULE, '$1"$2"$3');
