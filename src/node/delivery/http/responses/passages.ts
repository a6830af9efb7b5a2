import {
  CUT_MARK,
  type ExposedSecrets,
  maskValues,
  redactSecrets,
} from '../../../../tasks/callbacks/redact-secrets.ts';
import { PASSAGE_CHARS_MAX, type Passage, type TextMatch } from './body-check.ts';
import type { BodyText } from './failure-excerpt.ts';
import { extractVisibleText, skipOpenMarkup } from './html-text.ts';

/** A passage may begin inside a secret, or its charset may garble one, so fragments are masked too (I11). */
function redactPassage(text: string, charset: string, exposed: ExposedSecrets | null): string {
  const plain = text.replaceAll('\0', '');
  if (exposed === null) return plain;
  const forms = [...exposed.values()]
    .flat()
    // A preceding byte can form one character with the first byte of a secret.
    .flatMap((secret) => [secret, secret.slice(1)])
    .flatMap((form) => [form, new TextDecoder(charset).decode(Buffer.from(form), { stream: true })]);
  return maskValues(CUT_MARK + redactSecrets(plain, exposed), forms).slice(CUT_MARK.length);
}

/** Returns the body from a match on, or null if the match is part of a secret. */
export function excerptMatch(match: TextMatch, isHtml: boolean, exposed: ExposedSecrets | null): BodyText | null {
  const redact = (text: string): string => redactPassage(text, match.charset, exposed);
  const passage = redact(match.passage);
  const at = passage.indexOf(match.text);
  if (at === -1) return null;
  const source = passage.slice(at);
  const text = isHtml ? redact(extractVisibleText(source, null, Infinity) ?? source) : source;
  return match.passage.length < PASSAGE_CHARS_MAX ? { text } : { text, ending: '' };
}

/** Adds the last passage of a body to the text of its start. */
export function excerptEnding(
  start: string | null,
  { passage, charset }: Passage,
  isHtml: boolean,
  exposed: ExposedSecrets | null,
): BodyText {
  // In the wrong byte order, a secret would not be found.
  if (exposed !== null && charset.startsWith('utf-16')) return { text: start, ending: '' };
  const redact = (text: string): string => redactPassage(text, charset, exposed);
  const source = redact(passage);
  const ending = isHtml ? redact(extractVisibleText(skipOpenMarkup(source), null, Infinity) ?? '') : source;
  const isWholeBody = passage.length < PASSAGE_CHARS_MAX;
  return isWholeBody ? { text: ending } : { text: start, ending };
}
