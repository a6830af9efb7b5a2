import { isUtf8 } from 'node:buffer';
import { RESULT_BYTES_MAX } from '../../../../lib/text/run-result.ts';
import {
  type ExposedSecrets,
  redactResult,
  redactSecrets,
  SECRET_REFERENCE_PREFIX,
} from '../../../../tasks/callbacks/redact-secrets.ts';
import type { SuccessRule } from '../../../../tasks/fields/success-rule-field.ts';
import { checkBody, type Rejection, rejectUnchecked, StreamCheck } from './body-check.ts';
import { decodeBody } from './charset.ts';
import type { CheckQueue } from './check-queue.ts';
import { type BodyBytes, COMPRESSED_BYTES_MAX, decompress, parseCodings } from './decompress.ts';
import type { BodyText } from './failure-excerpt.ts';
import { extractVisibleText, HTML_SOURCE_BYTES_MAX, isHtml, SUCCESS_HTML_SOURCE_BYTES_MAX } from './html-text.ts';
import { excerptEnding, excerptMatch } from './passages.ts';
import { RESPONSE_EXCERPT_BYTES_MAX, SUCCESS_EXCERPT_BYTES_MAX, truncateToBytes } from './response.ts';

export const BYTES_PER_MIB = 1_024 * 1_024;
/** The limit for a body that a rule needs in one piece, because it is compressed or must be parsed. */
const BUFFERED_BYTES_MAX = BYTES_PER_MIB;
/** A larger body waits for the `BufferBudget`, and in the `CheckQueue`. */
const SMALL_BODY_BYTES_MAX = 16_384;
/** Enough for a result that exceeds its limit, even in UTF-16 with a byte order mark. */
const RESULT_SOURCE_BYTES_MAX = 2 * (RESULT_BYTES_MAX + 4);
/** A failed response is kept up to this size, for its end and for an error before a deep stack. */
const FAILURE_SOURCE_BYTES_MAX = HTML_SOURCE_BYTES_MAX;
/** Large, because each outgrown buffer is garbage, whereas pages that are never written take no memory. */
const GROWTH_FACTOR = 64;
const EMPTY = Buffer.alloc(0);

export type ResponseHeaders = Readonly<Record<string, string | string[] | undefined>>;

interface BodyOptions {
  readonly origin: string;
  readonly headers: ResponseHeaders;
  readonly hasSuccessStatus: boolean;
  readonly isResult: boolean;
  /** Null unless the body has conditions to meet. */
  readonly rule: SuccessRule | null;
  readonly exposed: ExposedSecrets | null;
  readonly checks: CheckQueue;
  /** The caller stops reading above this size. */
  readonly readBytesMax: number;
}

export interface ResponseBody extends BodyText {
  /** The run's result, redacted. */
  readonly output: string | null;
  readonly rejection: Rejection | null;
}

/** Decodes a response body for the excerpt, the result and the success rule, and keeps only what they need. */
export class BodyReader {
  readonly #options: BodyOptions;
  readonly #contentType: string;
  readonly #codings: readonly string[];
  readonly #isHtml: boolean;
  readonly #stream: StreamCheck | null = null;
  readonly #decodedBytesMax: number;
  #buffer: Buffer = EMPTY;
  #keptBytes = 0;
  #isTruncated = false;

  constructor(options: BodyOptions) {
    const { headers, rule, isResult, hasSuccessStatus } = options;
    this.#options = options;
    this.#contentType = String(headers['content-type'] ?? '');
    this.#codings = listCodings(headers);
    this.#isHtml = isHtml(this.#contentType);
    const isBuffered = rule !== null && (rule.json !== undefined || this.#codings.length > 0);
    if (rule !== null && !isBuffered) this.#stream = new StreamCheck(rule, this.#contentType);
    this.#decodedBytesMax = Math.max(
      this.#isHtml ? SUCCESS_HTML_SOURCE_BYTES_MAX : RESPONSE_EXCERPT_BYTES_MAX,
      hasSuccessStatus && rule === null ? 0 : FAILURE_SOURCE_BYTES_MAX,
      isResult ? RESULT_SOURCE_BYTES_MAX : 0,
      isBuffered ? BUFFERED_BYTES_MAX : 0,
    );
  }

  /**
   * Copies the bytes, because undici reuses their memory. With one buffer, tiny chunks take no extra memory. Returns
   * whether the body needs a share of the `BufferBudget`.
   */
  append(chunk: Buffer): boolean {
    this.#stream?.append(chunk);
    const bytesMax = Math.max(this.#decodedBytesMax, this.#codings.length > 0 ? COMPRESSED_BYTES_MAX : 0);
    const neededBytes = this.#keptBytes + chunk.length;
    this.#isTruncated ||= neededBytes > bytesMax;
    if (Math.min(neededBytes, bytesMax) > this.#buffer.length) {
      const grown = Buffer.allocUnsafe(Math.min(GROWTH_FACTOR * this.#keptBytes + chunk.length, bytesMax));
      grown.set(this.#buffer);
      this.#buffer = grown;
    }
    this.#keptBytes += chunk.copy(this.#buffer, this.#keptBytes);
    return bytesMax === BUFFERED_BYTES_MAX && this.#keptBytes > SMALL_BODY_BYTES_MAX;
  }

  /** `isComplete` is false if the caller has stopped reading. Only a compressed or large body yields a promise. */
  finish(isComplete: boolean): ResponseBody | Promise<ResponseBody> {
    const bytes = this.#buffer.subarray(0, this.#keptBytes);
    const received: BodyBytes = { bytes, extent: isComplete && !this.#isTruncated ? 'whole' : 'truncated' };
    this.#buffer = EMPTY;
    if (this.#options.rule !== null && this.#stream === null) return this.#readBuffered(received, isComplete);
    if (this.#codings.length === 0) return this.#readInTurn(received, isComplete);
    return decompress(received, this.#codings, this.#decodedBytesMax).then((body) =>
      this.#readInTurn(body, isComplete),
    );
  }

  /** A large failed or rejected body takes 4 ms, and up to 80 ms with secrets. A failing target returns many at once. */
  #readInTurn(body: BodyBytes, isComplete: boolean): ResponseBody | Promise<ResponseBody> {
    const { hasSuccessStatus, checks, origin } = this.#options;
    const rejection = this.#check(body, isComplete);
    const read = (): ResponseBody => this.#read(body, isComplete, rejection);
    const isCostly = (!hasSuccessStatus || rejection !== null) && body.bytes.length > SMALL_BODY_BYTES_MAX;
    return isCostly ? checks.run(origin, async () => read()) : read();
  }

  async #readBuffered(received: BodyBytes, isComplete: boolean): Promise<ResponseBody> {
    if (received.bytes.length <= SMALL_BODY_BYTES_MAX) {
      const small = await decompress(received, this.#codings, SMALL_BODY_BYTES_MAX);
      if (small.extent !== 'truncated') return this.#read(small, isComplete);
    }
    return this.#options.checks.run(this.#options.origin, async () => {
      const body = this.#read(await decompress(received, this.#codings, BUFFERED_BYTES_MAX), isComplete);
      // Frees the memory before the next body is admitted. A buffer that has waited would need a full collection.
      const { buffer } = received.bytes;
      if (buffer instanceof ArrayBuffer && buffer.byteLength === BUFFERED_BYTES_MAX) buffer.transfer(0);
      return body;
    });
  }

  #read(body: BodyBytes, isComplete: boolean, rejection = this.#check(body, isComplete)): ResponseBody {
    const { hasSuccessStatus, isResult, exposed } = this.#options;
    const isSuccess = hasSuccessStatus && rejection === null;
    const output = isSuccess && isResult ? this.#readResult(body) : null;
    if (isSuccess) return { text: this.#readStart(body, true), output, rejection };
    const matched = rejection?.match && excerptMatch(rejection.match, this.#isHtml, exposed);
    return { ...(matched ?? this.#readFailure(body, isComplete)), output, rejection };
  }

  #readFailure(body: BodyBytes, isComplete: boolean): BodyText {
    const { bytes, extent } = body;
    const { exposed } = this.#options;
    if (bytes.length === 0) return { text: this.#readStart(body, false) };
    // Only the whole source of a page shows which part of its end is visible.
    if (extent === 'whole' && bytes.length <= FAILURE_SOURCE_BYTES_MAX) {
      const text = this.#decode(bytes, true);
      return { text: this.#isHtml ? extractVisibleText(text, exposed, Infinity) : text };
    }
    const text = this.#readStart(body, false);
    // The place where reading stopped says nothing about the error.
    if (this.#stream === null ? extent !== 'whole' : !isComplete) return { text, ending: '' };
    const stream = this.#stream ?? new StreamCheck({}, this.#contentType);
    if (this.#stream === null) stream.finish(bytes);
    return excerptEnding(text, stream.ending, this.#isHtml, exposed);
  }

  #decode(bytes: Buffer, isWhole: boolean): string {
    const { exposed } = this.#options;
    const decoded = decodeBody(bytes, this.#contentType, isWhole);
    return exposed === null ? decoded : chooseRedactableText(decoded, bytes, exposed);
  }

  /** Call it only once, because it finishes the stream's check. */
  #check({ bytes, extent }: BodyBytes, isComplete: boolean): Rejection | null {
    const { rule } = this.#options;
    if (rule === null) return null;
    if (!isComplete) return rejectUnchecked(`exceeds ${this.#options.readBytesMax / BYTES_PER_MIB} MiB`);
    if (this.#stream !== null) return this.#stream.finish();
    if (extent === 'whole') return checkBody(rule, bytes, this.#contentType);
    if (extent === 'damaged') return rejectUnchecked('does not decompress');
    const cause = rule.json === undefined ? 'is compressed' : 'must be parsed as JSON';
    return rejectUnchecked(`${cause} and exceeds ${BUFFERED_BYTES_MAX / BYTES_PER_MIB} MiB`);
  }

  #readStart({ bytes, extent }: BodyBytes, isSuccess: boolean): string | null {
    if (bytes.length === 0) return extent === 'whole' ? null : '(the compressed body cannot be decoded)';
    const { exposed } = this.#options;
    const htmlBytesMax = isSuccess ? SUCCESS_HTML_SOURCE_BYTES_MAX : HTML_SOURCE_BYTES_MAX;
    const bytesMax = this.#isHtml ? htmlBytesMax : RESPONSE_EXCERPT_BYTES_MAX;
    const start = bytes.length > bytesMax ? bytes.subarray(0, bytesMax) : bytes;
    const text = this.#decode(start, extent === 'whole' && start === bytes);
    if (!this.#isHtml) return truncateToBytes(text, bytesMax);
    return extractVisibleText(text, exposed, isSuccess ? SUCCESS_EXCERPT_BYTES_MAX : RESPONSE_EXCERPT_BYTES_MAX);
  }

  /**
   * Returns null for an empty body. The leader rejects the empty string, which stands for a body that cannot be decoded,
   * and a text above the limit.
   */
  #readResult({ bytes, extent }: BodyBytes): string | null {
    if (bytes.length === 0 && extent === 'whole') return null;
    const { exposed } = this.#options;
    const source = bytes.subarray(0, RESULT_SOURCE_BYTES_MAX);
    const isWhole = extent === 'whole' && source.length === bytes.length;
    const decoded = decodeBody(source, this.#contentType, isWhole, true);
    const redactable = exposed === null ? decoded : chooseRedactableText(decoded, source, exposed);
    const text = redactable.slice(0, RESULT_BYTES_MAX + 1);
    const isIntact = isWhole && (isUtf8(bytes) || !text.includes('\ufffd'));
    if (!isIntact && Buffer.byteLength(text) <= RESULT_BYTES_MAX) return '';
    return exposed === null ? text : redactResult(text, exposed);
  }
}

/** Transfer codings are applied after content codings (RFC 9112 §6.1), and undici decodes only `chunked`. */
function listCodings(headers: ResponseHeaders): readonly string[] {
  const { 'content-encoding': content = '', 'transfer-encoding': transfer = 'chunked' } = headers;
  if (content === '' && transfer === 'chunked') return [];
  return parseCodings(`${content},${transfer}`).filter((coding) => coding !== 'chunked');
}

/**
 * A wrong charset garbles a secret so that redaction misses it, although a reader could restore it (I11). The bytes are
 * then shown as UTF-8, without the zero bytes of UTF-16.
 */
function chooseRedactableText(decoded: string, bytes: Buffer, exposed: ExposedSecrets): string {
  const plain = new TextDecoder().decode(bytes, { stream: true }).replaceAll('\0', '');
  if (plain === decoded) return decoded;
  const countSecrets = (text: string): number => {
    const redacted = redactSecrets(text, exposed);
    // A secret that is cut off leaves no reference.
    const endsInSecret = redacted !== text && redacted !== redactResult(text, exposed);
    return redacted.split(SECRET_REFERENCE_PREFIX).length + Number(endsInSecret);
  };
  return countSecrets(plain) > countSecrets(decoded) ? plain : decoded;
}
