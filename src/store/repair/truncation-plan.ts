import { existsSync, rmSync } from 'node:fs';
import Database from 'better-sqlite3';
import type { LogIndex } from '../../raft/types.ts';
import { formatChecksum, isNonNegativeInteger } from '../checksummed-json.ts';
import { closing } from '../closing.ts';
import type { CorruptInspection } from '../log/log-inspection.ts';
import {
  type IntactPrefix,
  type PlannedHardState,
  planHardState,
  prefixContainsAppliedPosition,
} from '../log/log-recovery.ts';
import { type StoredLogBase, snapshotToLogBase } from '../log/log-rows.ts';
import { type LastIncluded, parseLastIncluded } from '../log/log-store.ts';

/**
 * The plan of `xcron store truncate --accept-loss` for a corrupt log. The projection durably contains every entry that
 * it has applied, so it may be ahead of the remaining log. There are three cases:
 *
 * - The intact prefix of the log reaches the end of the projection. Both are kept.
 * - The projection is ahead of that prefix, or the log has a different entry at that index. The log is then emptied and
 *   starts after the projection, as after a snapshot, so nothing in the projection is lost. If the truncated log were
 *   kept, new entries would get indexes that the projection considers applied, and would be skipped silently. If the
 *   projection were dropped, all data that exists only there would be lost.
 * - The projection is unreadable. If the log goes back to entry 1, the projection is moved away and rebuilt from the
 *   log. Otherwise a backup must be restored.
 */
export type TruncationPlan =
  | {
      readonly kind: 'keep-prefix';
      readonly base: StoredLogBase;
      readonly lastIndex: LogIndex;
      readonly hardState: PlannedHardState;
      readonly stateFile: 'absent' | 'kept' | 'set-aside';
    }
  | { readonly kind: 'rest-on-projection'; readonly base: StoredLogBase; readonly hardState: PlannedHardState }
  | { readonly kind: 'impossible'; readonly reason: string };

export function planTruncation(
  inspection: CorruptInspection,
  prefix: IntactPrefix | undefined,
  applied: AppliedIndexResult,
): TruncationPlan {
  const hardState = planHardState(inspection, prefix);
  const containsStateEnd =
    applied.kind === 'at' &&
    prefix !== undefined &&
    prefixContainsAppliedPosition(prefix, applied.index, applied.lastIncluded ?? null);
  if (applied.kind === 'at' && applied.index > 0 && !containsStateEnd) {
    const { lastIncluded } = applied;
    if (lastIncluded !== undefined && lastIncluded.term <= hardState.term)
      return { kind: 'rest-on-projection', base: snapshotToLogBase(lastIncluded), hardState };
    const endBytes = prefix?.tail.endBytes ?? 0;
    // The checksum chain continues if the guard has the value. Otherwise a new chain starts, because no node has the
    // entries to compare it with.
    const checksum = formatChecksum(inspection.guard?.lastIndex === applied.index ? inspection.guard.checksum : 0);
    const configuration = prefix?.configuration ?? null;
    // The term is an upper bound, because no entry has a later term than the hard state.
    const base = { index: applied.index, term: hardState.term, checksum, configuration, endBytes };
    return { kind: 'rest-on-projection', base, hardState };
  }
  if (prefix === undefined)
    return {
      kind: 'impossible',
      reason: 'the beginning of the log cannot be read, and there is no state.db to continue from',
    };
  const { base } = prefix;
  const lastIndex = prefix.tail.index;
  if (applied.kind === 'at') {
    if (applied.index < base.index)
      return {
        kind: 'impossible',
        reason: `the log begins after entry ${base.index}, but state.db ends at entry ${applied.index}`,
      };
    return { kind: 'keep-prefix', base, lastIndex, hardState, stateFile: 'kept' };
  }
  if (base.index > 0)
    return {
      kind: 'impossible',
      reason:
        `the log begins after entry ${base.index}, and state.db, which contains the earlier entries, ` +
        (applied.kind === 'absent' ? 'is missing' : `cannot be read (${applied.reason})`),
    };
  const stateFile = applied.kind === 'absent' ? 'absent' : 'set-aside';
  return { kind: 'keep-prefix', base, lastIndex, hardState, stateFile };
}

/**
 * Returns a lower bound on the number of written entries that this plan loses. More may be lost, because the guard can
 * be one second old after a power failure.
 */
export function countMinLostEntries(inspection: CorruptInspection, plan: TruncationPlan): number {
  const written = Math.max(inspection.guard?.lastIndex ?? 0, inspection.lastIndex ?? 0);
  switch (plan.kind) {
    case 'keep-prefix':
      return Math.max(0, written - plan.lastIndex);
    case 'rest-on-projection':
      return Math.max(0, written - plan.base.index);
    case 'impossible':
      return Math.max(0, written - (inspection.base?.index ?? 0));
  }
}

/**
 * The applied index as read from the projection file. Applied entries are committed, so the projection may contain
 * entries that the log has lost.
 */
export type AppliedIndexResult =
  | { readonly kind: 'absent' }
  /** `lastIncluded` is absent if the file does not contain it. */
  | { readonly kind: 'at'; readonly index: LogIndex; readonly lastIncluded?: LastIncluded }
  | { readonly kind: 'unreadable'; readonly reason: string };

/**
 * Reads the applied index after a read-only SQLite `quick_check` of the whole file, which takes seconds for a million
 * tasks.
 */
export function readAppliedIndex(path: string): AppliedIndexResult {
  if (!existsSync(path)) return { kind: 'absent' };
  const hadSharedMemory = existsSync(`${path}-shm`);
  try {
    using database = closing(new Database(path, { readonly: true, fileMustExist: true }));
    const check = database.pragma('quick_check(1)', { simple: true });
    if (check !== 'ok') return { kind: 'unreadable', reason: String(check) };
    const value: unknown = database.prepare("SELECT value FROM meta WHERE name = 'applied_index'").pluck().get();
    // A new file that was never used has applied nothing.
    const index = value === undefined ? 0 : Number(value);
    const end: unknown = database.prepare("SELECT value FROM meta WHERE name = 'last_included'").pluck().get();
    const lastIncluded = typeof end === 'string' && isNonNegativeInteger(index) ? parseLastIncluded(end, index) : null;
    return isNonNegativeInteger(index)
      ? { kind: 'at', index, ...(lastIncluded === null ? {} : { lastIncluded }) }
      : { kind: 'unreadable', reason: `its applied index is ${JSON.stringify(value)}` };
  } catch (error) {
    return { kind: 'unreadable', reason: error instanceof Error ? error.message : String(error) };
  } finally {
    if (!hadSharedMemory) rmSync(`${path}-shm`, { force: true });
  }
}
