import type { DiskStatus } from '../../src/store/disk-rule.ts';

/** All sizes are in MB. */
export const createDisk = ({
  total = 1_000,
  state = 0,
  used = state,
  snapshot = used,
  log = 130,
  temporary = 0,
  other = 0,
  lent = 0,
}): DiskStatus => ({
  totalBytes: total * 1e6,
  freeBytes: (total - state - snapshot - log - temporary - other) * 1e6,
  stateBytes: state * 1e6,
  usage: { usedBytes: used * 1e6, snapshotBytes: snapshot * 1e6, logBytes: log * 1e6, temporaryBytes: temporary * 1e6 },
  lentBytes: lent * 1e6,
});
