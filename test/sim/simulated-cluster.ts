import assert from 'node:assert/strict';
import { systemClock } from '../../src/lib/base/clock.ts';
import { startMemoryCluster } from '../harness/memory-cluster.ts';
import { deepFreeze, isFreezeViolation } from '../support/deep-freeze.ts';
import { freezeNodeEvents } from './frozen-events.ts';

/**
 * Starts a memory cluster whose events and entities are frozen. After a write to one, advancing the clock throws that
 * error. The write halts nodes, so a simulation could otherwise wait for them forever.
 */
export const startSimulatedCluster: typeof startMemoryCluster = (
  names,
  clock = systemClock,
  lookAheadMs,
  featureLevel,
  knownLevel,
  options,
  latencyMs,
) => {
  freezeNodeEvents();
  const onFailure = (error: Error): void => {
    if (isFreezeViolation(error.message)) clock.setTimer(0, () => assert.fail(error));
  };
  const freezing = { ...options, freeze: deepFreeze, onFailure };
  return startMemoryCluster(names, clock, lookAheadMs, featureLevel, knownLevel, freezing, latencyMs);
};
