/**
 * The requests of the node to the sender, and their results. This folder knows nothing about Raft or the state of
 * tasks.
 */

export const CALLBACK_METHODS = ['POST', 'PUT', 'PATCH', 'GET', 'DELETE'] as const;
export type CallbackMethod = (typeof CALLBACK_METHODS)[number];

export interface CallbackRequest {
  /** Unique for each attempt. */
  readonly key: string;
  /** The same for all attempts of an execution (I6), so that the target can recognise duplicates. */
  readonly executionId: string;
  readonly taskId: string;
  readonly scheduledAtMs: number;
  /** The time that the schedule names. Absent: no jitter has delayed the run. */
  readonly plannedAtMs?: number;
  /** When the last run that has succeeded was sent. Absent if there is none. */
  readonly lastSuccessMs?: number;
  /** For the header `traceparent` (W3C Trace Context). */
  readonly trace?: string;
  readonly attempt: number;
  readonly term: number;
  readonly url: string;
  readonly method: CallbackMethod;
  /** The headers that the task defines. */
  readonly headers: Readonly<Record<string, string>>;
  /** The secret that signs the request. Absent: it is not signed. */
  readonly signature?: string;
  /** The limit that the task shares with others. Absent: none. */
  readonly limit?: string;
  /** How the target reports the end of the run. Absent: its answer is the end. */
  readonly report?: { readonly url: string | null; readonly token: string } | undefined;
  /** Sent as UTF-8, byte for byte. */
  readonly body: string | null;
  /**
   * The target must never get this request twice. So it is sent on a new connection, because the
   * target may be closing an idle one.
   */
  readonly atMostOnce: boolean;
  /** The deadline of the whole attempt, from connecting to the last byte that is read. */
  readonly timeoutMs: number;
  /**
   * For receivers: the deadline, as long as the program says every now and then that it is at work. `timeoutMs` limits
   * its silence then.
   */
  readonly deadlineMs?: number;
}

export const CALLBACK_ERROR_CODES = [
  /** The address guard does not allow the target. */
  'blocked_address',
  'dns_failed',
  'connect_refused',
  'connect_timeout',
  /** The target is unreachable, the connection was reset while connecting, no local port is free, and so on. */
  'connect_failed',
  'tls_failed',
  /** A secret that the task names is missing on this node, or unfit for its use. */
  'secret_missing',
  /** The request cannot be written as HTTP, because its URL or a header was accepted under an older rule. */
  'request_invalid',
  /** The deadline passed before the head of the response arrived. */
  'headers_timeout',
  /** The deadline passed after the head had arrived, but before the end of the response. */
  'total_timeout',
  /** The target closed or reset the connection before the response was complete. */
  'connection_closed',
  /** The response is not HTTP, or its head is too long. */
  'response_invalid',
  'cancelled',
] as const;
export type CallbackErrorCode = (typeof CALLBACK_ERROR_CODES)[number];

export type WithheldReason =
  /** The last check, just before sending, did not allow it. */
  | 'may_not_send'
  | 'cancelled'
  /** The target answers more slowly than it is called, and its line is full. */
  | 'target_line_full'
  /** No program is connected under the name of the URL. */
  | 'no_receiver'
  /** The program was about to leave, and has not begun. */
  | 'given_back'
  /** No place in flight became free within the time that an attempt may wait. */
  | 'waited_too_long'
  /** The sender is closing. */
  | 'closed';

interface Times {
  readonly startedAtMs: number;
  readonly endedAtMs: number;
}

/** The result of an attempt. There is exactly one per attempt, and errors are values as well. */
export type CallbackOutcome =
  | ({
      readonly kind: 'response';
      readonly status: number;
      /** Set only for failed (non-2xx) responses. */
      readonly retryAfterMs: number | null;
      /** The beginning of the body; null if it was empty. */
      readonly excerpt: string | null;
    } & Times)
  | ({
      readonly kind: 'error';
      readonly error: CallbackErrorCode;
      readonly detail: string;
      /** False guarantees that the target has not seen the request. True means that it may have. */
      readonly sent: boolean;
    } & Times)
  /** Nothing was sent. */
  | { readonly kind: 'withheld'; readonly reason: WithheldReason };
