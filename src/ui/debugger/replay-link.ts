import { formatTimestamp } from '../../lib/text/timestamp.ts';
import type { ClusterHistoryResponse } from '../api/responses.ts';
import { changeFragment, type FragmentChanges, parseFragment } from './fragment.ts';

/** The debugger's URL fragment that selects a historical time range. */
export type ReplayLink =
  { readonly about: 'time'; readonly fromMs: number; readonly toMs: number } | { readonly about: 'nothing' };

/**
 * The replay window before an event. An election takes about a second, and the failed node was unresponsive for several
 * seconds before it.
 */
const REPLAY_BEFORE_EVENT_MS = 10_000;
const REPLAY_AFTER_EVENT_MS = 5_000;
/** A leader records that a member has stopped responding after this long, counted from its own election at the earliest. */
const SILENCE_RECORDED_AFTER_MS = 10_000;
/** An election that replaced the member at most this long before that record was caused by the same loss. */
const SAME_LOSS_MS = 3 * SILENCE_RECORDED_AFTER_MS;

/** Parses the URL fragment. Returns null if it has no replay parameters, so that the debugger opens normally. */
export function parseReplayLink(hash: string): ReplayLink | null {
  const fields = parseFragment(hash);
  const from = fields.get('from');
  const to = fields.get('to');
  if (from == null && to == null) return null;
  const fromMs = Date.parse(from ?? '');
  const toMs = Date.parse(to ?? '');
  return fromMs <= toMs ? { about: 'time', fromMs, toMs } : { about: 'nothing' };
}

/** Returns the fields that select the replay around a point in time, or around a period. */
export const toReplayFields = (fromMs: number, toMs = fromMs): FragmentChanges => ({
  from: formatTimestamp(fromMs - REPLAY_BEFORE_EVENT_MS),
  to: formatTimestamp(toMs + REPLAY_AFTER_EVENT_MS),
});

export const replayUrl = (fromMs: number, toMs = fromMs): string =>
  `./debug${changeFragment('', toReplayFields(fromMs, toMs))}`;

type HistoryItem = ClusterHistoryResponse['items'][number];

/** Returns the debugger URL that replays a history item from its cause. `older` are the items before it, newest first. */
export const historyReplayUrl = (item: HistoryItem, older: readonly HistoryItem[] = []): string =>
  replayUrl(findCauseMs(item, older), Date.parse(item.at));

function findCauseMs({ kind, at, node_id, downtime }: HistoryItem, older: readonly HistoryItem[]): number {
  const atMs = Date.parse(at);
  if (kind !== 'member_silent') return Date.parse(downtime?.from ?? at);
  const election = older.find((one) => one.before === node_id && atMs - Date.parse(one.at) <= SAME_LOSS_MS);
  return election === undefined ? atMs - SILENCE_RECORDED_AFTER_MS : findCauseMs(election, []);
}

/** Returns the time of the first line, if the trace has nothing around the event with which a replay should begin. */
export function findLateStartMs(lines: readonly { readonly atMs: number }[], fromMs: number): number | null {
  if (lines.length === 0) return null;
  const firstMs = lines.reduce((earliestMs, { atMs }) => Math.min(earliestMs, atMs), Number.POSITIVE_INFINITY);
  return firstMs > fromMs + REPLAY_BEFORE_EVENT_MS + REPLAY_AFTER_EVENT_MS ? firstMs : null;
}
