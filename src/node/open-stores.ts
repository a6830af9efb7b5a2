import { resolve } from 'node:path';
import { type Clock, systemClock, type Timer } from '../clock.ts';
import { featureLevelOf } from '../raft/membership.ts';
import type { Configuration, IndexedConfiguration } from '../raft/types.ts';
import type { DataDirectory } from '../store/data-directory.ts';
import { isCorruptionError, type LogStore, StorageRefused } from '../store/log/log-store.ts';
import { openLogStore } from '../store/log/sqlite-log-store.ts';
import { removeStaleTempDirs } from '../store/own-folder.ts';
import { finishSnapshotInstall } from '../store/snapshots/snapshot-install.ts';
import type { Projection } from '../store/state/projection.ts';
import { assertNoLogGap } from '../store/state/projection-repair.ts';
import { openProjection } from '../store/state/sqlite-projection.ts';
import { NewerDataError } from '../store/store-format.ts';
import { groupPaths } from '../store/store-layout.ts';
import { ENTRY_VERSION } from '../tasks/entry-version.ts';
import type { BegunAhead } from './begun-ahead.ts';
import type { NodeEvents } from './node-parts.ts';
import { rebuildStateIn } from './state/rebuild-state.ts';

/** Opens the log and the state in a data directory, and checks that they belong together. */

/** The protocol allows several groups in one cluster. There is one so far. */
export const GROUP = 0;
const MAINTAIN_EVERY_MS = 1_000;

export interface OpenStoresOptions {
  readonly dataDirectory: string;
  readonly events: NodeEvents;
  readonly clock?: Clock;
  /** The thread of the state, if it was started already. */
  readonly begun?: BegunAhead | undefined;
  /** When the log has this size, writes fail as on a full disk. */
  readonly logBytesMax?: number;
}

export interface Opened {
  readonly directory: DataDirectory;
  readonly log: LogStore;
  readonly projection: Projection;
  readonly clock: Clock;
}

export async function openStores(options: OpenStoresOptions, directory: DataDirectory): Promise<Opened> {
  const clock = options.clock ?? systemClock;
  removeStaleTempDirs(groupPaths(directory.path, GROUP).repairDirPrefix);
  finishSnapshotInstall(directory, { group: GROUP });
  const projection = await openState(options, directory, clock);
  try {
    const log = await openLog(options, directory, projection, clock);
    try {
      projection.attachLog(log);
      checkTogether(log, projection, options.dataDirectory);
      checkLevel(log, directory);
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
 * A state that cannot be opened is made anew from its last copy. The node then applies the rest of the log, as at every
 * start.
 */
async function openState(options: OpenStoresOptions, directory: DataDirectory, clock: Clock): Promise<Projection> {
  try {
    return await openProjection({ directory: directory.path, clock, thread: options.begun?.projectionThread });
  } catch (error) {
    if (!isCorruptionError(error)) throw error;
    options.events.mending(error);
    // If that fails as well, the first error says more than the second.
    await rebuildStateIn(directory).catch(() => {
      throw error;
    });
    const projection = await openProjection({ directory: directory.path, clock });
    options.events.mending(null);
    return projection;
  }
}

/** Opens the log beside its state. A damaged log is repaired first if nothing that was acknowledged is lost by that. */
async function openLog(
  { events, logBytesMax }: OpenStoresOptions,
  directory: DataDirectory,
  projection: Projection,
  clock: Clock,
): Promise<LogStore> {
  const open = (): LogStore =>
    openLogStore(directory, {
      verifyFrom: projection.appliedIndex + 1,
      // Only a member recovers like that. A single node has nobody who could give it what it lost.
      onLostTail: 'recover',
      state: projection,
      ...(logBytesMax === undefined ? {} : { logBytesMax }),
    });
  try {
    return open();
  } catch (error) {
    if (!isCorruptionError(error)) throw error;
    const { regainLog } = await import('./rescue/regained-log.ts');
    const damagedCopy = regainLog(directory, projection, clock.nowMs());
    if (damagedCopy === null) throw error;
    events.logRegained(error, damagedCopy);
    return open();
  }
}

/** The state must not miss entries that the log has already forgotten, nor know entries that the log does not have. */
function checkTogether(log: LogStore, projection: Projection, dataDirectory: string): void {
  assertNoLogGap(dataDirectory, projection.appliedIndex, log.base.index);
  if (projection.appliedIndex > log.lastIndex) {
    throw new StorageRefused(
      'damaged',
      `state.db contains entry ${projection.appliedIndex}, but the log ends at ${log.lastIndex}: the newest entries are lost`,
      `Run 'xcron store check --data-dir ${dataDirectory}', then 'xcron store truncate --accept-loss --data-dir ${dataDirectory}'.`,
    );
  }
}

/**
 * Refuses a log whose cluster already writes entries that this version cannot read. The format of the directory may say
 * less if the file `identity` was put back from a backup.
 */
function checkLevel(log: LogStore, directory: DataDirectory): void {
  const latest = configurationsOf(log).at(-1)?.configuration;
  if (latest === undefined) return;
  const level = featureLevelOf(latest);
  if (level > ENTRY_VERSION)
    throw new NewerDataError(
      `the log in ${resolve(directory.path)} has entries of version ${level}; this xcron only reads up to version ${ENTRY_VERSION}`,
    );
  directory.raiseFormat(latest);
}

/**
 * Returns the configurations in the log, oldest first. The first one is that which was in force where the log begins.
 */
export function configurationsOf(log: LogStore): readonly IndexedConfiguration[] {
  const placed: IndexedConfiguration[] = [];
  let entry = log.lastOfKind('configuration', log.lastIndex);
  while (entry !== undefined) {
    placed.unshift({ index: entry.index, configuration: JSON.parse(entry.data) as Configuration });
    entry = log.lastOfKind('configuration', entry.index - 1);
  }
  const { index, configuration } = log.base;
  return configuration === null ? placed : [{ index, configuration }, ...placed];
}

/** Whether a node has never belonged to a cluster. A node may give its vote before it has any entries. */
export const holdsNothing = ({ lastIndex, base, hardState }: LogStore): boolean =>
  lastIndex === 0 && base.index === 0 && hardState.term === 0;

/** Begins the log of a new cluster. Its only voter is this node, with the instance of this directory (I8). */
export function foundAlone({ directory, log }: Opened, featureLevel: number): void {
  const { nodeId, instance } = directory.identity;
  refuseJoined(directory);
  appendFirst(log, { members: [{ nodeId, instance, kind: 'voter' }], featureLevel });
}

/**
 * This directory has joined a cluster, but has no entries of it yet. If the node founded a cluster of its own here, its
 * entries could be taken for those of the cluster that it joined (I4).
 */
function refuseJoined({ path, joined, identity }: DataDirectory): void {
  if (!joined) return;
  throw new StorageRefused(
    'format',
    `${resolve(path)} belongs to a cluster of several nodes, but has no data of it yet: ${identity.nodeId} cannot start alone there`,
    'Start it with --nats-url and --join (or --peers) as before. To start a separate node, empty the directory, or give another --data-dir.',
  );
}

export const appendFirst = (log: LogStore, configuration: Configuration): void =>
  log.persist({ entries: [{ index: 1, term: 0, kind: 'configuration', data: JSON.stringify(configuration) }] });

/** Lets the log do its maintenance once a second. */
export function maintainLog(log: LogStore, clock: Clock, failed: (error: Error) => void): Timer {
  let timer: Timer;
  const arm = (): void => {
    timer = clock.setTimer(MAINTAIN_EVERY_MS, () => {
      try {
        log.maintain();
        arm();
      } catch (error) {
        failed(error instanceof Error ? error : new Error(String(error)));
      }
    });
  };
  arm();
  return { cancel: () => timer.cancel() };
}
