import type { SenderLimits } from '../limits.ts';

export type ConnectLimits = Pick<SenderLimits, 'lookupMsMax' | 'connectMsMax'>;

/** The lookup of the target's or the proxy's name. For an IP address, it ends at once. */
export interface LookupProgress {
  readonly hostname: string;
  /** By the monotonic clock. Null while the lookup runs or waits for a thread. */
  readonly endedAtMs: number | null;
}

/** Returns when the target's own time begins for a caller that started at `startedMs`: now, if the lookup still runs. */
export const computeLookupEndMs = (lookup: LookupProgress | undefined, startedMs: number, nowMs: number): number =>
  lookup === undefined ? startedMs : Math.max(startedMs, lookup.endedAtMs ?? nowMs);

/**
 * Returns the earliest time at which connecting can time out. It moves while the lookup runs, so the caller computes it
 * again when its timer fires.
 */
export function computeConnectDeadlineMs(
  lookup: LookupProgress | undefined,
  limits: ConnectLimits,
  startedMs: number,
  nowMs: number,
): number {
  const deadlineMs = computeLookupEndMs(lookup, startedMs, nowMs) + limits.connectMsMax;
  return lookup?.endedAtMs === null ? Math.min(deadlineMs, startedMs + limits.lookupMsMax) : deadlineMs;
}
