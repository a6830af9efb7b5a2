import { isRecord } from '../../../../lib/base/is-record.ts';
import { findExcessiveNesting } from '../../../../lib/text/json-span.ts';
import { tryParseJson } from '../../../../lib/text/try-parse-json.ts';
import type { SuccessRule } from '../../../../tasks/fields/success-rule-field.ts';
import type { RuleVerdict } from '../../../../tasks/runs/outcome.ts';
import { CharsetDecoder, decodeBody, PRESCAN_BYTES } from './charset.ts';

/** Deeply nested JSON takes several times as long to parse. */
const JSON_DEPTH_MAX = 256;
/** Enough to recognize a secret that reaches into a match. The usual excerpt shows a match that begins earlier. */
const CONTEXT_CHARS = 128;
export const PASSAGE_CHARS_MAX = 4_096;
/** After an invalid sequence, Node's decoders for GBK, EUC-JP and ISO-2022-JP throw if the next chunk is tiny. */
const LAST_CHUNK_BYTES_MIN = 16;

/** A part of the body, which is not redacted. */
export interface Passage {
  readonly passage: string;
  readonly charset: string;
}

/** A forbidden text, and the passage around it. */
export interface TextMatch extends Passage {
  readonly text: string;
}

export interface Rejection {
  readonly verdict: Exclude<RuleVerdict, 'status_allowed'>;
  /** Continues "Status 200, but". It never quotes the body. */
  readonly reason: string;
  readonly hasForbiddenText?: true;
  readonly match?: TextMatch;
}

export const rejectUnchecked = (cause: string): Rejection => ({
  verdict: 'unchecked',
  reason: `success_if cannot check a body that ${cause}`,
});

const rejectMismatch = (condition: string, cause: string): Rejection => ({
  verdict: 'mismatch',
  reason: `success_if.${condition} failed: ${cause}`,
});

/** Finds texts in a stream. Each part is searched together with the end of the previous one. */
class TextSearch {
  readonly missing: Set<string>;
  /** The passage around the first match of each forbidden text. */
  readonly passages = new Map<string, string>();
  /** At least the last `PASSAGE_CHARS_MAX` characters. It is rarely shortened, because that copies the text. */
  ending = '';
  readonly #forbidden: readonly string[];
  readonly #tailChars: number;
  #tail = '';

  constructor({ contains = [], notContains = [] }: SuccessRule) {
    this.missing = new Set([...contains, ...notContains]);
    this.#forbidden = notContains;
    this.#tailChars = CONTEXT_CHARS + Math.max(1, ...this.missing.values().map(({ length }) => length));
  }

  append(part: string): void {
    for (const [text, passage] of this.passages)
      this.passages.set(text, passage + part.slice(0, PASSAGE_CHARS_MAX - passage.length));
    const recent = this.#tail + part;
    for (const text of this.missing) {
      const at = recent.indexOf(text);
      if (at !== -1) this.missing.delete(text);
      if (at >= CONTEXT_CHARS && this.#forbidden.includes(text))
        this.passages.set(text, recent.slice(at - CONTEXT_CHARS).slice(0, PASSAGE_CHARS_MAX));
    }
    this.#tail = recent.slice(-this.#tailChars);
    if (this.ending.length > 2 * PASSAGE_CHARS_MAX) this.ending = this.ending.slice(-PASSAGE_CHARS_MAX);
    this.ending = recent.length >= PASSAGE_CHARS_MAX ? recent : this.ending + part;
  }
}

/** Checks `contains` and `not_contains` as the body arrives, in constant memory. */
export class StreamCheck {
  readonly #rule: SuccessRule;
  readonly #contentType: string;
  readonly #searches: Readonly<Record<CharsetDecoder['choice'], TextSearch>>;
  #decoder: CharsetDecoder | null = null;
  #pending: Buffer = Buffer.alloc(0);

  constructor(rule: SuccessRule, contentType: string) {
    this.#rule = rule;
    this.#contentType = contentType;
    this.#searches = { declared: new TextSearch(rule), utf8: new TextSearch(rule) };
  }

  append(chunk: Buffer): void {
    this.#pending = Buffer.concat([this.#pending, chunk]);
    if (this.#pending.length < PRESCAN_BYTES + LAST_CHUNK_BYTES_MIN) return;
    this.#search(this.#pending.subarray(0, -LAST_CHUNK_BYTES_MIN), false);
    this.#pending = Buffer.from(this.#pending.subarray(-LAST_CHUNK_BYTES_MIN));
  }

  #search(bytes: Buffer, isLast: boolean): CharsetDecoder {
    this.#decoder ??= new CharsetDecoder(this.#contentType, bytes);
    const { declared, utf8 } = this.#decoder.decode(bytes, isLast);
    this.#searches.declared.append(declared);
    this.#searches.utf8.append(utf8);
    return this.#decoder;
  }

  /** The last passage of the body, after `finish`. */
  get ending(): Passage {
    const { choice = 'declared', charset = 'utf-8' } = this.#decoder ?? {};
    return { passage: this.#searches[choice].ending.slice(-PASSAGE_CHARS_MAX).toWellFormed(), charset };
  }

  /** A caller that has the whole body passes it here instead of appending it. */
  finish(rest = this.#pending): Rejection | null {
    const { choice, charset, hasInvalidBytes } = this.#search(rest, true);
    const { missing, passages } = this.#searches[choice];
    const forbidden = this.#rule.notContains?.find((text) => !missing.has(text));
    if (forbidden !== undefined) {
      const cause = `the body contains ${JSON.stringify(forbidden)}`;
      const rejection: Rejection = { ...rejectMismatch('not_contains', cause), hasForbiddenText: true };
      // The copy frees the body's text, and repairs a surrogate pair that was cut.
      const passage = Buffer.from(passages.get(forbidden) ?? '').toString();
      return passage === '' ? rejection : { ...rejection, match: { text: forbidden, passage, charset } };
    }
    const lacking = this.#rule.contains?.find((text) => missing.has(text));
    if (lacking !== undefined) return rejectMismatch('contains', `the body lacks ${JSON.stringify(lacking)}`);
    // One word in another charset could be the forbidden one.
    const mayBeGarbled = (text: string): boolean => hasInvalidBytes && /\P{ASCII}/u.test(text);
    return missing.values().some(mayBeGarbled) ? rejectUnchecked(`is not valid ${charset.toUpperCase()}`) : null;
  }
}

/** Checks all conditions against a whole body. */
export function checkBody(rule: SuccessRule, bytes: Buffer, contentType: string): Rejection | null {
  const rejection = rule.contains || rule.notContains ? new StreamCheck(rule, contentType).finish(bytes) : null;
  if (rejection?.verdict === 'mismatch' || rule.json === undefined) return rejection;
  const body = decodeBody(bytes, contentType, true);
  if (/^\s*[[{]/.test(body) && findExcessiveNesting(body, JSON_DEPTH_MAX) !== null)
    return rejectUnchecked(`is nested more than ${JSON_DEPTH_MAX} levels deep`);
  const value = tryParseJson(body);
  const cause = value === undefined ? 'the body is not valid JSON' : findJsonMismatch(rule.json, value, []);
  return cause === null ? rejection : rejectMismatch('json', cause);
}

function findJsonMismatch(expected: unknown, actual: unknown, path: readonly string[]): string | null {
  const subject = path.length === 0 ? 'the body' : JSON.stringify(path.join('.'));
  if (actual === undefined) return `${subject} is missing`;
  if (!isRecord(expected)) return actual === expected ? null : `${subject} is not ${JSON.stringify(expected)}`;
  if (!isRecord(actual)) return `${subject} is not an object`;
  for (const [name, member] of Object.entries(expected)) {
    const cause = findJsonMismatch(member, Object.hasOwn(actual, name) ? actual[name] : undefined, [...path, name]);
    if (cause !== null) return cause;
  }
  return null;
}
