/**
 * Decodes a text file in the encodings that common tools write. Windows writes UTF-16 (PowerShell's `>`, "Unicode" in
 * Notepad) and prefixes UTF-8 with a byte-order mark. Legacy code pages cannot be detected. Their special characters
 * become `UNDECODABLE_MARKER`, and callers reject lines that contain it, unless `fallback` names the code page.
 * Valid Unicode ignores `fallback`, because some HTTP libraries declare Latin-1 for every body.
 */
export function decodeText(bytes: Uint8Array, fallback?: string): string {
  // UTF-32 is not supported. Its byte-order mark begins like that of UTF-16, which would decode it without an error.
  if (bytes[0] === 0xff && bytes[1] === 0xfe && bytes[2] === 0 && bytes[3] === 0) return UNDECODABLE_MARKER;
  const encoding = detectEncoding(bytes);
  try {
    // The decoder removes the byte-order mark.
    return new TextDecoder(encoding, { fatal: true }).decode(bytes);
  } catch {
    const decoder = new TextDecoder(encoding === 'utf-8' ? fallback : encoding);
    // Without `stream`, some Node versions decode Windows-1252 as Latin-1 (nodejs/node#60888).
    const text = decoder.decode(bytes, { stream: true }) + decoder.decode();
    // Node's EUC-KR lacks the syllables that code page 949 adds, and turns their first byte into a control character.
    return text.replace(decoder.encoding === 'euc-kr' ? /[\x80-\x9F\uFFFD]/g : /\uFFFD/g, UNDECODABLE_MARKER);
  }
}

/** The names that Windows and Python use for East Asian code pages. They are not labels of the Encoding Standard. */
const CODE_PAGES = new Map(Object.entries({ cp932: 'shift_jis', cp936: 'gbk', cp949: 'euc-kr', cp950: 'big5' }));

/** Returns the standard name of an encoding, or undefined if it is unknown. */
export function findEncoding(label: string): string | undefined {
  try {
    return new TextDecoder(CODE_PAGES.get(label.toLowerCase()) ?? label).encoding;
  } catch {
    return undefined;
  }
}

/**
 * Detects the encoding from the byte-order mark, or else from the first character: in UTF-16, an ASCII character has a
 * zero byte (RFC 4627 §3).
 */
export function detectEncoding(bytes: Uint8Array): 'utf-8' | 'utf-16le' | 'utf-16be' {
  const first = bytes[0];
  const second = bytes[1];
  if ((first === 0xff && second === 0xfe) || (second === 0 && first !== 0)) return 'utf-16le';
  if ((first === 0xfe && second === 0xff) || (first === 0 && second !== 0 && second !== undefined)) return 'utf-16be';
  return 'utf-8';
}

/**
 * The placeholder for bytes that cannot be decoded. U+FFFD is unsuitable, because text that another program decoded
 * incorrectly already contains it. Two consecutive low surrogates never occur in decoded text.
 */
export const UNDECODABLE_MARKER = '\uDC00\uDC00';

/** Converts CRLF (Windows) and CR (classic Mac OS) line endings to `\n`. */
export const normalizeLineEndings = (text: string): string => text.replace(/\r\n?/g, '\n');
