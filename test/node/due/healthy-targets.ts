import { TargetHealth } from '../../../src/node/due/target-health.ts';
import type { LogDecision } from '../../../src/tasks/entry.ts';

/** Returns the dependencies of a node whose targets never fail. */
export const createHealthyTargetDeps = () => ({
  health: new TargetHealth(),
  appendNotifications: (pair: LogDecision) => pair,
  sender: { send() {}, connect() {} },
});
