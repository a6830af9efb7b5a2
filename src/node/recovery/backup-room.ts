import { assessDisk, DELETE_SHARE, type DiskStatus, hasRoom, RECOVERED_SHARE } from '../../store/disk-rule.ts';
import { type DiskUsage, getReserveBytes } from '../../store/disk-space.ts';

/** The disk of the data directory, and the work that it must hold. */
export interface DataDisk extends Omit<DiskStatus, 'lentBytes'> {
  readonly usage: DiskUsage;
  readonly unfinishedTasks: number;
}

/** The share of the reserve that backups leave beside it, so that a small state can still take a burst. */
const HEADROOM_SHARE = 0.1;
/** An advised number of backups still fits after they have grown by this factor. */
const GROWTH_FACTOR = 1.1;

const sum = (sizes: readonly number[]): number => sizes.reduce((total, bytes) => total + bytes, 0);

/**
 * Returns why the next backup does not fit on the data's disk, or null if it fits. `sizes` are those of the stored
 * backups, of which rotation keeps the first.
 */
export function findBackupShortage(disk: DataDisk, sizes: readonly number[], keep: number): string | null {
  if (fitsNextBackup(disk, sizes, keep)) return null;
  const cause = 'another backup would take disk space that the node needs';
  const remedy = 'Enlarge the disk, or move the backups and --backup-to to another one';
  // A snapshot in progress is no reason to give up backups.
  const { freeBytes, usage } = disk;
  const settled = { ...disk, freeBytes: freeBytes + usage.temporaryBytes, usage: { ...usage, temporaryBytes: 0 } };
  if (fitsNextBackup(settled, sizes, keep))
    return `temporary files, such as a snapshot in progress, leave no room for a backup. ${remedy} if this lasts`;
  const storedBytes = sum(sizes);
  for (let count = Math.min(keep - 1, sizes.length); count > 0; count -= 1) {
    if (!leavesRoom(disk, count * usage.usedBytes * GROWTH_FACTOR - storedBytes, count)) continue;
    const pruned = { ...settled, freeBytes: settled.freeBytes + sum(sizes.slice(count)) };
    if (fitsNextBackup(pruned, sizes.slice(0, count), count))
      return `${cause}. ${remedy}. To delete the oldest backups instead, restart with --backup-keep ${count}`;
  }
  return `${cause}. ${remedy}`;
}

function fitsNextBackup(disk: DataDisk, sizes: readonly number[], keep: number): boolean {
  const { usedBytes } = disk.usage;
  // The backup and its temporary copy both exist before the rotation.
  if (disk.freeBytes - 2 * usedBytes < getReserveBytes(disk)) return false;
  // History grows until its deletion holds the load at `DELETE_SHARE`, so a replacement needs a higher limit.
  const share = sizes.length >= keep ? RECOVERED_SHARE : DELETE_SHARE;
  return leavesRoom(disk, usedBytes - sum(sizes.slice(keep - 1)), Math.min(keep, sizes.length + 1), share);
}

function leavesRoom(disk: DataDisk, addedBytes: number, backupCount: number, share = DELETE_SHARE): boolean {
  const freeBytes = disk.freeBytes - addedBytes - getReserveBytes(disk) * HEADROOM_SHARE;
  const work = { unfinishedTasks: disk.unfinishedTasks, isAuto: true };
  const { grade, loadBytes, capacityBytes } = assessDisk({ ...disk, freeBytes, lentBytes: 0 }, work);
  // On a crowded disk, history grows until it is deleted. That must not prevent the only backup.
  return hasRoom(grade) && (backupCount === 1 || loadBytes <= share * capacityBytes);
}
