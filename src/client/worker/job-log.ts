import { byteLength } from '../byte-length.ts';
import { describeError } from './handler-error.ts';

/** What a node stores of an attempt's log. */
const LOG_BYTES_MAX = 4_096;
const LINE_CHARS_MAX = 1_000;

/** The last lines that an attempt has logged. Its JSON is an item of a poll's `logs`. */
export class JobLog {
  readonly lease: string;
  readonly #lines: string[] = [];
  #bytes = 0;

  constructor(lease: string) {
    this.lease = lease;
  }

  append(value: unknown): void {
    const text = typeof value === 'string' ? value : describeError(value).message;
    const time = new Date().toISOString();
    for (const whole of text.replace(/\r?\n$/, '').split(/\r?\n/)) {
      const line = `${time} ${shorten(whole)}\n`;
      this.#lines.push(line);
      this.#bytes += byteLength(line);
      while (this.#bytes > LOG_BYTES_MAX) this.#bytes -= byteLength(this.#lines.shift() ?? '');
    }
  }

  toJSON(): { readonly lease: string; readonly text: string } {
    return { lease: this.lease, text: this.#lines.join('') };
  }
}

/** The mark lets the node redact a secret that the cut has split. The cut must not leave half of a surrogate pair. */
const shorten = (line: string): string =>
  line.length <= LINE_CHARS_MAX ? line : `${line.slice(0, LINE_CHARS_MAX).replace(/[\ud800-\udbff]$/, '')}[truncated]`;
