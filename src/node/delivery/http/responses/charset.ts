import { isUtf8 } from 'node:buffer';
import { TextDecoder } from 'node:util';
import { findEncoding } from '../../../../lib/text/text-encoding.ts';

const CHARSET_PARAMETER = /;\s*charset\s*=\s*["']?([\w.:-]+)/i;
const BYTE_ORDER_MARKS = Object.entries({ 'utf-8': 'efbbbf', 'utf-16le': 'fffe', 'utf-16be': 'feff' });
const MARK_BYTES_MAX = 3;
const ASCII_RUN_CHARS = 8;
const ASCII_RUN = new RegExp(`[ -~]{${ASCII_RUN_CHARS}}`);

/** Returns what valid UTF-8 must contain to overrule the charset, since a short text can be valid in both by chance. */
function getUtf8Evidence(charset: string): RegExp {
  if (charset.startsWith('utf-16')) return ASCII_RUN;
  return /^(?:gb|big5|euc|shift_jis)/.test(charset) ? /[\u0800-\uffff]/ : /[\x80-\uffff]/;
}

/**
 * Decodes a stream by its byte order mark, or else its declared charset, or else as UTF-8. Many servers declare their
 * default charset and send UTF-8. Only the whole body can show that, so each chunk is decoded in both ways.
 */
export class CharsetDecoder {
  #charset: string;
  #start: Buffer = Buffer.alloc(0);
  #declared: TextDecoder | null = null;
  /** Null once the body cannot be mislabelled UTF-8. */
  #utf8: TextDecoder | null = null;
  #utf8Tail = '';
  #hasUtf8Evidence = false;

  constructor(contentType: string) {
    this.#charset = findEncoding(CHARSET_PARAMETER.exec(contentType)?.[1] ?? 'utf-8') ?? 'utf-8';
  }

  /** Which of the two texts is right, judging by the bytes so far. */
  get choice(): 'declared' | 'utf8' {
    return this.#utf8 !== null && this.#hasUtf8Evidence ? 'utf8' : 'declared';
  }

  /** A partial character waits for the next chunk. In the last one, it becomes U+FFFD like any invalid byte. */
  decode(chunk: Buffer, isLast: boolean): { readonly declared: string; readonly utf8: string } {
    const bytes = this.#declared === null ? Buffer.concat([this.#start, chunk]) : chunk;
    if (this.#declared === null) {
      const start = bytes.toString('hex', 0, MARK_BYTES_MAX);
      if (!isLast && BYTE_ORDER_MARKS.some(([, mark]) => mark !== start && mark.startsWith(start))) {
        this.#start = bytes;
        return { declared: '', utf8: '' };
      }
      this.#charset = BYTE_ORDER_MARKS.find(([, mark]) => start.startsWith(mark))?.[0] ?? this.#charset;
      this.#declared = new TextDecoder(this.#charset);
      if (this.#charset !== 'utf-8') this.#utf8 = new TextDecoder('utf-8', { fatal: true });
    }
    // Without `stream`, some Node versions decode Windows-1252 as Latin-1 (nodejs/node#60888).
    const declared = this.#declared.decode(bytes, { stream: true }) + (isLast ? this.#declared.decode() : '');
    return { declared, utf8: this.#decodeUtf8(bytes, isLast) };
  }

  #decodeUtf8(bytes: Buffer, isLast: boolean): string {
    // ASCII in UTF-16 is valid UTF-8 too, but has zero bytes.
    if (bytes.includes(0)) this.#utf8 = null;
    if (this.#utf8 === null) return '';
    try {
      const text = this.#utf8.decode(bytes, { stream: !isLast });
      const recent = this.#utf8Tail + text;
      this.#hasUtf8Evidence ||= getUtf8Evidence(this.#charset).test(recent);
      this.#utf8Tail = recent.slice(-ASCII_RUN_CHARS);
      return text;
    } catch {
      this.#utf8 = null;
      return '';
    }
  }
}

/** Decodes a body, or its start. Unless it `isWhole`, a partial character at its end is dropped. */
export function decodeBody(bytes: Buffer, contentType: string, isWhole: boolean): string {
  const label = CHARSET_PARAMETER.exec(contentType)?.[1]?.toLowerCase() ?? 'utf-8';
  // Nearly all bodies need no decoder.
  if (label === 'utf-8' && isUtf8(bytes)) return bytes.toString().replace(/^\ufeff/, '');
  const decoder = new CharsetDecoder(contentType);
  const texts = decoder.decode(bytes, isWhole);
  return texts[decoder.choice];
}
