import { rmSync } from 'node:fs';
import { resolve } from 'node:path';
import { type Clock, systemClock, type Timer } from '../../lib/base/clock.ts';
import { shellQuote } from '../../lib/text/shell-quote.ts';
import { featureLevelOf } from '../../raft/membership.ts';
import type { Configuration, IndexedConfiguration } from '../../raft/types.ts';
import type { DataDirectory } from '../../store/data-directory.ts';
import { isCorruptionError, type LogStore, StorageRefused } from '../../store/log/log-store.ts';
import { openLogStore } from '../../store/log/sqlite-log-store.ts';
import { finishSnapshotInstall } from '../../store/snapshots/snapshot-install.ts';
import type { Projection } from '../../store/state/projection.ts';
import { assertNoLogGap } from '../../store/state/projection-repair.ts';
import { openProjection, type SqliteProjection } from '../../store/state/sqlite-projection.ts';
import { NewerDataError } from '../../store/store-format.ts';
import { groupPaths } from '../../store/store-layout.ts';
import { removeStaleTempDirs } from '../../store/temp-dir.ts';
import { ENTRY_VERSION } from '../../tasks/log/entry-version.ts';
import type { NodeEvents } from '../dependencies.ts';
import { rebuildStateInOpenDirectory } from '../recovery/rebuild-state.ts';
import type { PrewarmedResources } from './prewarm.ts';

/** Opens the log and the state in a data directory, and checks that they are consistent with each other. */

/** The Raft group. The protocol allows several groups per cluster, but only one is used. */
export const RAFT_GROUP_ID = 0;
const LOG_MAINTENANCE_INTERVAL_MS = 1_000;

export interface OpenStoresOptions {
  readonly dataDirectory: string;
  readonly events: NodeEvents;
  readonly clock?: Clock;
  /** The state thread, if it has already been started. */
  readonly prewarmed?: PrewarmedResources | undefined;
  /** Once the log reaches this size, writes fail as they would on a full disk. */
  readonly logBytesMax?: number;
}

export interface OpenedStores {
  readonly directory: DataDirectory;
  readonly log: LogStore;
  readonly projection: SqliteProjection;
  readonly clock: Clock;
}

export async function openStores(options: OpenStoresOptions, directory: DataDirectory): Promise<OpenedStores> {
  const clock = options.clock ?? systemClock;
  removeStaleTempDirs(groupPaths(directory.path).repairDirPrefix);
  // An interrupted `store defrag` or `store rebuild` leaves its unfinished copy.
  rmSync(`${groupPaths(directory.path).state}.new`, { force: true });
  finishSnapshotInstall(directory);
  const projection = await openState(options, directory, clock);
  try {
    const log = await openLog(options, directory, projection, clock);
    try {
      projection.attachLog(log);
      checkLogMatchesState(log, projection, options.dataDirectory);
      checkFeatureLevel(log, directory);
      return { directory, log, projection, clock };
    } catch (error) {
      log.close();
      throw error;
    }
  } catch (error) {
    await projection.close({ flush: false });
    throw error;
  }
}

/**
 * Opens the state, and rebuilds it from the latest snapshot if it is corrupt. The node then replays the rest of the
 * log, as on every start.
 */
async function openState(
  options: OpenStoresOptions,
  directory: DataDirectory,
  clock: Clock,
): Promise<SqliteProjection> {
  try {
    return await openProjection({ directory: directory.path, clock, thread: options.prewarmed?.projectionThread });
  } catch (error) {
    if (!isCorruptionError(error)) throw error;
    options.events.stateRepair(error);
    // If the rebuild fails too, the original error is the more informative one.
    await rebuildStateInOpenDirectory(directory).catch(() => {
      throw error;
    });
    const projection = await openProjection({ directory: directory.path, clock });
    options.events.stateRepair(null);
    return projection;
  }
}

/** Opens the log. A corrupt log is repaired first, provided that no acknowledged entry is lost. */
async function openLog(
  { events, logBytesMax }: OpenStoresOptions,
  directory: DataDirectory,
  projection: Projection,
  clock: Clock,
): Promise<LogStore> {
  const open = (): LogStore =>
    openLogStore(directory, {
      verifyFrom: projection.appliedIndex + 1,
      // Applies only to cluster members. A single node has no peer that could supply the lost entries.
      onLostTail: 'recover',
      state: projection,
      ...(logBytesMax === undefined ? {} : { logBytesMax }),
    });
  try {
    return open();
  } catch (error) {
    if (!isCorruptionError(error)) throw error;
    const { salvageLog } = await import('../recovery/salvage/rewrite-log.ts');
    const corruptFilesDir = salvageLog(directory, projection, clock.nowMs());
    if (corruptFilesDir === null) throw error;
    events.logSalvaged(error, corruptFilesDir);
    return open();
  }
}

/**
 * Checks that the state lacks no entries that were compacted out of the log, and contains none beyond the end of the
 * log.
 */
function checkLogMatchesState(log: LogStore, projection: Projection, dataDirectory: string): void {
  assertNoLogGap(dataDirectory, projection.appliedIndex, log.base.index);
  if (projection.appliedIndex > log.lastIndex) {
    throw new StorageRefused(
      'damaged',
      `state.db contains entry ${projection.appliedIndex}, but the log ends at ${log.lastIndex}: the newest entries are lost`,
      `Run "xcron store check --data-dir ${shellQuote(dataDirectory)}", then "xcron store truncate --accept-loss --data-dir ${shellQuote(dataDirectory)}".`,
    );
  }
}

/**
 * Refuses a log whose cluster already writes entries that this version cannot read. The directory's format version may
 * understate this if the `identity` file was restored from a backup.
 */
function checkFeatureLevel(log: LogStore, directory: DataDirectory): void {
  const latest = readRaftConfigurations(log).at(-1)?.configuration;
  if (latest === undefined) return;
  const level = featureLevelOf(latest);
  if (level > ENTRY_VERSION)
    throw new NewerDataError(
      `the log in ${resolve(directory.path)} has entries of version ${level}; this xcron only reads up to version ${ENTRY_VERSION}`,
    );
  directory.raiseFormat(latest);
}

/** Returns the configurations in the log, oldest first. The first is the one in effect at the start of the log. */
export function readRaftConfigurations(log: LogStore): readonly IndexedConfiguration[] {
  const configurations: IndexedConfiguration[] = [];
  let entry = log.lastOfKind('configuration', log.lastIndex);
  while (entry !== undefined) {
    configurations.unshift({ index: entry.index, configuration: JSON.parse(entry.data) as Configuration });
    entry = log.lastOfKind('configuration', entry.index - 1);
  }
  const { index, configuration } = log.base;
  return configuration === null ? configurations : [{ index, configuration }, ...configurations];
}

/**
 * Whether a node has never belonged to a cluster. The term is checked too, because a node can vote before it has
 * entries.
 */
export const isLogUninitialized = ({ lastIndex, base, hardState }: LogStore): boolean =>
  lastIndex === 0 && base.index === 0 && hardState.term === 0;

/**
 * Bootstraps the log of a new cluster whose only voter is this node, with this directory's instance id (invariant I8).
 */
export function bootstrapSingleNode({ directory, log }: OpenedStores, featureLevel: number): void {
  const { nodeId, instance } = directory.identity;
  assertNotJoined(directory);
  appendInitialConfiguration(log, { members: [{ nodeId, instance, kind: 'voter' }], featureLevel });
}

/**
 * Throws if the directory has joined a cluster but has no entries from it yet. If the node bootstrapped its own cluster
 * here, its entries could be mistaken for those of the joined cluster (I4).
 */
function assertNotJoined({ path, joined, identity }: DataDirectory): void {
  if (!joined) return;
  throw new StorageRefused(
    'format',
    `${resolve(path)} belongs to a multi-node cluster, but has no data from it yet: ${identity.nodeId} cannot start there as a single node`,
    'Start it with --nats-url and --join (or --peers) as before. To start a separate node, empty the directory, or use another --data-dir.',
  );
}

export const appendInitialConfiguration = (log: LogStore, configuration: Configuration): void =>
  log.persist({ entries: [{ index: 1, term: 0, kind: 'configuration', data: JSON.stringify(configuration) }] });

/** Runs log maintenance once a second. */
export function startLogMaintenance(log: LogStore, clock: Clock, onError: (error: Error) => void): Timer {
  let timer: Timer;
  const arm = (): void => {
    timer = clock.setTimer(LOG_MAINTENANCE_INTERVAL_MS, () => {
      try {
        log.maintain();
        arm();
      } catch (error) {
        onError(error instanceof Error ? error : new Error(String(error)));
      }
    });
  };
  arm();
  return { cancel: () => timer.cancel() };
}
