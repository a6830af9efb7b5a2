import { formatTimestamp } from '../../lib/text/timestamp.ts';

/** The debugger's URL fragment that selects a historical time range. */
export type ReplayLink =
  | { readonly about: 'time'; readonly fromMs: number; readonly toMs: number }
  | { readonly about: 'nothing' };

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

/** Returns the debugger URL that replays the events around a point in time. */
export const replayUrl = (atMs: number): string =>
  `./debug#from=${formatTimestamp(atMs - REPLAY_BEFORE_EVENT_MS)}&to=${formatTimestamp(atMs + REPLAY_AFTER_EVENT_MS)}`;
