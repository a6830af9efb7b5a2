import { LOOK_AHEAD_MAX_MS, type QueueLimits } from '../../../src/node/scheduler/limits.ts';
import { type NonVoterKind, SENDER_NODE } from '../../../src/raft/types.ts';
import { createRandom, type Random } from '../../../src/sim/random.ts';

/** The cluster's parameters for one simulation run, derived from the seed. */
export interface ClusterShape {
  readonly nodes: number;
  readonly voters: number;
  readonly evictsOnFlush: boolean;
  readonly slowDisk: boolean;
  readonly compacts: boolean;
  /** The role of the initial non-voting nodes. */
  readonly nonVoterKind: NonVoterKind;
  readonly lookAheadMs: number;
  readonly queueLimits: QueueLimits;
  readonly maxInFlight: number;
}

/** One run in seven disables look-ahead (preclaiming). */
const LOOK_AHEAD_OFF_ONE_IN = 7;

export const clusterShapeOf = (seed: number): ClusterShape => ({
  ...drawShape(createRandom(seed, 'shape of nodes')),
  ...limitsOf(createRandom(seed, 'queue limits')),
  lookAheadMs: lookAheadOf(seed),
});

/** Tiny pages, few queues and few slots, so that every overflow path is exercised. */
const limitsOf = (random: Random): Pick<ClusterShape, 'queueLimits' | 'maxInFlight'> => ({
  queueLimits: { pageSize: random.pick([1, 2, 4, 16, 1_000]), queuesMax: random.pick([1, 2, 4, 10_000]) },
  maxInFlight: random.pick([16, 64, 512]),
});

function lookAheadOf(seed: number): number {
  if (seed % LOOK_AHEAD_OFF_ONE_IN === 0) return 0;
  return Math.round(createRandom(seed, 'look-ahead').between(200, LOOK_AHEAD_MAX_MS));
}

function drawShape(random: Random): Omit<ClusterShape, 'lookAheadMs' | 'queueLimits' | 'maxInFlight'> {
  const voters = random.pick([1, 3, 3, 3, 3, 3, 4, 5]);
  return {
    voters,
    nodes: Math.max(3, voters + random.below(2)),
    evictsOnFlush: random.chance(0.5),
    slowDisk: random.chance(0.6),
    compacts: random.chance(0.6),
    nonVoterKind: random.chance(0.5) ? 'learner' : SENDER_NODE,
  };
}
