import { createRandom, type Random } from '../../src/sim/random.ts';
import type { CorruptionSite } from '../../src/sim/snapshot-pieces.ts';

/**
 * The faults that the simulator injects. Each fault carries all of its parameters, so that omitting some faults does
 * not change the others.
 */

interface InstantFault {
  readonly atMs: number;
}
interface TimedFault extends InstantFault {
  readonly forMs: number;
}
/** A node's number, or whichever node leads when the fault is injected. */
export type FaultTarget = number | 'leader';

export type Fault =
  | (TimedFault & { readonly kind: 'crash'; readonly target: FaultTarget; readonly surviving: number })
  | (TimedFault & { readonly kind: 'pause'; readonly target: FaultTarget })
  | (TimedFault & { readonly kind: 'isolate'; readonly target: FaultTarget; readonly direction: 'in' | 'out' | 'both' })
  | (TimedFault & { readonly kind: 'cut-link'; readonly from: number; readonly to: number })
  | (TimedFault & { readonly kind: 'split'; readonly side: readonly number[] })
  | (TimedFault & { readonly kind: 'broker-death' })
  | (TimedFault & { readonly kind: 'hold'; readonly target: FaultTarget })
  | (InstantFault & { readonly kind: 'reconnect'; readonly target: FaultTarget })
  | (TimedFault & {
      readonly kind: 'storm';
      readonly delayMaxMs: number;
      readonly loss: number;
      readonly duplication: number;
    })
  | (TimedFault & { readonly kind: 'disk-stall'; readonly target: FaultTarget })
  | (TimedFault & { readonly kind: 'write-error'; readonly target: FaultTarget; readonly outcome: 'lost' | 'written' })
  | (TimedFault & { readonly kind: 'lose-tail'; readonly target: FaultTarget; readonly count: number })
  /**
   * A voter loses its log tail. As soon as it has recovered part of it, the leader is partitioned away and lagging
   * nodes become reachable.
   */
  | (TimedFault & { readonly kind: 'half-caught-up'; readonly target: FaultTarget; readonly count: number })
  /**
   * A leader appends a configuration but cannot replicate it. Depending on `how`, the leader is isolated, all nodes are
   * isolated, or the leader crashes with the write either lost or durable.
   */
  | (TimedFault & { readonly kind: 'change-interrupted'; readonly passes: number; readonly how: ChangeInterruption })
  /**
   * The next candidate is paused while the other nodes vote for it, and resumes after another node has been elected.
   */
  | (TimedFault & { readonly kind: 'candidate-sleeps' })
  | (TimedFault & { readonly kind: 'wipe'; readonly target: FaultTarget })
  | (TimedFault & { readonly kind: 'clock-rate'; readonly target: FaultTarget; readonly rate: number })
  /** The disk is full (ENOSPC). Until space is freed, every process that starts on it fails at its first write. */
  | (TimedFault & { readonly kind: 'disk-full'; readonly target: FaultTarget })
  /** A log row is corrupted on disk. The corruption is detected when the row is read. */
  | (InstantFault & { readonly kind: 'damage-row'; readonly target: FaultTarget; readonly back: number })
  | (TimedFault & { readonly kind: 'garble-snapshot'; readonly share: number; readonly where: CorruptionSite })
  /**
   * Rolls back part of the disk, as if a copy were restored: the log without its WAL, the state, or the whole
   * directory. The copy is taken now and restored after `sinceMs`. With `cutOff`, the node is partitioned first, so
   * that the other nodes overwrite the entries that it writes then.
   */
  | (TimedFault & {
      readonly kind: 'log-goes-back' | 'state-goes-back' | 'directory-goes-back';
      readonly target: FaultTarget;
      readonly sinceMs: number;
      readonly cutOff: boolean;
    })
  /** Restarts the node on the current version, if it runs the previous release. */
  | (TimedFault & { readonly kind: 'upgrade'; readonly target: FaultTarget })
  /**
   * A node is down for more than a minute. With `othersRest`, the rest of the cluster is paused meanwhile, so that the
   * run takes no extra steps.
   */
  | (TimedFault & { readonly kind: 'outage'; readonly target: FaultTarget; readonly othersRest: boolean })
  /** CPU starvation: one node, or every node, repeatedly runs briefly and is then descheduled. */
  | (TimedFault & {
      readonly kind: 'short-of-time';
      readonly target: FaultTarget;
      readonly everyone: boolean;
      readonly runsMs: number;
      readonly waitsMs: number;
    });

export type ChangeInterruption = 'cut-off' | 'silence' | 'lost' | 'written';
const INTERRUPTIONS: readonly ChangeInterruption[] = ['cut-off', 'silence', 'lost', 'written'];

export type FaultKind = Fault['kind'];

/** Relative frequency of each fault kind, in runs that enable it. */
const WEIGHTS: Readonly<Record<FaultKind, number>> = {
  crash: 6,
  pause: 3,
  isolate: 4,
  'cut-link': 3,
  split: 3,
  'broker-death': 1,
  hold: 3,
  reconnect: 3,
  storm: 2,
  'disk-stall': 3,
  'write-error': 2,
  'lose-tail': 2,
  wipe: 1,
  'clock-rate': 2,
  'disk-full': 2,
  'damage-row': 2,
  'garble-snapshot': 2,
  'half-caught-up': 1,
  'change-interrupted': 1,
  'candidate-sleeps': 1,
  'log-goes-back': 4,
  'state-goes-back': 2,
  'directory-goes-back': 2,
  upgrade: 4,
  outage: 1,
  'short-of-time': 2,
};
/**
 * These kinds are planned separately and only for some seeds, so that the other pinned seeds still reproduce their
 * bugs.
 */
const EXTENDED_KINDS: readonly FaultKind[] = [
  'log-goes-back',
  'state-goes-back',
  'directory-goes-back',
  'upgrade',
  'outage',
  'short-of-time',
];
const EXTENDED_SEED_REMAINDERS: readonly number[] = [0, 3, 4];
const EXTENDED_INTERVAL_FACTOR = 3;
const KINDS = (Object.keys(WEIGHTS) as FaultKind[]).filter((kind) => !EXTENDED_KINDS.includes(kind));
/** Fault kinds for the Raft core only. The simulated disks and snapshots of full nodes do not support them yet. */
const CORE_ONLY_KINDS: readonly FaultKind[] = [
  'disk-full',
  'damage-row',
  'garble-snapshot',
  'half-caught-up',
  'change-interrupted',
  'candidate-sleeps',
];
export const NODE_FAULT_KINDS = KINDS.filter((kind) => !CORE_ONLY_KINDS.includes(kind));

/**
 * The probability that a run enables a given fault kind, so that combinations vary between runs (swarm testing, Groce
 * 2012).
 */
const KIND_CHANCE = 0.5;
const LEADER_CHANCE = 0.4;
const OUTAGE_MS_MIN = 61_000;
const OUTAGE_MS_MAX = 90_000;
/** Usually long enough for another election. */
const REELECTION_MS = 150;

export const hasExtendedFaults = (seed: number): boolean => EXTENDED_SEED_REMAINDERS.includes(seed % 5);

export function planFaultsForSeed(
  seed: number,
  nodes: number,
  untilMs: number,
  possible: readonly FaultKind[] = KINDS,
): readonly Fault[] {
  const planned = planFaults(createRandom(seed, 'faults'), nodes, untilMs, possible, 1);
  if (!hasExtendedFaults(seed)) return planned;
  const random = createRandom(seed, 'later faults');
  return [...planned, ...planFaults(random, nodes, untilMs, EXTENDED_KINDS, EXTENDED_INTERVAL_FACTOR)];
}

function planFaults(
  random: Random,
  nodes: number,
  untilMs: number,
  possible: readonly FaultKind[],
  intervalFactor: number,
): readonly Fault[] {
  const kinds = possible.filter(() => random.chance(KIND_CHANCE));
  const meanIntervalMs = intervalFactor * random.between(60, 900);
  const faults: Fault[] = [];
  if (kinds.length === 0) return faults;
  const weighted = kinds.flatMap((kind) => Array.from({ length: WEIGHTS[kind] }, () => kind));
  for (let atMs = 300; ;) {
    atMs += -Math.log(1 - random.next()) * meanIntervalMs;
    if (atMs > untilMs) return faults;
    faults.push(makeFault(random.pick(weighted), Math.round(atMs), random, nodes));
  }
}

function makeFault(kind: FaultKind, atMs: number, random: Random, nodes: number): Fault {
  const target: FaultTarget = random.chance(LEADER_CHANCE) ? 'leader' : random.below(nodes);
  // Most faults are about as long as an election timeout or shorter. Some are much longer.
  const forMs = Math.round(random.chance(0.15) ? random.between(500, 3_000) : random.between(5, 500));
  switch (kind) {
    case 'crash':
      return { kind, atMs, forMs, target, surviving: random.below(4) };
    case 'isolate':
      return { kind, atMs, forMs, target, direction: random.pick(['in', 'out', 'both'] as const) };
    case 'cut-link':
      return { kind, atMs, forMs, from: random.below(nodes), to: random.below(nodes) };
    case 'split': {
      const side = Array.from({ length: nodes }, (_, node) => node).filter(() => random.chance(0.5));
      return { kind, atMs, forMs, side };
    }
    case 'broker-death':
      return { kind, atMs, forMs };
    case 'reconnect':
      return { kind, atMs, target };
    case 'storm':
      return {
        kind,
        atMs,
        forMs,
        delayMaxMs: random.between(1, 150),
        loss: random.next() * 0.4,
        duplication: random.next() * 0.3,
      };
    case 'write-error':
      return { kind, atMs, forMs, target, outcome: random.pick(['lost', 'written'] as const) };
    case 'lose-tail':
      return { kind, atMs, forMs, target, count: 1 + random.below(30) };
    case 'change-interrupted':
      return { kind, atMs, forMs, passes: random.below(2), how: random.pick(INTERRUPTIONS) };
    case 'candidate-sleeps':
      return { kind, atMs, forMs: forMs + REELECTION_MS };
    case 'half-caught-up':
      return { kind, atMs, forMs, target: random.below(nodes), count: 5 + random.below(60) };
    case 'damage-row':
      return { kind, atMs, target, back: random.below(40) };
    case 'garble-snapshot':
      return { kind, atMs, forMs: forMs * 4, share: random.next(), where: random.pick(['wire', 'disk'] as const) };
    case 'clock-rate':
      return { kind, atMs, forMs: forMs * 4, target, rate: random.between(0.7, 1.4) };
    case 'log-goes-back':
    case 'state-goes-back':
    case 'directory-goes-back':
      return { kind, atMs, forMs, target, sinceMs: random.between(100, 2_000), cutOff: random.chance(0.7) };
    case 'upgrade':
      // The pinned seeds depend on this draw for the faults that follow.
      random.chance(0.5);
      return { kind, atMs, forMs, target };
    case 'outage':
      return { kind, atMs, forMs: random.between(OUTAGE_MS_MIN, OUTAGE_MS_MAX), target, othersRest: true };
    case 'short-of-time': {
      const runsMs = random.between(1, 20);
      const waitsMs = random.between(5, 120);
      return { kind, atMs, forMs: forMs * 4, target, everyone: random.chance(0.5), runsMs, waitsMs };
    }
    default:
      return { kind, atMs, forMs, target };
  }
}
