import { formatTimestamp } from '../../lib/text/timestamp.ts';
import type { ClusterHistoryResponse } from '../api/responses.ts';

/** The debugger's URL fragment that selects a historical time range. */
export type ReplayLink =
  { readonly about: 'time'; readonly fromMs: number; readonly toMs: number } | { readonly about: 'nothing' };

/**
 * The replay window before an event. An election takes about a second, and the failed node was unresponsive for several
 * seconds before it.
 */
const REPLAY_BEFORE_EVENT_MS = 10_000;
const REPLAY_AFTER_EVENT_MS = 5_000;

/** Parses the URL fragment. Returns null if it has no replay parameters, so that the debugger opens normally. */
export function parseReplayLink(hash: string): ReplayLink | null {
  const fields = new URLSearchParams(hash.replace(/^#/, ''));
  const from = fields.get('from');
  const to = fields.get('to');
  if (from == null && to == null) return null;
  const fromMs = Date.parse(from ?? '');
  const toMs = Date.parse(to ?? '');
  return fromMs <= toMs ? { about: 'time', fromMs, toMs } : { about: 'nothing' };
}

/** Returns the debugger URL that replays the events around a point in time, or around a period. */
export const replayUrl = (fromMs: number, toMs = fromMs): string =>
  `./debug#from=${formatTimestamp(fromMs - REPLAY_BEFORE_EVENT_MS)}&to=${formatTimestamp(toMs + REPLAY_AFTER_EVENT_MS)}`;

/** Returns the debugger URL that replays a history item, from the start of the downtime that it ended. */
export const historyReplayUrl = ({ at, downtime }: ClusterHistoryResponse['items'][number]): string =>
  replayUrl(Date.parse(downtime?.from ?? at), Date.parse(at));

/** Returns the time of the first line, if the trace has nothing around the event with which a replay should begin. */
export function findLateStartMs(lines: readonly { readonly atMs: number }[], fromMs: number): number | null {
  if (lines.length === 0) return null;
  const firstMs = lines.reduce((earliestMs, { atMs }) => Math.min(earliestMs, atMs), Number.POSITIVE_INFINITY);
  return firstMs > fromMs + REPLAY_BEFORE_EVENT_MS + REPLAY_AFTER_EVENT_MS ? firstMs : null;
}
