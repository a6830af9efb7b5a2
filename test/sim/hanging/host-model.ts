import type { Responder } from './simulated-hosts.ts';

/** In seconds after the first due time. */
type Period = readonly [fromS: number, untilS: number];
type Response = ReturnType<Responder>;

export interface HostPlan {
  /** A fixed pool with a queue, which continues to work after its client has disconnected. Defaults to no limit. */
  readonly workers?: number;
  /** A proxy responds with 504 after this time. */
  readonly proxyS?: number;
  /** The host holds the requests that arrive in this period, and works on them afterwards. */
  readonly stall?: Period;
  /** The host loses the requests that arrive in this period. */
  readonly silence?: Period;
}

export const isInPeriod = (period: Period | undefined, second: number): period is Period =>
  period !== undefined && second >= period[0] && second < period[1];

/** Returns a function that gives the host a request with this much work. */
export function createHost({ workers = 0, stall, silence }: HostPlan, time: { readonly nowMs: number }, dueS: number) {
  const freeAtMs = Array<number>(workers).fill(0);
  return (workMs: number): Response => {
    const second = time.nowMs / 1_000 - dueS;
    if (isInPeriod(silence, second)) return null;
    const [workerFreeAtMs = 0] = freeAtMs.sort((a, b) => a - b);
    const readyAtMs = isInPeriod(stall, second) ? (dueS + stall[1]) * 1_000 : time.nowMs;
    const endMs = Math.max(readyAtMs, workerFreeAtMs) + workMs;
    if (workers > 0) freeAtMs[0] = endMs;
    return { status: 200, afterMs: endMs - time.nowMs };
  };
}

export function throughProxy({ proxyS }: HostPlan, response: Response): Response {
  if (proxyS === undefined || (response !== null && response.afterMs <= proxyS * 1_000)) return response;
  return { status: 504, afterMs: proxyS * 1_000 };
}
