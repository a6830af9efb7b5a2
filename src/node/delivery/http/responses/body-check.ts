import { isRecord } from '../../../../lib/base/is-record.ts';
import { findExcessiveNesting } from '../../../../lib/text/json-span.ts';
import { tryParseJson } from '../../../../lib/text/try-parse-json.ts';
import type { SuccessRule } from '../../../../tasks/fields/success-rule-field.ts';
import type { RuleVerdict } from '../../../../tasks/runs/outcome.ts';
import { CharsetDecoder } from './charset.ts';

/** Deeply nested JSON takes several times as long to parse. */
const JSON_DEPTH_MAX = 256;

export interface Rejection {
  readonly verdict: Exclude<RuleVerdict, 'status_allowed'>;
  /** Continues "Status 200, but". It never quotes the body. */
  readonly reason: string;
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
  readonly #tailChars: number;
  #tail = '';

  constructor({ contains = [], notContains = [] }: SuccessRule) {
    this.missing = new Set([...contains, ...notContains]);
    this.#tailChars = Math.max(1, ...this.missing.values().map(({ length }) => length));
  }

  append(part: string): void {
    const recent = this.#tail + part;
    for (const text of this.missing) if (recent.includes(text)) this.missing.delete(text);
    this.#tail = recent.slice(-this.#tailChars);
  }
}

/** Checks `contains` and `not_contains` as the body arrives, in constant memory. */
export class StreamCheck {
  readonly #rule: SuccessRule;
  readonly #decoder: CharsetDecoder;
  readonly #searches: Readonly<Record<CharsetDecoder['choice'], TextSearch>>;

  constructor(rule: SuccessRule, contentType: string) {
    this.#rule = rule;
    this.#decoder = new CharsetDecoder(contentType);
    this.#searches = { declared: new TextSearch(rule), utf8: new TextSearch(rule) };
  }

  append(chunk: Buffer, isLast = false): void {
    const { declared, utf8 } = this.#decoder.decode(chunk, isLast);
    this.#searches.declared.append(declared);
    this.#searches.utf8.append(utf8);
  }

  finish(): Rejection | null {
    this.append(Buffer.alloc(0), true);
    const { missing } = this.#searches[this.#decoder.choice];
    return checkTexts(this.#rule, (text) => !missing.has(text));
  }
}

/** Checks all conditions against a whole body. */
export function checkBody(rule: SuccessRule, body: string): Rejection | null {
  const rejection = checkTexts(rule, (text) => body.includes(text));
  if (rejection !== null || rule.json === undefined) return rejection;
  if (/^\s*[[{]/.test(body) && findExcessiveNesting(body, JSON_DEPTH_MAX) !== null)
    return rejectUnchecked(`is nested more than ${JSON_DEPTH_MAX} levels deep`);
  const value = tryParseJson(body);
  const cause = value === undefined ? 'the body is not valid JSON' : findJsonMismatch(rule.json, value, []);
  return cause === null ? null : rejectMismatch('json', cause);
}

function checkTexts({ contains, notContains }: SuccessRule, isFound: (text: string) => boolean): Rejection | null {
  const forbidden = notContains?.find(isFound);
  if (forbidden !== undefined) return rejectMismatch('not_contains', `the body contains ${JSON.stringify(forbidden)}`);
  const missing = contains?.find((text) => !isFound(text));
  return missing === undefined ? null : rejectMismatch('contains', `the body lacks ${JSON.stringify(missing)}`);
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
