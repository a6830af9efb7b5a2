import type { Random } from '../../../../src/sim/random.ts';
import type { FaultKind } from '../../fault.ts';
import { FaultInjector } from '../../fault-injector.ts';
import { healFaults, waitFor } from '../../healing.ts';
import type { NodeWorld } from '../node-world.ts';
import { planNodeFaults } from '../simulate-nodes.ts';

/** The faults that lose no data and move no clock, so that any number of rounds can have them. */
const FAULT_KINDS: readonly FaultKind[] = [
  'crash',
  'pause',
  'isolate',
  'cut-link',
  'split',
  'broker-death',
  'hold',
  'reconnect',
  'storm',
  'disk-stall',
  'write-error',
];
/** How often the leader is lost just after a run has succeeded, which is when it has other runs to release. */
const LEADER_LOSS_CHANCE = 0.06;
const LEADER_LOSS_DELAY_MS_MAX = 8;

/** Disrupts the cluster during parts of a run, and takes it down between them. */
export class Disruptions {
  readonly counts: Record<string, number> = {};
  readonly #world: NodeWorld;
  readonly #random: Random;
  #injector: FaultInjector | null = null;

  constructor(world: NodeWorld, random: Random) {
    this.#world = world;
    this.#random = random;
    world.onCommitted = ({ type }) => {
      if (type === 'ExecutionSucceeded' && this.#injector !== null && random.chance(LEADER_LOSS_CHANCE))
        world.queue.after(random.between(0, LEADER_LOSS_DELAY_MS_MAX), () => this.#replaceLeader());
    };
  }

  begin(forMs: number): void {
    const world = this.#world;
    const all = this.#random.chance(0.5) ? planNodeFaults(this.#random.below(2 ** 30), world.shape.nodes) : [];
    const planned = all.filter(({ kind, atMs }) => atMs < forMs && FAULT_KINDS.includes(kind));
    world.isHealed = false;
    world.target.isHealthy = false;
    this.#injector = new FaultInjector(world, world.exemptions, planned, [...planned.keys()]);
  }

  end(): void {
    this.#injector?.stop();
    for (const [kind, count] of this.#injector?.injectedByKind ?? []) this.#count(kind, count);
    this.#injector = null;
    this.#world.target.isHealthy = true;
    healFaults(this.#world);
  }

  /** Kills or stalls every node. That takes no steps, whereas an idle hour takes hundreds of thousands. */
  *takeDown(forMs: number): Generator<void, void> {
    const world = this.#world;
    const isStall = this.#random.chance(0.3);
    this.#count(isStall ? 'stall of all' : 'crash of all');
    for (const host of world.hosts) {
      if (isStall) host.pause();
      else world.stop(host);
    }
    world.queue.after(forMs, () => {});
    yield* waitFor(world, forMs);
    healFaults(world);
  }

  #replaceLeader(): void {
    const world = this.#world;
    const { leader } = world;
    if (this.#injector === null || leader?.process == null || leader.isPaused) return;
    const isTransfer = this.#random.chance(0.3);
    this.#count(isTransfer ? 'transfer after a success' : 'crash after a success');
    if (isTransfer) {
      const transfer = leader.process.node.operate({ type: 'transfer-leadership', to: null }, { by: 'links' }, null);
      transfer.catch((error: unknown) => (world.violation ??= error));
      return;
    }
    world.stop(leader, this.#random.below(3));
    world.queue.after(this.#random.between(100, 1_500), () => {
      if (this.#injector !== null) world.start(leader);
    });
  }

  #count(kind: string, times = 1): void {
    this.counts[kind] = (this.counts[kind] ?? 0) + times;
  }
}
