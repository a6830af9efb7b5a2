import type { Attempt } from './execution.ts';
import { receiverOf, urlOfReceiver } from './receiver.ts';

/** An origin, a route or the prefix of a health check that is down. */
export interface Outage {
  /** An origin and path, such as `https://api.example/billing/*`, or the origin alone. */
  readonly target: string;
  readonly sinceMs: number;
  /** The last answer or error, such as `502` or `connect_refused`. */
  readonly reason: string;
}

/** A target that answers again. */
export interface TargetReturn extends Outage {
  readonly backAtMs: number;
  /** How many runs that had waited for it were sent, and how long that took. */
  readonly delivered: number;
  readonly tookMs: number;
  /** How many still wait. */
  readonly waiting: number;
}

export interface TargetChanges {
  readonly down: readonly Outage[];
  readonly back: readonly TargetReturn[];
}

/**
 * A failure that says nothing about the application's opinion of the run.
 * - `unreachable`: the request was never written.
 * - `unavailable`: a gateway reports that it has no application to forward the request to.
 * - `no_response`: the application may have worked on the request.
 */
export type FailureKind = 'unreachable' | 'unavailable' | 'no_response';

const UNREACHABLE = new Set(['dns_failed', 'connect_refused', 'connect_timeout', 'connect_failed', 'tls_failed']);
const NO_RESPONSE = new Set(['headers_timeout', 'total_timeout', 'connection_closed']);
/** Cloudflare reports the failures of an origin as 520 to 530, and its timeout as 524. */
const GATEWAY_TIMEOUTS = new Set([504, 524]);

export const isUnreachable = (error: string): boolean => UNREACHABLE.has(error);
export const isGatewayError = (status: number): boolean =>
  (status >= 502 && status <= 504) || (status >= 520 && status <= 530);

/** Whether a failure has a `FailureKind`. A 503 with `Retry-After` is a response of the application. */
export function isAway({ error, status = 0, retryAfterMs }: Failure): boolean {
  if (error !== undefined) return UNREACHABLE.has(error) || NO_RESPONSE.has(error);
  return isGatewayError(status) && (status !== 503 || retryAfterMs === null);
}

/** The kind of a stored failure, or null if it is the run's own. */
export function failureKindOf(failure: Pick<Attempt, 'isAway' | 'status' | 'error'>): FailureKind | null {
  const { status, error } = failure;
  if (failure.isAway !== true) return null;
  if (status === null) return UNREACHABLE.has(error ?? '') ? 'unreachable' : 'no_response';
  return GATEWAY_TIMEOUTS.has(status) ? 'no_response' : 'unavailable';
}

interface Failure {
  readonly kind?: string;
  readonly error?: string;
  readonly status?: number;
  readonly retryAfterMs?: number | null;
}

/** A part of a path that only says whom or what the request is about, or that may be a secret. */
const isOfOneRun = (part: string): boolean => /[0-9]/.test(part) || part.length > LONG_PART_CHARS;
const LONG_PART_CHARS = 24;

/** The origin of a URL, its route, and the URL without its query. */
export function targetsIn(url: string): { readonly origin: string; readonly path: string; readonly location: string } {
  const { origin: written, pathname } = new URL(url);
  const receiver = receiverOf(url);
  // Only the schemes of browsers have an origin.
  const origin = receiver === null ? written : urlOfReceiver(receiver);
  const parts = pathname.split('/').map((part) => (isOfOneRun(part) ? '*' : part));
  return { origin, path: `${origin}${parts.join('/')}`, location: `${origin}${pathname}` };
}

/** Whether runs of this URL wait for the target while it is away. */
export function isCalledBy(target: string, url: string): boolean {
  const { origin, path } = targetsIn(url);
  return target === origin || target === path;
}

/** Whether this is a path of the other target, which is a whole origin. */
export const isPartOf = (target: string, origin: string): boolean => target.startsWith(`${origin}/`);
