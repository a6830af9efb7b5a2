import { stopWorkersWithNode } from './app-workers.ts';
import { createMovableClock } from './movable-clock.ts';
import { findRuntimeProblem } from './runtime-check.ts';
import type { CreateMovableClock, StartNode } from './types.ts';

export type * from './types.ts';

/** Starts an embedded node. The node's code is loaded lazily, on the first call. */
export const startNode: StartNode = async (options = {}) => {
  const problem = await findRuntimeProblem(options);
  if (problem !== null) throw new Error(problem);
  const { runEmbeddedNode } = await import('./run.ts');
  if (options.clock === undefined) return stopWorkersWithNode(await runEmbeddedNode(options));
  const { startWithInProcessApps } = await import('./in-process-receiver.ts');
  return stopWorkersWithNode(await startWithInProcessApps(runEmbeddedNode, options));
};

export const movableClock: CreateMovableClock = createMovableClock;
