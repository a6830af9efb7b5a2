/** The result of one HTTP call, including whether the request may have taken effect. */
export type CallResult =
  | { readonly kind: 'answered'; readonly status: number; readonly value: Readonly<Record<string, unknown>> }
  /** The node definitely did not execute the request. */
  | { readonly kind: 'refused'; readonly why: string; readonly tookMs: number; readonly retryAfter: string | null }
  /** The node may have executed the request, or may still execute it. */
  | { readonly kind: 'unknown'; readonly why: string; readonly tookMs: number };

export interface CallOptions {
  readonly method: 'GET' | 'POST' | 'PUT' | 'PATCH' | 'DELETE';
  readonly url: string;
  readonly key?: string;
  readonly body?: object;
  readonly timeoutMs?: number;
}

/** Slightly longer than the maximum time that a node takes to report an unknown outcome. */
const TIMEOUT_MS = 12_000;

export async function call({ method, url, key, body, timeoutMs = TIMEOUT_MS }: CallOptions): Promise<CallResult> {
  const beganMs = performance.now();
  const tookMs = (): number => performance.now() - beganMs;
  try {
    const response = await fetch(url, {
      method,
      headers: {
        ...(body === undefined ? {} : { 'content-type': 'application/json' }),
        ...(key === undefined ? {} : { 'idempotency-key': key }),
      },
      ...(body === undefined ? {} : { body: JSON.stringify(body) }),
      signal: AbortSignal.timeout(timeoutMs),
    });
    const value = (await response.json()) as Readonly<Record<string, unknown>>;
    const why = `${response.status} ${String(value.code)}`;
    if (response.status === 503) {
      return { kind: 'refused', why, tookMs: tookMs(), retryAfter: response.headers.get('retry-after') };
    }
    if (response.status >= 500) return { kind: 'unknown', why, tookMs: tookMs() };
    return { kind: 'answered', status: response.status, value };
  } catch (error) {
    const code = (error as { readonly cause?: { readonly code?: string } }).cause?.code;
    // Nothing was listening on the port, so the request was never received.
    if (code === 'ECONNREFUSED') return { kind: 'refused', why: code, tookMs: tookMs(), retryAfter: null };
    return { kind: 'unknown', why: code ?? (error as Error).name, tookMs: tookMs() };
  }
}
