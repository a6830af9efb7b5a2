import { invariant } from '../lib/base/invariant.ts';
import { RECENT_BYTES_MAX, RECENT_ENTRIES_MAX } from './limits.ts';
import type { LogReader, RaftInitialState } from './ports.ts';
import type { Entry, LogIndex, Term } from './types.ts';

/**
 * The core's view of the Raft log. Recent entries, including all that are not durable yet, are cached in memory. Older
 * entries are read from disk through `reader`. Changes take effect immediately, and become durable when their `persist`
 * effect completes.
 */
export interface RaftLog {
  readonly reader: LogReader;
  /** The last entry removed by compaction or replaced by a snapshot. The log starts after it. */
  base: { readonly index: LogIndex; readonly term: Term };
  lastIndex: LogIndex;
  lastTerm: Term;
  /** Consecutive entries that end at `lastIndex`. May be empty. */
  recent: Entry[];
  recentBytes: number;
}

export const createRaftLog = (start: Pick<RaftInitialState, 'log' | 'base' | 'lastIndex' | 'lastTerm'>): RaftLog => ({
  reader: start.log,
  base: start.base,
  lastIndex: start.lastIndex,
  lastTerm: start.lastTerm,
  recent: [],
  recentBytes: 0,
});

const firstRecentIndex = (log: RaftLog): LogIndex => log.lastIndex - log.recent.length + 1;

/** The term of the entry at `index`, or undefined if `index` is before `base.index` or after `lastIndex`. */
export function termAt(log: RaftLog, index: LogIndex): Term | undefined {
  if (index === log.lastIndex) return log.lastTerm;
  if (index === log.base.index) return log.base.term;
  if (index < log.base.index || index > log.lastIndex) return undefined;
  const first = firstRecentIndex(log);
  return index >= first ? log.recent[index - first]?.term : log.reader.termAt(index);
}

/** The cached entry at `index`, or undefined if it is not in memory. */
export const recentEntry = (log: RaftLog, index: LogIndex): Entry | undefined =>
  log.recent[index - firstRecentIndex(log)];

/**
 * Returns entries starting at `fromIndex`: at most `countMax` and about `bytesMax` of data, but at least one if any
 * exists.
 */
export function entriesFrom(log: RaftLog, fromIndex: LogIndex, bytesMax: number, countMax: number): readonly Entry[] {
  invariant(fromIndex > log.base.index, 'I2', `entry ${fromIndex} was compacted away with ${log.base.index}`);
  if (fromIndex > log.lastIndex) return [];
  const first = firstRecentIndex(log);
  if (fromIndex < first) return log.reader.read(fromIndex, bytesMax).slice(0, Math.min(countMax, first - fromIndex));
  const entries: Entry[] = [];
  let bytes = 0;
  for (let at = fromIndex - first; at < log.recent.length && entries.length < countMax; at += 1) {
    const entry = log.recent[at];
    if (entry === undefined) break;
    bytes += entry.data.length;
    if (entries.length > 0 && bytes > bytesMax) break;
    entries.push(entry);
  }
  return entries;
}

export function appendEntry(log: RaftLog, entry: Entry): void {
  invariant(entry.index === log.lastIndex + 1, 'I2', `entry ${entry.index} after ${log.lastIndex}`);
  invariant(entry.term >= log.lastTerm, 'I2', `entry ${entry.index} of term ${entry.term} after term ${log.lastTerm}`);
  log.recent.push(entry);
  log.recentBytes += entry.data.length;
  log.lastIndex = entry.index;
  log.lastTerm = entry.term;
}

/** Removes a conflicting entry and all that follow it (paper §5.3). */
export function truncateFrom(log: RaftLog, index: LogIndex): void {
  const before = termAt(log, index - 1);
  invariant(before !== undefined, 'I2', `cannot truncate from ${index}: the log begins at ${log.base.index + 1}`);
  const removed = log.recent.splice(Math.max(0, index - firstRecentIndex(log)));
  for (const entry of removed) log.recentBytes -= entry.data.length;
  log.lastIndex = index - 1;
  log.lastTerm = before;
}

/** Empties the log, because a snapshot replaces everything up to the new base. */
export function resetTo(log: RaftLog, base: RaftLog['base']): void {
  log.base = base;
  log.lastIndex = base.index;
  log.lastTerm = base.term;
  log.recent = [];
  log.recentBytes = 0;
}

/** Discards the entries through `base` and keeps the rest. */
export function discardThrough(log: RaftLog, base: RaftLog['base']): void {
  const covered = Math.max(0, base.index - firstRecentIndex(log) + 1);
  for (const entry of log.recent.splice(0, covered)) log.recentBytes -= entry.data.length;
  log.base = base;
}

/** Evicts old entries from the cache when it exceeds its limits. Entries that are not durable yet are never evicted. */
export function trimRecent(log: RaftLog, durableIndex: LogIndex): void {
  if (log.recentBytes <= RECENT_BYTES_MAX && log.recent.length <= RECENT_ENTRIES_MAX) return;
  const first = firstRecentIndex(log);
  let bytes = log.recentBytes;
  let count = 0;
  // Evict down to half of the limit, so that the array is not shifted again for every new entry.
  while (
    first + count <= durableIndex &&
    (bytes > RECENT_BYTES_MAX / 2 || log.recent.length - count > RECENT_ENTRIES_MAX / 2)
  ) {
    bytes -= log.recent[count]?.data.length ?? 0;
    count += 1;
  }
  log.recent.splice(0, count);
  log.recentBytes = bytes;
}
