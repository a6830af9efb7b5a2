import type { Random } from '../../../../src/sim/random.ts';
import type { NodeHost } from '../node-process.ts';
import type { NodeWorld } from '../node-world.ts';

/** In a failed restart, the new process is killed this soon. */
const FAILED_START_MS = 200;

export interface Outage {
  /** Without `half` of four or more voters, the others still hear each other, but have no quorum. */
  readonly victims: 'leader' | 'followers' | 'half' | 'all';
  readonly fault: 'disconnect' | 'pause' | 'crash' | 'stop' | 'failedRestart';
}

const OUTAGES: readonly Outage[] = (['leader', 'followers', 'half', 'all'] as const).flatMap((victims) =>
  (['disconnect', 'pause', 'crash', 'stop', 'failedRestart'] as const).map((fault) => ({ victims, fault })),
);

export const shuffleOutages = (random: Random): readonly Outage[] =>
  OUTAGES.map((outage) => ({ outage, rank: random.next() }))
    .sort((one, other) => one.rank - other.rank)
    .map(({ outage }) => outage);

export function beginOutage(world: NodeWorld, { victims, fault }: Outage, drawLengthMs: () => number): void {
  const { hosts, leader } = world;
  const voters = hosts.filter(({ member }) => world.committed.voters.includes(member));
  const struck = {
    leader: hosts.filter((host) => host === leader),
    followers: hosts.filter((host) => host !== leader),
    half: voters.slice(0, Math.ceil(voters.length / 2)),
    all: hosts,
  }[victims];
  for (const host of struck) FAULTS[fault](world, host, drawLengthMs());
}

const FAULTS: Record<Outage['fault'], (world: NodeWorld, host: NodeHost, forMs: number) => void> = {
  disconnect(world, host, forMs) {
    const { network, hosts, queue } = world;
    queue.after(forMs, world.reportDisconnection(host));
    for (const { number } of hosts) {
      network.block(host.number, number);
      network.block(number, host.number);
      queue.after(forMs, () => {
        network.open(host.number, number);
        network.open(number, host.number);
      });
    }
  },
  pause(world, host, forMs) {
    host.pause();
    world.queue.after(forMs, () => host.resume());
  },
  crash(world, host, forMs) {
    world.stop(host);
    world.queue.after(forMs, () => world.start(host));
  },
  stop: (world, host, forMs) => void world.stopGracefully(host, forMs),
  failedRestart(world, host, forMs) {
    const { process } = host;
    const killSuccessor = (): void => {
      if (host.process === null || host.process === process) world.queue.after(FAILED_START_MS, killSuccessor);
      else FAULTS.crash(world, host, forMs);
    };
    world.stopGracefully(host, 0);
    killSuccessor();
  },
};
