import { getBOMEncoding, legacyHookDecode, normalizeEncoding, TextDecoder } from '@exodus/bytes/encoding.js';

/** Decodes text by its byte-order mark, or else by `encoding`. Invalid bytes become U+FFFD. */
export const decodeText = (bytes: Uint8Array, encoding = 'utf-8'): string => legacyHookDecode(bytes, encoding);

/**
 * Returns the position of the first undecodable character in `text`, which is all or part of `decodeText(bytes)`, or
 * null. U+FFFD counts only if the bytes are invalid, because payloads contain it. NUL always counts: UTF-32, and
 * UTF-16 without a byte-order mark, decode to it.
 */
export function findUndecodable(text: string, bytes: Uint8Array): number | null {
  const at = text.includes('\uFFFD') && !isValidUnicode(bytes) ? text.search(/[\0\uFFFD]/) : text.indexOf('\0');
  return at < 0 ? null : at;
}

function isValidUnicode(bytes: Uint8Array): boolean {
  try {
    new TextDecoder(getBOMEncoding(bytes) ?? 'utf-8', { fatal: true }).decode(bytes);
    return true;
  } catch {
    return false;
  }
}

/** The names that Windows and Python use for East Asian code pages. They are not labels of the Encoding Standard. */
const CODE_PAGES = new Map(Object.entries({ cp932: 'shift_jis', cp936: 'gbk', cp949: 'euc-kr', cp950: 'big5' }));

/** Returns the standard name of an encoding, or undefined if it is unknown or has no decoder. */
export function findEncoding(label: string): string | undefined {
  const name = CODE_PAGES.get(label.toLowerCase()) ?? normalizeEncoding(label);
  return name === null || name === 'replacement' ? undefined : name;
}

/** Converts CRLF (Windows) and CR (classic Mac OS) line endings to `\n`. */
export const normalizeLineEndings = (text: string): string => text.replace(/\r\n?/g, '\n');
