import type { AnyHost, FaultyWorld } from '../../src/sim/faulty-world.ts';

/**
 * A fault that builds the worst case for a node that lost its log tail (known bug 30), which almost never occurs by
 * chance. First some nodes fall behind, so the next commits are only on the leader and the victim. The victim loses its
 * log tail and recovers part of it. At that moment the leader is partitioned away and the lagging nodes become
 * reachable. If the victim counted as recovered, they could elect a leader that lacks the committed entries.
 */
export interface PartialRecoveryFault {
  readonly world: FaultyWorld;
  readonly victim: AnyHost;
  readonly leader: AnyHost;
  readonly count: number;
  readonly forMs: number;
  mayLoseData(host: AnyHost): boolean;
  /** Schedules `run`, which is skipped once the cluster is being healed. */
  after(delayMs: number, run: () => void): void;
  /** Cuts all links of these nodes, in both directions. */
  cut(hosts: readonly AnyHost[]): Partition;
}

export type Partition = { readonly open: () => void };

const LAG_MS = 120;
const POLL_INTERVAL_MS = 0.5;
const POLLS_MAX = 800;
/** Long enough for the remaining nodes to elect a leader. */
const PARTITION_MS_MIN = 400;

export function injectPartialRecovery(fault: PartialRecoveryFault): void {
  const { world, victim, leader } = fault;
  const others = world.hosts.filter((host) => host !== victim && host !== leader);
  const behind = fault.cut(others.slice(0, Math.ceil(others.length / 2)));
  fault.after(LAG_MS, () => {
    if (victim.process === null || leader.process?.role !== 'leader' || !fault.mayLoseData(victim)) behind.open();
    else loseTailAndRecover(fault, others, behind);
  });
}

function loseTailAndRecover(fault: PartialRecoveryFault, others: readonly AnyHost[], behind: Partition): void {
  const { world, victim, leader } = fault;
  world.stop(victim);
  victim.impaired = true;
  world.loseTail(victim, fault.count);
  const logEndAfterLoss = world.logEnd?.(victim) ?? 0;
  world.start(victim);
  const poll = (polls: number): void => {
    if ((world.logEnd?.(victim) ?? 0) > logEndAfterLoss) {
      const partition = fault.cut([leader, ...others.slice(Math.ceil(others.length / 2))]);
      behind.open();
      fault.after(Math.max(PARTITION_MS_MIN, fault.forMs), () => partition.open());
    } else if (polls >= POLLS_MAX) behind.open();
    else fault.after(POLL_INTERVAL_MS, () => poll(polls + 1));
  };
  poll(0);
}
