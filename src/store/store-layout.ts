import { join } from 'node:path';

/**
 * The paths of all files in a data directory. The files of a Raft group are in a numbered subdirectory, which leaves
 * room for more groups later.
 */

export const identityPaths = (directory: string): readonly [string, string] => [
  join(directory, 'identity'),
  join(directory, 'identity.copy'),
];

export const lockPath = (directory: string): string => join(directory, 'lock.db');

/** Recent elections and lifecycle events, for the debugger. Nothing else depends on this file. */
export const journalPath = (directory: string): string => join(directory, 'journal');

/** When the node last ran and had a leader, for the length of a downtime. */
export const presencePath = (directory: string): string => join(directory, 'presence');

/** How much disk space the node had recently (`lent-space.ts`). */
export const spaceRecordPath = (directory: string): string => join(directory, 'disk-space');

/** A marker file that exists while an alert about a full disk is unresolved. */
export const diskAlertPath = (directory: string): string => join(directory, 'disk-full-alert');

/** The legacy log file, which exists if the node was started in a data directory of the original xcron. */
export const legacyLogPath = (directory: string): string => join(directory, 'raft.db');

/**
 * The file that lists the tasks migrated from the original xcron, with the state of its log. It contains only `{}`
 * while the migration is pending. If the file does not exist, the legacy log is ignored.
 */
export const migratedTasksPath = (directory: string): string => join(directory, 'taken-over.json');

export type GroupPaths = Readonly<ReturnType<typeof groupPaths>>;

export function groupPaths(directory: string) {
  const groupDirectory = join(directory, 'group-0');
  const log = join(groupDirectory, 'log.db');
  const guard = join(groupDirectory, 'guard');
  return {
    directory: groupDirectory,
    log,
    wal: `${log}-wal`,
    guard,
    /** The replacement log and its guard file, until they are renamed over the old ones. */
    newLog: `${log}.replacement`,
    newGuard: `${guard}.replacement`,
    /** A marker file that exists if a read found a corrupt row in the log. */
    corruptionMarker: join(groupDirectory, 'log-damaged'),
    /** The projection database. The log store only reads the applied index from it. */
    state: join(groupDirectory, 'state.db'),
    /**
     * The latest snapshot of the state. It is sent to nodes that cannot catch up from the log, and is used to rebuild a
     * corrupt state.
     */
    snapshot: join(groupDirectory, 'snapshot.db'),
    /** The part of an incoming snapshot that has been received so far, and the header that identifies that snapshot. */
    partial: join(groupDirectory, 'snapshot.partial'),
    partialHeader: join(groupDirectory, 'snapshot.partial-head'),
    /** A marker file that exists while a snapshot replaces the state and the log. */
    installMarker: join(groupDirectory, 'snapshot.install'),
    /** The path prefix of the temporary directory in which a corrupt state is rebuilt. */
    repairDirPrefix: join(groupDirectory, 'mending-'),
    /** A marker file that is written when corruption has destroyed tasks. It stays until an operator deletes it. */
    lostTasks: join(groupDirectory, 'lost-tasks'),
  };
}
