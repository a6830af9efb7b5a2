/**
 * Returns a version 7 UUID (RFC 9562 §5.7), which starts with the time. A node stores request ids in a B-tree, so
 * ordered ids share its pages, whereas each random id would cost the write of a page.
 */
export function createRequestId(): string {
  const time = Date.now().toString(16).padStart(12, '0');
  return `${time.slice(0, 8)}-${time.slice(8)}-7${crypto.randomUUID().slice(15)}`;
}

/** What the response to one copy of a request shows. */
export type CopyOutcome = 'succeeded' | 'refused' | 'unknown' | 'not-executed';

/** Sends one copy of a request, with the given additional headers. */
type CopySender<Result> = (headers: Readonly<Record<string, string>>) => Promise<Result>;

/**
 * The copies of one write. They share an id, so that they take effect once. A node records a response that changed
 * nothing only if the copy is marked as a retry, and that record stops the copies that are still on their way.
 */
export class RequestCopies<Result> {
  readonly #id = createRequestId();
  readonly #classify: (result: Result) => CopyOutcome;
  /** The copies that have or may have been executed, including those in flight. */
  #possibleExecutions = 0;
  #lastUnknown: Result | undefined;

  constructor(classify: (result: Result) => CopyOutcome) {
    this.#classify = classify;
  }

  /** Returns the result to report for the whole request. That its last copy was not executed says nothing about the others. */
  conclude(last: Result): Result {
    return this.#classify(last) === 'not-executed' ? (this.#lastUnknown ?? last) : last;
  }

  async send(sendCopy: CopySender<Result>): Promise<Result> {
    const isRetry = this.#possibleExecutions > 0;
    this.#possibleExecutions += 1;
    const result = await sendCopy({
      'xcron-request-id': this.#id,
      ...(isRetry ? { 'xcron-request-retry': 'true' } : {}),
    });
    const outcome = this.#classify(result);
    if (outcome === 'not-executed') this.#possibleExecutions -= 1;
    if (outcome === 'unknown') this.#lastUnknown = result;
    if (!isFinal(outcome) || isRetry || this.#possibleExecutions === 1) return result;
    // The first copy has won against a hedged one, which only the record of a retry can stop. A replayed response can
    // omit fields such as `changed`, so the first one is the more accurate.
    const retried = await this.send(sendCopy);
    return outcome === 'succeeded' && isFinal(this.#classify(retried)) ? result : retried;
  }
}

const isFinal = (outcome: CopyOutcome): boolean => outcome === 'succeeded' || outcome === 'refused';
