import { LOOK_AHEAD_MAX_MS, type QueueLimits } from '../../../src/node/limits.ts';
import { createRandom, type Random } from '../../../src/sim/random.ts';

/** The properties of the nodes in one run. They depend on the seed. */
export interface NodeShape {
  readonly nodes: number;
  readonly voters: number;
  readonly forgetful: boolean;
  readonly slowDisk: boolean;
  readonly compacts: boolean;
  /** What the first nodes without a vote become. */
  readonly others: 'learner' | 'worker';
  readonly lookAheadMs: number;
  readonly queueLimits: QueueLimits;
  readonly maxInFlight: number;
}

/** One run in seven is of a cluster that does not claim ahead of time. */
const LOOK_AHEAD_OFF_EVERY = 7;

export const shapeOf = (seed: number): NodeShape => ({
  ...drawn(createRandom(seed, 'shape of nodes')),
  ...limitsOf(createRandom(seed, 'queue limits')),
  lookAheadMs: lookAheadOf(seed),
});

/** Tiny pages, few queues and few slots, so that every overflow path is taken. */
const limitsOf = (random: Random): Pick<NodeShape, 'queueLimits' | 'maxInFlight'> => ({
  queueLimits: { pageSize: random.pick([1, 2, 4, 16, 1_000]), queuesMax: random.pick([1, 2, 4, 10_000]) },
  maxInFlight: random.pick([16, 64, 512]),
});

function lookAheadOf(seed: number): number {
  if (seed % LOOK_AHEAD_OFF_EVERY === 0) return 0;
  return Math.round(createRandom(seed, 'look-ahead').between(200, LOOK_AHEAD_MAX_MS));
}

function drawn(random: Random): Omit<NodeShape, 'lookAheadMs' | 'queueLimits' | 'maxInFlight'> {
  const voters = random.pick([1, 3, 3, 3, 3, 3, 4, 5]);
  return {
    voters,
    nodes: Math.max(3, voters + random.below(2)),
    forgetful: random.chance(0.5),
    slowDisk: random.chance(0.6),
    compacts: random.chance(0.6),
    others: random.chance(0.5) ? 'learner' : 'worker',
  };
}
