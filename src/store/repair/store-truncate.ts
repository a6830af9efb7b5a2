import { copyFileSync, existsSync, mkdirSync, renameSync, rmdirSync, rmSync } from 'node:fs';
import { basename, join } from 'node:path';
import { ok, type Result, refused } from '../../lib/base/result.ts';
import type { Configuration, LogIndex } from '../../raft/types.ts';
import { syncDirectory, syncFile } from '../durable-file.ts';
import { lockDirectory } from '../exclusive-lock.ts';
import { finishLogReplacement, hasOtherVoters, rewriteLog } from '../log/log-recovery.ts';
import type { LogTail } from '../log/log-rows.ts';
import { ioError, StorageRefused } from '../log/log-store.ts';
import { type GroupPaths, groupPaths } from '../store-layout.ts';
import { type CorruptStoreReport, checkLockedStore } from './store-check.ts';
import type { TruncationPlan } from './truncation-plan.ts';

interface TruncateOptions {
  readonly acceptLoss: boolean;
  /** The timestamp in the name of the directory that receives copies of the corrupt files. */
  readonly nowMs: number;
}

export type FeasibleTruncationPlan = Exclude<TruncationPlan, { kind: 'impossible' }>;

export type TruncationResult =
  | {
      readonly kind: 'truncated';
      readonly plan: FeasibleTruncationPlan;
      readonly lastIndex: LogIndex;
      readonly entriesLostAtLeast: number;
      /** The directory that contains copies of the corrupt files. */
      readonly damagedCopy: string;
    }
  /** An earlier, interrupted truncation has now been completed. */
  | { readonly kind: 'resumed' };

type TruncateRefusal =
  | { readonly code: 'nothing_to_lose'; readonly message: string }
  | { readonly code: 'loss_not_accepted'; readonly message: string; readonly report: CorruptStoreReport }
  | { readonly code: 'impossible'; readonly message: string; readonly report?: CorruptStoreReport };

/** Implements `xcron store truncate`. Throws `StorageRefused` if the node is running or the disk fails. */
export function truncateStore(directory: string, options: TruncateOptions): Result<TruncationResult, TruncateRefusal> {
  if (!existsSync(directory)) return refused({ code: 'nothing_to_lose', message: `${directory} does not exist` });
  using _lock = lockDirectory(directory);
  try {
    return truncateLocked(directory, options);
  } catch (error) {
    if (error instanceof StorageRefused) throw error;
    const remedy = 'Free space on the device (the corrupt files are copied first), and run the same command again.';
    throw ioError(`cannot truncate the log in ${directory}`, remedy, error);
  }
}

function truncateLocked(directory: string, options: TruncateOptions): Result<TruncationResult, TruncateRefusal> {
  const paths = groupPaths(directory);
  const before = checkLockedStore(directory);
  if (before.kind === 'unfinished-truncation') finishLogReplacement(paths);
  const report = before.kind === 'unfinished-truncation' ? checkLockedStore(directory) : before;
  switch (report.kind) {
    case 'whole':
      if (before.kind === 'unfinished-truncation') return ok({ kind: 'resumed' });
      return refused({
        code: 'nothing_to_lose',
        message: `the log is not corrupt: entries ${report.firstIndex} to ${report.lastIndex} were read and checked`,
      });
    case 'absent':
      return refused({ code: 'nothing_to_lose', message: `no log was ever written in ${directory}` });
    case 'unfinished-install':
      return refused({
        code: 'nothing_to_lose',
        message: 'a snapshot is being installed: the next start completes the installation',
      });
    case 'foreign':
      return refused({ code: 'impossible', message: report.message });
    case 'unfinished-truncation':
      throw new Error('the replacement log still exists after it was renamed');
    case 'damaged':
      break;
  }
  const { plan } = report;
  if (plan.kind === 'impossible')
    return refused({
      code: 'impossible',
      message: `${plan.reason}. Restore a backup, or start with an empty --data-dir`,
      report,
    });
  if (!options.acceptLoss)
    return refused({
      code: 'loss_not_accepted',
      message: `at least ${report.entriesLostAtLeast} entries would be lost; add --accept-loss to accept that`,
      report,
    });
  const damagedCopy = copyCorruptFiles(paths, options.nowMs);
  if (plan.kind === 'keep-prefix' && plan.stateFile !== 'kept') moveStateFiles(paths, damagedCopy);
  const tail = prepareReplacement(paths, plan, report);
  finishLogReplacement(paths);
  return ok({
    kind: 'truncated',
    plan,
    lastIndex: tail.index,
    entriesLostAtLeast: report.entriesLostAtLeast,
    damagedCopy,
  });
}

export function removeCorruptFilesCopy(paths: GroupPaths, target: string): void {
  for (const file of [paths.log, paths.wal, paths.guard]) rmSync(join(target, basename(file)), { force: true });
  rmdirSync(target);
}

export function copyCorruptFiles(paths: GroupPaths, nowMs: number): string {
  const stamp = new Date(nowMs).toISOString().replace(/[-:]|\.\d+/g, '');
  const name = join(paths.directory, `damaged-${stamp}`);
  let target = name;
  for (let number = 2; existsSync(target); number += 1) target = `${name}-${number}`;
  mkdirSync(target, { mode: 0o700, recursive: true });
  try {
    for (const file of [paths.log, paths.wal, paths.guard]) {
      if (!existsSync(file)) continue;
      const copy = join(target, basename(file));
      copyFileSync(file, copy);
      syncFile(copy);
    }
    syncDirectory(target);
    syncDirectory(paths.directory);
  } catch (error) {
    // Otherwise each start would add a partial copy.
    removeCorruptFilesCopy(paths, target);
    throw error;
  }
  return target;
}

/**
 * Moves the state files to `target` before the log changes. After an interruption, the next run finds no projection and
 * makes the same plan. The database is moved first: SQLite deletes a WAL that has no database, but would accept a
 * database without its WAL as complete.
 */
function moveStateFiles(paths: GroupPaths, target: string): void {
  for (const file of [paths.state, `${paths.state}-wal`, `${paths.state}-shm`])
    if (existsSync(file)) renameSync(file, join(target, basename(file)));
  syncDirectory(target);
  syncDirectory(paths.directory);
}

function prepareReplacement(paths: GroupPaths, plan: FeasibleTruncationPlan, report: CorruptStoreReport): LogTail {
  const { base, hardState } = plan;
  const { instance } = report.identity;
  const throughIndex = plan.kind === 'rest-on-projection' ? base.index : plan.lastIndex;
  // If the node is a cluster member, it must not vote until it has the lost entries again.
  const lostTail = (configuration: Configuration | null): boolean => hasOtherVoters(configuration, instance);
  return rewriteLog(paths, { instance, hardState, base, throughIndex, lostTail });
}
