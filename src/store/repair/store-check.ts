import { existsSync, rmSync } from 'node:fs';
import type { LogIndex, Term } from '../../raft/types.ts';
import { type NodeIdentity, readIdentity } from '../data-directory.ts';
import { lockDirectory } from '../exclusive-lock.ts';
import { inspectLog, type LogCorruption, type LogInspection, toCorruptInspection } from '../log/log-inspection.ts';
import { findIntactPrefix } from '../log/log-recovery.ts';
import { isInstallingSnapshot } from '../snapshots/snapshot-install.ts';
import { verifyStateFile } from '../state/projection-verify.ts';
import { groupPaths } from '../store-layout.ts';
import {
  type AppliedIndexResult,
  countMinLostEntries,
  planTruncation,
  readAppliedIndex,
  type TruncationPlan,
} from './truncation-plan.ts';

/** The result that `xcron store check` prints. */
export type StoreReport =
  | { readonly kind: 'absent' }
  | { readonly kind: 'foreign'; readonly message: string }
  | { readonly kind: 'unfinished-truncation' }
  /**
   * The process exited while a snapshot was replacing the state and the log. The next start finishes the installation.
   */
  | { readonly kind: 'unfinished-install' }
  | IntactStoreReport
  | CorruptStoreReport;

interface IntactStoreReport {
  readonly kind: 'whole';
  readonly identity: NodeIdentity;
  /** All entries from `firstIndex` to `lastIndex` were read and verified. */
  readonly firstIndex: LogIndex;
  readonly lastIndex: LogIndex;
  /**
   * Used to compare the logs of two members: the log whose last entry has the later term is more complete. If the terms
   * are equal, the longer log is (paper §5.4.1).
   */
  readonly lastTerm: Term;
  readonly sizeBytes: number;
  readonly appliedIndex: AppliedIndexResult;
}

export interface CorruptStoreReport {
  readonly kind: 'damaged';
  readonly identity: NodeIdentity;
  readonly corruptions: readonly StoreCorruption[];
  readonly entriesLostAtLeast: number;
  readonly appliedIndex: AppliedIndexResult;
  /** The plan of `xcron store truncate --accept-loss`. */
  readonly plan: TruncationPlan;
  readonly inspection: LogInspection & { kind: 'damaged' };
}

export type StoreCorruption =
  | LogCorruption
  /** state.db has applied entries that the log does not have. New entries would reuse their indexes and be skipped. */
  | { readonly kind: 'projection-ahead'; readonly appliedIndex: LogIndex; readonly lastIndex: LogIndex }
  | { readonly kind: 'projection-unreadable'; readonly reason: string }
  /**
   * The entries between these indexes are lost: they were compacted, but are not in state.db. `appliedIndex` is 0 if
   * there is no state.db.
   */
  | { readonly kind: 'projection-behind'; readonly appliedIndex: LogIndex; readonly baseIndex: LogIndex };

/**
 * Implements `xcron store check`: verifies every entry without changing anything. Throws `StorageRefused` if the node
 * is running or the path is not a data directory.
 *
 * It can find a damaged entry on a working node, because startup reads only unapplied entries. Nothing is lost then,
 * and `xcron cluster snapshot` drops the entry.
 */
export function checkStore(directory: string): StoreReport {
  if (!existsSync(directory)) return { kind: 'absent' };
  using _lock = lockDirectory(directory);
  return checkLockedStore(directory);
}

/** Like `checkStore`, for a caller that already holds the directory lock. */
export function checkLockedStore(directory: string): StoreReport {
  const identity = readIdentity(directory);
  if (identity === undefined || !identity.logCreated) return { kind: 'absent' };
  const paths = groupPaths(directory);
  if (isInstallingSnapshot(paths)) return { kind: 'unfinished-install' };
  const applied = readAppliedIndex(paths.state);
  const stateEnd = applied.kind === 'at' ? (applied.lastIncluded ?? null) : null;
  const logResult = inspectLog(directory, { instance: identity.instance, stateEnd });
  if (logResult.kind === 'foreign' || logResult.kind === 'unfinished-truncation') return logResult;
  const inspection = logResult.kind === 'absent' ? bothFilesMissing : logResult;

  const corruptions: StoreCorruption[] = inspection.kind === 'damaged' ? [...inspection.corruptions] : [];
  if (inspection.kind === 'whole') corruptions.push(...findMismatches(inspection, applied));
  if (inspection.kind === 'whole' && corruptions.length === 0)
    corruptions.push(...findStateCorruption(paths.state, applied));
  if (inspection.kind === 'whole' && corruptions.length === 0)
    return {
      kind: 'whole',
      identity,
      firstIndex: inspection.base.index + 1,
      lastIndex: inspection.tail.index,
      lastTerm: inspection.tail.term,
      sizeBytes: inspection.tail.endBytes - inspection.base.endBytes,
      appliedIndex: applied,
    };
  const corrupt = inspection.kind === 'damaged' ? inspection : toCorruptInspection(inspection);
  const plan = planTruncation(corrupt, findIntactPrefix(paths.log, corrupt), applied);
  return {
    kind: 'damaged',
    identity,
    corruptions,
    entriesLostAtLeast: countMinLostEntries(corrupt, plan),
    appliedIndex: applied,
    plan,
    inspection: corrupt,
  };
}

/** Checks that an intact log and its projection are consistent with each other. */
function findMismatches(
  { tail, base }: LogInspection & { kind: 'whole' },
  applied: AppliedIndexResult,
): StoreCorruption[] {
  if (applied.kind === 'unreadable') return [{ kind: 'projection-unreadable', reason: applied.reason }];
  const appliedIndex = applied.kind === 'absent' ? 0 : applied.index;
  if (appliedIndex > tail.index) return [{ kind: 'projection-ahead', appliedIndex, lastIndex: tail.index }];
  if (appliedIndex < base.index) return [{ kind: 'projection-behind', appliedIndex, baseIndex: base.index }];
  return [];
}

/** Verifies the state row by row. This finds corruption that a node would detect only when it reads the row. */
function findStateCorruption(state: string, applied: AppliedIndexResult): StoreCorruption[] {
  if (applied.kind !== 'at') return [];
  // SQLite creates the -shm file to read the WAL of a killed node, and does not delete it.
  const sharedMemory = `${state}-shm`;
  const existedBefore = existsSync(sharedMemory);
  try {
    const { isIntact, corruptRows, examples } = verifyStateFile(state);
    if (isIntact) return [];
    return [{ kind: 'projection-unreadable', reason: `${corruptRows} corrupt: ${examples.join(', ')}` }];
  } catch (error) {
    return [{ kind: 'projection-unreadable', reason: error instanceof Error ? error.message : String(error) }];
  } finally {
    if (!existedBefore) rmSync(sharedMemory, { force: true });
  }
}

const bothFilesMissing: LogInspection & { kind: 'damaged' } = {
  kind: 'damaged',
  corruptions: [
    { kind: 'missing-file', file: 'log.db' },
    { kind: 'missing-file', file: 'guard' },
  ],
  guard: undefined,
  hardState: undefined,
  base: undefined,
  lastIndex: undefined,
};
