import type { Random } from '../../../src/sim/random.ts';

/**
 * The timing of an operator action on a running cluster. Like a fault, each operation carries all of its parameters, so
 * that it can be omitted individually.
 */

interface TimedOperation {
  readonly atMs: number;
  readonly forMs: number;
}
interface NodeOperation extends TimedOperation {
  /** The number of a node. */
  readonly target: number;
}

export type PlannedOperation =
  /** The node is shut down gracefully and restarted later. */
  | (NodeOperation & { readonly kind: 'restart' })
  | (NodeOperation & { readonly kind: 'transfer' })
  /** The member is removed and rejoins later, with an empty directory or with its data. */
  | (NodeOperation & { readonly kind: 'remove'; readonly emptied: boolean })
  | (NodeOperation & { readonly kind: 'drain' })
  | (TimedOperation & { readonly kind: 'pause-scheduling' })
  /** The state's disk is full for a while. The log's disk is not. */
  | (NodeOperation & { readonly kind: 'state-disk-full' });

export type OperationKind = PlannedOperation['kind'];

const KINDS: readonly OperationKind[] = [
  'restart',
  'restart',
  'transfer',
  'remove',
  'drain',
  'pause-scheduling',
  'state-disk-full',
];
/** Some clusters have no operator. */
const OPERATED_CHANCE = 0.7;
const KIND_CHANCE = 0.5;
const INTERVAL_MS_MIN = 800;
const INTERVAL_MS_MAX = 6_000;
const DURATION_MS_MIN = 100;
const DURATION_MS_MAX = 8_000;

export function planOperations(random: Random, nodes: number, untilMs: number): readonly PlannedOperation[] {
  const operations: PlannedOperation[] = [];
  const kinds = KINDS.filter(() => random.chance(KIND_CHANCE));
  const meanIntervalMs = random.between(INTERVAL_MS_MIN, INTERVAL_MS_MAX);
  if (kinds.length === 0 || !random.chance(OPERATED_CHANCE)) return operations;
  for (let atMs = INTERVAL_MS_MIN; ;) {
    atMs += -Math.log(1 - random.next()) * meanIntervalMs;
    if (atMs > untilMs) return operations;
    const at = { atMs: Math.round(atMs), forMs: Math.round(random.between(DURATION_MS_MIN, DURATION_MS_MAX)) };
    const target = random.below(nodes);
    const kind = random.pick(kinds);
    if (kind === 'pause-scheduling') operations.push({ kind, ...at });
    else if (kind === 'remove') operations.push({ kind, ...at, target, emptied: random.chance(0.5) });
    else operations.push({ kind, ...at, target });
  }
}
