import { memberIdOf } from '../../src/raft/quorum.ts';
import { SENDER_NODE } from '../../src/raft/types.ts';
import type { AnyHost, FaultyWorld } from '../../src/sim/faulty-world.ts';
import type { NetworkConditions } from '../../src/sim/network.ts';
import { injectCpuStarvation } from './cpu-starvation.ts';
import { injectRollback } from './disk-rollback.ts';
import type { ExemptionCounter } from './exemptions.ts';
import type { Fault, FaultKind, FaultTarget } from './fault.ts';
import { injectPartialRecovery, type Partition } from './partial-recovery.ts';

/** More writes than are ever pending on a disk. */
const ALL_PENDING_WRITES = 1_000;
/** Extra downtime, so that the other nodes have run for a while before this node restarts. */
const RESTART_DELAY_MS = 500;
const ROLLBACK_PARTS = {
  'log-goes-back': 'log',
  'state-goes-back': 'state',
  'directory-goes-back': 'directory',
} as const;

interface InjectedWorld extends FaultyWorld {
  /** Only whole nodes have a transport that reports its state. Returns a function that ends the report. */
  reportDisconnection?(host: AnyHost): () => void;
}

/** Injects the planned faults, except those that would make recovery impossible. */
export class FaultInjector {
  readonly injectedByKind = new Map<FaultKind, number>();
  readonly #world: InjectedWorld;
  readonly #exemptions: ExemptionCounter;
  readonly #baseline: NetworkConditions;
  /** True once the cluster is being healed. From then on, no fault starts or ends. */
  #stopped = false;

  /** The indexes of the faults that were injected. */
  readonly injected: number[] = [];

  constructor(
    world: InjectedWorld,
    exemptions: ExemptionCounter,
    planned: readonly Fault[],
    enabled: readonly number[],
  ) {
    this.#world = world;
    this.#exemptions = exemptions;
    this.#baseline = world.network.conditions;
    for (const [number, fault] of planned.entries()) {
      if (enabled.includes(number)) world.queue.after(fault.atMs, () => this.#start(number, fault));
    }
  }

  stop(): void {
    this.#stopped = true;
  }

  #start(number: number, fault: Fault): void {
    const isPaused = this.#world.queue.nowMs < (this.#world.clientsIdleUntilMs ?? 0);
    if (this.#stopped || isPaused || !this.#inject(fault)) return;
    this.injected.push(number);
    this.injectedByKind.set(fault.kind, (this.injectedByKind.get(fault.kind) ?? 0) + 1);
    this.#world.note(null, `fault ${fault.kind}`, 0, 0, () => fault);
  }

  #after(delayMs: number, run: () => void): void {
    this.#world.queue.after(delayMs, () => {
      if (!this.#stopped) run();
    });
  }

  #target(target: FaultTarget): AnyHost | null {
    return target === 'leader' ? this.#world.leader : (this.#world.hosts[target] ?? null);
  }

  #inject(fault: Fault): boolean {
    const { network } = this.#world;
    switch (fault.kind) {
      case 'cut-link':
        return this.#cut([[fault.from, fault.to]], fault.forMs);
      case 'split':
        return this.#cut(
          this.#links((from, to) => fault.side.includes(from) !== fault.side.includes(to)),
          fault.forMs,
        );
      case 'broker-death':
        return this.#killBroker(fault.forMs);
      case 'storm': {
        const { delayMaxMs, loss, duplication } = fault;
        network.conditions = { delayMinMs: this.#baseline.delayMinMs, delayMaxMs, loss, duplication };
        this.#after(fault.forMs, () => {
          network.conditions = this.#baseline;
        });
        return true;
      }
      case 'change-interrupted':
        this.#interruptChange(fault, fault.passes);
        return true;
      case 'candidate-sleeps':
        this.#world.onCandidate = (candidate) => {
          if (!this.#stopped) this.#pause(candidate, fault.forMs);
        };
        return true;
      case 'garble-snapshot': {
        const { share, where } = fault;
        this.#world.chunkCorruption = { share, where };
        this.#after(fault.forMs, () => {
          this.#world.chunkCorruption = null;
        });
        return true;
      }
      default: {
        const host = this.#target(fault.target);
        return host !== null && this.#injectOn(host, fault);
      }
    }
  }

  #injectOn(host: AnyHost, fault: Extract<Fault, { readonly target: FaultTarget }>): boolean {
    const world = this.#world;
    const { number } = host;
    switch (fault.kind) {
      case 'crash':
        return this.#crash(host, fault.forMs, fault.surviving);
      case 'pause':
        this.#pause(host, fault.forMs);
        return true;
      case 'isolate': {
        const { direction } = fault;
        const cut = this.#links(
          (from, to) => (from === number && direction !== 'in') || (to === number && direction !== 'out'),
        );
        return this.#cut(cut, fault.forMs);
      }
      case 'hold': {
        const held = this.#links((from, to) => from === number || to === number);
        for (const [from, to] of held) world.network.hold(from, to);
        this.#after(fault.forMs, () => {
          for (const [from, to] of held) world.network.release(from, to);
        });
        return true;
      }
      case 'reconnect':
        this.#simulateReconnect(host);
        return true;
      case 'disk-stall':
        host.disk.stalledUntilMs = world.queue.nowMs + fault.forMs;
        return true;
      case 'write-error':
        host.disk.failing = fault.outcome;
        return true;
      case 'disk-full': {
        const { disk } = host;
        disk.failing = 'full';
        this.#after(fault.forMs, () => {
          if (disk.failing === 'full') disk.failing = null;
        });
        return true;
      }
      case 'damage-row':
        if (!this.mayLoseData(host) || world.corruptRow?.(host, fault.back) !== true) return false;
        host.impaired = true;
        return true;
      case 'clock-rate':
        host.clock.setRate(fault.rate);
        this.#after(fault.forMs, () => host.clock.setRate(1));
        return true;
      case 'lose-tail':
        if (!this.mayLoseData(host) || !this.#crash(host, fault.forMs, 0)) return false;
        host.impaired = true;
        world.loseTail(host, fault.count);
        return true;
      case 'log-goes-back':
      case 'state-goes-back':
      case 'directory-goes-back':
        injectRollback({
          ...{ world, host, sinceMs: fault.sinceMs, forMs: fault.forMs, cutOff: fault.cutOff },
          exemptions: this.#exemptions,
          part: ROLLBACK_PARTS[fault.kind],
          mayLoseData: (one) => this.mayLoseData(one),
          after: (delayMs, run) => this.#after(delayMs, run),
          cut: (one) => this.#cutOff([one.number]),
        });
        return true;
      case 'upgrade':
        if (!host.isPreviousRelease || !this.#crash(host, fault.forMs, 0)) return false;
        host.isPreviousRelease = false;
        return true;
      case 'outage':
        return this.#outage(host, fault);
      case 'short-of-time':
        for (const one of fault.everyone ? world.hosts : [host])
          injectCpuStarvation(one, fault, (delayMs, run) => this.#after(delayMs, run));
        return true;
      case 'half-caught-up':
        return this.#partialRecovery(host, fault.count, fault.forMs);
      case 'wipe':
        if (!this.mayLoseData(host) || !this.#crash(host, fault.forMs, 0)) return false;
        world.wipe(host);
        return true;
    }
  }

  /** Lets `passes` configuration changes through and interrupts the next one. */
  #interruptChange(fault: Extract<Fault, { readonly kind: 'change-interrupted' }>, passes: number): void {
    this.#world.onChange = (leader) => {
      if (this.#stopped) return;
      if (passes > 0) {
        this.#interruptChange(fault, passes - 1);
        return;
      }
      const crashes = fault.how === 'lost' || fault.how === 'written';
      const partition = this.#cutOff(fault.how === 'silence' ? this.#numbers : [leader.number]);
      if (crashes) this.#crash(leader, fault.forMs / 2, fault.how === 'written' ? ALL_PENDING_WRITES : 0);
      this.#after(fault.forMs, () => partition.open());
    };
  }

  #partialRecovery(victim: AnyHost, count: number, forMs: number): boolean {
    const { leader, logEnd } = this.#world;
    if (logEnd === undefined || leader === null || leader === victim || victim.process === null) return false;
    injectPartialRecovery({
      ...{ world: this.#world, victim, leader, count, forMs },
      mayLoseData: (host) => this.mayLoseData(host),
      after: (delayMs, run) => this.#after(delayMs, run),
      cut: (hosts) => this.#cutOff(hosts.map(({ number }) => number)),
    });
    return true;
  }

  #outage(host: AnyHost, { forMs, othersRest }: Extract<Fault, { readonly kind: 'outage' }>): boolean {
    const world = this.#world;
    if (!this.#crash(host, forMs + RESTART_DELAY_MS, 0)) return false;
    if (!othersRest) return true;
    world.clientsIdleUntilMs = world.queue.nowMs + forMs;
    for (const other of world.hosts) this.#pause(other, forMs);
    return true;
  }

  #cutOff(numbers: readonly number[]): Partition {
    const { network } = this.#world;
    const links = this.#links((from, to) => numbers.includes(from) || numbers.includes(to));
    for (const [from, to] of links) network.block(from, to);
    return {
      open: () => {
        for (const [from, to] of links) network.open(from, to);
      },
    };
  }

  #pause(host: AnyHost, forMs: number): void {
    host.pause();
    this.#after(forMs, () => host.resume());
  }

  #crash(host: AnyHost, forMs: number, surviving: number): boolean {
    if (host.process === null) return false;
    this.#world.stop(host, surviving);
    this.#after(forMs, () => this.#world.start(host));
    return true;
  }

  #killBroker(forMs: number): boolean {
    const { hosts } = this.#world;
    for (const host of hosts) this.#simulateReconnect(host);
    const reconnects = hosts.flatMap((host) => this.#world.reportDisconnection?.(host) ?? []);
    const partition = this.#cutOff(this.#numbers);
    this.#after(forMs, () => {
      partition.open();
      for (const reconnect of reconnects) reconnect();
    });
    return true;
  }

  #simulateReconnect(host: AnyHost): void {
    this.#world.network.reconnect(host.number);
    for (const other of this.#world.hosts) if (other !== host) host.process?.unreachable(other.member);
  }

  get #numbers(): readonly number[] {
    return this.#world.hosts.map(({ number }) => number);
  }

  #links(chosen: (from: number, to: number) => boolean): [number, number][] {
    const numbers = this.#numbers;
    return numbers.flatMap((from) =>
      numbers.filter((to) => from !== to && chosen(from, to)).map((to) => [from, to] as [number, number]),
    );
  }

  #cut(links: readonly (readonly [number, number])[], forMs: number): boolean {
    const { network } = this.#world;
    for (const [from, to] of links) network.block(from, to);
    this.#after(forMs, () => {
      for (const [from, to] of links) network.open(from, to);
    });
    return true;
  }

  /**
   * Whether this host may lose data. Raft tolerates the permanent loss of a minority and no more, so no voter set that
   * is in effect on any node may lose more than a minority.
   */
  mayLoseData(host: AnyHost): boolean {
    const { hosts, removing } = this.#world;
    if (removing !== null && removing.host.incarnation === removing.incarnation) return false;
    const lost = new Set(
      hosts.filter((other) => refreshImpaired(other) || other === host).map(({ member }) => member as string),
    );
    const known = new Set(hosts.map(({ member }) => member as string));
    return [...this.#world.configurations()].every((configuration) =>
      [configuration.members, configuration.outgoing ?? []].every((side) => {
        const voters = side.filter(({ kind }) => kind === 'voter').map(memberIdOf);
        // Learners count too, because one may be promoted before its loss is detected.
        const potentialVoters = side.filter(({ kind }) => kind !== SENDER_NODE).map(memberIdOf);
        return [voters, potentialVoters].every(
          (set) => set.filter((voter) => lost.has(voter) || !known.has(voter)).length * 2 < Math.max(1, set.length),
        );
      }),
    );
  }
}

const refreshImpaired = (host: AnyHost): boolean => {
  // A host that runs as a follower has recovered, because a recovering node has a different role.
  if (host.impaired && host.process?.role === 'follower' && host.disk.isCorrupt !== true && !host.isOutdated)
    host.impaired = false;
  return host.impaired;
};
