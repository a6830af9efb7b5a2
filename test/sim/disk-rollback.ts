import type { DiskPart } from '../../src/sim/disk.ts';
import type { AnyHost, FaultyWorld } from '../../src/sim/faulty-world.ts';
import type { ExemptionCounter } from './exemptions.ts';
import type { Partition } from './partial-recovery.ts';

/**
 * A fault that rolls back part of a disk. The most interesting case, in which the old data contains entries that the
 * other nodes have since overwritten, rarely occurs by chance. So the node is usually partitioned first, while it keeps
 * writing.
 */
export interface RollbackFault {
  readonly world: FaultyWorld;
  readonly exemptions: ExemptionCounter;
  readonly host: AnyHost;
  readonly part: DiskPart;
  readonly sinceMs: number;
  readonly forMs: number;
  readonly cutOff: boolean;
  mayLoseData(host: AnyHost): boolean;
  /** Schedules `run`, which is skipped once the cluster is being healed. */
  after(delayMs: number, run: () => void): void;
  cut(host: AnyHost): Partition;
}

/** Long enough for a few unreplicated writes, but too short to lose leadership. */
const UNREPLICATED_WRITES_MS = 60;

export function injectRollback(fault: RollbackFault): void {
  const { world, host, part, sinceMs } = fault;
  const partition = fault.cutOff ? fault.cut(host) : null;
  const { instance } = host;
  fault.after(partition === null ? 0 : UNREPLICATED_WRITES_MS, () => {
    const restore = world.capturePart(host, part);
    // The other nodes need time to overwrite this node's entries.
    fault.after(sinceMs / 2, () => partition?.open());
    fault.after(sinceMs, () => {
      if (host.instance === instance && host.process !== null && fault.mayLoseData(host))
        restartRolledBack(fault, restore);
    });
  });
}

function restartRolledBack(
  { world, exemptions, host, part, forMs, after }: RollbackFault,
  restore: () => boolean,
): void {
  world.stop(host);
  const isRolledBack = restore();
  if (isRolledBack) {
    host.impaired ||= part !== 'state';
    if (exemptions.excuse('rollbackIsAlwaysDetected', part === 'directory')) host.isOutdated = true;
    world.note(host, `${part} went back`, 0, 0);
  }
  world.start(host);
  // The other nodes drop its messages as stale, and eventually one of them fences it.
  if (host.isOutdated) after(forMs, () => world.fence(host));
}
