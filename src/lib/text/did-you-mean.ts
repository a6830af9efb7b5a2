/** Returns the known name with the smallest edit distance, if it is close enough to suggest a typo. */
export function findClosestName(name: string, known: readonly string[]): string | undefined {
  const wanted = name.toLowerCase();
  const distanceMax = Math.max(1, Math.floor(wanted.length / 3));
  let best: { readonly name: string; readonly distance: number } | undefined;
  for (const candidate of known) {
    const distance = editDistance(wanted, candidate.toLowerCase());
    if (distance <= distanceMax && (best === undefined || distance < best.distance))
      best = { name: candidate, distance };
  }
  return best?.name;
}

/** Returns the shortest known name that contains all words of `name`, such as `XCRON_HTTP_PORT` for `XCRON_PORT`. */
export function findNameWithAllWords(name: string, known: readonly string[]): string | undefined {
  const toWords = (text: string): string[] => text.toLowerCase().split(/[-_]/);
  const words = toWords(name);
  return known
    .filter((candidate) => words.every((word) => toWords(candidate).includes(word)))
    .sort((a, b) => a.length - b.length)[0];
}

/** Returns the known name that the user most likely meant. */
export const suggestName = (name: string, known: readonly string[]): string | undefined =>
  findNameWithAllWords(name, known) ?? findClosestName(name, known);

export function formatNameSuggestion(name: string, known: readonly string[]): string {
  const found = suggestName(name, known);
  return found === undefined ? '' : ` (did you mean ${found}?)`;
}

/** Longer names are not compared, because the cost of the edit distance is quadratic in the length. */
const NAME_CHARS_MAX = 64;

/**
 * The edit distance between two strings: the number of insertions, deletions, substitutions and transpositions of
 * adjacent characters.
 */
export function editDistance(from: string, to: string): number {
  if (from.length > NAME_CHARS_MAX || to.length > NAME_CHARS_MAX) return Number.POSITIVE_INFINITY;
  let beforeLast: readonly number[] = [];
  let last: readonly number[] = Array.from({ length: to.length + 1 }, (_, column) => column);
  for (let row = 1; row <= from.length; row += 1) {
    const current = [row];
    for (let column = 1; column <= to.length; column += 1) {
      const same = from[row - 1] === to[column - 1];
      const swapped = row > 1 && column > 1 && from[row - 1] === to[column - 2] && from[row - 2] === to[column - 1];
      current.push(
        Math.min(
          (current[column - 1] ?? 0) + 1,
          (last[column] ?? 0) + 1,
          (last[column - 1] ?? 0) + (same ? 0 : 1),
          swapped ? (beforeLast[column - 2] ?? 0) + 1 : Number.POSITIVE_INFINITY,
        ),
      );
    }
    beforeLast = last;
    last = current;
  }
  return last[to.length] ?? 0;
}

/**
 * Text that surrounds a setting's value and is probably not part of it. `docker run --env-file` passes on everything
 * after the equals sign, including comments, and a pasted value may include whitespace, a semicolon or a quotation
 * mark.
 */
interface StrayText {
  /** A description of the stray text, such as "a comment". */
  readonly description: string;
  /** The value with the stray text removed. */
  readonly cleaned: string;
}

const COMMENT = /\s(?:#|;|\/\/).*$/su;
const STRAY_CHARACTER = '[\\s\\p{Cf}\\p{Quotation_Mark}`;,]';
const LEADING_STRAY = new RegExp(`^${STRAY_CHARACTER}+`, 'u');
const TRAILING_STRAY = new RegExp(`(?<!${STRAY_CHARACTER})${STRAY_CHARACTER}+$`, 'u');

export function findPasteArtifact(value: string): StrayText | null {
  const comment = COMMENT.exec(value)?.[0];
  const cleaned = value.replace(COMMENT, '').replace(LEADING_STRAY, '').replace(TRAILING_STRAY, '');
  if (comment !== undefined) return { description: 'a comment', cleaned };
  const stray = TRAILING_STRAY.exec(value)?.[0] ?? LEADING_STRAY.exec(value)?.[0];
  return stray === undefined ? null : { description: describeStrayText(stray), cleaned };
}

function describeStrayText(stray: string): string {
  if (/\p{Quotation_Mark}|`/u.test(stray)) return 'a quotation mark';
  if (/[;,]/.test(stray)) return stray.includes(';') ? 'a semicolon' : 'a comma';
  return /\p{Cf}/u.test(stray) ? 'an invisible character' : 'whitespace';
}

/**
 * Normalizes TOML that was pasted from a web page or a word processor by replacing typographic spaces and quotation
 * marks with ASCII ones. Strings and comments are unchanged; TOML does not allow such characters anywhere else.
 */
export function normalizeToml(text: string): string {
  return text.replace(/"(?:[^"\\\n]|\\.)*"|'[^'\n]*'|#.*|[^\n -~\t]|^```\w*$/gm, (found) => {
    if (found.length > 1) return found.startsWith('```') ? '' : found;
    if (/[\u201c-\u201f]/.test(found)) return '"';
    if (/[\u2018-\u201b]/.test(found)) return "'";
    return /[\s\u200b\u2060]/.test(found) ? ' ' : found;
  });
}

/** Removes the comments of TOML. A number sign inside a string begins none. */
export const stripTomlComments = (text: string): string => text.replace(/("(?:[^"\\\n]|\\.)*"|'[^'\n]*')|#.*/g, '$1');

/**
 * Returns a hint about the likely mistake in an invalid TOML line, or an empty string. The hint never quotes the line,
 * which may contain a secret (invariant I11).
 */
export function suggestTomlFix(line: string): string {
  if (/^\s*[\w-]+\s*:/.test(line)) return '; TOML uses an equals sign: key = value';
  const [, value = ''] = /^\s*[\w"'-]+\s*=\s*(.*)$/.exec(line) ?? [];
  if (/^"[^"]*\\/.test(value)) return "; write a path with backslashes in single quotation marks: 'C:\\data'";
  if (/^[^"'[{\s]/.test(value) && !/^(?:[\d+-]|true\b|false\b)/.test(value)) return '; put strings in quotation marks';
  return '';
}
