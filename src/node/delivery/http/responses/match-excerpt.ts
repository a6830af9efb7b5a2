import { type ExposedSecrets, maskValues, redactSecrets } from '../../../../tasks/callbacks/redact-secrets.ts';
import type { TextMatch } from './body-check.ts';
import { extractVisibleText } from './html-text.ts';
import { RESPONSE_EXCERPT_BYTES_MAX } from './response.ts';

/**
 * Returns the body from a match on, or null if the match is part of a secret. The passage may begin inside a secret, or
 * its charset may garble one, so fragments are masked too (I11).
 */
export function excerptMatch(match: TextMatch, isHtml: boolean, exposed: ExposedSecrets | null): string | null {
  const forms = [...(exposed?.values() ?? [])]
    .flat()
    // A preceding byte can form one character with the first byte of a secret.
    .flatMap((secret) => [secret, secret.slice(1)])
    .flatMap((form) => [form, new TextDecoder(match.charset).decode(Buffer.from(form), { stream: true })]);
  const redact = (text: string): string => (exposed === null ? text : maskValues(redactSecrets(text, exposed), forms));
  const passage = redact(match.passage.replaceAll('\0', ''));
  const at = passage.indexOf(match.text);
  if (at === -1) return null;
  const source = passage.slice(at);
  return isHtml ? redact(extractVisibleText(source, null, RESPONSE_EXCERPT_BYTES_MAX) ?? source) : source;
}
