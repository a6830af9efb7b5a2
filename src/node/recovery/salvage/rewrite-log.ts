import { existsSync } from 'node:fs';
import type { Configuration, Entry } from '../../../raft/types.ts';
import { closing } from '../../../store/closing.ts';
import type { DataDirectory } from '../../../store/data-directory.ts';
import { readGuard } from '../../../store/log/guard-file.ts';
import {
  type AppliedPosition,
  finishLogReplacement,
  hasOtherVoters,
  rewriteLog,
} from '../../../store/log/log-recovery.ts';
import { EMPTY_LOG_BASE, type StoredLogBase, snapshotToLogBase } from '../../../store/log/log-rows.ts';
import { copyCorruptFiles, removeCorruptFilesCopy } from '../../../store/repair/store-truncate.ts';
import { type GroupPaths, groupPaths } from '../../../store/store-layout.ts';
import { openSalvagedLog } from './log-reader.ts';

/**
 * Rewrites a single node's corrupt log if nothing is lost: the state contains all applied entries, and every later
 * entry is intact somewhere in the files. SQLite discards the whole WAL after one corrupt frame, but the later frames
 * still exist, and most pages were written several times.
 *
 * The new log starts after the state. Returns the directory with copies of the corrupt files. If anything is missing,
 * returns null and changes nothing, because only an operator may accept data loss.
 */
export function salvageLog({ path, identity }: DataDirectory, state: AppliedPosition, nowMs: number): string | null {
  const paths = groupPaths(path);
  const { instance } = identity;
  const guard = readGuard(paths.guard);
  const base = baseOf(state);
  const entries = base === null ? null : entriesAfter(paths, base.index);
  // After a power failure, the guard file may be a second old. Only the log file itself then shows whether more was
  // written.
  if (guard.kind !== 'read' || base === null || entries === null || !existsSync(paths.log)) return null;
  const { term: guardTerm, votedFor, lastIndex: writtenIndex } = guard.record;
  const end = entries.at(-1) ?? base;
  const isMember = hasOtherVoters(configurationAfter(base, entries), instance);
  // A cluster member may have voted in that later term, and its vote is unknown.
  if (end.index < writtenIndex || (isMember && end.term > guardTerm)) return null;
  const hardState = end.term > guardTerm ? { term: end.term, votedFor: null } : { term: guardTerm, votedFor };
  const corruptFilesDir = copyCorruptFiles(paths, nowMs);
  try {
    rewriteLog(paths, { instance, hardState, base, throughIndex: end.index, entries, lostTail: () => isMember });
  } catch (error) {
    // Without a replacement, the corrupt files stay in place, and the next start copies them again.
    if (!existsSync(paths.newLog)) removeCorruptFilesCopy(paths, corruptFilesDir);
    throw error;
  }
  finishLogReplacement(paths);
  return corruptFilesDir;
}

/** Returns the base of the new log, or null if the state does not record its last entry. */
function baseOf({ appliedIndex, lastIncluded }: AppliedPosition): StoredLogBase | null {
  if (appliedIndex === 0) return EMPTY_LOG_BASE;
  return lastIncluded?.index === appliedIndex ? snapshotToLogBase(lastIncluded) : null;
}

/** Returns the entries after `index`, or null if any of them is corrupt or missing. */
function entriesAfter(paths: GroupPaths, index: number): readonly Entry[] | null {
  using log = closing(openSalvagedLog(paths));
  const entries: Entry[] = [];
  for (const found of log.after(index)) {
    if (found.kind !== 'whole') return null;
    entries.push(found.entry);
  }
  return entries;
}

function configurationAfter({ configuration }: StoredLogBase, entries: readonly Entry[]): Configuration | null {
  const newest = entries.findLast(({ kind }) => kind === 'configuration');
  return newest === undefined ? configuration : (JSON.parse(newest.data) as Configuration);
}
