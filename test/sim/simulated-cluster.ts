import { startMemoryCluster } from '../harness/memory-cluster.ts';
import { deepFreeze, isFreezeViolation } from '../support/deep-freeze.ts';
import { freezeNodeEvents } from './frozen-events.ts';

/**
 * Starts a memory cluster whose events and entities are frozen. After a write to one, looking up a node throws that
 * error. The write halts nodes, so a simulation could otherwise wait for a leader forever.
 */
export const startSimulatedCluster: typeof startMemoryCluster = (
  names,
  clock,
  lookAheadMs,
  featureLevel,
  knownLevel,
  options,
  latencyMs,
) => {
  freezeNodeEvents();
  const freezing = { ...options, freeze: deepFreeze };
  const cluster = startMemoryCluster(names, clock, lookAheadMs, featureLevel, knownLevel, freezing, latencyMs);

  function unlessViolated<T>(value: T): T {
    const violation = cluster.failures.find(({ message }) => isFreezeViolation(message));
    if (violation !== undefined) throw violation;
    return value;
  }

  return { ...cluster, nodes: () => unlessViolated(cluster.nodes()), leader: () => unlessViolated(cluster.leader()) };
};
