import { isUtf8 } from 'node:buffer';
import { RESULT_BYTES_MAX } from '../../tasks/limits.ts';

/** A 2xx response with this header and the value `json` has the run's result as its body. */
export const RESULT_HEADER = 'xcron-result';

/** Collects a response body as a result. It keeps one byte above the limit, so that the leader rejects a larger one. */
export class ResultReader {
  readonly #chunks: Buffer[] = [];
  #remaining = RESULT_BYTES_MAX + 1;

  append(chunk: Buffer): void {
    if (this.#remaining === 0) return;
    // undici reuses the memory of its chunks, so the bytes are copied.
    const kept = Buffer.from(chunk.subarray(0, this.#remaining));
    this.#chunks.push(kept);
    this.#remaining -= kept.length;
  }

  /** Returns null for an empty body. A body that is not UTF-8 becomes the empty string, which is not valid JSON. */
  text(): string | null {
    const bytes = Buffer.concat(this.#chunks);
    if (bytes.length === 0) return null;
    return this.#remaining === 0 || isUtf8(bytes) ? bytes.toString('utf8') : '';
  }
}
