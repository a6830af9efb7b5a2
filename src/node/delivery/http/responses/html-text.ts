import {
  ASCII_ENTITIES,
  collapseSpaces,
  type ExposedSecrets,
  redactSecrets,
} from '../../../../tasks/callbacks/redact-secrets.ts';
import { truncateToBytes } from './response.ts';

/** How much of an HTML response is searched for text. The message of an error page often follows its style sheet. */
export const HTML_SOURCE_BYTES_MAX = 65_536;
/** The same for a successful response. It is small, because most runs succeed and the search blocks the event loop. */
export const SUCCESS_HTML_SOURCE_BYTES_MAX = 4_096;

export const isHtml = (contentType: string | readonly string[] | undefined): boolean =>
  contentType !== undefined && /^text\/html\s*(?:[;,]|$)/i.test(String(contentType));

/**
 * Returns the first `bytesMax` bytes of a page's visible text, or null if it has none. Secrets are redacted from the
 * source first, because decoding changes one that looks like markup. The caller must redact the result too, because
 * decoding joins a secret that tags have split.
 */
export function extractVisibleText(source: string, exposed: ExposedSecrets | null, bytesMax: number): string | null {
  const start = source.slice(0, findTextEnd(source, bytesMax));
  const decoded = (exposed === null ? start : redactSecrets(start, exposed))
    .replace(MARKUP, (_markup, _hidden, tag: string | undefined) => separatorOf(tag))
    .replace(CHARACTER_REFERENCE, decodeReference);
  const text = collapseSpaces(decoded).trim();
  return text === '' ? null : truncateToBytes(text, bytesMax);
}

/** Removes the rest of the hidden element or the tag in which a part of a page begins. */
export function skipOpenMarkup(source: string): string {
  const first = /<(\/?)(?:script|style|template)[\s/>]/i.exec(source);
  return first?.[1] ? source.slice(first.index) : source.replace(/^[^<>\n]{0,256}>/, '');
}

const COMMENT = /<!--.*?(?:-->|$)/;
const HIDDEN_ELEMENT = /<(script|style|template)[\s/>].*?(?:<\/\1(?=[\s/>])[^>]*>?|$)/;
/** A quoted attribute value may contain `>`. */
const TAG = /<\/?([a-z][^\s/>]*)(?:[^>=]+|=\s*"[^"]*"?|=\s*'[^']*'?|=)*>?/;
/** A doctype, a processing instruction, or a tag that was cut before its name. */
const OTHER_MARKUP = /<(?:[!?/][^>]*>?|$)/;
/**
 * A subset of the tokenizer of the HTML Standard (§13.2.5). Each pattern also ends at the end of the source, so once
 * it has begun it cannot fail, and the scan takes linear time.
 */
const MARKUP = new RegExp([COMMENT, HIDDEN_ELEMENT, TAG, OTHER_MARKUP].map(({ source }) => source).join('|'), 'gis');

const BLOCK_TAG =
  /^(?:address|article|aside|blockquote|body|br|d[dlt]|div|footer|form|h[1-6r]|header|li|main|nav|[ou]l|option|p|pre|section|table|title|tr)$/i;
const CELL_TAG = /^(?:button|label|t[dh])$/i;

function separatorOf(tag = ''): string {
  if (BLOCK_TAG.test(tag)) return '\n';
  return CELL_TAG.test(tag) ? ' ' : '';
}

const CHARACTER_REFERENCE = /&(?:#(\d{1,7}|x[\da-f]{1,6})|([a-z]{2,8}));/gi;
const CODE_POINT_MAX = 0x10ffff;

/** Up to 64 characters of a word. It does not end inside a surrogate pair. */
const WORD = /(\S[^\s<&]{0,63}[\udc00-\udfff]?)/;
const TOKEN = new RegExp([MARKUP, CHARACTER_REFERENCE, WORD].map(({ source }) => source).join('|'), 'gis');

/** Returns an offset before which the source has `charsMin` visible characters, or else the length of the source. */
function findTextEnd(source: string, charsMin: number): number {
  if (charsMin >= source.length) return source.length;
  let chars = 0;
  for (const match of source.matchAll(TOKEN)) {
    const [token, _hidden, _tag, digits, name, word] = match;
    const isReference = digits !== undefined || name !== undefined;
    chars += isReference ? decodeReference(token, digits, name).trim().length : (word?.length ?? 0);
    if (chars >= charsMin) return match.index + token.length;
  }
  return source.length;
}

/** The names that are common in error pages. Any other stays as it is written. */
const ENTITIES: ReadonlyMap<string, string> = new Map(
  Object.entries({
    ...ASCII_ENTITIES,
    ...{ lsquo: '‘', rsquo: '’', ldquo: '“', rdquo: '”', lsaquo: '‹', rsaquo: '›', laquo: '«', raquo: '»' },
    ...{ ndash: '–', mdash: '—', hellip: '…', middot: '·', bull: '•', larr: '←', rarr: '→', copy: '©' },
  }),
);

function decodeReference(reference: string, digits: string | undefined, name = ''): string {
  if (digits === undefined) return ENTITIES.get(name) ?? reference;
  // The leading zero turns `x41` into a hexadecimal literal.
  const code = Number(`0${digits}`);
  // A lone surrogate has no UTF-8 encoding, so the text in memory and on disk would differ (invariant I4).
  return code === 0 || code > CODE_POINT_MAX ? '\ufffd' : String.fromCodePoint(code).toWellFormed();
}
