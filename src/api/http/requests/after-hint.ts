/** Suggests the right form of `after` for what users write instead. */

/** Only a short list of plain names is repeated. Any other value may be a secret (I11). */
const PLAIN_KEYS = /^[a-z][\w.:-]*(?:, ?[a-z][\w.:-]*)*$/i;
const REPEATED_CHARS_MAX = 100;
/** Without quotes, YAML reads these as another type than a string. */
const NEEDS_QUOTES = /^(?:true|false|null)$|:$/i;

export function formatAfterHint(value: unknown): string {
  const items: readonly unknown[] = Array.isArray(value) ? value : [value];
  const text = items.every((item) => typeof item === 'string') ? items.join(',').replace(/(^|, ?)key: ?/g, '$1') : '';
  const keys = text.length <= REPEATED_CHARS_MAX && PLAIN_KEYS.test(text) ? [...new Set(text.split(/, ?/))] : ['KEY'];
  const yaml = keys.map((key) => (NEEDS_QUOTES.test(key) ? JSON.stringify(key) : key)).join(', ');
  const json = JSON.stringify(keys);
  return `; write after: [${yaml}] in YAML, after = ${json} in TOML, or "after": ${json} in JSON`;
}
