import { parseDurationMs } from './duration.ts';

export interface FieldError {
  /** JSON Pointer to the invalid field in the request. */
  readonly path: string;
  readonly message: string;
}

/** The error body that a node returns (problem+json). */
export interface Problem {
  readonly code?: string;
  readonly reason?: string;
  readonly status?: number;
  readonly detail?: string;
  readonly errors?: readonly FieldError[];
  readonly task_id?: string;
}

export const isGatewayStatus = (status: number): boolean => status >= 502 && status <= 504;

export const NOT_A_NODE = 'the server at the configured URL is not an xcron node';

/** Describes a response that is not in the format of a node, such as the error page of a proxy. */
export const describeForeignResponse = (server: string, status: number): string =>
  isGatewayStatus(status)
    ? `${server} responded with ${status}: no node ${status === 504 ? 'responded in time' : 'is reachable'} behind this proxy`
    : `the server at ${server} (status ${status}) is not an xcron node`;

/** Thrown if a node rejects the request, or if no node can be reached. */
export class XcronError extends Error {
  static {
    shareErrorClass(XcronError, 'XcronError');
  }
  override readonly name = 'XcronError';
  /**
   * A code from the error catalogue, such as `schedule_refused`. It is `not_reached` if no node responded,
   * `node_stopped` if the client belongs to an embedded node that has stopped, `not_sent` for an item that
   * `enqueueMany` never sent, and `result_not_stored` for a succeeded job whose result was too large or not JSON.
   */
  readonly code: string;
  /** Refines `code`: `schedule_ended` for a valid schedule with no runs left. */
  readonly reason: string | null;
  readonly status: number | null;
  readonly errors: readonly FieldError[];
  /** The ID of the task that the error refers to, if the node reports one. */
  readonly taskId: string | null;

  constructor(message: string, { code, reason, status, errors, task_id }: Problem, cause?: unknown) {
    super(message, cause === undefined ? {} : { cause });
    this.code = code ?? 'not_reached';
    this.reason = reason ?? null;
    this.status = status ?? null;
    this.errors = errors ?? [];
    this.taskId = task_id ?? null;
  }
}

/** For an input that was not sent. It has the status that a node would return, because applications forward it. */
export const toValidationError = (message: string, errors: readonly FieldError[]): XcronError =>
  new XcronError(message, { code: 'validation_failed', status: 400, errors });

/** Throw this from a handler to fail the run permanently, regardless of its remaining attempts. */
export class NonRetryableError extends Error {
  static {
    shareErrorClass(NonRetryableError, 'NonRetryableError');
  }
  override readonly name: string = 'NonRetryableError';
}

/** Throw this from a handler to fail the attempt, and to delay the next one by at least `delay`. */
export class RetryAfterError extends Error {
  static {
    shareErrorClass(RetryAfterError, 'RetryAfterError');
  }
  override readonly name: string = 'RetryAfterError';
  readonly delayMs: number;

  /** `delay` is a number of milliseconds, or a duration such as `10m`. Nodes cap it at a year, or a day over HTTP. */
  constructor(delay: number | string, message?: string, options?: { cause?: unknown }) {
    const delayMs = parseDurationMs(delay, 'the retry delay');
    super(message ?? `retry after ${delayMs} ms`, options);
    this.delayMs = delayMs;
  }
}

/**
 * Throw this from a worker's handler to run the job again after `delay`, without using an attempt. The history shows a
 * `withheld` attempt. A snooze lasts at least a second, and must end before `give_up_after`. Without that field, a run
 * can snooze during its first seven days, for up to seven days at a time. Beyond these limits, and in an HTTP callback,
 * it acts as a `RetryAfterError`.
 */
export class SnoozeError extends RetryAfterError {
  static {
    shareErrorClass(SnoozeError, 'SnoozeError');
  }
  override readonly name: string = 'SnoozeError';

  /** The default message names the limit, because a longer snooze fails the attempt with this message. */
  constructor(delay: number | string, message?: string, options?: { cause?: unknown }) {
    const delayMs = parseDurationMs(delay, 'the snooze');
    super(delayMs, message ?? `snooze for ${delayMs} ms (limit: give_up_after, or else seven days)`, options);
  }
}

/**
 * The worker's schema rejects a payload that the producer's accepted, so another version of the worker may run it. A
 * payload that was not validated, or that goes to an endpoint, fails at once.
 */
export class PayloadRejectedError extends NonRetryableError {
  static {
    shareErrorClass(PayloadRejectedError, 'PayloadRejectedError');
  }
  override readonly name: string = 'PayloadRejectedError';
}

/** The package must also load where `DOMException` is missing, for example to verify webhooks. */
const AbortReason: typeof DOMException = globalThis.DOMException ?? Error;

/** The `reason` of a handler's signal after the timeout of `stop`. Like every such reason, it is named `AbortError`. */
export class WorkerStoppingError extends AbortReason {
  static {
    shareErrorClass(WorkerStoppingError, 'WorkerStoppingError');
  }

  constructor() {
    super('the worker is stopping', 'AbortError');
  }
}

/** Makes `instanceof` accept the errors of another copy of the class, as in the packages `xcron` and `xcron-client`. */
export function shareErrorClass(errorClass: { readonly prototype: Error }, name: string): void {
  const brand = Symbol.for(`xcron.${name}`);
  Object.defineProperty(errorClass.prototype, brand, { value: true });
  Object.defineProperty(errorClass, Symbol.hasInstance, {
    value(this: unknown, value: unknown): boolean {
      // A subclass inherits this method, and must not accept every error of its parent class.
      return this === errorClass ? brand in Object(value) : Function.prototype[Symbol.hasInstance].call(this, value);
    },
  });
}
