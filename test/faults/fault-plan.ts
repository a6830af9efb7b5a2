import type { Random } from '../../src/sim/random.ts';

/**
 * One fault of a chaos test, drawn from a seed. A fault names only a role, such as the leader; the test resolves the
 * role to a node at injection time.
 */
export type PlannedFault =
  | { readonly kind: 'kill'; readonly target: FaultTarget; readonly forMs: number }
  | { readonly kind: 'freeze'; readonly target: FaultTarget; readonly forMs: number }
  | {
      readonly kind: 'cut';
      readonly target: FaultTarget;
      readonly way: 'to-broker' | 'from-broker' | 'both';
      readonly forMs: number;
    }
  | { readonly kind: 'reset'; readonly target: FaultTarget }
  | { readonly kind: 'slow'; readonly target: FaultTarget; readonly delayMs: number; readonly forMs: number }
  | { readonly kind: 'shift-clock'; readonly target: FaultTarget; readonly byMs: number; readonly forMs: number }
  | { readonly kind: 'kill-broker'; readonly forMs: number }
  | { readonly kind: 'freeze-broker'; readonly forMs: number }
  | { readonly kind: 'restart-each' }
  | { readonly kind: 'transfer' }
  | { readonly kind: 'drain'; readonly target: FaultTarget; readonly forMs: number }
  | { readonly kind: 'pause-scheduling'; readonly forMs: number }
  | { readonly kind: 'replace'; readonly target: FaultTarget }
  | { readonly kind: 'damage-disk'; readonly target: FaultTarget; readonly how: LogCorruption; readonly at: number };

export type FaultTarget = 'leader' | 'follower' | 'sender node';
export type LogCorruption = 'flip-a-bit' | 'cut-the-tail' | 'lose-the-wal';
export type FaultKind = PlannedFault['kind'];

/** The relative probability of each fault kind. */
const WEIGHTS: Readonly<Record<FaultKind, number>> = {
  kill: 6,
  freeze: 4,
  cut: 5,
  reset: 1,
  slow: 2,
  'shift-clock': 3,
  'kill-broker': 2,
  'freeze-broker': 2,
  'restart-each': 1,
  transfer: 2,
  drain: 1,
  'pause-scheduling': 1,
  replace: 1,
  'damage-disk': 2,
};

/**
 * These faults never overlap with others, because they may destroy data that only one other member still has, or they
 * need all members.
 */
const EXCLUSIVE_KINDS: ReadonlySet<FaultKind> = new Set(['replace', 'damage-disk', 'restart-each', 'pause-scheduling']);
export const isExclusiveFault = ({ kind }: PlannedFault): boolean => EXCLUSIVE_KINDS.has(kind);

/** The fraction of the remaining faults that start before the previous one has ended. */
export const OVERLAP_CHANCE = 0.35;
export const FAULT_GAP_MS = { min: 800, max: 4_000 };
const SHIFT_MS_MAX = 600_000;

const KINDS = Object.keys(WEIGHTS) as readonly FaultKind[];
const TOTAL = KINDS.reduce((sum, kind) => sum + WEIGHTS[kind], 0);

export function drawFault(random: Random): PlannedFault {
  let remaining = random.next() * TOTAL;
  const kind = KINDS.find((one) => {
    remaining -= WEIGHTS[one];
    return remaining < 0;
  });
  return drawOf(kind ?? 'kill', random);
}

function drawOf(kind: FaultKind, random: Random): PlannedFault {
  const randomInt = (min: number, max: number): number => Math.floor(random.between(min, max));
  const randomTarget = (): FaultTarget => random.pick(['leader', 'leader', 'follower', 'follower', 'sender node']);
  switch (kind) {
    case 'kill':
      return { kind, target: randomTarget(), forMs: randomInt(0, 5_000) };
    case 'freeze':
      return { kind, target: randomTarget(), forMs: randomInt(200, 8_000) };
    case 'cut':
      return {
        kind,
        target: randomTarget(),
        way: random.pick(['to-broker', 'from-broker', 'both']),
        forMs: randomInt(300, 9_000),
      };
    case 'reset':
    case 'replace':
      return { kind, target: randomTarget() };
    case 'slow':
      return { kind, target: randomTarget(), delayMs: randomInt(10, 300), forMs: randomInt(1_000, 8_000) };
    case 'shift-clock': {
      const byMs = randomInt(500, SHIFT_MS_MAX);
      return { kind, target: randomTarget(), byMs: random.chance(0.5) ? byMs : -byMs, forMs: randomInt(2_000, 8_000) };
    }
    case 'kill-broker':
    case 'freeze-broker':
      return { kind, forMs: randomInt(100, 6_000) };
    case 'restart-each':
    case 'transfer':
      return { kind };
    case 'drain':
      return { kind, target: randomTarget(), forMs: randomInt(1_000, 4_000) };
    case 'pause-scheduling':
      return { kind, forMs: randomInt(500, 4_000) };
    case 'damage-disk':
      return {
        kind,
        target: random.pick(['leader', 'follower'] as const),
        how: random.pick(['flip-a-bit', 'cut-the-tail', 'lose-the-wal']),
        at: random.next(),
      };
  }
}

export function describeFault(fault: PlannedFault, subject: string): string {
  const { kind } = fault;
  const more = Object.entries(fault)
    .filter(([name]) => name !== 'kind' && name !== 'target')
    .map(([name, value]) => `${name === 'forMs' ? 'for' : name} ${value}${name === 'forMs' ? ' ms' : ''}`);
  return [kind, subject, ...more].filter((word) => word !== '').join(' ');
}
