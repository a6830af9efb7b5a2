/** Suggests the right form of `after` for what users write instead. */

/** The normalized names that other tools have for `after`. */
export const AFTER_SYNONYMS: readonly string[] = ['dependson', 'dependencies', 'needs', 'requires', 'upstream'];

/** Only a short list of plain names is repeated. Any other value may be a secret (I11), or need quotes in YAML. */
const PLAIN_KEYS = /^[a-z][\w.:-]*(?:, ?[a-z][\w.:-]*)*$/i;
const REPEATED_CHARS_MAX = 100;

export function formatAfterHint(value: unknown): string {
  const items: readonly unknown[] = Array.isArray(value) ? value : [value];
  const text = items.every((item) => typeof item === 'string') ? items.join(',') : '';
  const keys = text.length <= REPEATED_CHARS_MAX && PLAIN_KEYS.test(text) ? text.split(/, ?/) : ['KEY'];
  return `; write after: [${keys.join(', ')}], which is ${JSON.stringify(keys)} in JSON and TOML`;
}
