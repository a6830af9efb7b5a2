import { isUtf8 } from 'node:buffer';
import { getBOMEncoding, TextDecoder } from '@exodus/bytes/encoding.js';
import { findEncoding } from '../../../../lib/text/text-encoding.ts';
import { isHtml } from './html-text.ts';

const CHARSET_PARAMETER = /;\s*charset\s*=\s*["']?([\w.:-]+)/i;
/** A page declares its charset within this many bytes (HTML Standard, "Specifying the document's character encoding"). */
export const PRESCAN_BYTES = 1_024;
const META_CHARSET = /<meta\s[^>]*?charset\s*=\s*["']?([\w.:-]+)/i;
const JSON_TYPE = /^[^;]*[/+]json\b/i;
const ASCII_RUN_CHARS = 8;
const ASCII_RUN = new RegExp(`[ -~]{${ASCII_RUN_CHARS}}`);

/** Returns what valid UTF-8 must contain to overrule the charset, since a short text can be valid in both by chance. */
function getUtf8Evidence(charset: string, prefersUtf8: boolean): RegExp {
  if (charset.startsWith('utf-16')) return ASCII_RUN;
  return !prefersUtf8 && /^(?:gb|big5|euc|shift_jis)/.test(charset) ? /[\u0800-\uffff]/ : /[\x80-\uffff]/;
}

function findMetaCharset(bytes: Buffer): string {
  const start = bytes.toString('latin1', 0, PRESCAN_BYTES).replace(/<!--.*?(?:-->|$)/gs, '');
  const charset = findEncoding(META_CHARSET.exec(start)?.[1] ?? 'utf-8') ?? 'utf-8';
  // In UTF-16, the tag would not have been readable.
  return charset.startsWith('utf-16') ? 'utf-8' : charset;
}

/**
 * Decodes a stream by its byte order mark, or else its declared charset, or else as UTF-8. Many servers declare their
 * default charset and send UTF-8. Only the whole body can show that, so each chunk is decoded in both ways.
 */
export class CharsetDecoder {
  readonly #declared: InstanceType<typeof TextDecoder>;
  readonly #utf8Evidence: RegExp;
  /** Null once the body cannot be UTF-8. */
  #utf8: InstanceType<typeof TextDecoder> | null = new TextDecoder('utf-8', { fatal: true });
  #utf8Tail = '';
  #hasUtf8Evidence = false;
  #hasReplacement = false;

  /** `start` has at least `PRESCAN_BYTES`, unless the body is shorter. JSON should be UTF-8 (RFC 8259 §8.1). */
  constructor(contentType: string, start: Buffer, isJson = JSON_TYPE.test(contentType)) {
    const label = getBOMEncoding(start) ?? CHARSET_PARAMETER.exec(contentType)?.[1];
    const charset = label === undefined ? undefined : findEncoding(label);
    this.#declared = new TextDecoder(charset ?? (isHtml(contentType) ? findMetaCharset(start) : 'utf-8'));
    this.#utf8Evidence = getUtf8Evidence(this.charset, isJson || charset === undefined);
  }

  get charset(): string {
    return this.#declared.encoding;
  }

  get hasInvalidBytes(): boolean {
    return this.#hasReplacement && this.#utf8 === null;
  }

  /** Which of the two texts is right, judging by the bytes so far. */
  get choice(): 'declared' | 'utf8' {
    return this.#utf8 !== null && this.#hasUtf8Evidence ? 'utf8' : 'declared';
  }

  /** A partial character waits for the next chunk. In the last one, it becomes U+FFFD like any invalid byte. */
  decode(bytes: Buffer, isLast: boolean): { readonly declared: string; readonly utf8: string } {
    const declared = this.#declared.decode(bytes, { stream: !isLast });
    this.#hasReplacement ||= declared.includes('\ufffd');
    return { declared, utf8: this.#decodeUtf8(bytes, isLast) };
  }

  #decodeUtf8(bytes: Buffer, isLast: boolean): string {
    // ASCII in UTF-16 is valid UTF-8 too, but has zero bytes.
    if (bytes.includes(0)) this.#utf8 = null;
    if (this.#utf8 === null) return '';
    try {
      const text = this.#utf8.decode(bytes, { stream: !isLast });
      if (this.charset === 'utf-8') return '';
      const recent = this.#utf8Tail + text;
      this.#hasUtf8Evidence ||= this.#utf8Evidence.test(recent);
      this.#utf8Tail = recent.slice(-ASCII_RUN_CHARS);
      return text;
    } catch {
      this.#utf8 = null;
      return '';
    }
  }
}

/** Decodes a body, or its start. Unless it `isWhole`, a partial character at its end is dropped. */
export function decodeBody(bytes: Buffer, contentType: string, isWhole: boolean, isJson?: true): string {
  const label = CHARSET_PARAMETER.exec(contentType)?.[1]?.toLowerCase() ?? 'utf-8';
  // Nearly all bodies need no decoder.
  if (label === 'utf-8' && isUtf8(bytes)) return bytes.toString().replace(/^\ufeff/, '');
  const decoder = new CharsetDecoder(contentType, bytes, isJson);
  const texts = decoder.decode(bytes, isWhole);
  return texts[decoder.choice];
}
