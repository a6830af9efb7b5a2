import { HOUR_MS } from '../lib/base/time-units.ts';
import { assessDisk, DELETE_SHARE, type DiskStatus } from './disk-rule.ts';

/**
 * If other files push a disk to the point of deleting history, the space that they took counts as lent for one to two
 * periods. A large download then costs no history. Space that xcron did not need when it was taken is not lent.
 */
export interface SpaceRecord {
  readonly periodStartMs: number;
  /** The most space that xcron had in this period, and in the previous one. */
  readonly bytes: number;
  readonly previousBytes: number;
  /** The lowest load since a loss of space was last accepted. */
  readonly loadBytes: number;
}

const PERIOD_MS = 2 * HOUR_MS;
/** If the load has grown by this factor and still fits, a later shortage is due to xcron's own growth. */
const OWN_GROWTH_FACTOR = 1.1;

export function trackLentSpace(
  last: SpaceRecord | null,
  disk: Omit<DiskStatus, 'lentBytes'>,
  unfinishedTasks: number,
  nowMs: number,
): { readonly record: SpaceRecord; readonly lentBytes: number } {
  const { spaceBytes, capacityBytes, loadBytes, fitsSnapshot } = assessDisk(
    { ...disk, lentBytes: 0 },
    { unfinishedTasks },
  );
  const isEnough = loadBytes <= DELETE_SHARE * capacityBytes;
  const fresh = { periodStartMs: nowMs, bytes: spaceBytes, previousBytes: 0, loadBytes };
  // The rule leaves room for a snapshot. If that is missing at first sight, other files may have just taken it.
  const known = last ?? { ...fresh, bytes: fitsSnapshot ? spaceBytes : disk.totalBytes };
  if (isEnough && loadBytes > known.loadBytes * OWN_GROWTH_FACTOR) return { record: fresh, lentBytes: 0 };

  // A downtime or a clock step of any length ends only one period.
  const period = Math.abs(nowMs - known.periodStartMs) < PERIOD_MS ? known : { ...fresh, previousBytes: known.bytes };
  const record = {
    ...period,
    bytes: Math.max(spaceBytes, period.bytes),
    loadBytes: Math.min(loadBytes, known.loadBytes),
  };
  return { record, lentBytes: isEnough ? 0 : Math.max(record.bytes, record.previousBytes) - spaceBytes };
}
