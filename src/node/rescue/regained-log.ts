import { existsSync } from 'node:fs';
import type { Configuration, Entry } from '../../raft/types.ts';
import type { DataDirectory } from '../../store/data-directory.ts';
import { readGuard } from '../../store/log/guard-file.ts';
import { finishReplacement, hasOtherVoters, rewriteLog, type StateEnd } from '../../store/log/log-recovery.ts';
import { baseAfterSnapshot, EMPTY_LOG_BASE, type StoredLogBase } from '../../store/log/log-rows.ts';
import { copyCorruptFiles } from '../../store/repair/store-truncate.ts';
import { type GroupPaths, groupPaths } from '../../store/store-layout.ts';
import { openRescuedLog } from './rescued-log.ts';

/**
 * Writes the damaged log of a single node anew if nothing of it is lost: the state contains what was applied, and each
 * entry after that is undamaged somewhere in the files. SQLite gives up a whole WAL behind one damaged frame, but the
 * later frames are still there, and most pages were written several times.
 *
 * The new log begins after the state. Returns the folder with copies of the damaged files. Returns null, and changes
 * nothing, if anything is missing: only a person may give that up.
 */
export function regainLog({ path, identity }: DataDirectory, state: StateEnd, nowMs: number): string | null {
  const paths = groupPaths(path);
  const { instance } = identity;
  const guard = readGuard(paths.guard);
  const base = baseOf(state);
  const entries = base === null ? null : entriesAfter(paths, base.index);
  // After a power cut, the guard may be a second old. Then only the log's own file tells whether more was written.
  if (guard.kind !== 'read' || base === null || entries === null || !existsSync(paths.log)) return null;
  const { term: guardTerm, votedFor, lastIndex: written } = guard.record;
  const end = entries.at(-1) ?? base;
  const isMember = hasOtherVoters(configurationAfter(base, entries), instance);
  // A member may have voted in that later term, and nobody knows for whom.
  if (end.index < written || (isMember && end.term > guardTerm)) return null;
  const hardState = end.term > guardTerm ? { term: end.term, votedFor: null } : { term: guardTerm, votedFor };
  const damagedCopy = copyCorruptFiles(paths, nowMs);
  rewriteLog(paths, { instance, hardState, base, throughIndex: end.index, entries, lostTail: () => isMember });
  finishReplacement(paths);
  return damagedCopy;
}

/** Null if the state does not say with which entry it ends. */
function baseOf({ appliedIndex, lastIncluded }: StateEnd): StoredLogBase | null {
  if (appliedIndex === 0) return EMPTY_LOG_BASE;
  return lastIncluded?.index === appliedIndex ? baseAfterSnapshot(lastIncluded) : null;
}

/** Null if one of them is damaged or missing. */
function entriesAfter(paths: GroupPaths, index: number): readonly Entry[] | null {
  const log = openRescuedLog(paths);
  try {
    const entries: Entry[] = [];
    for (const found of log.after(index)) {
      if (found.kind !== 'whole') return null;
      entries.push(found.entry);
    }
    return entries;
  } finally {
    log.close();
  }
}

function configurationAfter({ configuration }: StoredLogBase, entries: readonly Entry[]): Configuration | null {
  const newest = entries.findLast(({ kind }) => kind === 'configuration');
  return newest === undefined ? configuration : (JSON.parse(newest.data) as Configuration);
}
